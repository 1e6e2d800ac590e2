/**
 * The one answer to "how many copies are there?". A copy is complete content on one IPFS node, so peers that share a
 * node have one copy together.
 */
import {
  type Copy,
  type GlobalPinInfo,
  NO_ERROR,
  type PinCounts,
  type PinInfo,
  type PinStatus,
} from '@pinset/interface'

import { sumBy } from './collections/lists.ts'
import { nameOf } from './members.ts'
import { isAllocatedTo } from './pin.ts'

/** The peer has to hold the pin, and has no complete copy. */
export const FETCHING_STATUSES: readonly PinStatus[] = ['pin_queued', 'pinning', 'pin_error']
/** The peer still has to remove its copy. */
export const UNPINNING_STATUSES: readonly PinStatus[] = ['unpin_queued', 'unpinning', 'unpin_error']
/** The last attempt of the peer has failed. It tries again by itself. */
export const FAILED_STATUSES: readonly PinStatus[] = ['pin_error', 'unpin_error']
/** The peer still has to fetch or remove its copy. */
export const UNFINISHED_STATUSES: readonly PinStatus[] = [...UNPINNING_STATUSES, ...FETCHING_STATUSES]

/** Content needs this many copies to survive the loss of a disk. */
export const SAFE_COPIES = 2

/** A peer, and the id of its IPFS node. Missing or empty: not known, so the peer counts as a node of its own. */
export interface PeerOnNode {
  readonly peerId: string
  readonly ipfsPeerId?: string | undefined
}

/** The copies of one pin. */
export interface PinCopies {
  /** The allocated nodes that report a complete copy now. */
  readonly complete: number
  /** The allocated nodes, at least 1. A peer that is away counts only if the allocations name it. */
  readonly wanted: number
  /** Whether a peer that responds has a complete copy, also one that it is about to hand over. */
  readonly isReachable: boolean
  /**
   * The peers of the only reachable copy, if the pin is complete on one disk, and its other peers are away or use the
   * same node. Otherwise empty. A peer that is away may have another copy.
   */
  readonly onlyOn: readonly PinInfo[]
  /** The allocated peers that use the same node, in groups. */
  readonly sharing: readonly (readonly PinInfo[])[]
}

/** Counts the copies of a pin from its status on the peers. */
export function countCopies(info: Pick<GlobalPinInfo, 'allocations' | 'peers' | 'away'>): PinCopies {
  const allocated = info.peers.filter(({ peerId }) => isAllocatedTo(info, peerId))
  const holders = info.peers.filter(hasCopy)

  const complete = countNodes(allocated.filter(({ status }) => status === 'pinned'))
  const wanted = Math.max(1, countNodes(allocated))

  const isOnOneDisk = complete === wanted && countNodes(holders) === 1
  const isForSeveralPeers = allocated.length + (info.away?.length ?? 0) > 1
  const onlyOn = isOnOneDisk && isForSeveralPeers ? holders : []
  return { complete, wanted, isReachable: holders.length > 0, onlyOn, sharing: findSharedNodes(allocated) }
}

/**
 * Whether a peer has a complete copy: it has pinned the content, or it has found its old copy and waits to hand it
 * over.
 */
export function hasCopy({
  status,
  attemptCount,
  error,
  copy,
}: Pick<PinInfo, 'status' | 'attemptCount' | 'error' | 'copy'>): boolean {
  if (copy !== undefined) return copy.state === 'complete'
  // Peers of IPFS Cluster send only the status.
  return status === 'pinned' || (status === 'unpin_queued' && attemptCount > 0 && error === NO_ERROR)
}

/** The number of copies that these peers can have together. */
export function countNodes(peers: readonly PeerOnNode[]): number {
  return new Set(peers.map(nodeKey)).size
}

/** The groups of peers that use the same IPFS node. */
export function findSharedNodes<Peer extends PeerOnNode>(peers: readonly Peer[]): readonly (readonly Peer[])[] {
  return [...Map.groupBy(peers, nodeKey).values()].filter(({ length }) => length > 1)
}

/** For example `nas and office use the same IPFS node`. */
export function sharedNodeText(peers: readonly Parameters<typeof nameOf>[0][]): string {
  return `${peers.map(nameOf).sort().join(' and ')} use the same IPFS node`
}

/** The copies that one peer has to keep, by their state. */
export function countByState({ byStatus, damaged = 0, missing = 0 }: PinCounts): Record<Copy['state'], number> {
  const fetching = countStatuses({ byStatus }, FETCHING_STATUSES) - damaged - missing
  return { complete: byStatus.pinned ?? 0, fetching, damaged, missing }
}

/**
 * The number of pins that a peer knows, and how many of them are where they should be. A peer that is behind knows
 * fewer.
 */
export function countProgress(counts: PinCounts): {
  readonly all: number
  readonly done: number
  readonly failed: number
} {
  const done = countStatuses(counts, ['pinned', 'remote'])
  const all = done + countStatuses(counts, [...FETCHING_STATUSES, 'unexpectedly_unpinned'])
  return { all, done, failed: counts.byStatus.pin_error ?? 0 }
}

/** The number of pins that have one of these statuses on a peer. */
export function countStatuses({ byStatus }: Pick<PinCounts, 'byStatus'>, statuses: readonly PinStatus[]): number {
  return sumBy(statuses, (status) => byStatus[status] ?? 0)
}

function nodeKey({ peerId, ipfsPeerId }: PeerOnNode): string {
  return ipfsPeerId || peerId
}

/** Whether the pin exceeds a quota, or the space of this peer. */
export function lacksRoom({ errorCode }: Pick<PinInfo, 'errorCode'>): boolean {
  return errorCode === 'ERR_QUOTA_EXCEEDED' || errorCode === 'ERR_NO_SPACE'
}
