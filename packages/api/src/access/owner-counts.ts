/**
 * Counts the pins of one owner by their status. The peers have counters only for the whole pinset, so this reads the
 * status of each pin.
 */
import type {
  AbortOptions,
  Cluster,
  CopyCounts,
  GlobalPinInfo,
  PeerId,
  PeerInfo,
  PinCounts,
  PinInfo,
} from '@pinset/interface'
import { countCopies, FETCHING_STATUSES, isAllocatedTo } from '@pinset/model'
import { addAbortListener } from 'node:events'

import { ownStatuses } from './owner-status.ts'
import type { Owned } from './owner-view.ts'

const COUNT_TIMEOUT_MS = 60_000

type Mutable<Value> = { -readonly [Name in keyof Value]: Value[Name] }

interface OwnCounts {
  readonly copies: CopyCounts
  /** A peer that does not respond is missing. */
  readonly byPeer: ReadonlyMap<PeerId, PinCounts>
}

/**
 * Callers that arrive during a count share the next one. So an owner has one count at a time, and each result is newer
 * than its call.
 */
interface Queue {
  last: Promise<unknown>
  waiting: Promise<OwnCounts> | null
}

const queues = new WeakMap<Cluster, Map<string, Queue>>()

/** @param options.local - ask only this peer. */
export async function countOwn(
  owned: Owned,
  { local = false, signal }: AbortOptions & { readonly local?: boolean } = {},
): Promise<OwnCounts> {
  const byOwner = queues.get(owned.cluster) ?? new Map<string, Queue>()
  const key = `${local} ${owned.owner}`
  const queue = byOwner.get(key) ?? { last: Promise.resolve(), waiting: null }
  queues.set(owned.cluster, byOwner.set(key, queue))
  queue.waiting ??= queue.last.then(() => {
    queue.waiting = null
    return count(ownStatuses(owned, { local, signal: AbortSignal.timeout(COUNT_TIMEOUT_MS) }))
  })
  const counts = queue.waiting
  queue.last = counts.catch(() => {})
  const aborted = Promise.withResolvers<never>()
  using _ = signal && addAbortListener(signal, () => aborted.reject(signal.reason))
  return await Promise.race([counts, aborted.promise])
}

/** The peer with the counts of the owner instead of its own. */
export function withOwnCounts(info: PeerInfo, { copies, byPeer }: OwnCounts): PeerInfo {
  const counts = copies.total === 0 ? { byStatus: {}, arrivingBytes: 0 } : byPeer.get(info.id)
  return { ...info, pins: info.pins && (counts ?? null) }
}

async function count(infos: AsyncIterable<GlobalPinInfo>): Promise<OwnCounts> {
  const copies = { total: 0, incomplete: 0, unfinished: 0, failed: 0, withoutCopy: 0, unreachable: 0, onOneDisk: 0 }
  const silentPeers = new Set<PeerId>()
  const byPeer = new Map<PeerId, PinCounts>()
  for await (const info of infos) {
    const { peers } = info
    const holders = peers.filter(({ peerId }) => isAllocatedTo(info, peerId))
    const silent = holders.filter(({ status }) => status === 'cluster_error')
    const isUnfinished = peers.some(({ status }) => FETCHING_STATUSES.includes(status))
    copies.total += 1
    if (isUnfinished) copies.unfinished += 1
    if (isUnfinished || silent.length > 0) copies.incomplete += 1
    if (peers.some(({ status }) => status === 'pin_error')) copies.failed += 1
    const { isReachable, onlyOn } = countCopies(info)
    if (onlyOn.length > 0) copies.onOneDisk += 1
    if (!isReachable) {
      copies.withoutCopy += 1
      if (silent.length === holders.length) copies.unreachable += 1
    }
    for (const { peerId } of silent) silentPeers.add(peerId)
    for (const peer of peers) {
      if (peer.status !== 'cluster_error') byPeer.set(peer.peerId, plus(byPeer.get(peer.peerId), peer))
    }
  }
  return { copies: { ...copies, silentPeers: [...silentPeers], isExact: true }, byPeer }
}

function plus(before: PinCounts | undefined, { status, copy, progress }: PinInfo): PinCounts {
  const byStatus = { ...before?.byStatus, [status]: (before?.byStatus[status] ?? 0) + 1 }
  const counts: Mutable<PinCounts> = { arrivingBytes: 0, ...before, byStatus }
  if (copy?.state === 'damaged' || copy?.state === 'missing') counts[copy.state] = (counts[copy.state] ?? 0) + 1
  counts.arrivingBytes += progress?.bytes ?? 0
  if (progress?.totalBytes !== undefined) {
    counts.arrivingTotalBytes = (counts.arrivingTotalBytes ?? 0) + progress.totalBytes
  }
  return counts
}
