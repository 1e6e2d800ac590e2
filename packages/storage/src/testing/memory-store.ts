/** An open database of a `MemoryDisk`. A slow read returns the data from the time when it began. */
import { type CorruptError, StoppedError } from '@pinset/interface'

import type { BatchOperation, KeyRange, KeyValue, KeyValueSnapshot, KeyValueStore } from '../key-value.ts'
import { DEFAULT_CHUNK_BYTES, DEFAULT_CHUNK_ENTRIES } from '../key-value.ts'
import type { SortedTable } from './sorted-table.ts'

/** Reads a database, or a snapshot of it. */
class MemoryReader implements KeyValueSnapshot {
  protected isClosed = false
  protected readonly backing: StoreBacking
  readonly #store: MemoryReader
  readonly #table: () => SortedTable
  /** Reads that have not ended yet, also those of the snapshots. `close` waits for them. */
  readonly #reads = new Set<Promise<void>>()

  /** @param store - for a snapshot: its database. */
  constructor(backing: StoreBacking, store?: MemoryReader) {
    const frozen = store && backing.table().freeze()
    this.backing = backing
    this.#store = store ?? this
    this.#table = () => frozen ?? backing.table()
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return (await this.getMany([key]))[0]
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    this.assertOpen()
    const table = this.#table()
    const found = keys.map((key) => table.get(key)?.slice())
    const read = this.#read()
    if (read !== undefined) await read
    return found
  }

  async *range(range: KeyRange = {}): AsyncGenerator<readonly KeyValue[], void, void> {
    range.signal?.throwIfAborted()
    this.assertOpen()
    const { chunkBytes = DEFAULT_CHUNK_BYTES, chunkEntries = DEFAULT_CHUNK_ENTRIES } = range
    const most = Math.min(chunkEntries, this.backing.mostPerChunk())
    const entries = this.#table().range(range)
    const count = entries.length
    for (let done = 0; done === 0 || done < count;) {
      const read = this.#read()
      if (read !== undefined) await read
      if (count === 0) return
      const chunk: KeyValue[] = []
      for (let bytes = 0; done < count && chunk.length < most && bytes < chunkBytes; done++) {
        const found = entries[done] as KeyValue
        chunk.push({ key: found.key.slice(), value: found.value.slice() })
        bytes += found.key.length + found.value.length
      }
      yield chunk
      range.signal?.throwIfAborted()
      this.assertOpen()
    }
  }

  async close(): Promise<void> {
    this.isClosed = true
    await Promise.allSettled(this.#reads)
  }

  protected assertOpen(): void {
    if (this.isClosed || this.#store.isClosed) throw new StoppedError('the database, or this snapshot of it, is closed')
    this.backing.assertAlive()
  }

  /** @returns undefined if the read takes no time. */
  #read(): Promise<void> | undefined {
    const read = this.backing.read(this.#store !== this)
    if (read === undefined) return undefined
    const ended = read.then(() => this.backing.assertAlive())
    for (const reads of [this.#reads, this.#store.#reads]) {
      reads.add(ended)
      ended.finally(() => reads.delete(ended)).catch(() => {})
    }
    return ended
  }
}

/** What a database needs from its disk. */
interface StoreBacking {
  damage(): CorruptError | null
  table(): SortedTable
  mostPerChunk(): number
  /** @throws the disk has crashed since the database was opened. */
  assertAlive(): void
  /** The read ends when the promise resolves, or at once. */
  read(isOfSnapshot: boolean, isBlocking?: boolean): Promise<void> | undefined
  write(operations: readonly BatchOperation[], sync: boolean): Promise<void>
  onClose(): void
}

export class MemoryStore extends MemoryReader implements KeyValueStore {
  readonly path: string
  #tail: Promise<void> = Promise.resolve()
  #closing: Promise<void> | null = null

  constructor(path: string, backing: StoreBacking) {
    super(backing)
    this.path = path
  }

  batch(operations: readonly BatchOperation[], options: { readonly sync: boolean }): Promise<void> {
    if (this.isClosed) return Promise.reject(new StoppedError(`the database ${this.path} is closed`))
    const done = this.#tail.then(() => this.backing.write(operations, options.sync))
    this.#tail = done.catch(() => {})
    return done
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    this.assertOpen()
    void this.backing.read(false, true)?.catch(() => {})
    return this.backing.table().get(key)?.slice()
  }

  snapshot(): KeyValueSnapshot {
    this.assertOpen()
    return new MemoryReader(this.backing, this)
  }

  async check(): Promise<void> {
    this.assertOpen()
    const damage = this.backing.damage()
    if (damage !== null) throw damage
  }

  override close(): Promise<void> {
    this.isClosed = true
    this.#closing ??= this.#tail.then(() => super.close()).then(() => this.backing.onClose())
    return this.#closing
  }
}
