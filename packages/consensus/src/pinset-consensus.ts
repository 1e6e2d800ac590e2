/** The entry point of this package. Creates the parts, starts and stops them, and reports events. */
import {
  type AbortOptions,
  type Admission,
  type ClusterStatus,
  type Committed,
  type Consensus,
  type ConsensusEvents,
  type LeaderTask,
  type Emitter,
  type FoundPins,
  type MemberSettingsChange,
  type Membership,
  type MembershipAt,
  type MultiaddrText,
  type PeerId,
  type PinManyOptions,
  type PinOutcome,
  type PinRequest,
  type PinsetView,
  type ReadOptions,
  type RemoveOptions,
  type SettingsChange,
  type StateMeta,
  StoppedError,
  type UnappliedEntries,
  type UnpinOutcome,
  type Domain,
  type DomainChange,
  type UserChange,
  type UserDirectory,
  type UserOutcome,
  type PinUpdate,
  type PinWriteOptions,
  type UnpinWriteOptions,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { Newcomer } from './codec/membership-change.ts'
import { type AdmissionRecord, membershipOrNone } from './codec/membership-codec.ts'
import { type PinsetRequest, toLoggedRequest, toRemoval } from './codec/pin-codec.ts'
import { askedOf, type ChangeMembershipRequest } from './codec/rpc-messages.ts'
import { readRows } from './driver/applier.ts'
import { turnScheduler } from './driver/ticker.ts'
import { SyncEmitter } from './emitter.ts'
import { LeaderTasks } from './leader-tasks.ts'
import type { Applied } from './machine/machine.ts'
import { highestSerial, originRowKey } from './machine/rows.ts'
import { handOver, leadAlone, MembershipChanges, newcomerAt, transferLeadership } from './peers/changes.ts'
import { ClusterMembers } from './peers/cluster-members.ts'
import { DivergenceWatch } from './peers/compare.ts'
import { Joiner } from './peers/joiner.ts'
import { LeaderSearch } from './peers/leader-search.ts'
import { describeSelf, promotions, SelfRecord } from './peers/leader-tasks.ts'
import { MemberClocks } from './peers/member-clocks.ts'
import type { PinsetConsensusComponents } from './ports.ts'
import { Reader } from './reads.ts'
import { haltedError, Replica } from './replica.ts'
import { serve } from './rpc-service.ts'
import type { PinsetConsensusInit } from './settings.ts'
import { StatusWatch } from './status.ts'
import { readUnapplied } from './unapplied.ts'
import { expiry } from './writes/expiry.ts'
import { Forwarder } from './writes/forwarder.ts'
import { Proposer } from './writes/proposer.ts'
import { checkWritable, type RequestKind, Requests, Serials } from './writes/requests.ts'

/** A change of the membership or of the settings is committed at this revision. */
type Changed = { readonly revision: number }

/**
 * One node of a replicated pinset. It runs Raft over a transport, and applies the log to its storage.
 *
 * Start the transport first, and stop it after consensus. The constructor throws a `RangeError` if `heartbeatMs` is
 * more than a third of `electionTimeoutMs`. `examples/consensus.ts` is a whole program.
 *
 * @example
 * ```ts
 * const consensus = new PinsetConsensus(
 *   { storage, raftTransport: transport, rpc: transport, dialer: transport, clock, logger, allocate: () => [] },
 *   { peerId, name: 'alice', random: Math.random },
 * )
 * await transport.start(consensus.admission)
 * await consensus.start()
 * await consensus.logPin({ ...DEFAULT_PIN_OPTIONS, cid })
 * ```
 */
export class PinsetConsensus implements Consensus {
  readonly #components: PinsetConsensusComponents
  readonly #init: PinsetConsensusInit
  readonly #replica: Replica
  readonly #clocks: MemberClocks
  readonly #serials: Serials
  readonly #requests: Requests
  readonly #forwarder: Forwarder
  readonly #proposer: Proposer
  readonly #changes: MembershipChanges
  readonly #reader: Reader
  readonly #joiner: Joiner
  readonly #leaderSearch: LeaderSearch
  readonly #members: ClusterMembers
  readonly #leaderTasks: LeaderTasks
  readonly #selfRecord: SelfRecord
  readonly #divergenceWatch: DivergenceWatch
  readonly #events: SyncEmitter<ConsensusEvents>
  readonly #statusWatch: StatusWatch
  readonly #stopping = new AbortController()
  #isStarted = false
  #stopped: Promise<void> | null = null
  #endService: () => void = () => {}
  #nextCheckMs = 0
  #unapplied: Promise<UnappliedEntries> | undefined

  constructor(components: PinsetConsensusComponents, init: PinsetConsensusInit) {
    const { storage, rpc, logger, scheduler = turnScheduler } = components
    const self = (): Newcomer => describeSelf(components, init)
    this.#components = components
    this.#init = init
    this.#events = new SyncEmitter((err) => logger.error('a listener of consensus has thrown', { err }))
    this.#statusWatch = new StatusWatch(this.#events, () => this.status())
    const replica = new Replica(components, init, {
      ticked: () => this.#ticked(),
      softStateChanged: (isLeaderOrTermNew) => this.#softStateChanged(isLeaderOrTermNew),
      membershipChanged: () => this.#membershipChanged(),
      membershipCommitted: () => this.#membershipCommitted(),
      hasRequests: () => this.#requests.count > 0,
      applied: (applied) => this.#applied(applied),
      restored: (meta) => this.#restored(meta),
      halted: (cause) => this.#halted(cause),
      abandoned: (cluster, { message: reason }) =>
        this.#leaderSearch.abandoned(cluster, () => this.#events.emit('database:abandon', { reason })),
    })
    const clocks = new MemberClocks(replica, components.steadyMs)
    this.#clocks = clocks
    this.#replica = replica
    this.#serials = new Serials((reservation) => replica.orHalt(storage.reserveSerials(reservation)))
    this.#proposer = new Proposer(replica, clocks, components)
    this.#changes = new MembershipChanges(replica, clocks)
    this.#forwarder = new Forwarder(rpc, scheduler, {
      peerId: init.peerId,
      proposer: this.#proposer,
      changes: this.#changes,
    })
    this.#requests = new Requests(replica, this.#serials, (...sent) => this.#forwarder.send(...sent))
    this.#reader = new Reader(replica, rpc)
    this.#joiner = new Joiner(replica, rpc, self, (record) => this.#bound(record))
    this.#members = new ClusterMembers(replica, this.#joiner, components, (index) => this.#membersTold(index))
    this.#leaderTasks = new LeaderTasks(components.clock, logger, replica.timing.electionTimeoutMs)
    this.#leaderTasks.add(promotions(replica, this.#changes, this.#requests))
    this.#leaderTasks.add(expiry(this, clocks, components))
    this.#selfRecord = new SelfRecord(replica, self, this.#requests)
    this.#divergenceWatch = new DivergenceWatch(replica, clocks, rpc)
    this.#leaderSearch = new LeaderSearch(replica, rpc)
    replica.haltOnFailure()
  }

  get events(): Emitter<ConsensusEvents> {
    return this.#events
  }

  /** Decides who may connect. */
  get admission(): Admission {
    return this.#members
  }

  /** Take part in the cluster. Resolves once this peer has applied all entries that it knows to be committed. Does not wait for a leader. */
  async start(options: AbortOptions = {}): Promise<void> {
    options.signal?.throwIfAborted()
    if (this.#isStarted || this.#stopping.signal.aborted) throw new StoppedError('consensus starts only once')
    const { storage, rpc } = this.#components
    const replica = this.#replica
    const { storageId } = storage.identity
    const [row] = await readRows(storage, [originRowKey({ peerId: this.#init.peerId, storageId })])
    await this.#serials.reserveAbove(highestSerial(row)).catch((err: unknown) => {
      if (replica.driver.haltCause === null) throw err
    })
    if (this.#stopping.signal.aborted) return
    this.#isStarted = true
    this.#endService = serve(rpc, {
      replica,
      self: () => describeSelf(this.#components, this.#init),
      change: (change, signal) => this.#change(change, signal),
      reader: this.#reader,
      proposer: this.#proposer,
      changes: this.#changes,
    })
    this.#leaderSearch.start()
    this.#members.follow()
    const { commitIndex } = replica.status()
    await replica.start()
    if (this.#stopping.signal.aborted) return
    this.#members.start()
    this.#divergenceWatch.start()
    const join = storage.rejoin ?? this.#init.join
    if (join) this.#joiner.start(join)
    // So the first reader sees every pin that is known to be committed. If this peer halts before, it has started, too: it serves local reads.
    await replica.conditions.until(() => replica.appliedIndex >= commitIndex).catch(() => {})
  }

  /** Resolves once every call has ended, nothing is sent or written any more, and every view is closed. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop()
    return this.#stopped
  }

  async logPin(request: PinRequest, options: PinWriteOptions = {}): Promise<Committed<PinOutcome>> {
    return await this.#write({ kind: 'pin', pin: toLoggedRequest(request) }, options)
  }

  async logUnpin(cid: CID, options: UnpinWriteOptions = {}): Promise<Committed<UnpinOutcome>> {
    const { owner, requestId, ifRequestExists } = options
    return await this.#write({ kind: 'unpin', removal: { cid, owner, requestId, ifRequestExists } }, options)
  }

  async logPins(pins: readonly PinRequest[], options: PinManyOptions = {}): ReturnType<Consensus['logPins']> {
    return await this.#write({ kind: 'pin-many', pins: pins.map(toLoggedRequest) }, options)
  }

  async logUnpins(...[removed, options = {}]: Parameters<Consensus['logUnpins']>): ReturnType<Consensus['logPins']> {
    return await this.#write({ kind: 'unpin-many', removals: removed.map((each) => toRemoval(each, options)) }, options)
  }

  async logUpdates(given: readonly PinUpdate[], options: PinManyOptions = {}): ReturnType<Consensus['logPins']> {
    const updates = given.map(({ cid, bytes, allocations = [] }) => ({ cid, bytes, allocations }))
    return await this.#write({ kind: 'update-many', updates }, options)
  }

  async addPeer(address: MultiaddrText, options: AbortOptions = {}): Promise<Changed & { readonly peerId: PeerId }> {
    this.#checkWritable()
    const { storage, rpc } = this.#components
    const newcomer = await newcomerAt(address, storage.identity, rpc, options)
    const { revision } = await this.#change(
      { kind: 'add-peer', newcomer, mayBeAway: false, ticket: null },
      options.signal,
    )
    return { peerId: newcomer.peerId, revision }
  }

  async rmPeer(peerId: PeerId, { force = false, signal }: RemoveOptions = {}): Promise<Changed> {
    return await this.#change({ kind: 'rm-peer', peerId, force }, signal)
  }

  async changeMember(peerId: PeerId, change: MemberSettingsChange, { signal }: AbortOptions = {}): Promise<Changed> {
    const { vote = null, mayBeAway = null } = change
    return await this.#change({ kind: 'change-member', peerId, vote, mayBeAway }, signal)
  }

  async changeSettings(change: SettingsChange, { signal }: AbortOptions = {}): Promise<Changed> {
    return await this.#change(change, signal)
  }

  async logUserChange(change: UserChange, options: AbortOptions = {}): Promise<Committed<UserOutcome>> {
    return await this.#write({ kind: 'user', change }, options)
  }

  users(): UserDirectory {
    return this.#replica.users
  }

  async logDomainChange(change: DomainChange, options: AbortOptions = {}): Promise<Committed<UserOutcome>> {
    return await this.#write({ kind: 'domain', change }, options)
  }

  domains(): ReadonlyMap<string, Domain> {
    return this.#replica.domains
  }

  settings(): Omit<Membership, 'members'> {
    return membershipOrNone(this.#replica.meta.membership)
  }

  async transferLeadership(to: PeerId | null): Promise<PeerId | null> {
    this.#checkWritable()
    return await transferLeadership(this.#replica, to, this.#wait())
  }

  whileLeading(leaderTask: LeaderTask): void {
    this.#leaderTasks.add(leaderTask)
  }

  leader(): PeerId | null {
    return this.#replica.leader
  }

  /** If this peer is the only voter, make it leader now, without an election timeout. Resolves once it leads. Otherwise, do nothing. */
  async leadAlone(): Promise<void> {
    await leadAlone(this.#replica, this.#wait(this.#stopping.signal))
  }

  async ready(options: AbortOptions = {}): Promise<void> {
    this.#checkRunning()
    await this.#reader.ready(options)
  }

  async unapplied(): Promise<UnappliedEntries> {
    this.#checkRunning()
    return await (this.#unapplied ??= readUnapplied(this.#replica))
  }

  async find(cids: readonly CID[], options?: ReadOptions): Promise<FoundPins> {
    this.#checkRunning()
    return await this.#reader.find(cids, options)
  }

  async state(options: ReadOptions = {}): Promise<PinsetView> {
    this.#checkRunning()
    return await this.#reader.state(options)
  }

  peers(): MembershipAt {
    return this.#replica.peerset.newest
  }

  status(): ClusterStatus {
    return this.#replica.clusterStatus()
  }

  time(): ReturnType<Consensus['time']> {
    return { passedMs: this.#clocks.passedMs(), latestMs: this.#clocks.latestMs() }
  }

  /** The index of the last entry in the log. */
  lastIndex(): number {
    return this.#replica.status().lastId.index
  }

  /** The state of the Raft core as text, for debugging. */
  describe(): string {
    return this.#replica.describe()
  }

  async #stop(): Promise<void> {
    const cause = new StoppedError('this peer has stopped')
    if (this.#isStarted) await handOver(this.#replica, this.#requests)
    this.#stopping.abort(cause)
    this.#selfRecord.close(cause)
    this.#endService()
    this.#requests.close(cause)
    this.#forwarder.close()
    this.#proposer.close(cause.message)
    await Promise.all([
      this.#joiner.stop(),
      this.#leaderSearch.stop(),
      this.#members.stop(),
      this.#divergenceWatch.stop(),
      this.#leaderTasks.stop(),
    ])
    await this.#reader.close(cause)
    await this.#replica.stop()
    await this.#selfRecord.settled()
  }

  /** The outcome fits the request, because requests of different kinds have different fingerprints. */
  async #write<Outcome>(
    request: PinsetRequest,
    options: PinWriteOptions & PinManyOptions,
  ): Promise<Committed<Outcome>> {
    this.#checkWritable(request.kind)
    return (await this.#requests.ask(askedOf(request, options), options.signal)) as Committed<Outcome>
  }

  async #change(change: ChangeMembershipRequest['change'], signal: AbortSignal | undefined): Promise<Changed> {
    this.#checkWritable(change.kind)
    const wait = this.#wait(signal)
    const { revision } = await this.#requests.ask({ change }, signal)
    await this.#replica.conditions.until(() => this.#replica.appliedIndex >= revision, wait).catch(() => false)
    return { revision }
  }

  /** The longest time that a call may look for a leader. */
  #wait(signal?: AbortSignal): { readonly deadlineMs: number; readonly signal: AbortSignal | undefined } {
    const { clock, limits } = this.#replica
    return { deadlineMs: clock.nowMs() + limits.leaderWaitMs, signal }
  }

  #ticked(): void {
    const { clock, timing } = this.#replica
    this.#requests.tick()
    this.#reader.tick()
    const nowMs = clock.nowMs()
    if (nowMs >= this.#nextCheckMs) {
      this.#nextCheckMs = nowMs + timing.heartbeatMs
      this.#statusWatch.check()
      this.#selfRecord.check(nowMs)
    }
  }

  #softStateChanged(isLeaderOrTermNew: boolean): void {
    // First end the leader tasks. Otherwise their requests would go to the next leader.
    this.#leaderTasks.changed(this.#replica.isLeader ? this.#replica.term : null)
    if (isLeaderOrTermNew) {
      const { leader, term } = this.#replica
      this.#requests.sendAll()
      this.#reader.leaderChanged()
      this.#events.emit('leader:change', { leader, term })
    }
    this.#statusWatch.check()
  }

  #membershipChanged(): void {
    this.#members.follow()
    this.#events.emit('membership:change', this.peers())
    this.#statusWatch.check()
  }

  #membershipCommitted(): void {
    this.#members.follow()
    this.#events.emit('settings:change', this.settings())
  }

  #applied({ entries, pinned, moved, unpinned, history, write }: Applied): void {
    this.#requests.applied(entries)
    if (this.#replica.peerset.relation === 'removed') this.#requests.removed(write.meta.membershipIndex)
    if (history.length > 0) {
      const revision = write.meta.appliedIndex
      this.#events.emit('pin:apply', { revision, pinned, moved, unpinned, changes: history })
    }
  }

  #restored(meta: StateMeta): void {
    this.#requests.sendAll()
    this.#events.emit('snapshot:install', { revision: meta.appliedIndex })
    this.#statusWatch.check()
  }

  #halted(cause: Error): void {
    this.#joiner.halted(cause)
    this.#proposer.close(cause.message)
    this.#requests.close(haltedError(cause))
    this.#components.dialer.setPeers([]) // Close the connections, so that the others do not count on this peer.
    this.#statusWatch.check()
  }

  #bound(record: AdmissionRecord): void {
    this.#replica.peerset.admitted(record)
    this.#members.follow()
  }

  #membersTold(index: number): void {
    const { peerset } = this.#replica
    if (peerset.relation === 'removed') this.#requests.removed(index)
    this.#members.follow()
    this.#statusWatch.check()
  }

  #checkRunning(): void {
    this.#stopping.signal.throwIfAborted()
    if (!this.#isStarted) throw new StoppedError('this peer has not started yet')
  }

  #checkWritable(kind?: RequestKind): void {
    this.#checkRunning()
    checkWritable(this.#replica, kind)
  }
}
