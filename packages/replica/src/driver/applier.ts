/**
 * Applies committed entries to the state, in the order of the log. It is the only writer of the state.
 *
 * It works in steps, one at a time. A step applies some entries, applies a rollback, or switches to a snapshot.
 *
 * Listeners learn about an index as soon as the state at that index can be read. The state reaches the disk a moment
 * later; after a crash, the peer applies the log again.
 */
import { type Logger, type StateMeta, type StateSnapshot, StoppedError, toError } from '@pinset/interface'
import { type Entry, type Index, type Input, invariant, type SnapshotMeta } from '@pinset/raft'

import type { DecodedEntry, EntryCodec } from '../codec/entry-codec.ts'
import type { Clock, ReplicaStorage, Scheduler } from '../ports.ts'
import type { ReplicaLimits } from '../settings.ts'
import { applyRollback } from '../snapshot/apply-rollback.ts'
import type { RowName, StateMachine } from '../state-machine.ts'
import { AppliedState } from '../state/applied-state.ts'
import { type AppliedEntry, applyEntry, StateMachineError } from '../state/apply-entry.ts'
import { isRollback } from '../state/staged-backup.ts'
import { beginsPeriod, type Checkpoint, CHECKPOINT_ENTRIES, Checkpoints, entriesToCheckpoint } from './checkpoints.ts'
import { type CompactInput, Compaction, type CompactionLimits } from './compaction.ts'

interface ApplierHandler<Outcome> {
  /**
   * The state has changed. This call comes in the same turn as the change, so no reader sees the new state before it.
   */
  changed(): void
  /** These entries are applied, and synced if they need it. Their callers may get the responses. */
  applied(entries: readonly AppliedEntry<Outcome>[]): void
  /** A snapshot has replaced the state. */
  restored(): void
  /** A rollback has replaced the rows. `changed` and `applied` follow for its entry. */
  rolledBack(): void
  /** An entry cannot be applied, or the state cannot be read or written: the peer must halt. */
  failed(cause: Error): void
}

interface ApplierComponents<Command, Outcome> {
  readonly storage: Pick<ReplicaStorage, 'state' | 'adoptState' | 'replaceState'>
  readonly machine: StateMachine<Command, Outcome>
  readonly codec: EntryCodec<Command>
  readonly clock: Clock
  readonly logger: Logger
  readonly input: (input: Input) => void
  readonly handler: ApplierHandler<Outcome>
  readonly scheduler: Scheduler
}

export interface ApplierInit {
  readonly limits: CompactionLimits & Pick<ReplicaLimits, 'writeBehindMs'>
  /** After applying entries for this time, the applier lets heartbeats and other work run. */
  readonly maxBusyMs: number
  readonly baseIndex: Index
}

/** About how many bytes of entries are applied in one step. This takes a few milliseconds. */
const MAX_STEP_BYTES = 64 * 1024
/** This many rows in memory are written at once. */
const MAX_UNWRITTEN_ROWS = 2048
/** With more unfinished writes, applying waits for the disk. */
const MAX_WRITES = 4

export class Applier<Command, Outcome> {
  readonly #components: ApplierComponents<Command, Outcome>
  readonly #init: ApplierInit

  #state: AppliedState
  #checkpoints = new Checkpoints()
  #compaction: Compaction
  /** The index that callers and the core have learned of. */
  #reportedIndex: Index

  /** Committed entries that wait. */
  #entries: Entry[] = []
  /** The received state that the peer has to switch to. */
  #snapshot: SnapshotMeta | null = null
  /** The log switches to a received state, so the present state is not needed any more. */
  #isSuperseded = false

  #loading: Promise<void> | null = null
  #isRunning = false
  #running: Promise<void> = Promise.resolve()
  /** The step that is under way, until callers have learned of it. */
  #step: Promise<void> = Promise.resolve()
  /** The time that the state machine has taken since the last pause. */
  #busyMs = 0

  /** The newest write of the state. Never rejects. */
  #writing: Promise<void> = Promise.resolve()
  #cancelWrite: (() => void) | null = null

  #closed = false
  /** Ends a rollback, which may take long. */
  readonly #stopping = new AbortController()

  constructor(components: ApplierComponents<Command, Outcome>, init: ApplierInit) {
    this.#components = components
    this.#init = init
    this.#state = new AppliedState(components.storage.state)
    this.#reportedIndex = this.#state.position.appliedIndex
    this.#compaction = new Compaction(init.limits, init.baseIndex)
  }

  /** A snapshot or a rollback replaces this object. */
  get state(): AppliedState {
    return this.#state
  }

  /**
   * The meta data with the digest. If the state machine cannot encode a row, the peer halts, and this is the meta data
   * of the last write.
   */
  meta(): StateMeta {
    try {
      return this.#state.meta()
    } catch (err) {
      this.#fail(new StateMachineError('to encode a row', err))
      return this.#state.store.meta
    }
  }

  /** Digests of the state at the last checkpoints, and now. */
  checkpoints(): readonly Checkpoint[] {
    return this.#checkpoints.list(this.meta())
  }

  /** Loads the tables in memory, once. No entry is applied before. */
  load(): Promise<void> {
    this.#loading ??= this.#state.loadTables(this.#components.machine)
    return this.#loading
  }

  apply(entries: readonly Entry[]): void {
    for (const entry of entries) this.#entries.push(entry)
    this.#start()
  }

  /** The log begins to switch to a received state. This state contains all waiting entries, so do not apply them. */
  supersede(): void {
    this.#writeChanges()
    this.#isSuperseded = true
    this.#entries = []
  }

  /** The log has switched to a received state: use it. */
  restore(snapshot: SnapshotMeta): void {
    this.#entries = []
    this.#snapshot = snapshot
    this.#start()
  }

  /** Reads from the present state. When the state is replaced meanwhile, reads from the new one. */
  async read<Value>(read: (state: AppliedState) => Promise<Value>): Promise<Value> {
    for (;;) {
      const state = this.#state
      try {
        return await read(state)
      } catch (err) {
        const isReplaced = err instanceof StoppedError && this.#components.storage.state !== state.store
        if (!isReplaced) throw err

        // The storage closes the old state before the running step has loaded the new one.
        await this.#step.catch(() => {})
        if (this.#state === state) throw err
      }
    }
  }

  /**
   * Opens the present state.
   *
   * @throws {StoppedError} when the state machine cannot encode it.
   */
  async openSnapshot(): Promise<StateSnapshot> {
    return await this.read(({ store, position }) => {
      // The store knows only the changes whose write has begun.
      this.#writeChanges()
      if (store.meta.appliedIndex < position.appliedIndex) {
        throw new StoppedError('this peer has halted, because its state cannot be encoded; ask another peer')
      }
      return store.snapshot()
    })
  }

  /**
   * As `openSnapshot`, once the core knows that the index is applied.
   *
   * @throws {StoppedError} when a sync has failed.
   */
  async openReportedSnapshot(): Promise<StateSnapshot> {
    const snapshot = await this.openSnapshot()

    const isReported = (): boolean => snapshot.meta.appliedIndex <= this.#reportedIndex
    if (!isReported()) await this.#step.catch(() => {})
    if (isReported()) return snapshot

    await snapshot.close()
    throw new StoppedError(`the state at ${snapshot.meta.appliedIndex} is not applied: its write has failed`)
  }

  /** Resolves once everything that was applied is written, or its write has failed. */
  async stop(): Promise<void> {
    this.#closed = true
    this.#stopping.abort()
    await this.#running

    this.#writeChanges()
    await this.#writing
  }

  #start(): void {
    if (this.#isRunning || this.#closed) return

    this.#isRunning = true
    this.#busyMs = 0
    this.#running = this.#run()
  }

  async #run(): Promise<void> {
    try {
      // This also leaves the turn of the driver: listeners may call it.
      await this.load()

      while (!this.#closed && (this.#snapshot !== null || this.#entries.length > 0)) {
        this.#step = this.#beginStep()
        await this.#step

        // Unwritten rows must not fill the memory, and a long burst must not hold up the heartbeats.
        if (this.#state.writes > MAX_WRITES) await this.#writing
        if (this.#busyMs >= this.#init.maxBusyMs) await this.#pause()
      }
    } catch (err) {
      this.#fail(toError(err))
    } finally {
      this.#isRunning = false
    }
  }

  #beginStep(): Promise<void> {
    const snapshot = this.#snapshot
    this.#snapshot = null
    return snapshot === null ? this.#applyEntries(this.#takeEntries()) : this.#restore(snapshot)
  }

  /** A step ends at a checkpoint, because the peers compare their digests there. */
  #takeEntries(): readonly Entry[] {
    const maxEntries = entriesToCheckpoint(this.#entries[0]?.index ?? 1)
    let bytes = 0
    let count = 0

    for (const { data } of this.#entries) {
      bytes += data.length
      if (count > 0 && (count >= maxEntries || bytes > MAX_STEP_BYTES)) break
      count += 1
    }
    return this.#entries.splice(0, count)
  }

  async #applyEntries(entries: readonly Entry[]): Promise<void> {
    const { codec, machine, logger } = this.#components
    const { decoded, stopped } = codec.decodeEntries(entries)

    // `apply` is synchronous, so a row that is not in memory by then blocks the thread.
    await this.#state.prefetch(listKeys(machine, decoded))?.catch((err: unknown) => {
      if (!this.#isSuperseded) throw err
      logger.warn('a state that is being replaced could not be read', { err })
    })
    if (this.#isSuperseded || this.#closed) return

    const [first] = decoded
    if (first !== undefined && isRollback(first)) {
      this.#entries.unshift(...entries.slice(1))
      return await this.#rollBack(first)
    }

    const applied: AppliedEntry<Outcome>[] = []
    try {
      for (const entry of decoded) {
        if (isRollback(entry)) break
        applied.push(this.#applyEntry(entry))
        if (this.#busyMs >= this.#init.maxBusyMs) break
      }
      this.#entries.unshift(...entries.slice(applied.length))
    } finally {
      // The entries before a failed one have taken effect, so their callers get their responses.
      if (applied.length > 0) await this.#report(applied)
    }

    // No entry is ever skipped: the peer halts before one that it cannot decode.
    const isUnreadableNext = stopped !== null && applied.length === decoded.length
    if (isUnreadableNext && !this.#isSuperseded) throw stopped
  }

  #applyEntry(decoded: DecodedEntry<Command>): AppliedEntry<Outcome> {
    const { clock, machine } = this.#components
    const state = this.#state
    const startMs = clock.nowMs()

    if (beginsPeriod(decoded, state.position.committedTimeMs)) this.#checkpoints.add(this.meta())
    const applied = state.transaction(() => applyEntry(machine, state, decoded))

    this.#compaction.applied(decoded.entry)
    this.#busyMs += clock.nowMs() - startMs
    return applied
  }

  async #rollBack(decoded: DecodedEntry<Command>): Promise<void> {
    const { storage, machine, handler, logger } = this.#components
    const { index } = decoded.entry

    // The new state is built from the store, so the store needs the changes that are still in memory.
    await this.#write({ sync: false })
    const isReplaced = await applyRollback(storage, machine, decoded, this.#stopping.signal)
    if (!isReplaced) return

    const state = new AppliedState(storage.state)
    await state.loadTables(machine)
    this.#state = state
    this.#compaction.applied(decoded.entry)
    logger.info('the state was rolled back to a backup', { index })
    if (this.#closed || this.#isSuperseded) return

    handler.rolledBack()
    await this.#report([{ index, groups: [], membership: null }])
  }

  /** Lets the event loop run. Promises alone would not. */
  async #pause(): Promise<void> {
    this.#busyMs = 0
    await new Promise<void>((resolve) => this.#components.scheduler.schedule(resolve))
  }

  /** Tells the listeners at once, and the callers and the core after a sync, if one is needed. */
  async #report(applied: readonly AppliedEntry<Outcome>[]): Promise<void> {
    const { handler, input } = this.#components
    const state = this.#state
    const { appliedIndex } = state.position
    if (appliedIndex % CHECKPOINT_ENTRIES === 0) this.#checkpoints.add(this.meta())
    if (!this.#closed) handler.changed()

    const compact = this.#compaction.take()
    // A peer that has lost its log needs the newest members to find its cluster.
    const isAwaited = state.needsSync || applied.some(({ membership }) => membership !== null)
    // The log must keep all entries that a crash could remove from the state. So a compaction needs a sync too, but no
    // caller waits for it.
    const syncing = isAwaited || compact !== undefined ? this.#write({ sync: true }) : null
    if (isAwaited) await syncing
    else if (syncing === null) this.#writeSoon()

    this.#reportedIndex = appliedIndex
    if (this.#closed) return

    handler.applied(applied)
    input({ kind: 'applied', index: appliedIndex })
    if (compact !== undefined) this.#compact(compact, syncing).catch(() => {}) // A failed write has halted the peer.
  }

  /** The pause lets a row that changes often be encoded and written only once. */
  #writeSoon(): void {
    const { writeBehindMs } = this.#init.limits
    if (this.#state.size >= MAX_UNWRITTEN_ROWS) this.#writeChanges()
    else this.#cancelWrite ??= this.#components.clock.setTimer(writeBehindMs, () => this.#writeChanges())
  }

  /** Begins to write, if the state has changed since the last write. */
  #writeChanges(): void {
    const { position, store } = this.#state
    if (position.appliedIndex > store.meta.appliedIndex) void this.#write({ sync: false })
  }

  /** The peer halts if the write fails. */
  #write(options: { readonly sync: boolean }): Promise<void> {
    this.#cancelWrite?.()
    this.#cancelWrite = null

    let writing: Promise<void>
    try {
      writing = this.#state.write(options)
    } catch (err) {
      writing = Promise.reject(new StateMachineError('to encode a row', err))
    }

    const ended = writing.catch((err: unknown) => this.#fail(toError(err)))
    this.#writing = this.#writing.then(() => ended)
    return writing
  }

  #fail(cause: Error): void {
    if (this.#closed) return

    this.#closed = true
    this.#components.handler.failed(cause)
  }

  async #compact(compact: CompactInput, syncing: Promise<void> | null): Promise<void> {
    const state = this.#state
    await syncing
    if (this.#closed || this.#state !== state) return

    this.#components.logger.debug('compacting the log', { index: compact.index })
    this.#components.input(compact)
  }

  async #restore({ index, term }: SnapshotMeta): Promise<void> {
    const { storage, handler, logger, input } = this.#components
    await storage.adoptState()
    const state = new AppliedState(storage.state)
    await state.loadTables(this.#components.machine)

    const { appliedIndex, appliedTerm } = state.position
    invariant(
      appliedIndex === index && appliedTerm === term && index >= this.#reportedIndex,
      () => `the received state is at ${appliedIndex}, the log at ${index}, the old state at ${this.#reportedIndex}`,
    )

    this.#state = state
    this.#checkpoints = new Checkpoints()
    this.#isSuperseded = false
    this.#reportedIndex = index
    this.#compaction = new Compaction(this.#init.limits, index)
    logger.info('the state was replaced by a snapshot', { index })
    if (this.#closed) return

    handler.restored()
    input({ kind: 'applied', index })
  }
}

/** The rows that the commands of these entries are about. */
function listKeys<Command>(
  machine: StateMachine<Command, unknown>,
  entries: readonly DecodedEntry<Command>[],
): readonly RowName[] {
  const names: RowName[] = []
  for (const { content } of entries) {
    for (const { commands } of content.kind === 'operations' ? content.groups : []) {
      for (const command of commands) names.push(...(machine.keys?.(command) ?? []))
    }
  }
  return names
}
