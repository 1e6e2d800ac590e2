/** An open database of a `MemoryDisk`. A slow read returns the data from the time when it began. */
import { type CorruptError, StoppedError } from '@pinset/interface'

import type {
  BatchOperation,
  KeyRange,
  KeyValue,
  KeyValueReader,
  KeyValueSnapshot,
  KeyValueStore,
} from '../key-value.ts'
import { DEFAULT_CHUNK_BYTES, DEFAULT_CHUNK_ENTRIES } from '../key-value.ts'
import type { SortedTable } from './sorted-table.ts'

/** Reads that have not ended yet. `close` waits for them. */
class ReadsInFlight {
  readonly #reads = new Set<Promise<void>>()
  /** For a snapshot: the reads of its database. */
  readonly #whole: ReadsInFlight | null

  constructor(whole: ReadsInFlight | null) {
    this.#whole = whole
  }

  add(read: Promise<void>): void {
    const ended = read.catch(() => {})
    this.#reads.add(ended)
    void ended.then(() => this.#reads.delete(ended))
    this.#whole?.add(read)
  }

  get count(): number {
    return this.#reads.size
  }

  async ended(): Promise<void> {
    await Promise.all(this.#reads)
  }
}

class MemoryReader implements KeyValueReader {
  protected isClosed = false
  protected readonly inFlight: ReadsInFlight
  readonly #backing: StoreBacking
  readonly #table: () => SortedTable
  readonly #isSnapshot: boolean

  /** @param store - for a snapshot: the reads of its database. */
  constructor(backing: StoreBacking, store: ReadsInFlight | null) {
    const frozen = store === null ? null : backing.table().freeze()
    this.inFlight = new ReadsInFlight(store)
    this.#backing = backing
    this.#table = () => frozen ?? backing.table()
    this.#isSnapshot = frozen !== null
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    this.assertOpen()
    const found = this.#table().get(key)?.slice()
    const read = this.#read()
    if (read !== undefined) await read
    return found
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
    const most = Math.min(chunkEntries, this.#backing.mostPerChunk())
    const table = this.#table().freeze()
    const low = lowest(table, range)
    const high = range.lt === undefined ? table.size : table.lowerBound(range.lt, false)
    const count = Math.min(Math.max(0, high - low), range.limit ?? Infinity)
    for (let done = 0; done === 0 || done < count;) {
      const read = this.#read()
      if (read !== undefined) await read
      if (count === 0) return
      const chunk: KeyValue[] = []
      for (let bytes = 0; done < count && chunk.length < most && bytes < chunkBytes; done++) {
        const found = table.at(low + done) as KeyValue
        chunk.push({ key: found.key.slice(), value: found.value.slice() })
        bytes += found.key.length + found.value.length
      }
      yield chunk
      range.signal?.throwIfAborted()
      this.assertOpen()
    }
  }

  protected assertOpen(): void {
    if (this.isClosed) throw new StoppedError('the database, or this snapshot of it, is closed')
  }

  /** @returns undefined if the read takes no time. */
  #read(): Promise<void> | undefined {
    const read = this.#backing.read(this.#isSnapshot)
    if (read === undefined) return undefined
    const ended = read.then(() => this.#backing.assertAlive())
    this.inFlight.add(ended)
    return ended
  }
}

function lowest(table: SortedTable, range: KeyRange): number {
  if (range.gt !== undefined) return table.lowerBound(range.gt, true)
  return range.gte === undefined ? 0 : table.lowerBound(range.gte, false)
}

class MemorySnapshot extends MemoryReader implements KeyValueSnapshot {
  readonly #assertStoreOpen: () => void

  constructor(backing: StoreBacking, store: ReadsInFlight, assertStoreOpen: () => void) {
    super(backing, store)
    this.#assertStoreOpen = assertStoreOpen
  }

  async close(): Promise<void> {
    this.isClosed = true
    if (this.inFlight.count > 0) await this.inFlight.ended()
  }

  protected override assertOpen(): void {
    super.assertOpen()
    this.#assertStoreOpen()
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
  readonly #backing: StoreBacking
  #tail: Promise<void> = Promise.resolve()
  #closing: Promise<void> | null = null
  #isClosing = false

  constructor(path: string, backing: StoreBacking) {
    super(backing, null)
    this.path = path
    this.#backing = backing
  }

  batch(operations: readonly BatchOperation[], options: { readonly sync: boolean }): Promise<void> {
    if (this.#isClosing) return Promise.reject(new StoppedError(`the database ${this.path} is closed`))
    const done = this.#tail.then(() => this.#backing.write(operations, options.sync))
    this.#tail = done.catch(() => {})
    return done
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    this.assertOpen()
    void this.#backing.read(false, true)?.catch(() => {})
    return this.#backing.table().get(key)?.slice()
  }

  snapshot(): KeyValueSnapshot {
    this.assertOpen()
    return new MemorySnapshot(this.#backing, this.inFlight, () => this.assertOpen())
  }

  async check(): Promise<void> {
    this.assertOpen()
    const damage = this.#backing.damage()
    if (damage !== null) throw damage
  }

  close(): Promise<void> {
    this.#isClosing = true
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    await this.#tail
    if (this.inFlight.count > 0) await this.inFlight.ended()
    this.isClosed = true
    this.#backing.onClose()
  }

  protected override assertOpen(): void {
    if (this.#isClosing) throw new StoppedError(`the database ${this.path} is closed`)
    super.assertOpen()
    this.#backing.assertAlive()
  }
}
