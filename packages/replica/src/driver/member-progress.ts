/**
 * One record of progress for each member, this peer included. Promotion, removal and the status read only these
 * records.
 *
 * A member knows best why it cannot advance, and only the leader sees how far each log is. So both report to all other
 * members, see `membership/progress-reports.ts`.
 */
import type { Dialer, Logger, Obstacle, PeerId, Progress } from '@pinset/interface'
import { bytesText, nameOf, obstacleText } from '@pinset/model'
import { type Health, BEHIND_AFTER_ELECTION_TIMEOUTS, type RaftStatus } from '@pinset/raft'

import type { Clock } from '../ports.ts'
import type { Timing } from '../settings.ts'
import type { Peerset } from './peerset.ts'

/** The obstacles that one peer knows at first hand. */
export type ProgressReport = readonly { readonly peerId: PeerId; readonly obstacle: Obstacle }[]

/** The obstacles that the parts of a replica report. The core knows the others. */
type ReportedKind = 'unreadable' | 'snapshot-failed'

/** What the records need of a `RaftRuntime`. */
interface Dependencies {
  readonly peerId: PeerId
  readonly leader: PeerId | null
  readonly appliedIndex: number
  readonly hasState: boolean
  readonly difference: string | undefined
  readonly clock: Clock
  readonly logger: Logger
  readonly timing: Timing
  readonly peerset: Pick<Peerset, 'members'>
  readonly driver: { readonly haltCause: Error | null }
  status(): RaftStatus
  snapshotBytesOf(member: PeerId): number | undefined
}

/** What this peer has collected about one member. */
interface Facts {
  /** For how long this peer has heard the member, while the leader finds an obstacle. */
  laggedMs?: number
  report?: { readonly obstacles: ProgressReport; readonly expiresMs: number }
  response?: Pick<Progress, 'appliedIndex' | 'respondedAtMs'>
  /** The obstacle in the last log line. */
  logged?: (Obstacle & { readonly atMs: number }) | undefined
}

/** A report counts for this many election timeouts. Its sender repeats it after each one. */
const REPORT_LIFETIME_ELECTION_TIMEOUTS = 4
/**
 * A member that was silent for this many election timeouts gets new time to catch up. A shorter silence is not enough:
 * a voter that hears nobody still asks for votes every one or two election timeouts.
 */
const AWAY_AFTER_ELECTION_TIMEOUTS = 3
/** After this many election timeouts, the progress of a snapshot is logged again. */
const LOG_AGAIN_AFTER_ELECTION_TIMEOUTS = 10

const OBSTACLE_OF_HEALTH: Partial<Record<Health, Obstacle>> = {
  behind: { kind: 'behind' },
  stalled: { kind: 'stalled' },
  silent: { kind: 'cut-off' },
}

export class MemberProgress {
  readonly #own: Dependencies
  readonly #dialer: Pick<Dialer, 'sinceHeardMs'>
  readonly #reported = new Map<ReportedKind, Obstacle>()
  #facts = new Map<PeerId, Facts>()
  /** Since when this peer knows the leader of this term. */
  #led = { term: 0, sinceMs: 0 }

  constructor(own: Dependencies, dialer: Pick<Dialer, 'sinceHeardMs'>) {
    this.#own = own
    this.#dialer = dialer
  }

  /** @param raft - pass one status to read many records. */
  of(peerId: PeerId, raft = this.#own.status()): Progress {
    const isSelf = peerId === this.#own.peerId
    const reachable = this.#isReachable(peerId)
    const obstacle = reachable ? this.#findObstacle(peerId, raft) : undefined

    // Only the leader knows how far each log is.
    const log = isSelf
      ? { matchIndex: raft.durableIndex, waitedTicks: raft.waitedTicks }
      : raft.progress.find(({ id }) => id === peerId)
    const isKnown = raft.role === 'leader' && log !== undefined
    const { appliedIndex = null, respondedAtMs = null } = this.#facts.get(peerId)?.response ?? {}

    return {
      reachable,
      ...(obstacle && { obstacle }),
      matchIndex: isKnown ? log.matchIndex : null,
      ...(isKnown && { waitedMs: Math.round(log.waitedTicks * this.#own.timing.tickMs) }),
      appliedIndex: isSelf ? this.#own.appliedIndex : appliedIndex,
      respondedAtMs,
    }
  }

  /** For the choice of the voters, on the leader. `failed`: the member is silent, or cannot take the log. */
  healthOf(peerId: PeerId, raft: RaftStatus): 'caught-up' | 'behind' | 'failed' {
    const { reachable, obstacle } = this.of(peerId, raft)
    if (!reachable || (obstacle !== undefined && obstacle.kind !== 'behind')) return 'failed'
    return peerId === this.#own.peerId || findHealth(raft, peerId) === 'caught-up' ? 'caught-up' : 'behind'
  }

  /** States why this peer cannot advance. Without `detail`, this obstacle is gone. */
  report(kind: ReportedKind, detail: string | undefined): void {
    if (detail === undefined) this.#reported.delete(kind)
    else this.#reported.set(kind, { kind, detail })
  }

  /** This peer has applied more of the log. */
  advanced(): void {
    this.#reported.delete('unreadable')
    this.#reported.delete('snapshot-failed')
  }

  /** Another member has sent its report, which replaces the last one. */
  received(from: PeerId, obstacles: ProgressReport): void {
    const { clock, timing } = this.#own
    this.#factsOf(from).report = {
      obstacles,
      expiresMs: clock.nowMs() + REPORT_LIFETIME_ELECTION_TIMEOUTS * timing.electionTimeoutMs,
    }
  }

  /** Another member has said how far it has applied the log. */
  responded(from: PeerId, appliedIndex: number | null): void {
    this.#factsOf(from).response = { appliedIndex, respondedAtMs: this.#own.clock.wallMs() }
  }

  /**
   * Call this at each heartbeat. Logs the changes, and forgets removed members.
   *
   * @returns the report of this peer.
   */
  update(): ProgressReport {
    const { peerset, timing } = this.#own
    const raft = this.#own.status()
    this.#facts = new Map(peerset.members.map(({ peerId }) => [peerId, this.#factsOf(peerId)]))

    for (const [peerId, facts] of this.#facts) {
      const isAway =
        (this.#dialer.sinceHeardMs(peerId) ?? Infinity) > AWAY_AFTER_ELECTION_TIMEOUTS * timing.electionTimeoutMs
      if (isAway || this.#askLeader(peerId, raft) === undefined) facts.laggedMs = 0
      else if (this.#isReachable(peerId)) facts.laggedMs = (facts.laggedMs ?? 0) + timing.heartbeatMs
    }
    this.#logChanges(raft)

    return this.#createReport(raft)
  }

  #createReport(raft: RaftStatus): ProgressReport {
    const { peerId: self, peerset } = this.#own
    const obstacles = new Map([[self, this.#observeSelf(raft)]])

    for (const { peerId, suffrage } of raft.role === 'leader' ? peerset.members : []) {
      // Other members may hear a voter that this leader does not hear. They must not count on it.
      const matters = suffrage === 'voter' || this.#isReachable(peerId)
      if (peerId !== self && matters) obstacles.set(peerId, this.#askLeader(peerId, raft))
    }
    return [...obstacles].flatMap(([peerId, obstacle]) => (obstacle === undefined ? [] : { peerId, obstacle }))
  }

  #isReachable(peerId: PeerId): boolean {
    if (peerId === this.#own.peerId) return this.#own.driver.haltCause === null
    return (this.#dialer.sinceHeardMs(peerId) ?? Infinity) <= this.#own.timing.electionTimeoutMs
  }

  /**
   * The member's own reason comes first, because the leader sees only its effect. But a different state comes last: it
   * is the only obstacle with which a member still confirms entries.
   */
  #findObstacle(peerId: PeerId, raft: RaftStatus): Obstacle | undefined {
    const ownReason = peerId === this.#own.peerId ? this.#observeSelf(raft) : this.#reportedBy(peerId, peerId)
    if (ownReason !== undefined && ownReason.kind !== 'diverged') return ownReason

    // A member that has just come back needs a moment to catch up.
    const laggedMs = this.#facts.get(peerId)?.laggedMs ?? 0
    return laggedMs < this.#own.timing.electionTimeoutMs ? ownReason : (this.#askLeader(peerId, raft) ?? ownReason)
  }

  /** What the leader thinks of a member. */
  #askLeader(peerId: PeerId, raft: RaftStatus): Obstacle | undefined {
    if (raft.role !== 'leader') return this.#reportedBy(this.#own.leader, peerId)

    const health = findHealth(raft, peerId)
    const bytes = health === 'behind' ? (this.#own.snapshotBytesOf(peerId) ?? 0) : 0
    if (bytes > 0) return { kind: 'behind', detail: `it has received ${bytesText(bytes)} of a snapshot` }
    return OBSTACLE_OF_HEALTH[health]
  }

  #reportedBy(reporter: PeerId | null, about: PeerId): Obstacle | undefined {
    const report = reporter === null ? undefined : this.#facts.get(reporter)?.report
    if (report === undefined || report.expiresMs < this.#own.clock.nowMs()) return undefined
    return report.obstacles.find(({ peerId }) => peerId === about)?.obstacle
  }

  #observeSelf(raft: RaftStatus): Obstacle | undefined {
    const { difference, hasState } = this.#own
    const [reported] = this.#reported.values()
    if (reported !== undefined) return reported

    if (raft.overdue === 'write') return { kind: 'disk' }
    if (raft.overdue === 'apply' && hasState) return { kind: 'disk', detail: 'it cannot apply its log' }
    if (difference !== undefined) return { kind: 'diverged', detail: difference }
    return hasState ? undefined : { kind: 'no-state' }
  }

  #logChanges(raft: RaftStatus): void {
    const { clock, logger, peerset, timing } = this.#own
    const nowMs = clock.nowMs()

    // After an election, nobody knows at first who is behind. That is no recovery.
    if (raft.leader === null || raft.term !== this.#led.term) this.#led = { term: raft.term, sinceMs: nowMs }
    const hasLeaderJudged = nowMs - this.#led.sinceMs > (BEHIND_AFTER_ELECTION_TIMEOUTS + 1) * timing.electionTimeoutMs

    for (const member of peerset.members) {
      const facts = this.#factsOf(member.peerId)
      const { reachable, obstacle } = this.of(member.peerId, raft)
      if (!reachable || !this.#isNews(obstacle, facts)) continue
      if (obstacle === undefined && (!hasLeaderJudged || this.#askLeader(member.peerId, raft) !== undefined)) continue

      facts.logged = obstacle && { ...obstacle, atMs: nowMs }
      if (obstacle === undefined) logger.info(`${nameOf(member)} keeps up with the cluster again`)
      else if (obstacle.kind === 'behind') logger.info(obstacleText(member, obstacle))
      else logger.warn(`A member is stuck: ${obstacleText(member, obstacle)}`)
    }
  }

  #isNews(obstacle: Obstacle | undefined, { logged }: Facts): boolean {
    if (obstacle?.kind !== 'behind' || logged?.kind !== 'behind') return obstacle?.kind !== logged?.kind

    const { clock, timing } = this.#own
    return (
      obstacle.detail !== logged.detail &&
      clock.nowMs() - logged.atMs >= LOG_AGAIN_AFTER_ELECTION_TIMEOUTS * timing.electionTimeoutMs
    )
  }

  #factsOf(peerId: PeerId): Facts {
    const facts = this.#facts.get(peerId) ?? {}
    this.#facts.set(peerId, facts)
    return facts
  }
}

function findHealth({ progress }: RaftStatus, peerId: PeerId): Health {
  return progress.find(({ id }) => id === peerId)?.health ?? 'unknown'
}
