/**
 * Asks the members, and decides which machines may go.
 *
 * Invariant: a verdict covers every write that was acknowledged before the call. So it never comes from a cache.
 */
import {
  type ClusterStatus,
  type Consensus,
  type DepartureOptions,
  type Departures,
  type DepartureVerdict,
  type PeerId,
  type PinChange,
  type Rpc,
  StoppedError,
} from '@pinset/interface'
import { isAllocatedTo } from '@pinset/model'
import { setTimeout as sleep } from 'node:timers/promises'
import { raceSignal } from 'race-signal'

import { catchUp } from '../catch-up.ts'
import type { MemberReports } from '../members/member-reports.ts'
import { type ConnectionSource, hasQuorumWithout, withConnections } from '../monitor/connections.ts'
import { CopySurvey, lacksCopy } from './copy-survey.ts'
import { findCreation, isUnreachable, judgeCopies, type Machine } from './departure-rules.ts'

/** With more copies on their way, no machine may go. Pins without any copy have no limit, because they may stay. */
const MAX_UNFINISHED_PINS = 20_000
/** How long a probe waits for the copies of the latest pins. */
const WAIT_MS = 3_000
/** Probes need no token. So the pause after a survey is this time, or as long as the survey has taken. */
const MIN_PAUSE_MS = 100
const RETRY_MS = 400

interface Components {
  readonly consensus: Pick<Consensus, 'events' | 'find' | 'state' | 'status'>
  readonly dialer: ConnectionSource
  readonly reports: Pick<MemberReports, 'get'>
  readonly rpc: Pick<Rpc, 'call'>
}

interface CopyFindings {
  readonly revision: number
  readonly responding: ReadonlySet<PeerId>
  readonly isComplete: boolean
  readonly tolerates: number | undefined
  readonly hasUnreachablePins: boolean
  /** For each reason and member, the `findCreation` of the oldest pin that needs it. */
  readonly neededSince: Record<'last-copy' | 'few-copies', Map<PeerId, number>>
}

interface Findings extends CopyFindings {
  /** Only members that have responded are reachable in it. */
  readonly status: ClusterStatus
  /** A leader has confirmed the revision, and no copy or member has moved during the survey. */
  readonly isConfirmed: boolean
}

export class DepartureCheck {
  readonly #components: Components
  readonly #stopped = new AbortController()
  /** The survey that has not begun yet. All callers share it. */
  #next: Promise<Findings> | undefined
  #last: Promise<unknown> = Promise.resolve()
  #pausedUntilMs = 0

  constructor(components: Components) {
    this.#components = components
  }

  /** See `Cluster.departures`. */
  async check({ waitsFor = [], signal }: DepartureOptions = {}): Promise<Departures> {
    const untilMs = performance.now() + WAIT_MS
    let revision: number | undefined

    for (; ; await sleep(RETRY_MS, undefined, { signal })) {
      const findings = await raceSignal(this.#queueSurvey(), signal, {
        translateError: ({ reason }) => reason as Error,
      })
      // Under steady writes, the newest pin always has one copy. So later pins must not extend the wait.
      if (findings.isConfirmed) revision ??= findings.revision

      const departures = decide(findings, revision ?? Infinity)
      const verdicts = departures.members.flatMap(({ peerId, verdict }) => (waitsFor.includes(peerId) ? verdict : []))
      const isFinal = verdicts.includes('votes') || verdicts.every((verdict) => verdict === 'may-go')
      if (isFinal || performance.now() > untilMs) return departures
    }
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new StoppedError('this peer is stopping'))
    await this.#last
  }

  #queueSurvey(): Promise<Findings> {
    if (this.#next !== undefined) return this.#next

    const { signal } = this.#stopped
    this.#next = this.#last.then(async () => {
      await sleep(Math.max(0, this.#pausedUntilMs - performance.now()), undefined, { signal })
      this.#next = undefined

      const startMs = performance.now()
      try {
        return await surveyCluster(this.#components, signal)
      } finally {
        this.#pausedUntilMs = performance.now() + Math.max(MIN_PAUSE_MS, performance.now() - startMs)
      }
    })
    this.#last = this.#next.catch(() => {}) // the callers get the error
    return this.#next
  }
}

/** Pins that were created after `revision` keep no machine. */
function decide(findings: Findings, revision: number): Departures {
  const { status, neededSince, isComplete, isConfirmed, hasUnreachablePins } = findings
  const judge = (peerId: PeerId): DepartureVerdict => {
    const isNeeded = (reason: keyof typeof neededSince): boolean => {
      const since = neededSince[reason].get(peerId)
      return since !== undefined && since <= revision
    }

    if (!hasQuorumWithout(status, peerId)) return 'votes'
    if (isNeeded('last-copy')) return 'last-copy'
    if (isNeeded('few-copies')) return 'few-copies'
    return isComplete && isConfirmed ? 'may-go' : 'unknown'
  }

  return {
    tolerates: { votes: status.quorum.tolerates, copies: isComplete ? findings.tolerates : undefined },
    hasUnreachablePins,
    members: status.members.map(({ peerId, name }) => ({ peerId, name, verdict: judge(peerId) })),
  }
}

async function surveyCluster(components: Components, signal: AbortSignal): Promise<Findings> {
  const { consensus, dialer } = components
  const wasCaughtUp = await catchUp(consensus, { signal })
  const before = consensus.status()

  // A member that has given up a pin lists no work for it, as if it had the copy.
  let hasMoved = false
  const unsubscribe = consensus.events.on('record:apply', ({ changes }) => {
    hasMoved ||= changes.some((change) => before.members.some(({ peerId }) => isMovedFrom(change, peerId)))
  })

  try {
    const copies = await surveyCopies(components, before, signal)
    const isCaughtUp = wasCaughtUp && (await catchUp(consensus, { signal }))

    const after = consensus.status()
    const hasSameMembers = after.membershipIndex === before.membershipIndex && !after.pending
    // A follower notices the death of another follower only after some seconds.
    const members = after.members.map((each) => ({
      ...each,
      reachable: each.reachable && copies.responding.has(each.peerId),
    }))
    const hasLostMember = members.some(({ peerId, reachable }) => !reachable && copies.responding.has(peerId))

    const isSteady = hasSameMembers && !hasLostMember && !hasMoved
    return { ...copies, status: withConnections({ ...after, members }, dialer), isConfirmed: isCaughtUp && isSteady }
  } finally {
    unsubscribe()
  }
}

function isMovedFrom({ before, record }: PinChange, peerId: PeerId): boolean {
  if (before === undefined || record === undefined) return false
  return isAllocatedTo(before.pin, peerId) && !isAllocatedTo(record.pin, peerId)
}

async function surveyCopies(
  { consensus, reports, rpc }: Components,
  status: ClusterStatus,
  signal: AbortSignal,
): Promise<CopyFindings> {
  await using view = await consensus.state({ signal })
  const reachable = status.members.filter((member) => member.reachable)
  const survey = new CopySurvey(rpc, view, reachable, { signal })
  const listMachines = (): readonly Machine[] =>
    status.members.map(({ peerId, mayBeAway }) => {
      const { node = reports.get(peerId).node?.id ?? peerId, isCurrent = false } = survey.respondents.get(peerId) ?? {}
      return { peerId, node, isKnown: isCurrent, mayBeAway }
    })

  const neededSince = { 'last-copy': new Map<PeerId, number>(), 'few-copies': new Map<PeerId, number>() }
  let machines: readonly Machine[] | undefined
  let tolerates: number | undefined
  let hasUnreachablePins = false
  for await (const group of survey.groups({ maxUnfinishedPins: MAX_UNFINISHED_PINS, isExempt: lacksCopy })) {
    machines ??= listMachines()
    const needs = judgeCopies(group, machines, status)

    if (needs.tolerates !== undefined) tolerates = Math.min(tolerates ?? Infinity, needs.tolerates)
    hasUnreachablePins ||= isUnreachable(group)
    for (const [peerId, reason] of needs.needed) {
      neededSince[reason].set(peerId, Math.min(neededSince[reason].get(peerId) ?? Infinity, findCreation(group)))
    }
  }

  const { isComplete, respondents } = survey
  const responding = new Set(respondents.keys())
  return { revision: view.revision, responding, isComplete, tolerates, hasUnreachablePins, neededSince }
}
