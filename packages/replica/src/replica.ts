/** Creates the parts of a replica, starts and stops them, and reports events. */
import {
  type AbortOptions,
  type AddPeerOptions,
  type Admission,
  CommitOutcomeUnknownError,
  type Committed,
  type Emitter,
  type KnownCluster,
  type LeaderTask,
  type MemberSettingsChange,
  type Membership,
  type MembershipAt,
  type MultiaddrText,
  NO_REVISION,
  type PeerId,
  type ReadOptions,
  type RemoveOptions,
  type ReplicaEvents,
  type ReplicaStatus,
  type Replication,
  type SharedSettingsChange,
  type StateSnapshot,
  StoppedError,
  toError,
  type Written,
} from '@pinset/interface'
import { Listeners } from '@pinset/resources'
import { hash } from 'node:crypto'

import type { PendingCommand } from './codec/entry-codec.ts'
import { bytesEqual } from './codec/fields.ts'
import { parseIdempotencyKey } from './codec/idempotency-key.ts'
import type { Newcomer } from './codec/membership-change.ts'
import { type AdmissionRecord, membershipOrNone } from './codec/membership-codec.ts'
import { type ChangeMembershipRequest, errorToResponse } from './codec/rpc-messages.ts'
import { scaleCallLimits } from './driver/call-limits.ts'
import { turnScheduler } from './driver/ticker.ts'
import { SyncEmitter } from './emitter.ts'
import { LeaderTasks } from './leader-tasks.ts'
import { handOver, leadAlone, MembershipChanges, newcomerAt, transferLeadership } from './membership/changes.ts'
import { ClusterMembers } from './membership/cluster-members.ts'
import { StateComparison } from './membership/compare.ts'
import { waitForFirstState } from './membership/first-state.ts'
import { type Access, Gate } from './membership/gate.ts'
import { keepIntroducing } from './membership/introductions.ts'
import { Joiner } from './membership/joiner.ts'
import { replaceWhenLed } from './membership/leader-search.ts'
import { MemberClocks } from './membership/member-clocks.ts'
import { ProgressReports } from './membership/progress-reports.ts'
import { promotions } from './membership/promotions.ts'
import { describeSelf, SelfRecord } from './membership/self-record.ts'
import type { ReplicaComponents } from './ports.ts'
import { haltedError, RaftRuntime } from './raft-runtime.ts'
import { type FoundRows, Reader } from './reads.ts'
import { serve } from './rpc-service.ts'
import type { ReplicaInit } from './settings.ts'
import { writeBackupFile } from './snapshot/backup-file.ts'
import type { BackupBytes } from './snapshot/byte-reader.ts'
import type { Key, Table } from './state-machine.ts'
import type { AppliedEntry } from './state/apply-entry.ts'
import { COMMAND_KEYS, decodeOutcome } from './state/command-keys.ts'
import { type RangeOptions, type RangePage } from './state/ranges.ts'
import { clusterStatus, describeQuorum, StatusWatch } from './status.ts'
import { type UnappliedCommands, visitUnapplied } from './unapplied.ts'
import { type AppliedCommands, visitApplied, watch, type WatchOptions } from './watch.ts'
import { Forwarder } from './writes/forwarder.ts'
import { Proposer } from './writes/proposer.ts'
import { Requests } from './writes/requests.ts'
import { Rollbacks } from './writes/rollbacks.ts'
import { resumeSerials, Serials } from './writes/serials.ts'

/** The options of `propose`. */
export interface ProposeOptions extends AbortOptions {
  /**
   * From `createIdempotencyKey`. For 15 minutes, the same command with this key takes effect only once, on whichever
   * node, and each call gets the first outcome and revision. The outcome must be plain JSON data of up to 4 KiB.
   */
  readonly idempotencyKey?: string | undefined
}

/**
 * One peer of a replicated state machine. It runs Raft over a transport, and applies the log to its storage.
 *
 * Start the transport first, with `admission`, and stop it after the replica. The constructor throws a `RangeError` if
 * `heartbeatMs` is more than a third of `electionTimeoutMs`.
 *
 * @see https://raft.github.io/raft.pdf
 */
export class Replica<Command, Outcome, Events extends ReplicaEvents = ReplicaEvents> implements Replication {
  readonly gate: Gate
  protected readonly emitter: SyncEmitter<ReplicaEvents> & SyncEmitter<Events>
  protected readonly clocks: MemberClocks
  readonly #components: ReplicaComponents<Command, Outcome>
  readonly #init: ReplicaInit
  readonly #runtime: RaftRuntime<Command, Outcome>
  readonly #serials: Serials
  readonly #requests: Requests<Command>
  readonly #forwarder: Forwarder<Command>
  readonly #proposer: Proposer<Command>
  readonly #changes: MembershipChanges
  readonly #rollbacks: Rollbacks
  readonly #reader: Reader
  readonly #joiner: Joiner
  readonly #members: ClusterMembers
  readonly #comparison: StateComparison
  readonly #leaderTasks: LeaderTasks
  readonly #selfRecord: SelfRecord
  readonly #progressReports: ProgressReports
  readonly #statusWatch: StatusWatch
  readonly #stopping = new AbortController()
  /** Resolves when the network can be used, or when this peer stops. */
  readonly #online = Promise.withResolvers<void>()
  /** Each function stops a background loop. */
  readonly #loops: (() => Promise<void>)[] = []
  readonly #tickListeners = new Listeners()
  #replacing: Promise<void> | null = null
  #stopped: Promise<void> | null = null
  #endService: () => void = () => {}
  #nextCheckMs = 0

  constructor(given: ReplicaComponents<Command, Outcome>, init: ReplicaInit) {
    const components = { ...given, rpc: scaleCallLimits(given.rpc, init) }
    const { storage, rpc, logger, scheduler = turnScheduler } = components
    const self = (): Newcomer => describeSelf(components, init)
    this.#components = components
    this.#init = init
    this.emitter = new SyncEmitter((err) =>
      logger.error('a listener of consensus has thrown', { err }),
    ) as typeof this.emitter
    this.#statusWatch = new StatusWatch(this.emitter, () => this.status())

    // The runtime has Raft, the log and the state. It reports here, because it does not know the parts that use it.
    const runtime: RaftRuntime<Command, Outcome> = new RaftRuntime(components, init, {
      describeQuorum: () => describeQuorum(clusterStatus(runtime), init.advise),
      ticked: () => this.#ticked(),
      softStateChanged: (isLeaderOrTermNew) => this.#softStateChanged(isLeaderOrTermNew),
      membershipChanged: () => this.#membershipChanged(),
      membershipCommitted: () => this.#membershipCommitted(),
      changed: () => this.emitter.emit('entries:apply', { revision: runtime.appliedIndex }),
      applied: (entries) => this.#applied(entries),
      restored: () => this.#restored(),
      rolledBack: () => this.emitter.emit('snapshot:install', { revision: runtime.appliedIndex }),
      beforeSnapshot: (receiver) => this.#comparison.compareNow(receiver, this.#stopping.signal),
      halted: (cause) => this.#halted(cause),
      stateDamaged: ({ message }) => this.emitter.emit('state:damage', { reason: message }),
      abandoned: (cluster, cause) => {
        this.#replacing ??= this.#abandoned(cluster, cause)
      },
    })
    const clocks = new MemberClocks(runtime, components.steadyMs)
    this.clocks = clocks
    this.#runtime = runtime
    this.gate = new Gate(runtime, this.#stopping.signal)

    // A write waits in `Requests` until it is applied. `Forwarder` takes it to the leader, where `Proposer` or
    // `MembershipChanges` puts it into the log.
    this.#serials = new Serials((reservation) => runtime.orHalt(storage.reserveSerials(reservation)))
    this.#proposer = new Proposer(runtime, clocks)
    this.#changes = new MembershipChanges(runtime, clocks)
    const { codec, peerset } = runtime
    const own = { peerId: init.peerId, proposer: this.#proposer, codec, peerset, changes: this.#changes }
    this.#forwarder = new Forwarder(rpc, scheduler, own)
    this.#requests = new Requests(runtime, this.#serials, (...sent) => this.#forwarder.send(...sent))
    this.#rollbacks = new Rollbacks(runtime, clocks, this.#stopping.signal)
    this.#reader = new Reader(runtime, rpc, this.gate)

    // These parts find out who the members are, and whether they agree.
    this.#joiner = new Joiner(runtime, rpc, self, (record) => this.#bound(record))
    this.#members = new ClusterMembers(runtime, this.#joiner, components, (index) => this.#onMembersReported(index))
    this.#comparison = new StateComparison(runtime, clocks, components)

    this.#leaderTasks = new LeaderTasks(components.clock, logger, runtime.timing.electionTimeoutMs)
    // This task reads no rows, and progress may depend on it. So it starts with the election, unlike other tasks.
    this.#leaderTasks.add(promotions(runtime, this.#changes, this.#requests, this.#comparison))
    this.#selfRecord = new SelfRecord(runtime, self, this.#requests)
    this.#progressReports = new ProgressReports(runtime, rpc)

    runtime.haltOnFailure()
  }

  get events(): Emitter<Events> {
    return this.emitter
  }

  /** Decides who may connect. */
  get admission(): Admission {
    return this.#members
  }

  /**
   * Takes part in the cluster. Resolves once this peer has applied all entries that it knows to be committed. Does not
   * wait for a leader, unless the state is lost and has to come as a snapshot. If you call `stop` meanwhile, it
   * resolves early, and the tables of `all` may still be empty.
   */
  async start(options: AbortOptions = {}): Promise<void> {
    options.signal?.throwIfAborted()
    if (this.gate.isStarted || this.#stopping.signal.aborted) throw new StoppedError('consensus starts only once')

    const { storage, rpc } = this.#components
    const runtime = this.#runtime
    await resumeSerials(runtime, this.#serials)
    if (this.#stopping.signal.aborted) return

    // Handle calls before the state is loaded, which may take long. The other members may need this peer meanwhile.
    this.gate.isStarted = true
    this.#endService = serve(rpc, {
      runtime,
      self: () => describeSelf(this.#components, this.#init),
      change: (change, signal) => this.#change(change, signal),
      comparison: this.#comparison,
      reader: this.#reader,
      proposer: this.#proposer,
      changes: this.#changes,
      members: this.#members,
    })
    this.#online.resolve()
    this.#members.updateConnections()

    const atStart = runtime.status()
    await runtime.start()
    if (this.#stopping.signal.aborted) return

    this.#loops.push(this.#members.watch(), this.#comparison.watch(), keepIntroducing(runtime, rpc))
    const join = storage.rejoin ?? this.#init.join
    if (join) this.#joiner.start(join)
    await waitForFirstState(runtime, atStart, options)
  }

  /** Resolves once every call has ended, nothing is sent or written any more, and every view is closed. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop()
    return this.#stopped
  }

  /** Resolves when the command is applied on this peer. `ReplicaNode.propose` lists the errors. */
  async propose(command: Command, { idempotencyKey, signal }: ProposeOptions = {}): Promise<Committed<Outcome>> {
    this.gate.check('write')
    const { codec, leader } = this.#runtime
    const pending = codec.toPending(command)
    // The command is decoded when it is sent. An invalid command must not wait for a leader first.
    if (leader === null) codec.fromPending(pending)

    const committed =
      idempotencyKey === undefined
        ? await this.#requests.submit({ command: pending }, signal)
        : await this.#proposeOnce(pending, idempotencyKey, signal)
    if (this.isDiverged()) {
      throw new CommitOutcomeUnknownError(
        'the write is committed, but this peer has a different state, so its outcome may be wrong; ask another peer',
      )
    }
    return committed as Committed<Outcome>
  }

  /**
   * Reads some rows at one revision, as new as the options require.
   *
   * @throws the same errors as `view`.
   */
  async get<Value>(table: Table<Value>, keys: readonly Key[], options: ReadOptions = {}): Promise<FoundRows<Value>> {
    return await this.#reader.get(table, keys, options)
  }

  /** As `get`, for rows in the order of their keys or of an index. */
  async range<Value>(table: Table<Value>, options: RangeOptions = {}): Promise<RangePage<Value>> {
    return await this.#reader.range(table, options)
  }

  /**
   * Opens a view of all rows at one revision, as new as the options require. The caller must close it.
   *
   * @throws {RevisionTimeoutError} when this peer did not reach the revision in time.
   * @throws {DivergedError} when the read is `linearizable` and this peer knows that its state differs.
   * @throws {NoLeaderError} when the read is `linearizable` and no leader has confirmed it in time.
   * @throws {OverloadedError} when too many views are open.
   */
  async view(options: ReadOptions = {}): Promise<StateSnapshot> {
    return await this.#reader.view(options)
  }

  /**
   * The applied rows of a table with `inMemory`, by key. Works without a quorum. The map never changes; a change of a
   * row makes a new map.
   */
  all<Value>(table: Table<Value>): ReadonlyMap<string, Value> {
    return this.#runtime.applier.state.all(table)
  }

  /** See `ReplicaNode.watch`. */
  watch(options: WatchOptions = {}): AsyncIterable<AppliedCommands<Command>> {
    return watch(this.#runtime, this.gate, options)
  }

  /** See `ClusterNode.backup`. */
  async *backup(options: ReadOptions = {}): AsyncGenerator<Uint8Array> {
    this.gate.check('backup')
    await using snapshot = await this.#openForBackup(options)
    this.gate.check('backup')
    yield* writeBackupFile(snapshot, this.#components.storage.identity.clusterId, options.signal)
  }

  /** See `ClusterNode.rollback`. */
  async rollback(backup: BackupBytes, { signal }: AbortOptions = {}): Promise<Written> {
    this.gate.check('write')
    return await this.#rollbacks.run(backup, signal)
  }

  async repair(options: AbortOptions = {}): Promise<boolean> {
    this.gate.check('repair')
    const signal = AbortSignal.any([this.#stopping.signal, ...(options.signal ? [options.signal] : [])])

    // Only a leader can send a snapshot. It may also have committed a change of the voters.
    if (this.hasState()) await this.#reader.reach({ consistency: 'linearizable', signal })
    if (!(await this.#comparison.discardOutvoted(signal))) return false

    await this.gate.until('repair', () => this.hasState(), { signal })
    return true
  }

  async addPeer(address: MultiaddrText, options: AddPeerOptions = {}): Promise<Written & { readonly peerId: PeerId }> {
    this.gate.check('membership')
    const newcomer = await newcomerAt(address, this.#runtime, this.#components.rpc, options)

    const { revision } = await this.#change(
      { kind: 'add-peer', newcomer, mayBeAway: false, ticket: null, vote: options.vote },
      options.signal,
    )
    return { peerId: newcomer.peerId, revision }
  }

  async rmPeer(peerId: PeerId, { force = false, signal }: RemoveOptions = {}): Promise<Written> {
    return await this.#change({ kind: 'rm-peer', peerId, force }, signal)
  }

  async changeMember(peerId: PeerId, change: MemberSettingsChange, { signal }: AbortOptions = {}): Promise<Written> {
    const { vote = null, mayBeAway = null } = change
    return await this.#change({ kind: 'change-member', peerId, vote, mayBeAway }, signal)
  }

  async changeSettings(change: SharedSettingsChange, { signal }: AbortOptions = {}): Promise<Written> {
    return await this.#change(change, signal)
  }

  settings(): Omit<Membership, 'members'> {
    return membershipOrNone(this.#runtime.meta.membership)
  }

  async transferLeadership(to: PeerId | null): Promise<PeerId | null> {
    this.gate.check('membership')
    return await transferLeadership(this.#runtime, to, this.#wait())
  }

  whileLeading(leaderTask: LeaderTask): void {
    const runtime = this.#runtime
    this.#leaderTasks.add(async ({ term, signal }) => {
      // A new leader has all committed entries, but may apply them only after it has committed an entry of its own.
      await runtime.conditions.until(() => runtime.meta.appliedTerm >= term, { signal })
      if (!signal.aborted) await leaderTask({ term, signal })
    })
  }

  /** False while this peer waits for a snapshot, because its state is lost or wrong. */
  hasState(): boolean {
    return this.#runtime.hasState
  }

  isDiverged(): boolean {
    return this.#runtime.difference !== undefined
  }

  leader(): PeerId | null {
    return this.#runtime.leader
  }

  /**
   * If this peer is the only voter, make it leader now, without an election timeout. Resolves once it has applied its
   * whole log. Otherwise, do nothing.
   */
  async leadAlone(): Promise<void> {
    await leadAlone(this.#runtime, this.#wait(this.#stopping.signal))
  }

  /** @param access - by default, the wait outlasts a removal and a difference. */
  async ready(options: AbortOptions = {}, access: Access = 'inner'): Promise<void> {
    await this.#reader.ready(access, options)

    // Until the leader knows of an upgrade of this peer, it refuses the new commands. Everything else works, so
    // this wait has a deadline.
    const { codec, peerset } = this.#runtime
    await this.gate.until(
      access,
      () => (peerset.self?.supportedVersion ?? codec.version) === codec.version,
      this.#wait(options.signal),
    )
  }

  peers(): MembershipAt {
    return this.#runtime.peerset.newest
  }

  status(): ReplicaStatus {
    return clusterStatus(this.#runtime)
  }

  time(): ReturnType<Replication['time']> {
    return { passedMs: this.clocks.passedMs(), latestMs: this.clocks.latestMs() }
  }

  lastIndex(): number {
    return this.#runtime.status().lastId.index
  }

  snapshotIndex(): number | null {
    const { index } = this.#runtime.status().base
    return index === 0 ? null : index
  }

  /**
   * Calls `listener` at each tick of Raft, twice for each heartbeat. So a frequent check needs no timer of its own. It
   * must be quick, and must not throw.
   *
   * @returns a function that ends the calls.
   */
  onTick(listener: () => void): () => void {
    return this.#tickListeners.add(listener)
  }

  /** The state of the Raft core as text, for debugging. */
  describe(): string {
    return this.#runtime.describe()
  }

  /** Costs less than `status`. */
  protected get appliedIndex(): number {
    return this.#runtime.appliedIndex
  }

  /** Calls `visit` for each command that was in the log at the start, and is not applied yet. */
  protected async visitUnapplied(visit: (command: Command) => void): Promise<UnappliedCommands> {
    this.gate.check('inner')
    return await visitUnapplied(this.#runtime, visit)
  }

  /**
   * Calls `visit` for each command that is applied by now, after this revision, until `visit` returns false.
   *
   * @returns true if these were all changes of the state.
   */
  protected async visitApplied(after: number, visit: (command: Command) => boolean): Promise<boolean> {
    this.gate.check('inner')
    return await visitApplied(this.#runtime, after, visit)
  }

  async #stop(): Promise<void> {
    // The handover needs all parts, so it comes first.
    if (this.gate.isStarted) await handOver(this.#runtime, this.#requests)

    const cause = new StoppedError('this peer has stopped')
    this.#stopping.abort(cause)
    this.#online.resolve()
    this.#endService()
    this.#requests.close(cause)
    this.#forwarder.close()
    this.#proposer.close(cause.message)

    await Promise.all([
      this.#joiner.stop(),
      this.#replacing,
      ...this.#loops.map((stop) => stop()),
      this.#leaderTasks.stop(),
    ])

    // The parts above use the runtime, so it stops after them.
    await this.#reader.close(cause)
    await this.#runtime.stop()
    await this.#selfRecord.settled()
  }

  /** A row that cannot be encoded halts every member. Then the last stored state is all that can be saved. */
  async #openForBackup(options: ReadOptions): Promise<StateSnapshot> {
    try {
      return await this.view(options)
    } catch (err) {
      const { storage, logger, hasState } = this.#runtime
      const revision = storage.state.meta.appliedIndex
      const isNewEnough =
        hasState && options.consistency !== 'linearizable' && revision >= (options.minRevision ?? NO_REVISION)
      if (!(err instanceof StoppedError && isNewEnough)) throw err

      this.gate.check('backup')
      logger.warn('This peer has halted. Its backup has the last stored state, and may lack later writes', { revision })
      return await storage.state.snapshot()
    }
  }

  async #proposeOnce(
    command: PendingCommand<Command>,
    keyText: string,
    signal: AbortSignal | undefined,
  ): Promise<Committed<unknown>> {
    const key = parseIdempotencyKey(keyText)
    const fingerprint = hash('sha256', this.#runtime.codec.encodeCommand(command), 'buffer')

    try {
      return await this.#requests.submit({ command, idempotency: { key, fingerprint } }, signal)
    } catch (error) {
      if (errorToResponse(toError(error)).kind !== 'refused') throw error

      // `prepare` may refuse a repetition just because the first attempt has taken effect.
      this.gate.check('write')
      const [first] = (await this.get(COMMAND_KEYS.keys, [key], { consistency: 'linearizable', signal })).values
      if (first === undefined || !bytesEqual(first.fingerprint, fingerprint)) throw error
      return { outcome: decodeOutcome(first.outcome), revision: first.revision }
    }
  }

  async #change(change: ChangeMembershipRequest['change'], signal: AbortSignal | undefined): Promise<Written> {
    this.gate.check('membership')
    const wait = this.#wait(signal)
    const { revision } = await this.#requests.submit({ change }, signal)

    // The caller should see its change in `status`. But the change is committed, so a failed wait is no error.
    await this.#runtime.conditions.until(() => this.#runtime.appliedIndex >= revision, wait).catch(() => false)
    return { revision }
  }

  /** The longest time that a call may look for a leader. */
  #wait(signal?: AbortSignal): { readonly deadlineMs: number; readonly signal: AbortSignal | undefined } {
    const { clock, limits } = this.#runtime
    return { deadlineMs: clock.nowMs() + limits.leaderWaitMs, signal }
  }

  #ticked(): void {
    const { clock, timing } = this.#runtime
    this.#requests.tick()
    this.#reader.tick()
    this.#tickListeners.emit()

    const nowMs = clock.nowMs()
    if (nowMs >= this.#nextCheckMs) {
      this.#nextCheckMs = nowMs + timing.heartbeatMs
      this.#progressReports.check(nowMs, this.#stopping.signal)
      this.#statusWatch.check()
      this.#selfRecord.check(nowMs, this.#stopping.signal)
      this.#rollbacks.cleanUp()
    }
  }

  #softStateChanged(isLeaderOrTermNew: boolean): void {
    // First end the leader tasks. Otherwise their requests would go to the next leader.
    this.#leaderTasks.changed(this.#runtime.isLeader && !this.isDiverged() ? this.#runtime.term : null)

    if (isLeaderOrTermNew) {
      const { leader, term } = this.#runtime
      this.#requests.sendAll()
      this.#reader.leaderChanged()
      this.emitter.emit('leader:change', { leader, term })
    }

    this.#statusWatch.check()
  }

  #membershipChanged(): void {
    this.#members.updateConnections()
    this.emitter.emit('membership:change', this.peers())
    this.#statusWatch.check()
  }

  #membershipCommitted(): void {
    this.#members.updateConnections()
    this.emitter.emit('settings:change', this.settings())
  }

  #applied(entries: readonly AppliedEntry<Outcome>[]): void {
    const { peerset, meta } = this.#runtime
    this.#requests.applied(entries)
    if (peerset.relation === 'removed') this.#requests.removed(meta.membershipIndex)
  }

  #restored(): void {
    this.#comparison.restored()
    this.#requests.restored()
    this.emitter.emit('snapshot:install', { revision: this.#runtime.appliedIndex })
    this.#statusWatch.check()
  }

  #halted(cause: Error): void {
    this.#joiner.halted(cause)
    this.#proposer.close(cause.message)
    this.#requests.close(haltedError(cause, this.#runtime.advise))
    this.#components.dialer.setPeers([]) // Close the connections, so that the others do not count on this peer.
    this.#statusWatch.check()
  }

  async #abandoned(cluster: KnownCluster, { message: reason }: Error): Promise<void> {
    const { signal } = this.#stopping
    const { logger, rpc } = this.#components
    await this.#online.promise

    try {
      await replaceWhenLed(this.#runtime, rpc, cluster, signal)
      this.emitter.emit('database:abandon', { reason })
    } catch (err) {
      if (!signal.aborted) {
        logger.error('this peer cannot give up its database; check the disk, and restart it', { err })
      }
    }
  }

  #bound(record: AdmissionRecord): void {
    this.#runtime.peerset.admitted(record)
    this.#members.updateConnections()
  }

  #onMembersReported(index: number): void {
    if (this.#runtime.peerset.relation === 'removed') this.#requests.removed(index)
    this.#runtime.conditions.check()
    this.#members.updateConnections()
    this.#statusWatch.check()
  }
}

/** The methods of a replica that do not depend on its state machine. */
export type AnyReplica = Omit<Replica<unknown, unknown>, 'propose'>
