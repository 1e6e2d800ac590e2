/**
 * Turns the rules of IPIP-383 into the lines that peers store. Equal rules have the same id, and all rules about one
 * subject are in the same row.
 *
 * @see https://specs.ipfs.tech/compact-denylist-format/
 */
import { attempt, parseCid, parseKeyCid, parseMultihash } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { crc32 } from 'node:zlib'

import { checkHash, IDENTITY, RAW } from '../hashes.ts'

export interface DenyRule {
  /** `KIND/NUMBER`. The kind is `plain`, `hex`, or `CODE-LENGTH` of a multihash. */
  readonly row: string
  /** `ID TEXT`, or only one of them if they are equal. The id of a plain rule is `SUBJECT=PATH` or `SUBJECT*PREFIX`. */
  readonly line: string
}

const ROWS_PER_KIND = 4096
const MAX_RULE_BYTES = 2048
/** A batch fits into a command of the log, and into the body of a request. */
const MAX_BATCH_BYTES = 24_000
const DOMAIN = /^[\w-]*\.[\w.-]*$/u

/**
 * Returns the line that peers store for a rule, and the key of its row.
 *
 * @param text - one rule, without the hints that may follow it in a list.
 * @throws {Error} when the text is too long, or is not a valid rule. The message says why.
 */
export function parseDenyRule(text: string): DenyRule {
  try {
    if (Buffer.byteLength(text) > MAX_RULE_BYTES) throw new Error(`it has more than ${MAX_RULE_BYTES} bytes`)
    if (/[\s\p{Cc}]/u.test(text)) throw new Error('write its path as in a URL, such as %20 for a space')

    const [, hash] = /^[!+]?\/\/(\w+)$/u.exec(text) ?? []
    const { row, id } = hash === undefined ? parsePath(text) : parseHash(hash)
    return { row, line: id === text ? id : `${id} ${text}` }
  } catch (cause) {
    throw new Error(`${JSON.stringify(text.slice(0, 120))} is not a rule: ${(cause as Error).message}`, { cause })
  }
}

/** Returns the parts of a `DenyRule.line`. An exception allows content instead of denying it. */
export function splitDenyLine(line: string): { id: string; text: string; isException: boolean } {
  const [id = '', text = id] = line.split(' ')
  return { id, text, isException: /^[!+]/u.test(text) }
}

/**
 * Sorts the rules by row, so that a long list writes each row about once. The rules about one subject keep their order.
 */
export function* batchDenyRules(rules: readonly DenyRule[]): Generator<readonly DenyRule[]> {
  const batch: DenyRule[] = []
  let bytes = 0
  for (const rule of [...Map.groupBy(rules, ({ row }) => row).values()].flat()) {
    const size = Buffer.byteLength(rule.row + rule.line)
    if (bytes + size > MAX_BATCH_BYTES) {
      yield batch.splice(0)
      bytes = 0
    }

    batch.push(rule)
    bytes += size
  }
  if (batch.length > 0) yield batch
}

/**
 * Returns the rules whose addition would change these rows. The last rule about a subject wins. So the rules about one
 * subject are left out only together, and only if they are its last rules already, in the same order.
 */
export function findNewDenyRules(rows: ReadonlyMap<string, string>, rules: readonly DenyRule[]): readonly DenyRule[] {
  const found: (readonly DenyRule[])[] = []
  for (const [key, ofRow] of Map.groupBy(rules, ({ row }) => row)) {
    const present = Map.groupBy(rows.get(key)?.split('\n') ?? [], lineToSubject)

    for (const [subject, added] of Map.groupBy(ofRow, ({ line }) => lineToSubject(line))) {
      const last = present.get(subject)?.slice(-added.length) ?? []
      if (added.some(({ line }, at) => line !== last[at])) found.push(added)
    }
  }
  return found.flat()
}

/** Returns the `DenyRule.row` of all rules about this subject. */
export function rowKey(kind: string, subject: string): string {
  return `${kind}/${crc32(subject) % ROWS_PER_KIND}`
}

/** Returns the text with which the ids of all rules about this root begin. Only the multihash of a CID counts. */
export function toSubject(namespace: string, root: CID | string): string {
  return `${namespace}:${typeof root === 'string' ? root : Buffer.from(root.multihash.bytes).toString('base64url')}:`
}

/** A domain in lower case, or the CID of a key. */
export function parseName(name: string): CID | string {
  return parseKeyCid(name) ?? attempt(() => parseCid(name)) ?? name.toLowerCase().replace(/\.$/u, '')
}

/** A double hash is its own subject. */
function lineToSubject(line: string): string {
  const end = line.search(/[=* ]/u)
  return end === -1 ? line : line.slice(0, end)
}

function parsePath(text: string): { row: string; id: string } {
  const [, namespace, root = '', rest = '', star] = /^[!+]?\/(ip[fn]s)\/([^/*]+)(?:\/(.*?)(\*)?)?$/u.exec(text) ?? []
  if (namespace === undefined) throw new Error('write /ipfs/CID, /ipfs/CID/PATH, /ipns/NAME or //HASH')

  const name = namespace === 'ipfs' ? parseRoot(root) : parseName(root)
  if (typeof name === 'string' && !DOMAIN.test(name)) throw new Error('the name is neither a key nor a domain')

  const subject = toSubject(namespace, name)
  const path = decodeURIComponent(rest).split('/').filter(Boolean).join('/')
  return { row: rowKey('plain', subject), id: `${subject}${star ?? '='}${encodeURIComponent(path)}` }
}

function parseRoot(root: string): CID {
  try {
    return parseCid(root)
  } catch (cause) {
    throw new Error('it has no valid CID; give the CID of the content, or /ipns/DOMAIN', { cause })
  }
}

function parseHash(hash: string): { row: string; id: string } {
  const hex = `//${hash.toLowerCase()}`
  if (/^[\da-f]{64}$/iu.test(hash)) return { row: rowKey('hex', hex), id: hex }

  const multihash = parseMultihash(hash)
  if (multihash.code === IDENTITY) throw new Error('it has no hash function; use sha2-256')
  checkHash(CID.createV1(RAW, multihash))
  return { row: rowKey(`${multihash.code}-${multihash.size}`, `//${hash}`), id: `//${hash}` }
}
