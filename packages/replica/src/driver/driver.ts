/**
 * The loop around the Raft core. In each turn, the driver passes all waiting inputs to the core and then carries out
 * the core's effects: write the log, send messages, apply entries. The loop is synchronous: nothing that it calls may
 * call the core.
 */
import { DataLossError, type Logger, toError } from '@pinset/interface'
import {
  type Entry,
  type EntryId,
  type Index,
  type Input,
  type InstallSnapshot,
  invariant,
  type Message,
  type NodeId,
  type Raft,
  type RaftLogStore,
  type RaftTransport,
  type Ready,
  type SnapshotMeta,
  type SoftState,
} from '@pinset/raft'
import { Listeners } from '@pinset/resources'

import type { Clock, Scheduler } from '../ports.ts'
import { CommitNotices } from './commit-notices.ts'
import { type Asker, Contexts, Inbox } from './inbox.ts'
import { Persister } from './persister.ts'

/**
 * Carries out the effects that have to do with the state. Methods are called inside a turn. They may add inputs for the
 * next turn.
 */
export interface DriverHandler {
  apply(entries: readonly Entry[]): void
  /** The log begins to record the switch to a received state. `restore` follows once this is on disk. */
  switching(): void
  restore(snapshot: SnapshotMeta): void
  softStateChanged(soft: SoftState): void
  membershipChanged(change: NonNullable<Ready['membership']>): void
  snapshotNeeded(to: NodeId): void
  sendSnapshot(message: InstallSnapshot): void
  /** Called once. */
  halted(cause: Error): void
}

interface DriverComponents {
  readonly core: Raft
  readonly log: RaftLogStore
  readonly raftTransport: RaftTransport
  readonly scheduler: Scheduler
  readonly clock: Clock
  readonly logger: Logger
  readonly handler: DriverHandler
}

/** The only caller of the Raft core. Inputs of the same turn share their write to the log and their messages. */
export class Driver {
  readonly #core: Raft
  readonly #log: RaftLogStore
  readonly #transport: RaftTransport
  readonly #scheduler: Scheduler
  readonly #logger: Logger
  readonly #handler: DriverHandler
  readonly #persister: Persister
  readonly #notices: CommitNotices
  readonly #inbox = new Inbox()
  readonly #contexts = new Contexts()
  readonly #turnListeners = new Listeners()
  #scheduled = false
  #inTurn = false
  /** Responds to the current offer of a snapshot. Null: there is no offer without a response. */
  #respondToOffer: ((isAccepted: boolean) => void) | null = null
  #loadsInFlight = new Set<Promise<void>>()
  #haltCause: Error | null = null
  #stopped = false
  /** A turn has thrown, so the state of the core may be wrong. After other halts, the core still gets its inputs. */
  #broken = false

  constructor(components: DriverComponents) {
    this.#core = components.core
    this.#log = components.log
    this.#transport = components.raftTransport
    this.#scheduler = components.scheduler
    this.#logger = components.logger
    this.#handler = components.handler
    this.#notices = new CommitNotices(components.clock, (message) => this.#transport.send(message))
    this.#persister = new Persister(components.log, {
      persisted: (seq) => this.input({ kind: 'persisted', seq }),
      failed: (error) => this.halt(error),
      release: (message) => this.#send(message),
    })
  }

  get haltCause(): Error | null {
    return this.#haltCause
  }

  /** No write of the log is under way: an entry that is proposed now is written at once. */
  get persisterFree(): boolean {
    return this.#persister.free
  }

  /** Callers on this node wait for the next commit: tell the node at once. */
  awaitedBy(node: NodeId): void {
    this.#notices.awaitedBy(node)
  }

  /** Adds an input for the next turn. */
  input(input: Input): void {
    if (!this.#stopped && this.#inbox.add(input)) this.wake()
  }

  /**
   * Another node wants to send a snapshot. `respond` is called once: whether the core accepts it. Wait for the response
   * before the next offer.
   */
  offer(message: InstallSnapshot, respond: (isAccepted: boolean) => void): void {
    if (this.#stopped || this.#haltCause !== null || !this.#inbox.add({ kind: 'message', message })) {
      respond(false)
      return
    }

    this.#respondToOffer = respond
    this.wake()
  }

  /** Begins a turn soon, even if no input waits. */
  wake(): void {
    if (!this.#scheduled && !this.#stopped) {
      this.#scheduled = true
      this.#scheduler.schedule(() => this.#turn())
    }
  }

  /** Calls `listener` at the beginning of every turn. What it proposes is part of the same turn. */
  onTurnBegins(listener: () => void): void {
    this.#turnListeners.add(listener)
  }

  /** Responds with the log position of the new entry, which is not committed yet. */
  propose(data: Uint8Array, asker: Asker<EntryId>): void {
    this.#ask(asker, (context) => ({ kind: 'propose', data, context }))
  }

  proposeMembership(data: Uint8Array, expectedIndex: Index, asker: Asker<EntryId>): void {
    this.#ask(asker, (context) => ({ kind: 'proposeMembership', data, expectedIndex, context }))
  }

  /** Responds with a commit index, once a quorum has confirmed that this node leads. */
  readIndex(asker: Asker<Index>): void {
    this.#ask(asker, (context) => ({ kind: 'readIndex', context }))
  }

  /** Responds with the new leader, if it is known. */
  transfer(to: NodeId | null, asker: Asker<NodeId | null>): void {
    this.#ask(asker, (context) => ({ kind: 'transfer', to, context }))
  }

  /** Never take part in Raft again: a write has failed, or an invariant is broken. A second call has no effect. */
  halt(cause: Error): void {
    if (this.#haltCause !== null) return

    this.#haltCause = cause
    this.#persister.close()
    this.#notices.close()
    this.#logger.error('consensus has halted: this peer takes no part any more and answers local reads only', {
      err: cause,
      core: this.#describe(),
    })

    // The core halts too, and a leader asks another voter to take over.
    this.input({ kind: 'persistFailed' })
    this.#contexts.dropAll({ reason: 'halted', leader: null, detail: cause.message })
    this.#endOffer(false)
    this.#handler.halted(cause)
  }

  /** Nothing more is sent. Resolves once no write or read of the log is under way. */
  async stop(): Promise<void> {
    if (!this.#stopped) {
      this.#stopped = true
      this.#inbox.take()
      this.#persister.close()
      this.#notices.close()
      this.#contexts.dropAll({ reason: 'halted', leader: null, detail: 'this peer has stopped' })
      this.#endOffer(false)
    }

    await this.#persister.settled()
    await Promise.all(this.#loadsInFlight)
  }

  #ask<Reply>(asker: Asker<Reply>, inputOf: (context: number) => Input): void {
    if (this.#stopped || this.#haltCause !== null) {
      const detail = this.#haltCause?.message ?? 'this peer has stopped'
      asker.dropped({ reason: 'halted', leader: null, detail })
    } else {
      this.input(inputOf(this.#contexts.add(asker)))
    }
  }

  #turn(): void {
    this.#scheduled = false
    if (this.#stopped || this.#broken) return
    invariant(!this.#inTurn, 'a turn of the driver does not begin inside another one')

    this.#inTurn = true
    try {
      this.#turnListeners.emit()
      this.#stepInputs()
      while (!this.#stopped && this.#core.hasReady()) this.#carryOut(this.#core.takeReady())

      // One write, with one sync, has everything that this turn has produced.
      this.#persister.flush()
      // The core has seen the offer of a snapshot by now. If it has not accepted it, it does not want it.
      this.#endOffer(false)
    } catch (err) {
      this.#broken = true
      this.halt(toError(err))
    } finally {
      this.#inTurn = false
    }
  }

  #stepInputs(): void {
    for (const input of this.#inbox.take()) {
      if (input.kind === 'persisted') this.#persister.releaseUpTo(input.seq)
      this.#core.step(input)
    }
  }

  /** The order matters: the role first, then messages, then writes, then responses. */
  #carryOut(ready: Ready): void {
    if (ready.soft !== null) this.#roleChanged(ready.soft)
    if (ready.membership !== null) this.#handler.membershipChanged(ready.membership)

    // These messages promise nothing about this disk. So a leader and its followers write at the same time.
    for (const message of ready.send) {
      // The core says which messages may wait. Other messages without entries must not wait, because they find out
      // which entries the node has.
      if (message.kind === 'appendEntries' && ready.notices.includes(message)) this.#notices.add(message)
      else this.#send(message)
    }

    // Votes and acknowledgements are promises. They leave only after the write on which they rest.
    if (ready.persist.some(({ installSnapshot }) => installSnapshot !== undefined)) this.#handler.switching()
    this.#persister.queue(ready.persist)
    for (const { seq, message } of ready.sendAfter) this.#persister.sendAfter(seq, message)

    if (ready.receive !== null) this.#endOffer(true)
    // Callers learn the positions of their entries before these entries are applied.
    this.#contexts.respond(ready)
    if (ready.apply.length > 0) this.#handler.apply(ready.apply)
    if (ready.restore !== null) this.#handler.restore(ready.restore)

    for (const load of ready.loads) this.#load(load)
    for (const { to } of ready.snapshotsNeeded) this.#handler.snapshotNeeded(to)
  }

  #roleChanged(soft: SoftState): void {
    this.#handler.softStateChanged(soft)
    if (soft.role !== 'halted') return

    // The core halts by itself only when it lacks entries that it had confirmed.
    const reason = this.#core.status().halted
    this.halt(new DataLossError(`${reason}. Was an old copy of the data directory of this peer put back?`))
  }

  #endOffer(isAccepted: boolean): void {
    this.#respondToOffer?.(isAccepted)
    this.#respondToOffer = null
  }

  #send(message: Message): void {
    if (this.#stopped) return

    this.#notices.beforeSending(message)
    if (message.kind === 'installSnapshot') {
      this.#handler.sendSnapshot(message)
    } else {
      this.#transport.send(message)
    }
  }

  #load(load: Ready['loads'][number]): void {
    const reading = this.#log.read(load.from, load.to, load.maxBytes).then(
      (entries) => this.input({ kind: 'entriesLoaded', request: load.request, entries }),
      (err: unknown) => this.halt(toError(err)),
    )

    this.#loadsInFlight.add(reading)
    void reading.finally(() => this.#loadsInFlight.delete(reading))
  }

  #describe(): string {
    try {
      return this.#core.describe()
    } catch (err) {
      return `no description: ${String(err)}`
    }
  }
}
