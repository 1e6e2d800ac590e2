/**
 * Translates the lines of other programs into the fields of a pin. The caller checks the values. Null: the line needs
 * no pin.
 */
import { InvalidRequestError, PIN_LIMITS } from '@pinset/interface'
import { findThirdPartyKeys, readThirdPartyDate } from '@pinset/model'

import { OPTION_FIELDS, REQUEST_FIELDS } from './formats.ts'

export type PinFields = Readonly<Record<string, unknown>>

const PIN_LS = /^(\w+) (recursive|direct|indirect)(?: (.*))?$/su
const PIN_REMOTE_LS = /^(\w+)\s+(?:queued|pinning|pinned|failed)(?:\s+(.*))?$/su
/** `ipfs pin remote ls` escapes backslashes and invisible characters, as Go does. */
const ESCAPE = /\\(?:\\|u([\da-f]{4})|U(000[\da-f]{5}))/gu

/** Other programs use these keys too. */
const SHARED_KEYS = new Set(['cid', 'name', 'timestamp', 'metadata'])
/** These keys show a pin of Pinset or IPFS Cluster. */
const OPTION_KEYS = [...Object.keys({ ...OPTION_FIELDS, ...REQUEST_FIELDS }), 'max_depth'].filter(
  (key) => !SHARED_KEYS.has(key),
)

/** A text in the result is a CID or an address without any options. */
export function translateText(line: string): PinFields | string | null {
  if (!line.includes(' ') && !line.includes('\t')) return line
  const local = PIN_LS.exec(line)
  if (local !== null) return translateKubo({ Cid: local[1], Type: local[2], Name: local[3] })
  const remote = PIN_REMOTE_LS.exec(line)
  if (remote === null) return line
  const Name = remote[2]?.replaceAll(ESCAPE, (_, short?: string, long?: string) =>
    String.fromCodePoint(Number.parseInt(short ?? long ?? '5c', 16)),
  )
  return translateKubo({ Cid: remote[1], Name })
}

/** Returns a pin of Pinset or IPFS Cluster unchanged. The caller refuses its unknown fields, so no option is lost. */
export function translateJson(json: PinFields, isOrigin: (text: string) => boolean): PinFields | string | null {
  if ('Cid' in json) return translateKubo(json)
  if (typeof json['error'] === 'string') throw new InvalidRequestError(json['error'].slice(0, 200))

  const isStatus = 'peer_map' in json || 'requestid' in json || ('pin' in json && !('cid' in json))
  if (isStatus) return translateStatus(json, isOrigin)

  return isThirdPartyRecord(json) ? translateThirdPartyRecord(json) : json
}

/** An unknown key alone is not enough, because it may be a misspelled option, such as `visibilty`. */
function isThirdPartyRecord(json: PinFields): boolean {
  if (OPTION_KEYS.some((key) => key in json)) return false

  const keys = Object.keys(json).filter((key) => !SHARED_KEYS.has(key))
  if (keys.length === 0) return false

  return 'id' in json || 'size' in json || Object.values(findThirdPartyKeys(keys)).some((key) => key !== undefined)
}

function translateThirdPartyRecord(json: PinFields): PinFields | null {
  // Pinata also lists what its user has deleted.
  if (json['date_unpinned']) return null

  const keys = findThirdPartyKeys(Object.keys(json))
  const [cid, ownName, date] = [keys.cid, keys.name, keys.date].map((key) => key && json[key])
  const innerNames = [json['metadata'], json['pin']].map((inner) => (Object(inner) as PinFields)['name'])
  const name = [ownName, ...innerNames].find((each) => typeof each === 'string' && each !== '')

  return { cid, name: toPrintable(name), timestamp: readThirdPartyDate(date) }
}

/** The status of a pin, from the Pinning Service API or from IPFS Cluster. */
function translateStatus(json: PinFields, isOrigin: (text: string) => boolean): PinFields {
  const { cid, name, meta, metadata = meta, visibility, origins: own } = (json['pin'] ?? json) as PinFields
  const origins = [...new Set([json['delegates'], own].flat())]
    .slice(0, 2 * PIN_LIMITS.maxOrigins)
    .filter((each) => typeof each === 'string' && isOrigin(each))
    .slice(0, PIN_LIMITS.maxOrigins)
  // Some services also allow numbers and objects as values.
  const texts = Object.entries(metadata ?? {}).map(([key, value]) => [
    key,
    typeof value === 'string' ? value : JSON.stringify(value),
  ])
  return {
    cid,
    name: toPrintable(name),
    visibility,
    origins,
    metadata: Object.fromEntries(texts),
    timestamp: json['created'],
  }
}

function translateKubo({ Cid: cid, Name: name, Type: mode = 'recursive' }: PinFields): PinFields | string | null {
  if (typeof mode === 'string' && mode.startsWith('indirect')) return null
  if (mode === 'mfs') return { cid, name }
  return typeof cid === 'string' && !name && mode === 'recursive' ? cid : { cid, name: toPrintable(name), mode }
}

/** Other programs allow tabs and line breaks in names. Such a name must not cost the pin. */
function toPrintable(name: unknown): unknown {
  return typeof name === 'string' ? name.replaceAll(/[\p{Cc}\u2028\u2029]/gu, ' ') : name
}
