/** Computes the next row of a pin. */
import {
  type IndexedRequest,
  type Membership,
  type PeerId,
  type PinRecord,
  SHARD_OWNER,
  type StoredRequest,
  UNDATED,
} from '@pinset/interface'
import { awaitsProvenance, mergeRequests, requestIdOf, toPlacement, visibilityOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { LoggedRequest, LoggedUpdate, Removal } from '../codec/pin-codec.ts'

/** state.proto describes the fields. */
export interface PinRow {
  readonly requests: readonly StoredRequest[]
  readonly allocations: readonly PeerId[]
  readonly bytes?: number | undefined
  readonly shards?: readonly CID[] | undefined
  readonly modifiedIndex: number
  /** See `PinRecord.createdIndex`. */
  readonly createdIndex?: number | undefined
}

export function recordOfRow(row: PinRow): PinRecord {
  const { requests, modifiedIndex, createdIndex } = row
  const record = {
    pin: mergeRequests(requests, { placement: toPlacement(row), bytes: row.bytes }),
    requests,
    modifiedIndex,
  }
  return createdIndex === undefined ? record : { ...record, createdIndex }
}

/**
 * The request that `given` replaces: the one with its creation time, or without a time the newest one with its owner
 * and name.
 */
export function replacedBy(given: IndexedRequest, row: PinRow | undefined): StoredRequest | undefined {
  const named = row?.requests.filter(({ owner, name }) => owner === given.owner && name === given.name) ?? []
  if (given.createdMs !== UNDATED) return named.find(({ createdMs }) => createdMs === given.createdMs)
  return named.toSorted((a, b) => a.createdMs - b.createdMs).at(-1)
}

/** The request to store. Without a visibility, it has that of the pin, so it never publishes anything. */
export function requestToStore(
  given: LoggedRequest,
  { createdMs, uniqueOffsetMs }: Pick<StoredRequest, 'createdMs' | 'uniqueOffsetMs'>,
  row: PinRow | undefined,
  replaced: StoredRequest | undefined,
): StoredRequest {
  const visibility = given.visibility ?? (replaced ? replaced.visibility : row && visibilityFor(given.owner, row))
  const isForeign = visibility === undefined && row !== undefined && isForeignIn(given.mode, row) ? true : undefined

  // A client of IPFS Cluster that changes the options of a pin knows nothing of its version.
  const kept = given.createdMs === UNDATED && replaced !== undefined ? replaced : given
  const { cid, name, mode, replicationFactorMin, replicationFactorMax, userAllocations, expireAtMs } = given
  const { metadata, pinUpdate, origins, owner, successor } = given

  // A rest pattern would take as long as encoding the row.
  // oxfmt-ignore
  return {
    cid, name, mode, replicationFactorMin, replicationFactorMax, userAllocations, expireAtMs, metadata, pinUpdate, origins,
    visibility, isForeign, owner, createdMs, uniqueOffsetMs, successor,
    causedByKeep: successor === undefined ? undefined : given.causedByKeep,
    version: given.version || kept.version,
    isPartial: given.isPartial || kept.isPartial,
  }
}

/** A report about a direct pin says nothing about the blocks below it. */
export function isForeignIn(mode: StoredRequest['mode'], { requests }: PinRow): boolean {
  return requests.some(({ isForeign }) => isForeign) && (mode === 'direct' || modeOf(requests) === 'recursive')
}

/** If only other owners have published the CID, the request gets no visibility. So they can take their upload back. */
function visibilityFor(owner: string, row: PinRow): StoredRequest['visibility'] {
  const own = row.requests.filter((request) => request.owner === owner)
  const { visibility } = mergeRequests(own.length > 0 ? own : row.requests, { placement: toPlacement(row) })
  return own.length === 0 && visibility === 'public' ? undefined : visibility
}

/**
 * Whether only the first block is public, and `given` would publish the others without asking for it. A foreign
 * direct pin may become recursive, but not through a private request. It then needs a new report.
 */
export function publishesMore(given: LoggedRequest, row: PinRow, replaced: StoredRequest | undefined): boolean {
  if (given.mode === 'direct' || given.visibility === 'public' || modeOf(row.requests) === 'recursive') return false

  const hidden = given.visibility === 'private' ? replaced : undefined
  const published = row.requests.filter((each) => each !== hidden && visibilityOf(each) === 'public')
  const visibility = given.visibility ?? (replaced ? replaced.visibility : visibilityFor(given.owner, row))
  return published.some((each) => each.visibility === 'public' || visibility === 'private')
}

/** Whether `given` asks to publish only the first block of a private recursive pin. A pin has one visibility. */
export function publishesPart(given: LoggedRequest, { requests }: PinRow): boolean {
  if (given.mode !== 'direct' || given.visibility !== 'public') return false
  return modeOf(requests) === 'recursive' && requests.every((each) => visibilityOf(each) === 'private')
}

/** The row with `request` in the place of `replaced`. */
export function withRequest(
  row: PinRow | undefined,
  request: StoredRequest,
  replaced: StoredRequest | undefined,
  given: Pick<LoggedRequest, 'allocations' | 'bytes'>,
): Omit<PinRow, 'modifiedIndex'> {
  const chosen = given.allocations.toSorted()
  if (row === undefined) return { requests: [request], allocations: chosen, bytes: given.bytes }
  const staying = row.requests.filter((each) => each !== replaced)
  const addsBlocks = request.mode === 'recursive' && modeOf(row.requests) === 'direct'
  const others = addsBlocks ? staying.map((each) => ({ ...each, isForeign: undefined })) : staying
  const requests = [...others, request]
  const needed = mostPeers(others)
  // The leader has chosen peers for this request alone. The stronger request has the first choice.
  const isStrongest = request.replicationFactorMax > needed
  // But it cannot take the content away from the peers that another owner has asked for.
  const asked = new Set(others.flatMap((each) => (each.owner === request.owner ? [] : each.userAllocations)))
  const first = isStrongest ? [...row.allocations.filter((peer) => asked.has(peer)), ...chosen] : row.allocations
  const peers = needed === 0 ? chosen : [...first, ...row.allocations, ...chosen]
  const bytes = sizeAfter(row, requests) ?? (request.mode === modeOf(requests) ? given.bytes : undefined)
  return { requests, allocations: [...new Set(peers)].slice(0, mostPeers(requests)).sort(), bytes }
}

/** A row keeps its shards while any request wants all blocks. */
export function withShards(row: PinRow, shards: PinRow['shards']): PinRow {
  return shards === undefined || modeOf(row.requests) === 'direct' ? row : { ...row, allocations: [], shards }
}

/** Never selects the request of a shard, which goes only with its root. */
export function selectedBy({ owner, requestId }: Removal, row: PinRow | undefined): readonly StoredRequest[] {
  const owned = row?.requests.filter((each) => each.owner === (owner ?? each.owner) && each.owner !== SHARD_OWNER) ?? []
  return requestId === undefined ? owned : owned.filter((request) => requestIdOf(request) === requestId)
}

/** The row after these requests are removed. Undefined: no request is left. */
export function withoutRequests(
  row: PinRow,
  removed: readonly StoredRequest[],
): Omit<PinRow, 'modifiedIndex'> | undefined {
  const requests = row.requests.filter((each) => !removed.includes(each))
  if (requests.length === 0) return undefined
  const isPreferred = (peer: PeerId): number => Number(requests.some((each) => each.userAllocations.includes(peer)))
  const peers = row.allocations.toSorted((a, b) => isPreferred(b) - isPreferred(a))
  return { requests, allocations: peers.slice(0, mostPeers(requests)).sort(), bytes: sizeAfter(row, requests) }
}

/** With new allocations, the requests prefer the successors of replaced peers. */
export function withUpdate(
  row: PinRow,
  { allocations, bytes = row.bytes }: LoggedUpdate,
  { replaced, members }: Pick<Membership, 'replaced' | 'members'>,
): PinRow {
  if (allocations.length === 0) return { ...row, bytes }
  const successorOf = (peer: PeerId): PeerId =>
    members.some(({ peerId }) => peerId === peer)
      ? peer
      : (replaced.findLast(({ peerId }) => peerId === peer)?.successor ?? peer)
  const requests = row.requests.map((each) => ({ ...each, userAllocations: each.userAllocations.map(successorOf) }))
  return { ...row, requests, bytes, allocations: allocations.slice(0, mostPeers(requests)).sort() }
}

/**
 * The row after a report about its content, or the same row if nothing changes. A private pin stays private.
 *
 * @param mayHide - whether this request may get the visibility `private`.
 */
export function withProvenance(
  row: PinRow,
  provenance: LoggedUpdate['provenance'],
  mayHide: (request: StoredRequest) => boolean,
): PinRow {
  if (provenance === undefined || !row.requests.some(awaitsProvenance)) return row
  if (
    provenance === 'foreign' &&
    mergeRequests(row.requests, { placement: toPlacement(row) }).visibility === 'private'
  ) {
    return row
  }

  const settle = (request: StoredRequest): StoredRequest => {
    if (provenance === 'foreign') return { ...request, isForeign: true }
    return mayHide(request) ? { ...request, visibility: 'private' } : request
  }
  return { ...row, requests: row.requests.map((each) => (awaitsProvenance(each) ? settle(each) : each)) }
}

/**
 * The highest replication factor, ignoring "all peers". The row keeps this many allocations, for the time after a
 * request for all peers is removed.
 */
function mostPeers(requests: readonly StoredRequest[]): number {
  return requests.reduce((most, { replicationFactorMax }) => Math.max(most, replicationFactorMax), 0)
}

function modeOf(requests: readonly StoredRequest[]): StoredRequest['mode'] {
  return requests.some(({ mode }) => mode === 'recursive') ? 'recursive' : 'direct'
}

/** A direct pin has another size than a recursive one. */
function sizeAfter(row: PinRow, requests: readonly StoredRequest[]): number | undefined {
  return modeOf(row.requests) === modeOf(requests) ? row.bytes : undefined
}
