/**
 * Translates the lines of other programs into the fields of a pin. The caller checks the values. Null: the line needs
 * no pin.
 */
import { InvalidRequestError, PIN_LIMITS } from '@pinset/interface'
import { attempt, findThirdPartyKeys, readThirdPartyDate, unescapeKuboName } from '@pinset/model'

import { OPTION_FIELDS, REQUEST_FIELDS } from './formats.ts'

export type PinFields = Readonly<Record<string, unknown>>

const PIN_LS = /^(\w+) (recursive|direct|indirect)(?: (.*))?$/su
const PIN_REMOTE_LS = /^(\w+)\s+(?:queued|pinning|pinned|failed)(?:\s+(.*))?$/su
const PIN_ADD = /^pinned (\w+) (recursive|direct)ly$/u
const DAG_IMPORT = /^Pinned root\t(\w+)\tsuccess$/u
/** The columns of `ipfs-cluster-ctl pin ls`. The name may contain their separator. */
const CLUSTER_PIN_LS = new RegExp(
  [
    String.raw`^(?<cid>\w+)`,
    '(?<name>.*)',
    '(?<type>(?:[A-Z]+-)?PIN)(?<direct>-DIRECT)?',
    String.raw`Repl\. Factor: (?<min>-?\d+)(?:--(?<max>-?\d+))?`,
    String.raw`Allocations: \[[\w ]*\]`,
    String.raw`[\w-]+`,
    'Metadata: (?<metadata>yes|no)',
    String.raw`Exp: (?<expiry>∞|[\d :-]+)`,
    String.raw`Added: (?<added>unknown|[\d :-]+)$`,
  ].join(String.raw` \| `),
  'su',
)
/** Several words with a CID among them. A path or a URL has a slash in its first word. */
const CID_IN_TEXT = /^\w{46,}\s|^[^\s/]+\s(?:.*\s)?\w{46}/su

/** Other programs use these keys too. */
const SHARED_KEYS = new Set(['cid', 'name', 'timestamp', 'metadata'])
/** These keys show a pin of Pinset or IPFS Cluster. */
const OPTION_KEYS = [...Object.keys({ ...OPTION_FIELDS, ...REQUEST_FIELDS }), 'max_depth'].filter(
  (key) => !SHARED_KEYS.has(key),
)

/**
 * A text in the result is a CID or an address without any options.
 *
 * @throws {InvalidRequestError} when the line has a CID, but does not say how to pin it.
 */
export function translateText(line: string): PinFields | string | null {
  // An element of a JSON array, or a line of `jq`.
  if (line.startsWith('"')) return attempt(() => JSON.parse(line) as string) ?? line
  if (!line.includes(' ') && !line.includes('\t')) return line

  const local = PIN_LS.exec(line) ?? PIN_ADD.exec(line) ?? DAG_IMPORT.exec(line)
  if (local !== null) return translateKubo({ Cid: local[1], Type: local[2], Name: local[3] })

  const remote = PIN_REMOTE_LS.exec(line)
  if (remote !== null) return translateKubo({ Cid: remote[1], Name: unescapeKuboName(remote[2] ?? '') })

  const columns = CLUSTER_PIN_LS.exec(line)?.groups
  if (columns !== undefined) return translateClusterColumns(columns)

  if (!CID_IN_TEXT.test(line)) return line
  throw new InvalidRequestError(
    `${JSON.stringify(line.slice(0, 120))} is not a pin; import the output of \`pin ls\` or \`add\`, or keep only the CID in each line`,
  )
}

/** The text shows no metadata, and its times have no zone. The date only orders the versions, so it counts as UTC. */
function translateClusterColumns(columns: Readonly<Record<string, string | undefined>>): PinFields {
  const { cid, name, type = '', direct, min, max = min, metadata, expiry, added } = columns
  if (metadata === 'yes' || expiry !== '∞') {
    throw new InvalidRequestError(
      'this text lacks the metadata or the exact expiry of the pin; import the output of `ipfs-cluster-ctl --enc=json pin ls` or `pinset state export --pins-only`',
    )
  }

  return {
    cid,
    name: toPrintable(name),
    type: type.toLowerCase(),
    mode: direct === undefined ? 'recursive' : 'direct',
    replication_factor_min: Number(min),
    replication_factor_max: Number(max),
    timestamp: readThirdPartyDate(`${added?.replace(' ', 'T')}Z`),
  }
}

/** Returns a pin of Pinset or IPFS Cluster unchanged. The caller refuses its unknown fields, so no option is lost. */
export function translateJson(json: PinFields, isOrigin: (text: string) => boolean): PinFields | string | null {
  if ('Cid' in json) return translateKubo(json)

  // `ipfs dag import` writes `Root`, and `ipfs refs` writes `Ref` and `Err`. A link in DAG-JSON has only a slash.
  const { Cid: importedCid, PinErrorMsg: importError } = Object(json['Root']) as PinFields
  const error = json['error'] ?? [json['Err'], importError].find(Boolean)
  if (typeof error === 'string') throw new InvalidRequestError(error.slice(0, 200))

  const cid = importedCid ?? json['Ref'] ?? findLink(json)
  if (cid !== undefined) return translateKubo({ Cid: cid })

  const isStatus = 'peer_map' in json || 'requestid' in json || ('pin' in json && !('cid' in json))
  if (isStatus) return translateStatus(json, isOrigin)

  return isThirdPartyRecord(json) ? translateThirdPartyRecord(json) : json
}

/** Further keys may be options, which must not get lost. */
function findLink(json: PinFields): unknown {
  return '/' in json && Object.keys(json).length === 1 ? json['/'] : undefined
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
