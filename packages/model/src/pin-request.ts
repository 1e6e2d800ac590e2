/** Identifies pin requests, and merges the requests for one CID into its pin. */
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'
import {
  ALL_PEERS,
  type IndexedRequest,
  type Pin,
  PIN_LIMITS,
  type PinOptions,
  type PinRecord,
  type PinRequestId,
  type StoredRequest,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { attempt } from './attempt.ts'
import { cidText, parseCid } from './parsers/cid.ts'

const REQUEST_ID = /^(\w{1,256})-[0-9a-f]{16}$/u
/** Undefined in a browser. It is several times as fast as SHA-256 in JavaScript. */
const nodeCrypto = globalThis.process?.getBuiltinModule?.('node:crypto')

/** Returns the id of a request, `CID-HASH`. It depends only on the CID, the owner, the name and the creation time. */
export function requestIdOf({ cid, owner, name, createdMs }: IndexedRequest): PinRequestId {
  const text = `${owner}\0${name}\0${createdMs}`
  const digest = nodeCrypto?.hash('sha256', text) ?? bytesToHex(sha256(utf8ToBytes(text)))
  return `${cidText(cid)}-${digest.slice(0, 16)}`
}

/** Returns the time that no other request of this owner has, in Unix milliseconds. It is `createdMs` or later. */
export function uniqueTimeOf({ createdMs, uniqueOffsetMs = 0 }: IndexedRequest): number {
  return createdMs + uniqueOffsetMs
}

/** Returns the CID in the id of a request, or null if the text is not such an id. */
export function cidOfRequestId(id: string): CID | null {
  const text = REQUEST_ID.exec(id)?.[1]
  return text === undefined ? null : (attempt(() => parseCid(text)) ?? null)
}

/**
 * The pin that these requests for one CID want: the strongest of their options.
 *
 * @param requests - at least one, in the order of their last writes.
 * @param placed - where the content is, and its size.
 */
export function mergeRequests(requests: readonly StoredRequest[], placed: Pick<Pin, 'bytes' | 'placement'>): Pin {
  const first = requests[0] as StoredRequest
  const options = requests.slice(1).reduce(stronger, first)
  const pin: { -readonly [Key in keyof Pin]: Pin[Key] } = {
    cid: first.cid,
    name: options.name,
    mode: options.mode,
    replicationFactorMin: options.replicationFactorMin,
    replicationFactorMax: options.replicationFactorMax,
    userAllocations: options.userAllocations,
    expireAtMs: options.expireAtMs,
    metadata: options.metadata,
    pinUpdate: options.pinUpdate,
    origins: options.origins,
    placement:
      options.replicationFactorMax === ALL_PEERS && placed.placement.kind === 'peers'
        ? { kind: 'everywhere' }
        : placed.placement,
    timestampMs: requests.reduce((latestMs, { createdMs }) => Math.max(latestMs, createdMs), 0),
  }

  // Spreads would take most of the time of this function, which runs for each change on each peer.
  const { visibility, isForeign } = mergeVisibility(requests) ?? {}
  if (visibility !== undefined) pin.visibility = visibility
  if (isForeign !== undefined) pin.isForeign = isForeign
  if (placed.bytes !== undefined) pin.bytes = placed.bytes
  return pin
}

function stronger(earlier: PinOptions, later: PinOptions): PinOptions {
  const factor = (a: number, b: number): number => (a === ALL_PEERS || b === ALL_PEERS ? ALL_PEERS : Math.max(a, b))
  const [a, b] = [earlier.expireAtMs, later.expireAtMs]
  return {
    name: later.name || earlier.name,
    mode: earlier.mode === 'recursive' ? 'recursive' : later.mode,
    replicationFactorMin: factor(earlier.replicationFactorMin, later.replicationFactorMin),
    replicationFactorMax: factor(earlier.replicationFactorMax, later.replicationFactorMax),
    userAllocations: union(later.userAllocations, earlier.userAllocations, PIN_LIMITS.maxUserAllocations),
    expireAtMs: a === null || b === null ? null : Math.max(a, b),
    metadata: Object.keys(later.metadata).length > 0 ? later.metadata : earlier.metadata,
    pinUpdate: later.pinUpdate,
    origins: union(later.origins, earlier.origins, PIN_LIMITS.maxOrigins),
  }
}

/** Public is stronger than private. But a request without a visibility is public only with `isForeign`. */
function mergeVisibility(requests: readonly StoredRequest[]): Pick<Pin, 'isForeign' | 'visibility'> | undefined {
  if (requests.some(({ visibility }) => visibility === 'public')) return { visibility: 'public' }
  if (requests.some(({ isForeign }) => isForeign)) return { isForeign: true }
  return requests.some(({ visibility }) => visibility === 'private') ? { visibility: 'private' } : undefined
}

function union<Item>(a: readonly Item[], b: readonly Item[], max: number): readonly Item[] {
  return b.length === 0 ? a : [...new Set([...a, ...b])].slice(0, max)
}

/**
 * The record without the names and options of other owners. Allocations and visibility stay, because they say where the
 * content is and who can get it.
 *
 * @returns undefined if this owner has no request for the CID.
 */
export function ownedBy(record: PinRecord | undefined, owner: string): PinRecord | undefined {
  const requests = record?.requests.filter((request) => request.owner === owner) ?? []
  if (record === undefined || requests.length === 0) return undefined
  if (requests.length === record.requests.length) return record

  const { bytes, mode, placement } = record.pin
  const { visibility: _visibility, isForeign: _isForeign, ...own } = mergeRequests(requests, { placement })
  const pin = {
    ...own,
    ...mergeVisibility(record.requests),
    // The size is that of all blocks, and a direct request wants only the first.
    ...(bytes !== undefined && own.mode === mode && { bytes }),
  }
  return { pin, requests, modifiedIndex: record.modifiedIndex }
}
