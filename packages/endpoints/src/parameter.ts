/**
 * Values in the path and in the query of a request. The client writes them, and the server reads them. OpenAPI
 * describes the output of each schema.
 */
import { InvalidRequestError } from '@pinset/interface'
import { parseChunker, parseDuration } from '@pinset/model'
import * as z from 'zod/mini'

import { CID_DOCS, PEER_ID_DOCS, TIME_DOCS } from './fields.ts'
import { convert, type Format, format } from './format.ts'
import { cidFromText, peerIdFromText, timeFromText, timeToText, toCid } from './values.ts'

/** The format of an option, or of a part of the path. */
export interface Parameter<Value> extends Format<Value, string> {
  /**
   * The name of the option in the program.
   *
   * @default its name in the URL, in camel case
   */
  readonly property?: string
  /** Why this flag must not be `true`. */
  readonly refusal?: string
}

/**
 * A text with a syntax of its own.
 *
 * @param docs - keywords of JSON Schema.
 * @param read - throws an error for a wrong text.
 */
export function parsedText<Value>(
  docs: z.core.GlobalMeta,
  read: (text: string) => Value,
  write: (value: Value) => string = String,
): Parameter<Value> {
  const schema = convert(TEXT.schema, read, write)
  z.globalRegistry.add(schema, { type: 'string', ...docs })
  return format(schema)
}

/** Builds the schema at its first use. A command uses only a few of all options. */
function lazyParameter<Value>(createSchema: () => z.ZodMiniType<Value>): Parameter<Value> {
  let made: Parameter<Value> | undefined
  const get = (): Parameter<Value> => {
    made ??= format(createSchema())
    return made
  }

  return {
    get schema() {
      return get().schema
    },
    read: (text) => get().read(text),
    write: (value) => get().write(value),
  }
}

/** The same option, with a description for the documentation. */
export function about<Value>(description: string, option: Parameter<Value>): Parameter<Value> {
  return lazyParameter(() => option.schema.check(z.describe(description)))
}

/** The same option, with its name in the program. */
export function named<Name extends string, Value>(
  property: Name,
  option: Parameter<Value>,
): Parameter<Value> & { readonly property: Name } {
  return Object.assign(
    lazyParameter(() => option.schema),
    { property },
  )
}

function isNot(input: unknown, expected: string): string {
  return `${JSON.stringify(String(input).slice(0, 80))} is not ${expected}`
}

/** The parameters of a schema or check, for a message that repeats the wrong text. */
function expecting(expected: string): { readonly error: (issue: { readonly input?: unknown }) => string } {
  return { error: ({ input }) => isNot(input, expected) }
}

/** Any text. */
export const TEXT: Parameter<string> = format(z.string())
/** A CID, such as `bafy…` or `Qm…`. The client may also write a text, which is checked. */
export const CID_TEXT = parsedText(CID_DOCS, cidFromText, (cid) => toCid(cid).toString())
/** A peer id, in base58 or as a CID. */
export const PEER_ID = parsedText(PEER_ID_DOCS, peerIdFromText)

/** Reads the same words as Go's `strconv.ParseBool`. */
export const FLAG: Parameter<boolean> = format(
  z.stringbool({
    truthy: ['true', '1', 't', 'T', 'TRUE', 'True'],
    falsy: ['false', '0', 'f', 'F', 'FALSE', 'False'],
    case: 'sensitive',
    ...expecting('true or false'),
  }),
)

/** A whole number in decimal digits. Both limits are allowed. */
export function number(minimum: number, maximum: number): Parameter<number> {
  return lazyParameter(() => {
    const wrong = expecting(`a whole number from ${minimum} to ${maximum}`)
    const digits = z.string().check(z.regex(/^[+-]?\d{1,16}$/u, wrong))
    const value = z.int(wrong).check(z.gte(minimum, wrong), z.lte(maximum, wrong))
    return z.codec(digits, value, { decode: Number, encode: String })
  })
}

/** A replication factor. -1: all peers. */
export const FACTOR = number(-1, 1_000_000)

/** An index of the log, as in the header `X-Pinset-Revision`. */
export const REVISION = number(0, Number.MAX_SAFE_INTEGER)

/** A UUID of any version. */
export const UUID = parsedText({ examples: ['3f2b8c1e-5a7d-4e9b-8c6f-1d2e3a4b5c6d'] }, (text) => {
  if (!z.regexes.uuid().test(text)) throw new RangeError(isNot(text, 'a UUID'))
  return text
})

/** One of these words. */
export function word<const Word extends string>(words: readonly Word[]): Parameter<Word> {
  return lazyParameter(() =>
    z.enum(words, expecting(words.length > 2 ? `one of ${words.join(', ')}` : words.join(' or '))),
  )
}

/** How files are cut into blocks, as in `ipfs add --chunker`. */
export const CHUNKER = parsedText({ examples: ['size-1048576', 'rabin-262144-524288-1048576', 'buzhash'] }, (text) => {
  parseChunker(text)
  return text
})

/** Values with commas between them. Ignores empty values. */
export function values<Value>(item: Parameter<Value>, maxItems?: number): Parameter<readonly Value[]> {
  const limit = maxItems === undefined ? [] : [z.maxLength(maxItems, `it takes at most ${maxItems} values`)]
  return lazyParameter(() =>
    z.codec(TEXT.schema, z.array(item.schema).check(...limit), {
      decode(text) {
        const texts = text.split(',').filter((each) => each !== '')
        // Only the first wrong value is reported, because each issue takes time.
        const wrong = texts.find((each) => !item.schema.safeParse(each).success)
        return wrong === undefined ? texts : [wrong]
      },
      encode: (texts) => texts.join(','),
    }),
  )
}

const RFC3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/u

/** Unix milliseconds. Null: the zero time of Go, which means "never". */
export const TIME = parsedText(
  TIME_DOCS,
  (text) => {
    if (RFC3339.test(text) && !Number.isNaN(Date.parse(text))) return timeFromText(text)
    throw new InvalidRequestError(isNot(text, 'a time such as 2030-01-31T12:00:00Z'))
  },
  timeToText,
)

/** Milliseconds. */
export const DURATION = parsedText({ examples: ['90s', '24h', '30d'] }, parseDuration, (ms) => `${ms}ms`)

/** The address of an IPFS node or a gateway. */
export const ORIGIN: Parameter<string> = format(
  z
    .string()
    .check(
      z.regex(/^https?:\/\/|^(?=\/).*\/(?:p2p\/[^/]|https?$)/su, expecting('a URL, or a multiaddr with a /p2p/ part')),
    )
    .register(z.globalRegistry, { examples: ['/dns/ipfs.example.org/tcp/4001/p2p/12D3…'] }),
)
