/**
 * One simulated peer with its restarts: its disk, its present process, and what the invariants see of it.
 *
 * - The code of consensus and storage is the real one. Only the clock, the scheduler, the network, the disk and the
 *   randomness are simulated.
 * - At a restart, the disk contains what was synced, either with or without the last write.
 * - What the peer reports about itself is true (`complaints.ts`).
 * - After a restart, the peer shows at least the pins that its disk knew to be committed.
 * - A peer that has lost a part of its log comes back by itself, as a new member with another database. No other peer
 *   gives up its database.
 */
import type { PinsetConsensus } from '@pinset/consensus/internal'
import { CorruptError, type LogFields, type PeerId, type StateStore } from '@pinset/interface'
import type { Index, NodeId, RaftStatus, Role, Term } from '@pinset/raft'
import { createStorage, openStorage, type Storage } from '@pinset/storage'

import type { Observed, StateAt } from '../invariants/checker.ts'
import { Violation } from '../invariants/violation.ts'
import { describeLog, emptyBase, SimulatedLog, writtenCommitIndex } from '../simulated-log.ts'
import { checkComplaint, checkRefusal, checkShown } from './complaints.ts'
import { DiskControl } from './disk-control.ts'
import type { firstEntry } from './memberships.ts'
import { ObservedCore } from './observed-core.ts'
import { Process } from './process.ts'
import { Promises } from './promises.ts'
import { asked, type Reply } from './responses.ts'
import { type AnyReplica, createStack } from './stack.ts'
import { States } from './states.ts'
import type { SimulatedTransport } from './transport.ts'
import { WallClock } from './wall-clock.ts'
import type { World } from './world.ts'

export type Founding = ReturnType<typeof firstEntry>

export class SimulatedPeer implements Observed {
  readonly id: PeerId
  readonly name: string
  readonly ordinal: number
  readonly control: DiskControl
  readonly promises: Promises
  readonly states: States
  readonly wallClock: WallClock
  storageId: string
  run = 0
  process: Process | null = null
  consensus: AnyReplica | null = null
  transport: SimulatedTransport | null = null
  /** As the core believes it. */
  log = new SimulatedLog()
  commitIndex: Index = 0
  role: Role = 'follower'
  term: Term = 0
  leader: NodeId | null = null
  /** Until then, the IPFS node of this peer does not answer. */
  ipfsDownUntil = 0
  /** Addresses to join by at the next starts; null: none, it waits to be added. */
  join: readonly string[] | null = null
  /** How long the state machine computes for each command, in µs. Only the counters do that. */
  applyTime = 0
  /** How many snapshots it has installed, in all its runs. */
  snapshots = 0
  /** The last term in which its core was asked to transfer the leadership. */
  transferTerm: Term | undefined
  /** Nobody starts this peer for now. */
  staysDown = false
  isStarting = false
  isStopping = false
  /** Some of its database is lost, until it has another one and is a member with that. */
  isLost = false
  /** The present database is damaged; its peer may not have noticed. */
  isDamaged = false
  /** It cannot help itself: its disk has to be replaced. */
  isStuck = false
  readonly #world: World
  #storage: Storage | null = null
  #core: ObservedCore | null = null
  /** Only the state is damaged. `reset`: an empty state has taken its place, and is not complete yet. */
  #stateDamage: 'present' | 'reset' | undefined
  #incarnation = 0
  #halted: Process | null = null
  #ending: Process | null = null

  constructor(world: World, ordinal: number) {
    this.#world = world
    this.ordinal = ordinal
    this.name = `p${ordinal + 1}`
    this.id = `12D3KooWp${ordinal + 1}` as PeerId
    this.storageId = `storage-${ordinal + 1}-0`
    this.control = new DiskControl(world, this.id)
    this.promises = new Promises(world, this)
    this.states = new States(world, this.id)
    this.wallClock = new WallClock(world, () => world.clockOf(this))
  }

  get address(): string {
    return `/memory/${this.id}/p2p/${this.id}`
  }

  get running(): boolean {
    return this.consensus !== null
  }

  /** It has lost something, or may at any moment: no other peer should. */
  get isWeak(): boolean {
    const { control, isLost } = this
    return isLost || control.isFull || control.isInDoubt
  }

  get disk(): Promises {
    return this.promises
  }

  get state(): StateAt {
    return this.states.at
  }

  /**
   * Make the databases.
   *
   * @param founding - the first entry, when the peer starts with a cluster.
   */
  async create(founding: Founding | null): Promise<void> {
    this.control.rest()
    await createStorage(this.control.disk.mount(), {
      storageId: this.storageId,
      cluster: founding === null ? null : { clusterId: founding.clusterId, epoch: 1, entry: founding.entry },
    })
    const [term, entries] = founding === null ? [0, []] : [1, [founding.entry]]
    this.promises.booted({ term, vote: null }, new SimulatedLog(emptyBase, entries))
    this.log = this.promises.log.copy()
  }

  start(): void {
    if (this.process !== null || this.staysDown) {
      return
    }
    const world = this.#world
    this.run++
    const process = new Process(world, {
      run: this.run,
      random: world.randomOf(this),
      clock: () => world.clockOf(this),
      slowness: () => world.slownessOf(this),
      wallClock: this.wallClock,
    })
    this.process = process
    this.isStarting = true
    this.control.serve(process, (point, database) => world.crashAt(this, point, database))
    this.#boot(process).catch((err: unknown) => {
      if (process.alive) {
        this.#startFailed(process, err)
      }
    })
  }

  /**
   * The process is gone at once.
   *
   * @param keep - how many of the unsynced batches of a database survive.
   */
  crash(keep: (database: string, unsynced: number) => number): void {
    if (this.process === null) {
      return
    }
    this.#gone(this.process)
    this.control.disk.crash({ keep })
  }

  /** Stop as on SIGTERM: leadership is handed over, everything that was begun ends. */
  async stop(): Promise<void> {
    const { process, consensus, transport } = this
    if (process === null || consensus === null) {
      return
    }
    this.isStopping = true
    await consensus.stop()
    if (transport !== null) {
      transport.isOpen = false
    }
    await this.#storage?.close()
    if (process.alive) {
      this.#world.count('stopped')
      this.#gone(process)
      this.control.disk.crash({ keep: (_, unsynced) => unsynced })
    }
  }

  checkCore(): void {
    this.#core?.checkInvariants()
  }

  /** Lose the disk, while down; what comes after is another database of the same peer. */
  wipe(): void {
    this.isStuck = false
    this.control.replaceDisk()
    this.#replaced(this.#newStorageId())
  }

  /** Another database has taken the place of the old one. */
  #replaced(storageId: string): void {
    this.#world.checker.databases.lost(this.storageId)
    this.isLost = true
    this.isDamaged = false
    this.#stateDamage = undefined
    this.storageId = storageId
    this.promises.booted({ term: 0, vote: null }, new SimulatedLog())
    this.states.wiped()
    this.log = new SimulatedLog()
    this.commitIndex = 0
    this.term = 0
    this.#world.checker.monotonic.wiped(this.id)
  }

  #newStorageId(): string {
    this.#incarnation++
    return `storage-${this.ordinal + 1}-${this.#incarnation}`
  }

  /** Bytes on its disk are not what they were. */
  damaged(where: 'log' | 'roots' | 'state'): void {
    this.isLost = true
    this.isDamaged = true
    if (where === 'state') {
      this.#stateDamage = 'present'
    } else {
      this.#world.checker.databases.lost(this.storageId)
    }
  }

  /** A check of the files finds what no read has found. */
  async checkDisk(storageId: string, database: string): Promise<void> {
    if (this.storageId !== storageId || !this.isDamaged) return
    if (database.includes('state') && this.#stateDamage !== 'present') return
    if (this.control.disk.databases().includes(database)) {
      this.control.disk.setDamage(database, 'a bad sector')
      await this.#storage?.check({})
    } else if (this.running) {
      this.#stateHealed() // A snapshot has replaced the damaged state.
    } else {
      this.#stateDamage &&= 'reset'
    }
  }

  #stateHealed(): void {
    this.isDamaged = false
    this.#stateDamage = undefined
  }

  /** Read its state beside the run: this takes no time. */
  async lookAtState(look: (state: StateStore) => Promise<void>): Promise<void> {
    const state = this.#storage?.state
    if (state !== undefined) await this.control.aside(() => look(state))
  }

  /** It is a member with the database that it has now. */
  found(): void {
    this.isLost = false
  }

  /**
   * Ask this peer's consensus; what a crash leaves open is answered as unknown. `Running` must be what this world runs.
   */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the caller knows its world
  ask<Value, Running extends AnyReplica = PinsetConsensus>(
    call: (consensus: Running) => Promise<Value>,
  ): Promise<Reply<Value>> {
    return asked(this.process, this.consensus as Running | null, call)
  }

  /** Ask it to show its state. */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the caller knows its world
  show<Value, Running extends AnyReplica = PinsetConsensus>(
    call: (consensus: Running) => Promise<Value>,
  ): Promise<Reply<Value>> {
    const { process } = this
    return asked(process, this.consensus as Running | null, async (consensus) => {
      try {
        return await call(consensus)
      } catch (err) {
        if (process?.alive === true) {
          this.guard(() => checkRefusal(this, consensus, err))
        }
        throw err
      }
    })
  }

  coreStarted({ role, term, leader, commitIndex }: RaftStatus): void {
    this.commitIndex = commitIndex
    this.role = role
    this.term = term
    this.leader = leader
  }

  coreObserved(status: RaftStatus): void {
    this.role = status.role
    this.term = status.term
    this.leader = status.leader
    this.commitIndex = writtenCommitIndex(status, this.commitIndex, this.log)
    if (status.role === 'halted') {
      this.#haltedRun(this.process)
    }
  }

  /** Look, and report what is found wrong. */
  guard(look: () => void): void {
    this.#world.guard(look)
  }

  describe(): string {
    return `${this.consensus?.describe() ?? 'down'}\n${JSON.stringify(this.consensus?.status() ?? null)}`
  }

  async #boot(process: Process): Promise<void> {
    const world = this.#world
    const storage = await openStorage(this.control.disk.mount(), { newStorageId: () => this.#newStorageId() })
    const { boot } = storage.log
    const entries =
      boot.lastIndex > boot.base.index
        ? await this.control.aside(() => storage.log.read(boot.base.index + 1, boot.lastIndex, Infinity))
        : []
    if (!process.alive) {
      return
    }
    const shown = Math.min(this.promises.log.commitIndex, boot.lastIndex)
    this.guard(() => this.#found(storage, new SimulatedLog(boot.base, entries)))
    const { transport, consensus, started } = createStack(world, this, process, {
      storage,
      createCore: (init, found) => {
        this.#core = new ObservedCore(world, this, process, init, found)
        return this.#core
      },
      complains: (message, details) => this.#complains(process, message, details),
    })
    this.#storage = storage
    this.consensus = consensus
    this.transport = transport
    transport.isOpen = true
    await consensus.start()
    if (process.alive) {
      started()
      if (this.#stateDamage === 'reset' && !this.isStopping) this.#stateHealed()
      this.isStuck = this.isLost && consensus.status().haltedReason !== null && !this.control.canRejoin
      this.isStarting = false
      this.guard(() => checkShown(this, consensus, shown))
      world.count(this.run === 1 ? 'first start' : 'restart')
    }
  }

  #found(storage: Storage, log: SimulatedLog): void {
    const { hardState } = storage.log.boot
    const { promises } = this
    this.control.isInDoubt = false
    if (storage.identity.storageId !== this.storageId) {
      if (!this.isLost) throw new Violation('lost databases', `${this.id} gives up a database that has lost nothing`)
      if (this.#stateDamage !== undefined) throw new Violation('lost databases', `${this.id} gives up a sound log`)
      this.#world.count('database replaced')
      this.#replaced(storage.identity.storageId)
    }
    if (this.#stateDamage !== undefined && storage.state.meta.appliedIndex === 0) {
      this.#world.count(log.base.index === 0 ? 'damaged state is computed again' : 'damaged state needs a snapshot')
      this.#stateDamage = 'reset'
      this.states.wiped()
      this.#world.checker.monotonic.stateLost(this.id)
    }
    const isKnown = promises.explain(hardState, log)
    // Of a database that nobody can replace, only the state is shown. This peer votes no more.
    const isReadOnly = !isKnown && this.isLost && log.lastIndex === storage.state.meta.appliedIndex
    if (isReadOnly) this.#world.checker.monotonic.wiped(this.id)
    if (!isKnown && !isReadOnly) {
      throw new Violation(
        'durable log',
        `${this.id} finds ${describeLog(log)}, term ${hardState.term}, vote ${hardState.vote}; durable was ${describeLog(promises.log)}, term ${promises.hardState.term}, vote ${promises.hardState.vote}`,
      )
    }
    log.commitIndex = storage.log.boot.commitIndex
    promises.booted(hardState, log)
    this.log = log.copy()
    this.states.booted(storage.state.meta)
  }

  #gone(process: Process): void {
    process.end()
    this.process = null
    this.consensus = null
    this.transport = null
    this.#storage = null
    this.#core = null
    this.isStarting = false
    this.isStopping = false
    this.role = 'follower'
    this.leader = null
    this.log = this.promises.log.copy()
    this.commitIndex = Math.min(this.commitIndex, this.log.lastIndex)
  }

  #haltedRun(process: Process | null): void {
    if (process !== null && this.#halted !== process) {
      this.#halted = process
      this.#world.count('halted')
      this.#endLater(process)
    }
  }

  /** Somebody will end a process that has halted. */
  #endLater(process: Process): void {
    if (this.#ending !== process) {
      this.#ending = process
      this.#world.restartLater(this, process)
    }
  }

  #complains(process: Process, message: string, details: LogFields = {}): void {
    // Two writes at once may have found the last room.
    this.control.hasFailed ||= this.control.isFull
    if (!process.alive) {
      return
    }
    this.guard(() => checkComplaint(this, message, details))
    if (this.control.unread.state && (this.consensus?.status().haltedReason ?? null) !== null) {
      this.#world.count('stopped by a read')
      this.#endLater(process)
    }
  }

  /** A disk that fails while it is opened: the process ends, and somebody starts it again. */
  #startFailed(process: Process, err: unknown): void {
    if (!this.control.hasFailed && !this.control.isFull && !this.isLost) {
      this.#world.report(new Violation('start', `${this.id} does not start: ${String(err)}`, { cause: err }))
      return
    }
    this.#world.count('start failed')
    if (this.control.unread.log || this.control.unread.state) {
      this.#world.count('start failed by a read')
    }
    this.crash((_, unsynced) => process.random.int(unsynced + 1))
    this.isStuck = err instanceof CorruptError
    if (!this.isStuck) {
      this.#world.startLater(this)
    }
  }
}
