/** Counts the pins that lack copies, for summaries. */
import {
  type AbortOptions,
  type CopyCounts,
  type Member,
  NO_REVISION,
  type PeerId,
  type PinRecord,
  type PinsetView,
} from '@pinset/interface'
import { canKeepCopies, type PeerResponse } from '@pinset/members'
import {
  allocationsOf,
  cidKey,
  countNodes,
  FETCHING_STATUSES,
  isAllocatedTo,
  isShard,
  lacksRoom,
  shardsOf,
  visibleCidsOf,
} from '@pinset/model'
import { type CopyGroup, CopySurvey, lacksCopy } from '@pinset/placement'

import type { StatusComponents } from './pin-status.ts'

/**
 * The web page asks about once a second while something changes. These limits keep one response below half a second of
 * work.
 */
const LIMITS = { maxUnfinishedPins: 1000, maxScannedPins: 20_000 }

const PROBLEMS = ['incomplete', 'unfinished', 'failed', 'withoutCopy', 'unreachable'] as const
type Problem = (typeof PROBLEMS)[number]
const NO_PROBLEMS = { incomplete: 0, unfinished: 0, failed: 0, withoutCopy: 0, unreachable: 0 }

/** The members that have not responded, or that cannot keep copies. */
interface Silence {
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
  const { consensus, reports: store } = components
  const { members } = consensus.peers().membership
  const reachable = new Set(consensus.status().members.flatMap((member) => (member.reachable ? member.peerId : [])))
  const asked = members.filter(({ peerId }) => reachable.has(peerId))
  const responses = await Promise.all(asked.map((member) => store.ask(member, { signal })))
  const reports = new Map<PeerId, PeerResponse>()
  for (const { peerId, response } of responses) {
    if (response !== null && canKeepCopies(response)) reports.set(peerId, response)
  }
  const isSilent = (peerId: PeerId): boolean => !reports.has(peerId)
  const isOneMissing = members.some(({ peerId, mayBeAway }) => isSilent(peerId) && !mayBeAway)

  await using view = await consensus.state({ signal })
  const countPinsOn = ({ peerId, mayBeAway }: Member): number =>
    view.assignedTo(peerId).allocated + (mayBeAway ? 0 : view.assignedTo(peerId).everywhere)
  const silentPeers = members.flatMap((member) =>
    isSilent(member.peerId) && countPinsOn(member) > 0 ? member.peerId : [],
  )
  const counts: Counts = { ...NO_PROBLEMS, total: view.count, silentPeers, isExact: true }
  if (view.allocatedPeers.some((id) => !members.some(({ peerId }) => peerId === id))) counts.hasRemovedHolder = true

  const responding = members.filter(({ peerId }) => !isSilent(peerId))
  const survey = new CopySurvey(components.rpc, view, responding, { signal })
  const expands = (sum: CopyGroup): boolean => allocationsOf(sum).some(isSilent)
  const unfinished = new Map<string, readonly Problem[]>()
  for await (const group of survey.groups({ maxUnfinishedPins, expands, maxScannedPins })) {
    // Beyond the limit of the scan, a sum may count a pin twice.
    if (group.record === undefined && expands(group)) continue

    const problems = listProblems(group, { isSilent, isOneMissing })
    for (const problem of problems) counts[problem] += group.pins
    if (problems.includes('withoutCopy') && [...group.work.values()].some(lacksRoom)) counts.lacksRoom = true
    if (group.record !== undefined && group.work.size > 0) unfinished.set(cidKey(group.record.pin.cid), problems)
  }
  counts.isExact = survey.isComplete && survey.respondents.size === responding.length

  const problemsOf = (record: PinRecord): readonly Problem[] =>
    unfinished.get(cidKey(record.pin.cid)) ?? listProblems(survey.describe(record), { isSilent, isOneMissing })

  const nodes = countNodes([...reports].map(([peerId, { ipfs }]) => ({ peerId, ipfsPeerId: ipfs?.id })))
  const dependsOnOneDisk = nodes === 1 && members.length > 1 && !isOneMissing
  if (dependsOnOneDisk && view.count <= maxScannedPins) {
    const onOneDisk = new Set<string>()
    for await (const record of view.pins({ signal })) {
      const isHere = responding.some(({ peerId }) => isAllocatedTo(record.pin, peerId))
      if (isHere && !problemsOf(record).includes('withoutCopy')) {
        for (const cid of visibleCidsOf(record)) onOneDisk.add(cidKey(cid))
      }
    }
    counts.onOneDisk = onOneDisk.size
  }

  const stored = withCounters(counts, view, reports)
  if (view.shardCount === 0) return stored
  return await countRoots(stored, view, problemsOf, { limit: maxScannedPins, signal })
}

/** Replaces the shards in these counts with their roots. A root has each problem of any of its shards. */
async function countRoots(
  stored: CopyCounts,
  view: PinsetView,
  problemsOf: (record: PinRecord) => readonly Problem[],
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
      const problems = problemsOf(shard)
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

function listProblems(group: CopyGroup, { isSilent, isOneMissing }: Silence): readonly Problem[] {
  const { placement } = group
  if (placement.kind === 'shards') return []

  const statuses = Array.from(group.work.values(), ({ status }) => status)
  const unfinished = statuses.some((status) => FETCHING_STATUSES.includes(status))
  // An allocated member that removes its copy knows a later change of the pin.
  const hasChanged = !unfinished && [...group.work.keys()].some((peerId) => isAllocatedTo(group, peerId))
  const withoutCopy = lacksCopy(group) && group.unconfirmed.length === 0 && !hasChanged

  const has = {
    incomplete:
      unfinished || withoutCopy || (placement.kind === 'peers' ? placement.peers.some(isSilent) : isOneMissing),
    unfinished,
    failed: statuses.includes('pin_error'),
    withoutCopy,
    unreachable: withoutCopy && !unfinished,
  }
  return PROBLEMS.filter((problem) => has[problem])
}

/**
 * The counters of a peer also know the pins beyond the limits, and the pins that it has not seen or compared with its
 * IPFS node yet.
 */
function withCounters(counts: Counts, view: PinsetView, reports: ReadonlyMap<PeerId, PeerResponse>): CopyCounts {
  const onSilent = view.allocatedPeers.flatMap((peerId) =>
    reports.has(peerId) ? [] : view.assignedTo(peerId).allocated,
  )
  counts.incomplete = Math.max(counts.incomplete, ...onSilent)

  for (const [peerId, { pins, revision }] of reports) {
    const { allocated, everywhere } = view.assignedTo(peerId)
    const { pinned = 0, pin_error: failed = 0 } = pins.byStatus
    const lacking = allocated + everywhere - pinned
    if (lacking > counts.incomplete || revision === NO_REVISION) counts.isExact = false
    counts.incomplete = Math.min(view.count, Math.max(counts.incomplete, lacking))
    if (!counts.isExact) counts.failed = Math.max(counts.failed, failed)
  }
  return counts
}
