/** Reads and writes the text forms of ids and times. */
import { CorruptError, InvalidRequestError, type PeerId } from '@pinset/interface'
import { attempt, multihashText, parseCid, parseKeyCid } from '@pinset/model'
import type { CID } from 'multiformats/cid'

/** The zero time of Go. It means "never" or "unknown". */
export const ZERO_TIME = '0001-01-01T00:00:00Z'

/** The last date that was converted, because lists often repeat a date. */
let written = { milliseconds: 0, text: ZERO_TIME }

/** Writes Unix milliseconds as RFC 3339 in UTC. Null and 0 become `ZERO_TIME`. */
export function timeToText(milliseconds: number | null): string {
  if (milliseconds === null || milliseconds === 0) return ZERO_TIME
  if (milliseconds !== written.milliseconds) written = { milliseconds, text: new Date(milliseconds).toISOString() }
  return written.text
}

/**
 * Returns a time in Unix milliseconds, or null for `ZERO_TIME`.
 *
 * @throws {CorruptError} when the text is not a time.
 */
export function timeFromText(text: string): number | null {
  if (text.startsWith('0001-01-01T00:00:00')) return null

  const milliseconds = Date.parse(text)
  if (Number.isNaN(milliseconds)) throw new CorruptError(`not a time: ${JSON.stringify(text.slice(0, 64))}`)
  return milliseconds
}

/** Peer ids that were read before, because each line of a list repeats them. */
const readIds = new Map<string, PeerId>()
const MAX_READ_IDS = 1000

/**
 * Reads a peer id in base58 (`12D3Koo…`, `Qm…`) or as a CID with the codec libp2p-key.
 *
 * @returns its canonical form.
 * @throws {InvalidRequestError} when the text is not a peer id.
 */
export function peerIdFromText(text: string): PeerId {
  const known = readIds.get(text)
  if (known !== undefined) return known

  const id = decodePeerId(text)
  if (readIds.size >= MAX_READ_IDS) readIds.clear()
  readIds.set(text, id)
  return id
}

function decodePeerId(text: string): PeerId {
  const cid = parseKeyCid(text)
  if (cid !== undefined) return multihashText(cid.multihash) as PeerId
  throw new InvalidRequestError(`not a peer id: ${JSON.stringify(text.slice(0, 80))}; a peer id looks like 12D3KooW…`)
}

/**
 * Returns the CID in a text, which may have any multibase.
 *
 * @throws {InvalidRequestError} when the text is not a CID.
 */
export function cidFromText(text: string): CID {
  const cid = attempt(() => parseCid(text))
  if (cid !== undefined) return cid
  throw new InvalidRequestError(`not a CID: ${JSON.stringify(text.slice(0, 80))}; a CID looks like bafy… or Qm…`)
}

/**
 * Like `cidFromText`, but returns a CID object unchanged.
 *
 * @throws {InvalidRequestError} when a text is not a CID.
 */
export function toCid(cid: CID | string): CID {
  return typeof cid === 'string' ? cidFromText(cid) : cid
}
