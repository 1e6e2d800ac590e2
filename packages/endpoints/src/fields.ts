/** The schemas of fields that many formats have. */
import { type PeerId, PIN_STATUSES } from '@pinset/interface'
import { cidText } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import * as z from 'zod/mini'

import { convert, fallback } from './format.ts'
import { cidFromText, peerIdFromText, timeFromText, timeToText } from './values.ts'

/** Version 0, and version 1 in base32, base36, base58 or another multibase. */
const BASE58 = '[1-9A-HJ-NP-Za-km-z]'
const CID_FORMS = `Qm${BASE58}{44}|b[a-z2-7]{7,}|k[0-9a-z]{5,}|z${BASE58}{5,}|[079BCFKMTUVZcfhmtuv][0-9A-Za-z_+/=-]{6,}|🚀.{4,}`

export const CID_DOCS = {
  type: 'string',
  pattern: `^(${CID_FORMS})$`,
  examples: ['bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4'],
}
export const PEER_ID_DOCS = {
  type: 'string',
  pattern: `^(1${BASE58}{2,}|${CID_FORMS})$`,
  examples: ['12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN'],
}
export const TIME_DOCS = { type: 'string', format: 'date-time' }

export const text = z.string()
export const integer = z.int()
/** Content states its own total size, and may state any number. An impossible size is left out. */
export const claimedBytes = convert(
  z.optional(integer),
  (bytes) => bytes as number,
  (bytes) => (bytes <= Number.MAX_SAFE_INTEGER ? bytes : undefined),
)

/** A list of texts. `z.array` would make an issue for each wrong item, and a request can have many thousands. */
function textList(items: object): z.ZodMiniType<readonly string[]> {
  const schema = z.unknown().check(({ value: input, issues }) => {
    if (!Array.isArray(input)) {
      issues.push({ code: 'invalid_type', expected: 'array', input })
    } else if (input.some((each) => typeof each !== 'string')) {
      issues.push({ code: 'custom', message: 'must be a list of texts', input })
    }
  })
  return schema.register(z.globalRegistry, { type: 'array', items }) as z.ZodMiniType<readonly string[]>
}

export const texts = textList({ type: 'string' })

/**
 * Texts by any name. Reads null as an empty text, as Go does. `z.record` would drop the name `__proto__`, which the
 * metadata of a pin may have.
 */
export const textRecord = z
  .unknown()
  .check((payload) => {
    const { value: input, issues } = payload
    if (typeof input !== 'object' || input === null || Array.isArray(input)) {
      issues.push({ code: 'invalid_type', expected: 'record', input })
    } else if (Object.values(input).some((each) => typeof (each ?? '') !== 'string')) {
      issues.push({ code: 'custom', message: 'must be a text for each name', input })
    } else if (Object.values(input).includes(null)) {
      payload.value = Object.fromEntries(Object.entries(input).map(([name, each]) => [name, each ?? '']))
    }
  })
  .register(z.globalRegistry, { type: 'object', additionalProperties: { type: 'string' } }) as z.ZodMiniType<
  Readonly<Record<string, string>>
>

/** Also reads the form `{"/": text}` of older IPFS Cluster versions. */
export const cid = convert(
  z.unknown().register(z.globalRegistry, CID_DOCS),
  (json) => {
    const given = typeof json === 'object' && json !== null && '/' in json ? json['/'] : (json ?? '')
    if (typeof given === 'string') return cidFromText(given)
    throw new TypeError('must be a text')
  },
  cidText,
)

export function cidList(maxItems: number): z.ZodMiniType<readonly CID[]> {
  return convert(
    textList(CID_DOCS),
    (given): readonly CID[] => {
      if (given.length > maxItems) throw new RangeError(`must have at most ${maxItems} items`)
      return given.map(cidFromText)
    },
    (cids) => cids.map(cidText),
  )
}

export const peerId = convert(z.string().register(z.globalRegistry, PEER_ID_DOCS), peerIdFromText, (id) => id)
export const peerIds = convert(
  textList(PEER_ID_DOCS),
  (ids): readonly PeerId[] => ids.map(peerIdFromText),
  (ids) => ids,
)

const dateTime = z.string().register(z.globalRegistry, TIME_DOCS)

/** Unix milliseconds. Null is written as the zero time of Go, which means "never" or "unknown". */
export const time = convert(dateTime, timeFromText, timeToText)

/** Unix milliseconds. 0 is written as the zero time of Go. */
export const unixTime = convert(dateTime, (given) => timeFromText(given) ?? 0, timeToText)

/** Unix milliseconds, written in nanoseconds as Go does. The number is too large for `z.int`. */
export const nanoseconds = convert(
  z.number().register(z.globalRegistry, { type: 'integer' }),
  (written) => Math.round(written / 1e6),
  (milliseconds) => Math.round(milliseconds * 1e6),
)

/** A newer version may send other words. */
export const status = fallback(z.enum(PIN_STATUSES), 'undefined').register(z.globalRegistry, { id: 'Status' })
