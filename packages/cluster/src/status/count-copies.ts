/**
 * Counts the pins that lack copies, for summaries. While every pin is complete, and every allocated peer responds with
 * a node of its own, it reads no pin.
 *
 * A pin has no copy in two cases: all its allocated peers that respond are still fetching it, or none of its allocated
 * peers responds.
 */
import type { AbortOptions, CopyCounts, GlobalPinInfo, Member, PeerId, Pin, PinsetView } from '@pinset/interface'
import {
  allocationsOf,
  cidKey,
  countCopies,
  countNodes,
  FETCHING_STATUSES,
  isAllocatedTo,
  isShard,
  lacksRoom,
  shardsOf,
  visibleCidsOf,
} from '@pinset/model'

import type { PeerResponse } from '../rpc/methods.ts'
import { listStoredStatuses, type StatusComponents } from './pin-status.ts'

/**
 * The web page asks about once a second while something changes. These limits keep one response below half a second of
 * work.
 */
const LIMITS = { maxUnfinishedPins: 1000, maxScannedPins: 20_000 }

const PROBLEMS = ['incomplete', 'unfinished', 'failed', 'withoutCopy', 'unreachable'] as const
type Problem = (typeof PROBLEMS)[number]

/** What the members have responded. */
interface Survey {
  /** The unfinished pins, by `cidKey`. */
  readonly infos: ReadonlyMap<string, GlobalPinInfo>
  readonly isSilent: (peerId: PeerId) => boolean
  /** Whether a member is silent that may not be away. */
  readonly isOneMissing: boolean
}

type Counts = { -readonly [Name in keyof CopyCounts]: CopyCounts[Name] }

/** Returns how many pins have each problem with their copies. Beyond the limits, `isExact` is false. */
export async function summarizeCopies(
  components: StatusComponents,
  { signal }: AbortOptions = {},
  { maxUnfinishedPins, maxScannedPins } = LIMITS,
): Promise<CopyCounts> {
  const { consensus, reports: store, awayCopies } = components
  const { members } = consensus.peers().membership
  const reachable = new Set(consensus.status().members.flatMap((member) => (member.reachable ? member.peerId : [])))
  const asked = members.filter(({ peerId }) => reachable.has(peerId))
  const responses = await Promise.all(asked.map((member) => store.ask(member, { signal })))
  const reports = new Map(responses.flatMap(({ peerId, response }) => (response?.ipfs ? [[peerId, response]] : [])))
  const isSilent = (peerId: PeerId): boolean => !reports.has(peerId)
  const isOneMissing = members.some(({ peerId, mayBeAway }) => isSilent(peerId) && !mayBeAway)

  await using view = await consensus.state({ signal })
  const counts = await countOnSilent(view, members, isSilent, maxScannedPins, signal)

  const responding = members.filter(({ peerId }) => !isSilent(peerId))
  const unfinished = listStoredStatuses(
    components,
    { statuses: [...FETCHING_STATUSES, 'unpin_queued'], signal },
    responding,
  )

  const uncopied = new Set<string>()
  const infos = new Map<string, GlobalPinInfo>()
  let seen = 0
  for await (const info of unfinished) {
    const { peers, allocations } = info
    const { isReachable } = countCopies(info)
    if (seen === maxUnfinishedPins) {
      counts.isExact = false
      break
    }
    seen += 1

    if (view.shardCount > 0) infos.set(cidKey(info.cid), info)
    if (peers.some(({ status }) => FETCHING_STATUSES.includes(status))) {
      counts.unfinished += 1
      const isCounted = allocations.length === 0 ? isOneMissing : allocations.some(isSilent)
      if (!isCounted) counts.incomplete += 1
      if (peers.some(({ status }) => status === 'pin_error')) counts.failed += 1
      if (!isReachable) uncopied.add(cidKey(info.cid))
      if (!isReachable && peers.some(lacksRoom)) counts.lacksRoom = true
    } else if (allocations.length > 0 && allocations.every(isSilent) && isReachable) {
      // The pin has moved to silent peers, and a former peer still has its copy.
      if (counts.unreachable === 0) continue
      counts.unreachable -= 1
      counts.withoutCopy -= 1
    }
  }
  counts.withoutCopy += uncopied.size

  const nodes = countNodes([...reports].map(([peerId, { ipfs }]) => ({ peerId, ipfsPeerId: ipfs?.id })))
  const dependsOnOneDisk = nodes === 1 && members.length > 1 && !isOneMissing
  if (dependsOnOneDisk && view.count <= maxScannedPins) {
    const away = members.flatMap((each) => (isSilent(each.peerId) ? awayCopies.describe(each, view.revision) : []))
    const onOneDisk = new Set<string>()
    for await (const record of view.pins({ signal })) {
      const isHere = responding.some(({ peerId }) => isAllocatedTo(record.pin, peerId))
      const isAway = away.some((describe) => describe(record).seenWithCopyMs !== undefined)
      if (isHere && !isAway && !uncopied.has(cidKey(record.pin.cid))) {
        for (const cid of visibleCidsOf(record)) onOneDisk.add(cidKey(cid))
      }
    }
    counts.onOneDisk = onOneDisk.size
  }

  const stored = withCounters(counts, view, reports)
  if (view.shardCount === 0) return stored
  return await countRoots(stored, view, { infos, isSilent, isOneMissing }, { limit: maxScannedPins, signal })
}

/** Replaces the shards in these counts with their roots. A root has each problem of any of its shards. */
async function countRoots(
  stored: CopyCounts,
  view: PinsetView,
  survey: Survey,
  { limit, signal }: AbortOptions & { readonly limit: number },
): Promise<CopyCounts> {
  const counts = { ...stored, total: view.count - view.shardCount }
  if (counts.incomplete === 0) return counts

  const seen = new Set<string>()
  for await (const { pin: root } of view.pins({ select: { by: 'sharded' }, signal })) {
    if (seen.size >= limit) {
      counts.isExact = false
      break
    }

    const ofRoot = new Set<Problem>()
    for (const [at, shard] of (await view.find(shardsOf(root) ?? [])).entries()) {
      if (shard === undefined) continue
      const problems = listProblems(shard.pin, survey)
      for (const problem of problems) {
        if (isShard(shard) && !seen.has(cidKey(shard.pin.cid))) counts[problem] -= 1
        // As in the status, a silent peer does not matter for the top.
        if (at > 0 || problems.includes('unfinished')) ofRoot.add(problem)
      }
      seen.add(cidKey(shard.pin.cid))
    }
    for (const problem of ofRoot) counts[problem] += 1
  }

  for (const problem of PROBLEMS) counts[problem] = Math.max(0, Math.min(counts[problem], counts.total))
  return counts
}

function listProblems(pin: Pin, { infos, isSilent, isOneMissing }: Survey): readonly Problem[] {
  const { cid } = pin
  const allocations = allocationsOf(pin)
  const info = infos.get(cidKey(cid))
  const statuses = info?.peers.map(({ status }) => status) ?? []
  const isReachable = info !== undefined && countCopies(info).isReachable
  const unfinished = statuses.some((status) => FETCHING_STATUSES.includes(status))
  const unreachable = allocations.length > 0 && allocations.every(isSilent) && !isReachable

  const has = {
    incomplete: unfinished || (allocations.length === 0 ? isOneMissing : allocations.some(isSilent)),
    unfinished,
    failed: statuses.includes('pin_error'),
    withoutCopy: unreachable || (unfinished && !isReachable),
    unreachable,
  }
  return PROBLEMS.filter((problem) => has[problem])
}

/**
 * The pinset has no index by allocation, so this reads it until it has seen every pin that is allocated to a silent
 * peer.
 */
async function countOnSilent(
  view: PinsetView,
  members: readonly Member[],
  isSilent: (peerId: PeerId) => boolean,
  limit: number,
  signal: AbortSignal | undefined,
): Promise<Counts> {
  const silent = members.filter(({ peerId }) => isSilent(peerId))
  const heldBy = ({ peerId, mayBeAway }: Member): number =>
    view.held(peerId).allocated + (mayBeAway ? 0 : view.held(peerId).everywhere)
  const silentPeers = silent.flatMap((member) => (heldBy(member) > 0 ? member.peerId : []))
  const counts = { total: view.count, silentPeers, unfinished: 0, failed: 0, isExact: true }
  if (silent.length === members.length) {
    return { ...counts, incomplete: view.count, withoutCopy: view.count, unreachable: view.count }
  }

  const allocated = view.allocatedPeers.filter(isSilent).map((peerId) => view.held(peerId).allocated)
  let unseen = allocated.reduce((sum, count) => sum + count, 0)
  let affected = 0
  let unreachable = 0
  for await (const { pin } of unseen === 0 ? [] : view.pins({ limit, signal })) {
    const { length } = allocationsOf(pin).filter(isSilent)
    if (length > 0) affected += 1
    if (length > 0 && length === allocationsOf(pin).length) unreachable += 1
    unseen -= length
    if (unseen === 0) break
  }

  const missing = silent.find(({ mayBeAway }) => !mayBeAway)
  const incomplete = Math.max(affected, ...allocated) + (missing ? view.held(missing.peerId).everywhere : 0)
  return { ...counts, incomplete, withoutCopy: unreachable, unreachable, isExact: unseen === 0 }
}

/**
 * The counters of a peer also know the pins beyond the limits, and the pins that it has not seen or compared with its
 * IPFS node yet.
 */
function withCounters(counts: Counts, view: PinsetView, reports: ReadonlyMap<PeerId, PeerResponse>): CopyCounts {
  for (const [peerId, { pins, revision }] of reports) {
    const { allocated, everywhere } = view.held(peerId)
    const { pinned = 0, pin_error: failed = 0 } = pins.byStatus
    const lacking = allocated + everywhere - pinned
    if (lacking > counts.incomplete || revision === 0) counts.isExact = false
    counts.incomplete = Math.min(view.count, Math.max(counts.incomplete, lacking))
    if (!counts.isExact) counts.failed = Math.max(counts.failed, failed)
  }
  return counts
}
