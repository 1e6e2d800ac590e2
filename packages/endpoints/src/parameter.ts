/** Values in the path and in the query of a request. The client writes them, and the server reads them. */
import { HASH_NAMES, InvalidRequestError, type PeerId } from '@pinset/interface'
import { parseChunker, parseDuration } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { cid, type JsonSchema, peerId } from './json.ts'
import { cidFromText, peerIdFromText, timeFromText, timeToText } from './values.ts'

export interface Parameter<Value> {
  readonly schema: JsonSchema
  /** @throws {InvalidRequestError} */
  read(this: void, text: string): Value
  write(this: void, value: Value): string
}

export type ParameterValue<Of> = Of extends Parameter<infer Value> ? Value : never

export function parameter<Value>(
  schema: JsonSchema,
  read: (text: string) => Value,
  write: (value: Value) => string = String,
): Parameter<Value> {
  return { schema, read, write }
}

/** Describes an option for the documentation. */
export function about<Value>(description: string, option: Parameter<Value>): Parameter<Value> {
  return { ...option, schema: { ...option.schema, description } }
}

function refuse(text: string, expected: string): never {
  throw new InvalidRequestError(`${JSON.stringify(text.slice(0, 80))} is not ${expected}`)
}

export const TEXT = parameter<string>({ type: 'string' }, (text) => text)
export const CID_TEXT = parameter<CID>(cid.schema, cidFromText)
export const PEER_ID = parameter<PeerId>(peerId.schema, peerIdFromText)

/** Reads the same words as Go's `strconv.ParseBool`. */
export const FLAG = parameter<boolean>({ type: 'boolean' }, (text) => {
  if (['1', 't', 'T', 'true', 'TRUE', 'True'].includes(text)) return true
  if (['0', 'f', 'F', 'false', 'FALSE', 'False'].includes(text)) return false
  return refuse(text, 'true or false')
})

export function number(minimum: number, maximum: number): Parameter<number> {
  return parameter({ type: 'integer', minimum, maximum }, (text) => {
    const value = Number(text)
    if (!/^[+-]?\d{1,16}$/u.test(text) || value < minimum || value > maximum)
      refuse(text, `a whole number from ${minimum} to ${maximum}`)
    return value
  })
}

/** A replication factor. -1: all peers. */
export const FACTOR = number(-1, 1_000_000)

export const REVISION = number(0, Number.MAX_SAFE_INTEGER)

export function word<const Word extends string>(words: readonly Word[]): Parameter<Word> {
  return parameter(
    { type: 'string', enum: words },
    (text) =>
      words.find((each) => each === text) ??
      refuse(text, words.length > 2 ? `one of ${words.join(', ')}` : words.join(' or ')),
  )
}

export const CHUNKER = parameter<string>(
  { type: 'string', examples: ['size-1048576', 'rabin-262144-524288-1048576', 'buzhash'] },
  (text) => {
    parseChunker(text)
    return text
  },
)

export const HASH = word(HASH_NAMES)
export const CID_VERSION = number(0, 1) as Parameter<0 | 1>

/** Values with commas between them. Ignores empty values. */
export function values<Value>(item: Parameter<Value>, maxItems = Infinity): Parameter<readonly Value[]> {
  return parameter(
    { type: 'array', items: item.schema, ...(maxItems === Infinity ? {} : { maxItems }) },
    (text) => {
      const texts = text.split(',').filter((each) => each !== '')
      if (texts.length > maxItems) throw new InvalidRequestError(`it takes at most ${maxItems} values`)
      return texts.map((each) => item.read(each))
    },
    (all) => all.map((each) => item.write(each)).join(','),
  )
}

const RFC3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/u

/** Unix milliseconds. Null: the zero time of Go, which means "never". */
export const TIME = parameter<number | null>(
  { type: 'string', format: 'date-time' },
  (text) => {
    if (!RFC3339.test(text) || Number.isNaN(Date.parse(text))) refuse(text, 'a time such as 2030-01-31T12:00:00Z')
    return timeFromText(text)
  },
  timeToText,
)

/** Milliseconds. */
export const DURATION = parameter<number>(
  { type: 'string', examples: ['90s', '24h', '30d'] },
  parseDuration,
  (milliseconds) => `${milliseconds}ms`,
)

/** The address of an IPFS node. */
export const ORIGIN = parameter<string>(
  { type: 'string', examples: ['/dns/ipfs.example.org/tcp/4001/p2p/12D3…'] },
  (text) => {
    if (!text.startsWith('/') || !/\/p2p\/[^/]+/u.test(text)) refuse(text, 'a multiaddr with a /p2p/ part')
    return text
  },
)
