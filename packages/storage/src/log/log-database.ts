/** The Raft log on disk. */
import { CorruptError, StoppedError } from '@pinset/interface'
import { type Entry, type Index, invariant, type PersistOp, type RaftLogStore } from '@pinset/raft'

import type { FailStop } from '../fail-stop.ts'
import type { BatchOperation, CheckOptions, KeyValueStore } from '../key-value.ts'
import { bytesEqual } from '../record/bytes.ts'
import { LogBatch } from './log-batch.ts'
import type { StateView } from './log-batch.ts'
import type { BootedLog } from './log-boot.ts'
import { HEAD_KEY, decodeEntry, encodeHead, entryKey, indexOfEntryKey } from './log-records.ts'
import type { EntryRecord, LogState } from './log-records.ts'

/**
 * Old entries are deleted in batches of this size. A batch takes about as long as an append, so other writes do not
 * wait long.
 */
const PRUNE_CHUNK = 1000

const MAX_READ_CHUNK_BYTES = 1024 * 1024

export interface BuiltBatch {
  readonly operations: readonly BatchOperation[]
  readonly state: LogState
}

export class LogDatabase implements RaftLogStore {
  readonly boot: RaftLogStore['boot']
  readonly #store: KeyValueStore
  readonly #failStop: FailStop
  readonly #states: () => StateView
  #state: LogState
  /** `seq` of the last persist operation. */
  #lastSeq = -Infinity
  #isWriting = false
  /** There are no entries on disk below this index. */
  #lowestStored: Index
  #tail: Promise<void> = Promise.resolve()
  #pruning: Promise<void> | null = null
  #isClosing = false

  constructor(store: KeyValueStore, failStop: FailStop, log: BootedLog, states: () => StateView) {
    this.boot = log.boot
    this.#store = store
    this.#failStop = failStop
    this.#states = states
    this.#state = log.state
    this.#lowestStored = log.lowestStored
    this.#prune()
  }

  /** The log after the last write. */
  get state(): LogState {
    return this.#state
  }

  async write(ops: readonly PersistOp[]): Promise<void> {
    invariant(!this.#isWriting, 'only one write to the log may run at a time')
    if (ops.length === 0) return

    this.#isWriting = true
    try {
      await this.commit(async (state) => {
        const batch = new LogBatch(state, this.#states(), (index) => this.#readRecord(index))
        let seq = this.#lastSeq
        for (const op of ops) {
          invariant(op.seq > seq, () => `writes to the log must be in order: ${op.seq} after ${seq}`)
          seq = op.seq
          await batch.add(op)
        }
        this.#lastSeq = seq
        return batch.finish()
      })
    } finally {
      this.#isWriting = false
    }
  }

  /** Writes a batch and syncs it. `build` gets the log after the last batch. If `build` throws, nothing changes. */
  commit(build: (state: LogState) => BuiltBatch | Promise<BuiltBatch>): Promise<void> {
    // Do not try to write: a failed write would mean that data is lost.
    if (this.#isClosing) return Promise.reject(new StoppedError(`the log in ${this.#store.path} is closed`))

    const done = this.#tail.then(() => this.#commit(build))
    this.#tail = done.catch(() => {})
    return done
  }

  check(options: CheckOptions): Promise<void> {
    return this.#store.check(options)
  }

  /**
   * Reads entries up to `maxBytes`, but at least one. It returns fewer, or none, if they are removed meanwhile.
   *
   * @throws {DataLossError} when an entry is damaged or missing.
   */
  async read(from: Index, to: Index, maxBytes: number): Promise<readonly Entry[]> {
    invariant(from >= 1 && to >= from, () => `a range of entries must not be empty: from ${from} to ${to}`)
    this.#failStop.check()
    return await this.#failStop.guard('log', this.#read(from, to, maxBytes))
  }

  async close(): Promise<void> {
    this.#isClosing = true
    await this.#tail
    await this.#pruning
    await this.#store.close()
  }

  #readRecord(index: Index): Promise<EntryRecord> {
    const reading = this.#store.get(entryKey(index)).then((value) => mustDecode(index, value, this.#store.path))
    return this.#failStop.guard('log', reading)
  }

  async #read(from: Index, to: Index, maxBytes: number): Promise<readonly Entry[]> {
    // The last entries may still be being written.
    if (to > this.#state.head.lastIndex) await this.#tail
    const { entries, isComplete } = await this.#readStored(from, to, maxBytes)
    if (isComplete) return entries

    // A running write may have removed the next entry. It is damage only if the log still lists it afterwards.
    await this.#tail
    const next = from + entries.length
    const { base, head } = this.#state
    if (next > base.index && next <= head.lastIndex) throw missing(next, this.#store.path)
    return entries
  }

  /** `isComplete` is false if the next entry was not found. */
  async #readStored(
    from: Index,
    to: Index,
    maxBytes: number,
  ): Promise<{ readonly entries: Entry[]; readonly isComplete: boolean }> {
    const entries: Entry[] = []
    let bytes = 0
    let previous: EntryRecord | null = null
    const range = {
      gte: entryKey(from),
      lt: entryKey(to + 1),
      chunkBytes: Math.min(maxBytes + 1, MAX_READ_CHUNK_BYTES),
    }

    for await (const chunk of this.#store.range(range)) {
      for (const { key, value } of chunk) {
        const index = from + entries.length
        if (!bytesEqual(key, entryKey(index))) return { entries, isComplete: false }

        const record = mustDecode(index, value, this.#store.path)
        if (previous !== null && !isSuccessor(record, previous)) {
          throw new CorruptError(`entry ${index} in ${this.#store.path} does not follow the entry before it`)
        }

        bytes += record.entry.data.length
        if (entries.length > 0 && bytes > maxBytes) return { entries, isComplete: true }
        entries.push(record.entry)
        previous = record
      }
    }
    return { entries, isComplete: entries.length === to - from + 1 }
  }

  async #commit(build: (state: LogState) => BuiltBatch | Promise<BuiltBatch>): Promise<void> {
    this.#failStop.check()
    const { operations, state } = await build(this.#state)
    const head = { ...state.head, seq: this.#state.head.seq + 1 }
    const headOperation = { kind: 'put', key: HEAD_KEY, value: encodeHead(head) } as const

    try {
      await this.#store.batch([...operations, headOperation], { sync: true })
    } catch (err) {
      throw this.#failStop.writeFailed('the log', err)
    }

    // This batch is on disk, even if another database has failed meanwhile.
    this.#state = { ...state, head }
    this.#prune()
  }

  /**
   * Deletes compacted entries. This happens later than the compaction, because no one reads these entries any more.
   * These batches are synced too, so a power cut can tear only the last batch of the log.
   */
  #prune(): void {
    if (this.#pruning !== null || this.#lowestStored > this.#state.base.index) return
    this.#pruning = this.#pruneAll().finally(() => {
      this.#pruning = null
    })
  }

  async #pruneAll(): Promise<void> {
    try {
      while (!this.#isClosing && this.#lowestStored <= this.#state.base.index) {
        const end = Math.min(this.#lowestStored + PRUNE_CHUNK, this.#state.base.index + 1)
        const operations: BatchOperation[] = []
        for (let index = this.#lowestStored; index < end; index++) {
          operations.push({ kind: 'delete', key: entryKey(index) })
        }

        this.#failStop.check()
        await this.#store.batch(operations, { sync: true })
        this.#lowestStored = await this.#findCompacted(end)
      }
    } catch (err) {
      this.#failStop.writeFailed('the log', err)
    }
  }

  /**
   * The next compacted entry on disk, or else the index after the base. After a restore or a recovery, a snapshot skips
   * billions of indexes.
   */
  async #findCompacted(from: Index): Promise<Index> {
    const end = this.#state.base.index + 1
    if (from >= end) return from

    const [first] = (
      await Array.fromAsync(this.#store.range({ gte: entryKey(from), lt: entryKey(end), limit: 1 }))
    ).flat()
    return first === undefined ? end : (indexOfEntryKey(first.key) ?? from)
  }
}

function isSuccessor(record: EntryRecord, previous: EntryRecord): boolean {
  return record.previousChecksum === previous.checksum && record.entry.term >= previous.entry.term
}

function mustDecode(index: Index, value: Uint8Array | undefined, path: string): EntryRecord {
  if (value === undefined) throw missing(index, path)
  const record = decodeEntry(index, value)
  if (typeof record === 'string') throw new CorruptError(`entry ${index} in ${path}: ${record}`)
  return record
}

function missing(index: Index, path: string): CorruptError {
  return new CorruptError(`entry ${index} is missing in ${path}`)
}
