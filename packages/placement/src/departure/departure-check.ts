/**
 * Asks the members, and decides which machines may go.
 *
 * Invariant: a verdict covers every write that was acknowledged before the call. So it never comes from a cache.
 */
import {
  type AbortOptions,
  type ClusterStatus,
  type Consensus,
  type DepartureOptions,
  type Departures,
  type DepartureVerdict,
  type PeerId,
  type PinsetView,
  type Rpc,
  StoppedError,
} from '@pinset/interface'
import {
  askStat,
  catchUp,
  type ConnectionSource,
  hasContent,
  hasQuorumWithout,
  type MemberReports,
  withConnections,
} from '@pinset/members'
import { mustStayTexts } from '@pinset/model'
import { setTimeout as sleep } from 'node:timers/promises'
import { raceSignal } from 'race-signal'

import { runConfirmedSurvey } from './confirmed-survey.ts'
import { type CopyGroup, type CopySurvey, lacksCopy } from './copy-survey.ts'
import { findCreation, isUnreachable, judgeCopies, type Machine, mayBeUnverified } from './departure-rules.ts'

/** With more copies on their way, no machine may go. Pins without a source have no limit, because they may stay. */
const MAX_UNFINISHED_PINS = 20_000
/** How long a probe waits for the copies of the latest pins. */
const WAIT_MS = 3_000
/** Probes need no token. So the pause after a survey is this time, or as long as the survey has taken. */
const MIN_PAUSE_MS = 100
const RETRY_MS = 400
/** A Kubo reads all blocks to tell whether it has a DAG. After this time, it counts as having it. */
const STAT_MS = 1_000

interface Components {
  readonly consensus: Pick<Consensus, 'find' | 'followChanges' | 'state' | 'status' | 'waitForSync'>
  readonly dialer: ConnectionSource
  readonly reports: Pick<MemberReports, 'get'>
  readonly rpc: Pick<Rpc, 'call'>
}

interface SurveyOptions {
  /** `MAX_UNFINISHED_PINS` counts only the pins about which the IPFS nodes have to be asked. */
  readonly readsAll: boolean
  readonly signal: AbortSignal
}

interface CopyFindings {
  readonly revision: number
  readonly responding: CopySurvey['respondents']
  readonly isComplete: boolean
  readonly tolerates: number | undefined
  readonly hasUnreachablePins: boolean
  /** For each reason and member: the revision that has created the oldest pin that needs this member. */
  readonly neededSince: Record<'last-copy' | 'few-copies', Map<PeerId, number>>
}

interface Findings extends CopyFindings {
  /** Only members that have responded are reachable in it. */
  readonly status: ClusterStatus
  /** A leader has confirmed the revision, and no copy or member has moved during the survey. */
  readonly isConfirmed: boolean
}

/** Ignores the pins that were created after `revision`. */
type Judge = (findings: Findings, peerId: PeerId, revision: number) => DepartureVerdict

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
  async check(options: DepartureOptions = {}): Promise<Departures> {
    return await this.#waitForVerdicts(() => this.#queueSurvey(), judgeLoss, options)
  }

  /** Returns why `peers rm` must not remove this running member yet, or undefined. */
  async checkRemoval(peerId: PeerId, { signal }: AbortOptions): Promise<string | undefined> {
    // A full peer may lack any number of pins, and that is a reason to remove it.
    const ended = signal ? AbortSignal.any([signal, this.#stopped.signal]) : this.#stopped.signal
    const survey = (): Promise<Findings> => surveyCluster(this.#components, { readsAll: true, signal: ended })

    const { members } = await this.#waitForVerdicts(survey, judgeRemoval, { waitsFor: [peerId], signal })
    return mustStayTexts(members.filter((member) => member.peerId === peerId))[0]
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new StoppedError('this peer is stopping'))
    await this.#last
  }

  async #waitForVerdicts(
    survey: () => Promise<Findings>,
    judge: Judge,
    { waitsFor = [], signal }: DepartureOptions,
  ): Promise<Departures> {
    const untilMs = performance.now() + WAIT_MS
    let revision: number | undefined

    for (; ; await sleep(RETRY_MS, undefined, { signal })) {
      const findings = await raceSignal(survey(), signal, {
        translateError: ({ reason }) => reason as Error,
      })
      // Under steady writes, the newest pin always has one copy. So later pins must not extend the wait.
      if (findings.isConfirmed) revision ??= findings.revision

      const departures = decide(findings, revision ?? Infinity, judge)
      const verdicts = departures.members.flatMap(({ peerId, verdict }) => (waitsFor.includes(peerId) ? verdict : []))
      // Waiting for copies cannot help if the quorum needs this member.
      const needsVote = waitsFor.some((peerId) => judge(findings, peerId, -Infinity) === 'votes')
      const isFinal = needsVote || verdicts.every((verdict) => verdict === 'may-go')
      if (isFinal || performance.now() > untilMs) return departures
    }
  }

  #queueSurvey(): Promise<Findings> {
    if (this.#next !== undefined) return this.#next

    const { signal } = this.#stopped
    this.#next = this.#last.then(async () => {
      await sleep(Math.max(0, this.#pausedUntilMs - performance.now()), undefined, { signal })
      this.#next = undefined

      const startMs = performance.now()
      try {
        return await surveyCluster(this.#components, { readsAll: false, signal })
      } finally {
        this.#pausedUntilMs = performance.now() + Math.max(MIN_PAUSE_MS, performance.now() - startMs)
      }
    })
    this.#last = this.#next.catch(() => {}) // the callers get the error
    return this.#next
  }
}

/** For a machine that is wiped or turned off, and stays a member. A lost file is worse than a lost quorum. */
function judgeLoss(findings: Findings, peerId: PeerId, revision: number): DepartureVerdict {
  // More copies are no advice for a single peer.
  if (findings.status.members.length === 1) return 'votes'

  const verdict = judgeNeeds(findings, peerId, revision, ['last-copy', 'few-copies'])
  return verdict === 'last-copy' || hasQuorumWithout(findings.status, peerId) ? verdict : 'votes'
}

/** For `peers rm`: only a last copy keeps the peer, unless another member goes on using the same IPFS node. */
function judgeRemoval(findings: Findings, peerId: PeerId, revision: number): DepartureVerdict {
  const node = findings.responding.get(peerId)?.node
  const users = [...findings.responding.values()].filter((each) => each.node === node)
  return node !== undefined && users.length > 1 ? 'may-go' : judgeNeeds(findings, peerId, revision, ['last-copy'])
}

function judgeNeeds(
  { neededSince, isComplete, isConfirmed }: Findings,
  peerId: PeerId,
  revision: number,
  reasons: readonly (keyof Findings['neededSince'])[],
): DepartureVerdict {
  const reason = reasons.find((each) => {
    const since = neededSince[each].get(peerId)
    return since !== undefined && since <= revision
  })
  if (reason !== undefined) return reason
  return isComplete && isConfirmed ? 'may-go' : 'unknown'
}

function decide(findings: Findings, revision: number, judge: Judge): Departures {
  const { status, isComplete, hasUnreachablePins } = findings
  return {
    tolerates: { votes: status.quorum.tolerates, copies: isComplete ? findings.tolerates : undefined },
    hasUnreachablePins: isComplete || hasUnreachablePins ? hasUnreachablePins : undefined,
    members: status.members.map(({ peerId, name }) => ({ peerId, name, verdict: judge(findings, peerId, revision) })),
  }
}

async function surveyCluster(components: Components, options: SurveyOptions): Promise<Findings> {
  const { signal } = options
  const { consensus, dialer } = components
  const wasCaughtUp = await catchUp(consensus, { signal })
  const before = consensus.status()

  const asked = before.members.filter((member) => member.reachable)
  const read = (survey: CopySurvey, view: PinsetView): Promise<CopyFindings> =>
    judgeSurvey(components, survey, { ...before, revision: view.revision }, options)
  const { result: copies, isConfirmed } = await runConfirmedSurvey(components, asked, read, { signal })

  const after = consensus.status()
  const hasSameMembers = after.membershipIndex === before.membershipIndex && !after.pending
  // A follower notices the death of another follower only after some seconds.
  const members = after.members.map((each) => ({
    ...each,
    reachable: each.reachable && copies.responding.has(each.peerId),
  }))
  const hasLostMember = members.some(({ peerId, reachable }) => !reachable && copies.responding.has(peerId))

  const isSteady = hasSameMembers && !hasLostMember && isConfirmed
  return { ...copies, status: withConnections({ ...after, members }, dialer), isConfirmed: wasCaughtUp && isSteady }
}

async function judgeSurvey(
  { reports, rpc }: Components,
  survey: CopySurvey,
  status: ClusterStatus & Pick<PinsetView, 'revision'>,
  { readsAll, signal }: SurveyOptions,
): Promise<CopyFindings> {
  const listMachines = (): readonly Machine[] =>
    status.members.map(({ peerId, mayBeAway }) => {
      const { node = reports.get(peerId).node?.id ?? peerId, isCurrent = false } = survey.respondents.get(peerId) ?? {}
      return { peerId, node, isKnown: isCurrent, mayBeAway }
    })

  const neededSince = { 'last-copy': new Map<PeerId, number>(), 'few-copies': new Map<PeerId, number>() }
  let machines: readonly Machine[] | undefined
  let tolerates: number | undefined
  const judge = (group: CopyGroup): void => {
    machines ??= listMachines()
    const needs = judgeCopies(group, machines, status)

    if (needs.tolerates !== undefined) tolerates = Math.min(tolerates ?? Infinity, needs.tolerates)
    for (const [peerId, reason] of needs.needed) {
      neededSince[reason].set(peerId, Math.min(neededSince[reason].get(peerId) ?? Infinity, findCreation(group)))
    }
  }

  const isExempt = (group: CopyGroup): boolean => (readsAll || lacksCopy(group)) && !mayBeUnverified(group)
  const unverified: CopyGroup[] = []
  let hasUnreachablePins = false
  for await (const group of survey.groups({ maxUnfinishedPins: MAX_UNFINISHED_PINS, isExempt })) {
    hasUnreachablePins ||= isUnreachable(group)
    if (mayBeUnverified(group)) unverified.push(group)
    else judge(group)
  }

  const { isComplete, respondents: responding } = survey
  for (const group of await addStoringMembers(rpc, unverified, [...responding.keys()], signal)) judge(group)

  return { revision: status.revision, responding, isComplete, tolerates, hasUnreachablePins, neededSince }
}

/** Asks the IPFS nodes. A member becomes `unconfirmed` unless it says in time that it lacks a block. */
async function addStoringMembers(
  rpc: Components['rpc'],
  groups: readonly CopyGroup[],
  members: readonly PeerId[],
  signal: AbortSignal,
): Promise<readonly CopyGroup[]> {
  const subjects = groups.flatMap((group) => (group.record ? { group, pin: group.record.pin } : []))
  if (subjects.length === 0) return []

  const cids = subjects.map(({ pin }) => pin.cid)
  const limit = AbortSignal.timeout(STAT_MS)
  const options = { needs: 'completeness', signal: AbortSignal.any([signal, limit]) } as const
  const responses = await Promise.all(
    members.map((peerId) => askStat(rpc, peerId, cids, options).catch(() => undefined)),
  )

  return subjects.map(({ group, pin }, at) => {
    const storing = members.filter((_, member) => {
      const stat = responses[member]?.results[at]
      return stat === undefined || hasContent(stat, pin.mode)
    })
    return { ...group, unconfirmed: [...group.unconfirmed, ...storing] }
  })
}
