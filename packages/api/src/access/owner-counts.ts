/**
 * Counts the pins of one owner by their status. The peers have counters only for the whole pinset. So this reads the
 * status of the unfinished pins, and counts the other pins by their allocations.
 */
import {
  type AbortOptions,
  type Cluster,
  type CopyCounts,
  type GlobalPinInfo,
  NO_ERROR,
  type PeerId,
  type PeerInfo,
  type PinCounts,
  type PinInfo,
  type PinStatusOptions,
  type StatusFilter,
} from '@pinset/interface'
import {
  allocationsOf,
  cidKey,
  countCopies,
  FETCHING_STATUSES,
  inBatches,
  isAllocatedTo,
  lacksRoom,
  ownedBy,
  UNFINISHED_STATUSES,
  withOwnShards,
} from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { raceSignal } from 'race-signal'

import { hasLostPeer, listsUnfinished, SITUATION_MS, situationKey } from '../situation.ts'
import { askPeers, FEW_PINS, ownStatuses } from './owner-status.ts'
import type { Owned } from './owner-view.ts'

const PINS_IN_BATCH = 128
/** Each needs about 300 bytes of memory. */
const MAX_KNOWN_PINS = 10_000

type Mutable<Value> = { -readonly [Name in keyof Value]: Value[Name] }

interface OwnCounts {
  readonly copies: CopyCounts
  /** A peer that does not respond is missing. */
  readonly byPeer: ReadonlyMap<PeerId, PinCounts>
}

interface Tally {
  readonly copies: Record<
    Exclude<keyof CopyCounts, 'silentPeers' | 'isExact' | 'lacksRoom' | 'hasRemovedHolder'>,
    number
  > & {
    lacksRoom?: true
    hasRemovedHolder?: true
  }
  readonly members: ReadonlySet<PeerId>
  readonly silentPeers: Set<PeerId>
  readonly byPeer: Map<PeerId, PinCounts>
}

/** What the last count has found. */
interface Known {
  /** From `situationKey`, before that count. */
  readonly situation: string
  readonly unfinished: readonly CID[]
  /** As in `performance.now()`. */
  readonly untilMs: number
}

/**
 * Callers that arrive during a count share the next one. So an owner has one count at a time, and each result is newer
 * than its call.
 */
interface Queue {
  last: Promise<unknown>
  waiting: Promise<OwnCounts> | null
  /** The counts end when no caller is left. */
  callers: number
  controller: AbortController
  known?: Known | undefined
}

const queues = new WeakMap<Cluster, Map<string, Queue>>()

/**
 * Returns the numbers of the owner's pins, in total and for each peer.
 *
 * @param options.local - ask only this peer.
 */
export async function countOwn(
  owned: Owned,
  { local = false, signal }: AbortOptions & { readonly local?: boolean } = {},
): Promise<OwnCounts> {
  const byOwner = queues.get(owned.cluster) ?? new Map<string, Queue>()
  const key = `${local} ${owned.owner}`
  const queue: Queue = byOwner.get(key) ?? {
    last: Promise.resolve(),
    waiting: null,
    callers: 0,
    controller: new AbortController(),
  }
  queues.set(owned.cluster, byOwner.set(key, queue))

  queue.waiting ??= queue.last.then(() => {
    queue.waiting = null
    queue.controller = new AbortController()
    if (queue.callers === 0) queue.controller.abort()
    return count(owned, queue, { local, signal: queue.controller.signal })
  })
  const counts = queue.waiting
  queue.last = counts.catch(() => {})

  queue.callers += 1
  try {
    return await raceSignal(counts, signal)
  } finally {
    queue.callers -= 1
    if (queue.callers === 0) queue.controller.abort()
  }
}

/** Returns the information about a peer, with counts that include only the pins of the owner. */
export function withOwnCounts(info: PeerInfo, { copies, byPeer }: OwnCounts): PeerInfo {
  const counts = copies.total === 0 ? { byStatus: {}, arrivingBytes: 0 } : byPeer.get(info.id)
  return { ...info, pins: info.pins && (counts ?? null) }
}

async function count(owned: Owned, queue: Queue, options: PinStatusOptions): Promise<OwnCounts> {
  const tally = (await countFromAllocations(owned, queue, options)) ?? (await countEach(owned, options))
  return { copies: { ...tally.copies, silentPeers: [...tally.silentPeers], isExact: true }, byPeer: tally.byPeer }
}

async function countEach(owned: Owned, options: PinStatusOptions): Promise<Tally> {
  const tally = createTally(owned)
  for await (const info of ownStatuses(owned, options)) addPin(tally, info)
  return tally
}

/** Undefined if the owner has few pins, or if a peer cannot tell which pins are finished. */
async function countFromAllocations(owned: Owned, queue: Queue, options: PinStatusOptions): Promise<Tally | undefined> {
  await using view = await owned.cluster.state({ signal: options.signal })
  if ((await view.usage(owned.owner)).pins <= FEW_PINS) return undefined

  const peers = await askPeers(owned.cluster, options)
  const recent = findRecent(owned, peers, view.revision)
  if (recent === undefined) return undefined

  // The allocations of a sharded pin say nothing about its copies, so its status is always read.
  for await (const record of view.pins({ select: { by: 'sharded' }, signal: options.signal })) {
    if (ownedBy(record, owned.owner) !== undefined) recent.push(record.pin.cid)
  }

  const tally = createTally(owned)
  const finished = new Map((await view.allocations(owned.owner)).map((group) => [allocationKey(group), group]))

  const situation = situationKey(view.revision, peers)
  const known =
    queue.known?.situation === situation && performance.now() < queue.known.untilMs ? queue.known : undefined
  const silent = new Set<PeerId>()
  const filter: StatusFilter = { ...options, onSilent: (peerId) => silent.add(peerId) }

  const unfinished: CID[] = []
  for await (const infos of inBatches(unfinishedStatuses(owned, known?.unfinished, recent, filter), PINS_IN_BATCH)) {
    const records = await view.find(infos.map(({ cid }) => cid))
    for (const [at, info] of infos.entries()) {
      const pin = ownedBy(records[at], owned.owner)?.pin
      const group = pin && finished.get(allocationKey({ allocations: allocationsOf(pin) }))
      if (group === undefined) continue // The pin is newer than the view.

      finished.set(allocationKey(group), { ...group, pins: group.pins - 1 })
      if (unfinished.length <= MAX_KNOWN_PINS) unfinished.push(info.cid)
      // The owner may have removed the pin just now.
      if (info.peers.some(({ status }) => status !== 'unpinned')) addPin(tally, info)
    }
  }
  if (hasLostPeer(peers, silent)) return undefined

  const untilMs = known?.untilMs ?? performance.now() + SITUATION_MS
  queue.known = unfinished.length <= MAX_KNOWN_PINS ? { situation, unfinished, untilMs } : undefined

  for (const { allocations, pins } of finished.values()) {
    if (pins > 0) addPin(tally, { allocations, peers: peers.map((peer) => finishedOn(peer, allocations)) }, pins)
  }
  return tally
}

/**
 * The pins of the owner that a peer may not know yet.
 *
 * @returns undefined if a peer cannot list its unfinished pins, or is away. Then its copies depend on each pin.
 */
function findRecent({ cluster, owner }: Owned, peers: readonly PeerInfo[], revision: number): CID[] | undefined {
  const { members } = cluster.clusterStatus()
  const isUnclear = (peer: PeerInfo): boolean =>
    peer.pins === null
      ? members.some(({ peerId, mayBeAway }) => peerId === peer.id && mayBeAway)
      : !listsUnfinished(peer)
  if (peers.some(isUnclear)) return undefined

  const knownToAll = Math.min(revision, ...peers.flatMap((peer) => peer.revision ?? []))
  return cluster
    .changes(knownToAll, revision)
    ?.flatMap((change) =>
      change.kind === 'pin' && change.requests?.some((request) => request.owner === owner) ? change.pin.cid : [],
    )
}

/**
 * The status of each pin of the owner that may be unfinished, once.
 *
 * @param known - replaces the lists of the peers.
 */
async function* unfinishedStatuses(
  owned: Owned,
  known: readonly CID[] | undefined,
  recent: readonly CID[],
  options: StatusFilter,
): AsyncGenerator<GlobalPinInfo> {
  const rest = new Map([...(known ?? []), ...recent].map((cid) => [cidKey(cid), cid]))
  if (known === undefined) {
    for await (const info of ownStatuses(owned, { ...options, statuses: UNFINISHED_STATUSES })) {
      rest.delete(cidKey(info.cid))
      yield info
    }
  }

  if (rest.size > 0) yield* ownStatuses(owned, { ...options, cids: [...rest.values()] })
}

function finishedOn({ id, name, ipfs, pins }: PeerInfo, allocations: readonly PeerId[]): PinInfo {
  const own = isAllocatedTo({ allocations }, id) ? 'pinned' : 'remote'
  const node = { peerId: id, peerName: name, ipfsPeerId: ipfs?.id ?? '', ipfsAddresses: [] }
  const details = { timestampMs: 0, error: NO_ERROR, attemptCount: 0, priorityPin: false }
  return { ...node, ...details, status: pins === null ? 'cluster_error' : own }
}

function allocationKey({ allocations }: { readonly allocations: readonly PeerId[] }): string {
  return allocations.toSorted().join()
}

function createTally({ cluster }: Owned): Tally {
  const copies = { total: 0, incomplete: 0, unfinished: 0, failed: 0, withoutCopy: 0, unreachable: 0, onOneDisk: 0 }
  const members = new Set(cluster.clusterStatus().members.map(({ peerId }) => peerId))
  return { copies, members, silentPeers: new Set(), byPeer: new Map() }
}

/** @param pins - how many pins have this status. */
function addPin(
  { copies, members, silentPeers, byPeer }: Tally,
  info: Pick<GlobalPinInfo, 'allocations' | 'peers' | 'away' | 'shards'>,
  pins = 1,
): void {
  const peers = info.peers.filter(({ peerId }) => members.has(peerId))
  const hasRemovedHolder = info.allocations.some((peerId) => !members.has(peerId))
  const holders = peers.filter(({ peerId }) => isAllocatedTo(info, peerId))
  const silent = holders.filter(({ status }) => status === 'cluster_error')
  const isUnfinished = peers.some(({ status }) => FETCHING_STATUSES.includes(status))

  copies.total += pins
  if (isUnfinished) copies.unfinished += pins
  if (isUnfinished || silent.length > 0 || hasRemovedHolder) copies.incomplete += pins
  if (hasRemovedHolder) copies.hasRemovedHolder = true
  if (peers.some(({ status }) => status === 'pin_error')) copies.failed += pins

  const { isReachable, onlyOn } = countCopies(info)
  if (onlyOn.length > 0) copies.onOneDisk += pins
  if (!isReachable) {
    copies.withoutCopy += pins
    if (peers.some(lacksRoom)) copies.lacksRoom = true
    if (silent.length === holders.length) copies.unreachable += pins
  }

  for (const { peerId } of silent) silentPeers.add(peerId)
  for (const peer of peers.map((each) => withOwnShards(each, info))) {
    if (peer.status !== 'cluster_error') byPeer.set(peer.peerId, plus(byPeer.get(peer.peerId), peer, pins))
  }
}

function plus(before: PinCounts | undefined, { status, copy, progress }: PinInfo, pins: number): PinCounts {
  const byStatus = { ...before?.byStatus, [status]: (before?.byStatus[status] ?? 0) + pins }
  const counts: Mutable<PinCounts> = { arrivingBytes: 0, ...before, byStatus }
  if (copy?.state === 'damaged' || copy?.state === 'missing') counts[copy.state] = (counts[copy.state] ?? 0) + 1
  counts.arrivingBytes += progress?.bytes ?? 0
  if (progress?.totalBytes !== undefined) {
    counts.arrivingTotalBytes = (counts.arrivingTotalBytes ?? 0) + progress.totalBytes
  }
  return counts
}
