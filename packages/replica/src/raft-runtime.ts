/**
 * The log and the state of one peer, with everything that keeps the state up to date: the Raft core and its driver,
 * applying, snapshots, ticks. The parts above (writes, reads, membership) talk to other peers and use the replica.
 *
 * A database that may have lost data is never used again: the peer halts, and waits for a leader that can replace it
 * (`leader-search.ts`).
 */
import {
  type Advise,
  type ConnectionReport,
  DamagedStateError,
  DataLossError,
  diagnosedError,
  diagnosisOf,
  type Dialer,
  DivergedError,
  type KnownCluster,
  type Logger,
  type PeerId,
  RefusedError,
  type Signer,
  type StateSnapshot,
  StoppedError,
  toError,
} from '@pinset/interface'
import { haltedText } from '@pinset/model'
import {
  createRaft,
  type Entry,
  type InstallSnapshot,
  type Message,
  type NodeId,
  BEHIND_AFTER_ELECTION_TIMEOUTS,
  type Raft,
  type RaftStatus,
  type SoftState,
  STALLED_AFTER_ELECTION_TIMEOUTS,
} from '@pinset/raft'
import { Conditions } from '@pinset/resources'

import { EntryCodec } from './codec/entry-codec.ts'
import { membershipOf, toRaftMembership } from './codec/membership-codec.ts'
import { Applier } from './driver/applier.ts'
import { resolveLimits } from './driver/call-limits.ts'
import { Driver, type DriverHandler } from './driver/driver.ts'
import { MemberProgress } from './driver/member-progress.ts'
import { knownCluster, Peerset } from './driver/peerset.ts'
import { startTicking, turnScheduler } from './driver/ticker.ts'
import { createVersionedLog } from './driver/versioned-log.ts'
import type { Clock, ReplicaStorage, ReplicaComponents } from './ports.ts'
import { type ReplicaLimits, type ReplicaInit, type Timing, timingOf } from './settings.ts'
import { SnapshotReception } from './snapshot/receive.ts'
import { SnapshotSender } from './snapshot/send.ts'
import type { StateMachine } from './state-machine.ts'
import type { Position } from './state/applied-state.ts'
import { type AppliedEntry, checkMachine, checkStateVersion, StateMachineError } from './state/apply-entry.ts'

/**
 * A member counts as stalled if it confirms no message in ten election timeouts. With this size, an uplink of 1 Mbit/s
 * can serve ten members at once, and the 64 messages in flight still fill a long line.
 */
const MAX_MESSAGE_BYTES = 96 * 1024

interface RuntimeHandler<Outcome> {
  ticked(): void
  /** The role, the leader or the term has changed, or whether the state can be used. */
  softStateChanged(isLeaderOrTermNew: boolean): void
  membershipChanged(): void
  /** A newer membership is committed. */
  membershipCommitted(): void
  changed(): void
  applied(entries: readonly AppliedEntry<Outcome>[]): void
  restored(): void
  rolledBack(): void
  /** This leader is about to open a snapshot for another member. */
  beforeSnapshot(receiver: PeerId): Promise<void>
  halted(cause: Error): void
  /** The next start replaces the damaged state. */
  stateDamaged(cause: Error): void
  /** This peer never uses its database again. */
  abandoned(cluster: KnownCluster, cause: Error): void
  /** See `RaftRuntime.describeQuorum`. */
  describeQuorum(): string
}

/** For callers of a peer that has halted. */
export function haltedError(cause: Error, advise: Advise | undefined): StoppedError {
  const hasOwnAdvice = cause instanceof RefusedError || cause instanceof StateMachineError
  if (hasOwnAdvice) return new StoppedError(cause.message, { cause })

  const diagnosis = diagnosisOf(cause) ?? { code: 'halted' }
  return new StoppedError(haltedText(cause.message, advise), { cause, diagnosis })
}

/** For callers of a peer whose state differs from that of other voters. */
export function divergedError(difference: string): DivergedError {
  return new DivergedError(`this peer has a different state: ${difference}`)
}

export class RaftRuntime<Command = unknown, Outcome = unknown> {
  readonly machine: StateMachine<Command, Outcome>
  readonly codec: EntryCodec<Command>
  readonly applier: Applier<Command, Outcome>
  readonly peerId: PeerId
  readonly storage: ReplicaStorage
  readonly signer: Signer
  readonly clock: Clock
  readonly logger: Logger
  readonly advise: Advise | undefined
  /** Uniform in [0, 1). */
  readonly random: () => number
  readonly limits: ReplicaLimits
  readonly timing: Timing
  readonly peerset: Peerset
  /** Calls wait here, for example for an applied index or for a leader. */
  readonly conditions: Conditions
  readonly driver: Driver
  readonly progress: MemberProgress
  readonly #core: Raft
  readonly #dialer: Dialer
  readonly #handler: RuntimeHandler<Outcome>
  readonly #sender: SnapshotSender
  readonly #reception: SnapshotReception
  #stopTicking: () => void = () => {}
  #soft: SoftState
  #isDuplicated = false
  #hasState: boolean
  #appliedMembershipIndex: number
  #difference: string | undefined
  /** Why the last entry could not be read. */
  #unreadable = ''
  readonly #background = new Set<Promise<void>>()
  /** When the start is overdue. Undefined once the first write of the start has ended. */
  #startByMs: number | undefined
  #isStopped = false

  constructor(components: ReplicaComponents<Command, Outcome>, init: ReplicaInit, handler: RuntimeHandler<Outcome>) {
    const { machine, storage, clock, logger, scheduler = turnScheduler, createCore = createRaft } = components
    const { peerId, random } = init
    const { boot } = storage.log

    this.machine = machine
    this.codec = new EntryCodec(machine)
    this.peerId = peerId
    this.storage = storage
    this.signer = components.signer
    this.clock = clock
    this.logger = logger
    this.advise = init.advise
    this.random = random
    this.limits = resolveLimits(init)
    this.timing = timingOf(init)
    this.#dialer = components.dialer
    this.#handler = handler

    this.#hasState = storage.state.meta.appliedIndex >= boot.base.index
    if (storage.wasDiverged) this.#difference = 'it disagreed with other voters before its restart; start all voters'
    checkMachine(machine)
    checkStateVersion(storage.state.meta, machine)

    this.conditions = new Conditions(clock, this.limits.maxWaiters)
    this.#soft = { role: 'follower', term: boot.hardState.term, leader: null }
    const { electionTicks, heartbeatTicks } = this.timing
    this.#core = createCore(
      {
        id: peerId,
        electionTicks,
        heartbeatTicks,
        random,
        decodeMembership: toRaftMembership,
        startFromSnapshot: true,
        maxBytesPerMessage: MAX_MESSAGE_BYTES,
      },
      { ...boot, appliedIndex: storage.state.meta.appliedIndex },
    )

    const lastTerm = (): number => this.#core.status().lastId.term
    this.peerset = new Peerset({ peerId, identity: storage.identity, boot, lastTerm })
    this.#appliedMembershipIndex = storage.state.meta.membershipIndex
    this.peerset.committed(this.#appliedMembershipIndex)
    // If the state is lost or behind, the log still shows which members were removed.
    this.peerset.committed(boot.memberships.findLast(({ index }) => index <= boot.commitIndex)?.index ?? 0)

    this.driver = new Driver({
      raftTransport: components.raftTransport,
      clock,
      logger,
      scheduler,
      core: this.#core,
      log: createVersionedLog(components),
      handler: this.#effects(),
    })
    this.progress = new MemberProgress(this, components.dialer)

    // Snapshots and the applier run outside of the driver's turn. So they report back through its queue of inputs.
    const input = this.driver.input.bind(this.driver)
    const { snapshotResumeMs: resumeMs } = this.limits
    const { raftTransport } = components
    const openSnapshot = async (to: NodeId): Promise<StateSnapshot> => {
      await handler.beforeSnapshot(to as PeerId)
      if (this.#difference !== undefined) throw divergedError(this.#difference)
      return await this.applier.openReportedSnapshot()
    }
    this.#sender = new SnapshotSender({
      id: peerId,
      openSnapshot,
      raftTransport,
      clock,
      logger,
      input,
      random,
      resumeMs,
    })
    this.#reception = new SnapshotReception({
      storage,
      machine,
      requireVersion: components.requireVersion,
      clock,
      logger,
      input,
      onFailure: ({ message }) => this.progress.report('snapshot-failed', message),
      onStall: (isStalled) => this.progress.report('snapshot-failed', isStalled ? 'a write does not end' : undefined),
      stallMs: STALLED_AFTER_ELECTION_TIMEOUTS * this.timing.electionTimeoutMs,
      patienceMs: BEHIND_AFTER_ELECTION_TIMEOUTS * this.timing.electionTimeoutMs,
      offer: this.driver.offer.bind(this.driver),
      resumeMs,
    })

    this.applier = new Applier(
      {
        storage,
        clock,
        machine,
        codec: this.codec,
        logger,
        input,
        scheduler,
        handler: {
          changed: () => handler.changed(),
          applied: (entries) => this.#applied(entries),
          restored: () => this.#restored(),
          rolledBack: () => handler.rolledBack(),
          failed: (cause) => this.driver.halt(cause),
        },
      },
      { limits: this.limits, maxBusyMs: this.timing.heartbeatMs / 10, baseIndex: boot.base.index },
    )

    this.#startByMs = clock.nowMs() + BEHIND_AFTER_ELECTION_TIMEOUTS * this.timing.electionTimeoutMs
    components.raftTransport.setHandler({
      onMessage: (message: Message) => {
        // A peer whose disk hangs at its start cannot report that. So it must not seem to work.
        if (this.#startByMs !== undefined && clock.nowMs() > this.#startByMs) return
        if (this.#isResponseOfNewDatabase(message)) return
        if (this.#canRead(message)) this.driver.input({ kind: 'message', message })
      },
      onSnapshot: (message: InstallSnapshot) => this.#reception.offer(message),
      onUnreachable: (node: NodeId, cause) => this.driver.input({ kind: 'unreachable', node, cause }),
    })
  }

  /** The leader that this peer knows. */
  get leader(): PeerId | null {
    return this.#soft.leader as PeerId | null
  }

  /** A peer without a state may lead in Raft for a moment, but does none of a leader's work. */
  get isLeader(): boolean {
    return this.#soft.role === 'leader' && this.#hasState
  }

  /** False while this peer waits for a snapshot, because its state is lost or wrong. */
  get hasState(): boolean {
    return this.#hasState
  }

  /** Only a leader sends snapshots, and only to members. */
  get mayGetSnapshot(): boolean {
    return !this.peerset.isOnlyVoter && this.peerset.relation !== 'removed'
  }

  /** Whether the whole log or a snapshot can give this peer a new state. */
  get canReplaceState(): boolean {
    return this.status().base.index === 0 || this.mayGetSnapshot
  }

  get term(): number {
    return this.#soft.term
  }

  /** The position of the state that can be read now. */
  get meta(): Position {
    return this.applier.state.position
  }

  get appliedIndex(): number {
    return this.meta.appliedIndex
  }

  /** The newest `StateMachine.version` that the cluster has used. An upgrade alone does not raise it. */
  get usedVersion(): number {
    return Math.max(1, this.meta.operationVersion)
  }

  /** Pause before a call to another peer is repeated, in milliseconds. */
  get retryDelayMs(): number {
    return Math.min(2 * this.timing.heartbeatMs, this.timing.electionTimeoutMs / 5)
  }

  /** How the state differs from that of other voters, and what to do. Undefined: no difference is known. */
  get difference(): string | undefined {
    return this.#difference
  }

  setDifference(difference: string | undefined): void {
    const [wasDiverged, isDiverged] = [this.#difference !== undefined, difference !== undefined]
    this.#difference = difference
    if (isDiverged === wasDiverged) return

    this.#sender.releaseAll()
    this.#inBackground('this peer could not record whether its state differs', () =>
      this.storage.markDiverged(isDiverged),
    )
    this.conditions.check()
    this.#handler.softStateChanged(false)
  }

  connectionReports(): ReadonlyMap<PeerId, ConnectionReport> {
    return this.#dialer.connectionReports?.() ?? new Map()
  }

  /** Explains why a call finds no leader or gets no response. */
  describeQuorum(): string {
    return this.#handler.describeQuorum()
  }

  status(): RaftStatus {
    return this.#core.status()
  }

  /** How much of a snapshot of this peer the member has stored. Undefined: there is no snapshot for it. */
  snapshotBytesOf(member: PeerId): number | undefined {
    return this.#sender.writtenBytesOf(member)
  }

  /** About `maxBytes` of the log, from an applied index on. Empty: the log begins after this index. */
  async readApplied(from: number, maxBytes: number): Promise<readonly Entry[]> {
    const isInLog = (): boolean => from > this.status().base.index
    if (!isInLog()) return []

    // Before the start of the log, the disk may still have entries that were never committed.
    const entries = await this.storage.log.read(from, this.appliedIndex, maxBytes)
    return isInLog() ? entries : []
  }

  describe(): string {
    return this.#core.describe()
  }

  /** Call this before the first message can arrive, because a damaged storage must not answer any. */
  haltOnFailure(): void {
    this.storage.onFailure((failure) => {
      if (!this.#isStopped) this.driver.halt(failure)
    })
  }

  async start(): Promise<void> {
    this.#startByMs = undefined
    const reading = this.applier.load()
    this.#background.add(reading.catch(() => {})) // So `stop` waits until nobody uses the storage.
    await reading
    if (this.#isStopped) return
    // Soon, a newer membership may be applied.
    if (this.peerset.newest.index === this.meta.membershipIndex) this.#rememberCluster()
    this.#stopTicking = startTicking(this.clock, this.timing.tickMs, () => this.#tick())
    this.driver.wake()
  }

  /** Idempotent. */
  async stop(): Promise<void> {
    if (!this.#isStopped) {
      this.#isStopped = true
      this.#stopTicking()
      this.conditions.close()
    }
    await Promise.all([this.driver.stop(), this.#sender.stop(), this.#reception.stop()])
    await this.applier.stop()
    await Promise.all(this.#background)
  }

  /**
   * Replaces the state by a snapshot of the leader, and keeps the log, the vote and the identity. Until then, this peer
   * votes and takes entries, but applies nothing, and reads wait. A leader lets another voter take over first. So do
   * not call this on the only voter. A restart forgets the call.
   */
  discardState(reason: string): void {
    if (!this.#hasState) return

    this.logger.warn('This peer replaces its state by a snapshot of the leader', { reason })
    this.#hasState = false
    this.driver.input({ kind: 'discardState' })
    this.#sender.releaseAll()
    this.#handler.softStateChanged(false)
  }

  /** Whether a member has refused this process as a copy. */
  get isDuplicated(): boolean {
    return this.#isDuplicated
  }

  /** The member `by` refuses this process, because another process takes part with the same database. */
  duplicated(by: PeerId): void {
    this.#isDuplicated = true
    const fact =
      `another process has taken part as this peer, with a copy of the same data directory, so ${by} refuses this one. ` +
      'Stop this process. If it is the right one, stop the other process instead, and restart this one'
    this.driver.halt(diagnosedError(RefusedError, fact, { code: 'copied-directory', peerId: this.peerId }, this.advise))
  }

  /**
   * Waits for a write, and halts this peer if the write fails. If the storage only refuses the write, the peer goes on.
   */
  async orHalt<Value>(write: Promise<Value>): Promise<Value> {
    try {
      return await write
    } catch (err) {
      if (!(err instanceof RefusedError || err instanceof StoppedError)) this.driver.halt(toError(err))
      throw err
    }
  }

  /**
   * A follower does not accept an entry that it cannot decode: it could never apply any later entry. The leader sends
   * the entry again.
   */
  #canRead(message: Message): boolean {
    const err = message.kind === 'appendEntries' ? this.codec.findUnreadable(message.entries) : null
    if (err !== null) this.progress.report('unreadable', err.message)
    if (err !== null && err.message !== this.#unreadable) {
      this.#unreadable = err.message
      this.logger.error(
        `this peer cannot read an entry from ${message.from} and does not take it into its log; upgrade this peer if the others run a newer release`,
        { err },
      )
    }
    return err === null
  }

  /**
   * The core knows only peer ids, so it would count this response for the old database. But an empty database votes
   * for every log, and confirms every entry (P40).
   */
  #isResponseOfNewDatabase({ kind, from }: Message): boolean {
    return kind.endsWith('Response') && this.peerset.isReplaced(from as PeerId)
  }

  #tick(): void {
    // A removed peer never starts an election. But it may have been added again, so it must still notice when its
    // leader is silent.
    this.driver.input(this.peerset.relation === 'removed' ? { kind: 'tick', passive: true } : { kind: 'tick' })
    this.conditions.check()
    this.#handler.ticked()
  }

  #effects(): DriverHandler {
    return {
      apply: (entries) => this.applier.apply(entries),
      switching: () => this.applier.supersede(),
      restore: (snapshot) => this.applier.restore(snapshot),
      softStateChanged: (soft) => {
        const isLeaderOrTermNew = soft.leader !== this.#soft.leader || soft.term !== this.#soft.term
        this.#soft = soft
        this.conditions.check()
        this.#handler.softStateChanged(isLeaderOrTermNew)
      },
      membershipChanged: ({ index, data, before }) => {
        this.peerset.update(index, data, before)
        this.conditions.check()
        this.#handler.membershipChanged()
      },
      snapshotNeeded: (to) => this.#sender.needed(to),
      sendSnapshot: (message) => this.#sender.send(message),
      halted: (cause) => this.#halted(cause),
    }
  }

  #applied(entries: readonly AppliedEntry<Outcome>[]): void {
    this.progress.advanced()
    this.#reception.discardUpTo(this.appliedIndex)
    this.#membershipApplied()
    this.conditions.check()
    this.#handler.applied(entries)
  }

  #restored(): void {
    this.progress.advanced()
    this.#reception.clear()
    this.#hasState = true
    this.#sender.releaseAll()
    this.#membershipApplied()
    this.conditions.check()
    this.#handler.restored()
  }

  #membershipApplied(): void {
    const { membershipIndex } = this.meta
    if (membershipIndex <= this.#appliedMembershipIndex) return

    this.#appliedMembershipIndex = membershipIndex
    this.peerset.committed(membershipIndex)
    this.#rememberCluster()
    this.#handler.membershipCommitted()
  }

  #halted(cause: Error): void {
    const stopped = haltedError(cause, this.advise)
    this.conditions.close(stopped)
    this.#sender.releaseAll()
    if (cause instanceof DamagedStateError) {
      this.#inBackground('this peer could not record that its state is damaged', () => this.#giveUpState(cause))
    } else if (cause instanceof DataLossError || this.#isDuplicated) {
      this.#inBackground('this peer could not record that its database must not be used again', () =>
        this.#abandon(cause),
      )
    }
    this.#handler.halted(cause)
  }

  /** A damaged state stays readable if nothing can replace it. */
  async #giveUpState(cause: Error): Promise<void> {
    if (!this.canReplaceState) return

    await this.storage.markStateDamaged()
    this.#handler.stateDamaged(cause)
  }

  async #abandon(cause: Error): Promise<void> {
    const cluster = await this.storage.abandon()
    // A refused copy does not join again by itself. It would take the place of the original at its next restart.
    if (cluster !== null && !this.#isDuplicated) this.#handler.abandoned(cluster, cause)
  }

  /** Stores the addresses of the other members, in case the database is lost. */
  #rememberCluster(): void {
    const { storage } = this
    const { membership, membershipIndex } = this.meta
    if (membershipIndex > 0 && this.driver.haltCause === null) {
      const cluster = knownCluster(storage.identity, membershipOf(membership), this.peerId)
      this.#inBackground('the members of the cluster could not be written down', () => storage.rememberCluster(cluster))
    }
  }

  #inBackground(failure: string, work: () => Promise<void>): void {
    const done = work()
      .catch((err: unknown) => this.logger.warn(failure, { err }))
      .finally(() => this.#background.delete(done))
    this.#background.add(done)
  }
}
