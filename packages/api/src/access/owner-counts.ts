/**
 * Counts the pins of one owner by their status. The peers have counters only for the whole pinset, so this reads the
 * status of each pin of the owner. While the pinset and these counters stay the same, later counts read only the pins
 * that were not complete.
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
  PinStatusOptions,
} from '@pinset/interface'
import { countCopies, FETCHING_STATUSES, isAllocatedTo } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { addAbortListener } from 'node:events'

import { ownStatuses } from './owner-status.ts'
import type { Owned } from './owner-view.ts'

const COUNT_TIMEOUT_MS = 60_000
/** It is quicker to read so many pins than to ask the peers for their counters first. */
const FEW_PINS = 256
/** Each needs about 300 bytes of memory. */
const MAX_KNOWN_OTHERS = 10_000

type Mutable<Value> = { -readonly [Name in keyof Value]: Value[Name] }

interface OwnCounts {
  readonly copies: CopyCounts
  /** A peer that does not respond is missing. */
  readonly byPeer: ReadonlyMap<PeerId, PinCounts>
}

interface Tally {
  readonly copies: Record<Exclude<keyof CopyCounts, 'silentPeers' | 'isExact'>, number>
  readonly silentPeers: Set<PeerId>
  readonly byPeer: Map<PeerId, PinCounts>
}

/** What a count of all pins of the owner has found. */
interface Known {
  /** From `findSituation`, before that count. */
  readonly situation: string
  readonly complete: Tally
  readonly others: readonly CID[]
}

/**
 * Callers that arrive during a count share the next one. So an owner has one count at a time, and each result is newer
 * than its call.
 */
interface Queue {
  last: Promise<unknown>
  waiting: Promise<OwnCounts> | null
  known?: Known | undefined
}

const queues = new WeakMap<Cluster, Map<string, Queue>>()

/** @param options.local - ask only this peer. */
export async function countOwn(
  owned: Owned,
  { local = false, signal }: AbortOptions & { readonly local?: boolean } = {},
): Promise<OwnCounts> {
  const byOwner = queues.get(owned.cluster) ?? new Map<string, Queue>()
  const key = `${local} ${owned.owner}`
  const queue: Queue = byOwner.get(key) ?? { last: Promise.resolve(), waiting: null }
  queues.set(owned.cluster, byOwner.set(key, queue))
  queue.waiting ??= queue.last.then(() => {
    queue.waiting = null
    return count(owned, queue, { local, signal: AbortSignal.timeout(COUNT_TIMEOUT_MS) })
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

async function count(owned: Owned, queue: Queue, options: PinStatusOptions): Promise<OwnCounts> {
  const situation = await findSituation(owned, options)
  const known = situation !== undefined && queue.known?.situation === situation.key ? queue.known : undefined
  const all = known === undefined ? createTally() : structuredClone(known.complete)

  if (known === undefined) {
    queue.known = undefined
    const complete = createTally()
    const others: CID[] = []
    for await (const info of ownStatuses(owned, options)) {
      addPin(all, info)
      if (situation === undefined || others.length > MAX_KNOWN_OTHERS) continue
      if (isComplete(info, situation.peers)) addPin(complete, info)
      else others.push(info.cid)
    }

    if (situation !== undefined && others.length <= MAX_KNOWN_OTHERS) {
      queue.known = { situation: situation.key, complete, others }
    }
  } else if (known.others.length > 0) {
    for await (const info of ownStatuses(owned, { ...options, cids: known.others })) {
      // The owner may have removed the pin just now.
      if (info.peers.some(({ status }) => status !== 'unpinned')) addPin(all, info)
    }
  }

  return { copies: { ...all.copies, silentPeers: [...all.silentPeers], isExact: true }, byPeer: all.byPeer }
}

/**
 * The key changes with the pinset, and when a peer gains or loses a copy.
 *
 * @returns undefined if the owner has few pins, or if a peer does not respond.
 */
async function findSituation(
  { cluster, owner }: Owned,
  { local, signal }: PinStatusOptions,
): Promise<{ readonly key: string; readonly peers: number } | undefined> {
  const readPinset = async (): Promise<{ readonly revision: number; readonly pins: number }> => {
    await using view = await cluster.state({ signal })
    return { revision: view.revision, pins: (await view.usage(owner)).pins }
  }
  const { revision, pins: ownPins } = await readPinset()
  if (ownPins <= FEW_PINS) return undefined

  const peers = local === true ? [await cluster.id({ signal })] : await Array.fromAsync(cluster.peers({ signal }))
  if (peers.some(({ ipfs, pins }) => ipfs === null || pins === null)) return undefined

  const parts = peers.map(({ id, ipfs, pins }) => [id, ipfs?.id, pins?.byStatus.pinned, pins?.damaged, pins?.missing])
  return { key: [revision, ...parts.map(String).sort()].join(' '), peers: peers.length }
}

function isComplete({ peers }: GlobalPinInfo, peerCount: number): boolean {
  return peers.length === peerCount && peers.every(({ status }) => status === 'pinned' || status === 'remote')
}

function createTally(): Tally {
  const copies = { total: 0, incomplete: 0, unfinished: 0, failed: 0, withoutCopy: 0, unreachable: 0, onOneDisk: 0 }
  return { copies, silentPeers: new Set(), byPeer: new Map() }
}

function addPin({ copies, silentPeers, byPeer }: Tally, info: GlobalPinInfo): void {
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
