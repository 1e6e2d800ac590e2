/**
 * Applies committed entries to the state, in the order of the log. It is the only writer of the state.
 *
 * There is one write at a time. Callers learn about an index only after the state at that index can be read.
 */
import {
  type Logger,
  type RowKey,
  type StateMeta,
  type StateSnapshot,
  type StateStore,
  StoppedError,
} from '@pinset/interface'
import { type Entry, type Index, type Input, invariant, type SnapshotMeta } from '@pinset/raft'

import { decodeEntries } from '../codec/entry-codec.ts'
import { DomainCache } from '../machine/domain-table.ts'
import { loadRows } from '../machine/loaded-rows.ts'
import { type Applied, applyEntries } from '../machine/machine.ts'
import { UserCache } from '../machine/user-table.ts'
import type { Clock, ConsensusStorage } from '../ports.ts'
import type { ConsensusLimits } from '../settings.ts'
import { toError } from '../waiting.ts'

interface ApplierHandler {
  /** These entries are applied and their state can be read. */
  applied(applied: Applied): void
  /** A snapshot has replaced the state. */
  restored(meta: StateMeta): void
  /** An entry cannot be applied, or the state cannot be read or written: the peer must halt. */
  failed(cause: Error): void
}

interface ApplierComponents {
  readonly storage: Pick<ConsensusStorage, 'state' | 'adoptState'>
  readonly clock: Clock
  /** Whether a caller on this peer waits until entries are applied. */
  readonly isAwaited: () => boolean
  readonly logger: Logger
  readonly input: (input: Input) => void
  readonly handler: ApplierHandler
  /** The log must not be compacted past this index for now. */
  readonly compactFloor: () => Index
}

export interface ApplierInit extends Pick<
  ConsensusLimits,
  'compactAfterEntries' | 'compactAfterBytes' | 'trailingEntries' | 'gatherMs'
> {
  readonly baseIndex: Index
  /** About how many bytes of entries go into one write. Applying them takes a few milliseconds. @default 65536 */
  readonly maxWriteBytes?: number
}

export class Applier {
  readonly #components: ApplierComponents
  readonly #init: ApplierInit
  #meta: StateMeta
  #users = new UserCache()
  #domains = new DomainCache()
  /** Committed entries that wait. */
  #entries: Entry[] = []
  /** The received state that the peer has to switch to. */
  #snapshot: SnapshotMeta | null = null
  /** The log switches to a received state, so the present state is not needed any more. */
  #isSuperseded = false
  #cancelGathering: (() => void) | null = null
  #isRunning = false
  #running: Promise<void> = Promise.resolve()
  /** The write that is under way, until callers have learned of it. */
  #writing: Promise<void> = Promise.resolve()
  #baseIndex: Index
  #bytesSinceBase = 0
  #closed = false

  constructor(components: ApplierComponents, init: ApplierInit) {
    this.#components = components
    this.#init = init
    this.#meta = components.storage.state.meta
    this.#baseIndex = init.baseIndex
  }

  /** The meta data of the state that can be read now. */
  get meta(): StateMeta {
    return this.#meta
  }

  /** The users in the state that can be read now. */
  get users(): UserCache {
    return this.#users
  }

  /** The domains in the state that can be read now. */
  get domains(): DomainCache {
    return this.#domains
  }

  /** Call this before the first entry is applied. */
  async loadCaches(): Promise<void> {
    await using snapshot = await this.#components.storage.state.snapshot()
    this.#users = await UserCache.load(snapshot)
    this.#domains = await DomainCache.load(snapshot)
  }

  /** To apply some entries together costs little more than to apply one. So entries wait for others, unless a caller waits for them. */
  apply(entries: readonly Entry[]): void {
    const { clock, isAwaited } = this.#components
    const { gatherMs } = this.#init
    for (const entry of entries) this.#entries.push(entry)
    if (gatherMs === 0 || isAwaited()) this.hurry()
    else this.#cancelGathering ??= clock.setTimer(gatherMs, () => this.hurry())
  }

  /** A caller begins to wait: apply now what has been gathered. */
  hurry(): void {
    this.#cancelGathering?.()
    this.#cancelGathering = null
    this.#start()
  }

  /** The log begins to switch to a received state. This state contains all waiting entries, so do not apply them. */
  supersede(): void {
    this.#isSuperseded = true
    this.#entries = []
  }

  /** The log has switched to a received state: use it. */
  restore(snapshot: SnapshotMeta): void {
    this.#entries = []
    this.#snapshot = snapshot
    this.#start()
  }

  /** Open the present state. @throws {StoppedError} the last write has failed. */
  async openSnapshot(): Promise<StateSnapshot> {
    const snapshot = await this.#components.storage.state.snapshot()
    // The snapshot may already contain a write that is still under way.
    const isKnown = (): boolean => snapshot.meta.appliedIndex <= this.#meta.appliedIndex
    if (!isKnown()) await this.#writing.catch(() => {})
    if (!isKnown()) {
      await snapshot.close()
      throw new StoppedError(`the state at ${snapshot.meta.appliedIndex} is not applied: its write has failed`)
    }
    return snapshot
  }

  /** Resolves once the write that is under way has ended. */
  async stop(): Promise<void> {
    this.#closed = true
    this.#cancelGathering?.()
    await this.#running
  }

  #start(): void {
    if (this.#isRunning || this.#closed) return
    this.#isRunning = true
    this.#running = this.#run()
  }

  async #run(): Promise<void> {
    try {
      while (!this.#closed && (this.#snapshot !== null || this.#entries.length > 0)) {
        const snapshot = this.#snapshot
        this.#snapshot = null
        this.#writing = snapshot === null ? this.#applyEntries(this.#take()) : this.#restore(snapshot)
        await this.#writing
      }
    } catch (err) {
      if (!this.#closed) {
        this.#closed = true
        this.#components.handler.failed(toError(err))
      }
    } finally {
      this.#isRunning = false
    }
  }

  /** The entries of the next write. */
  #take(): readonly Entry[] {
    const { maxWriteBytes = 64 * 1024 } = this.#init
    const maxEntries = entriesToCheckpoint(this.#entries[0]?.index ?? 1)
    let bytes = 0
    let count = 0
    for (const { data } of this.#entries) {
      bytes += data.length
      if (count > 0 && (count >= maxEntries || bytes > maxWriteBytes)) break
      count += 1
    }
    return this.#entries.splice(0, count)
  }

  async #applyEntries(entries: readonly Entry[]): Promise<void> {
    const { storage, handler, input, logger } = this.#components
    invariant(
      entries[0]?.index === this.#meta.appliedIndex + 1,
      () => `entry ${entries[0]?.index} follows the applied index ${this.#meta.appliedIndex}`,
    )
    const { decoded, stopped } = decodeEntries(entries)
    if (decoded.length > 0) {
      const rows = await loadRows(storage.state, this.#meta, decoded).catch((err: unknown) => {
        if (!this.#isSuperseded) throw err
        logger.warn('a state that is being replaced could not be read', { err })
        return null
      })
      if (rows === null || this.#isSuperseded) return
      const applied = applyEntries(this.#meta, decoded, rows)
      for (const { entry } of decoded) this.#bytesSinceBase += entry.data.length
      const { meta } = applied.write
      const compact = this.#compactIndex(meta.appliedIndex)
      const hasNewMembership = meta.membershipIndex > this.#meta.membershipIndex
      const changesCaches = applied.write.puts.some(isCachedRow) || applied.write.deletes.some(isCachedRow)
      // Sync before the log is compacted, because it must keep all entries that a crash could remove from the state. Sync new members, too: a peer
      // that has lost its log needs them to find its cluster. And a crash must not bring back a revoked token or a removed domain.
      await storage.state.write(applied.write, { sync: compact !== null || hasNewMembership || changesCaches })
      if (changesCaches) for (const cache of [this.#users, this.#domains]) cache.apply(applied.write)
      this.#meta = meta
      if (this.#closed) return
      handler.applied(applied)
      input({ kind: 'applied', index: this.#meta.appliedIndex })
      if (compact !== null) this.#compact(compact)
    }
    if (stopped !== null && !this.#isSuperseded) throw stopped
  }

  /** The index up to which the log can be compacted after this write. Null: do not compact it now. */
  #compactIndex(appliedIndex: Index): Index | null {
    const { compactAfterEntries, compactAfterBytes, trailingEntries } = this.#init
    const held = appliedIndex - this.#baseIndex
    if (held <= compactAfterEntries && this.#bytesSinceBase <= compactAfterBytes) return null
    // Keep at most half: a log of a few large entries would not become smaller otherwise.
    const trailing = Math.min(trailingEntries, Math.floor(held / 2))
    const index = Math.min(appliedIndex - trailing, this.#components.compactFloor())
    return index > this.#baseIndex ? index : null
  }

  #compact(index: Index): void {
    const share = (this.#meta.appliedIndex - index) / Math.max(1, this.#meta.appliedIndex - this.#baseIndex)
    this.#bytesSinceBase = Math.floor(this.#bytesSinceBase * share)
    this.#baseIndex = index
    this.#components.logger.debug('compacting the log', { index })
    this.#components.input({ kind: 'compact', index })
  }

  async #restore({ index, term }: SnapshotMeta): Promise<void> {
    const { storage, handler, logger, input } = this.#components
    await storage.adoptState()
    await this.loadCaches()
    const { meta } = storage.state
    invariant(
      meta.appliedIndex === index && meta.appliedTerm === term && index >= this.#meta.appliedIndex,
      () =>
        `the received state is at ${meta.appliedIndex}, the log at ${index}, the old state at ${this.#meta.appliedIndex}`,
    )
    this.#meta = meta
    this.#isSuperseded = false
    this.#baseIndex = index
    this.#bytesSinceBase = 0
    logger.info('the state was replaced by a snapshot', { index })
    if (!this.#closed) {
      handler.restored(meta)
      input({ kind: 'applied', index })
    }
  }
}

function isCachedRow({ table }: RowKey): boolean {
  return table === 'user' || table === 'domain'
}

/** Peers compare their states at multiples of this index. */
export const CHECKPOINT_ENTRIES = 1024
const MAX_KEPT = 16

/** Head of the hash chain and digest of the state, at one applied index. */
export interface Checkpoint {
  readonly index: Index
  /** 32 bytes. */
  readonly head: Uint8Array
  /** 32 bytes. */
  readonly digest: Uint8Array
}

/** How many entries from `first` on may go into one write. No write crosses a checkpoint, so every peer knows its digest there. */
export function entriesToCheckpoint(first: Index): number {
  return CHECKPOINT_ENTRIES - ((first - 1) % CHECKPOINT_ENTRIES)
}

/** Digests of this peer's state at the last checkpoints. */
export class Checkpoints {
  #kept: Checkpoint[] = []

  /** The state was written at this index. */
  applied({ appliedIndex, head, digest }: StateMeta): void {
    if (appliedIndex % CHECKPOINT_ENTRIES !== 0) return
    this.#kept.push({ index: appliedIndex, head, digest })
    if (this.#kept.length > MAX_KEPT) this.#kept.shift()
  }

  /** In ascending order. The last one is of the present state. */
  list({ appliedIndex, head, digest }: StateMeta): readonly Checkpoint[] {
    const newest = this.#kept.at(-1)?.index === appliedIndex ? [] : [{ index: appliedIndex, head, digest }]
    return [...this.#kept, ...newest]
  }
}

/** Read from the present state. When a snapshot replaces the state meanwhile, read from the new one. */
export async function readState<Value>(
  storage: Pick<ConsensusStorage, 'state'>,
  read: (state: StateStore) => Promise<Value>,
): Promise<Value> {
  for (;;) {
    const { state } = storage
    try {
      return await read(state)
    } catch (err) {
      if (!(err instanceof StoppedError) || storage.state === state) throw err
    }
  }
}

export async function readRows(
  storage: Pick<ConsensusStorage, 'state'>,
  keys: readonly RowKey[],
): Promise<readonly (Uint8Array | undefined)[]> {
  return await readState(storage, (state) => state.getMany(keys))
}
