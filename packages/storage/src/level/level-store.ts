/** An open LevelDB database. */
import { CorruptError, StoppedError } from '@pinset/interface'
import { createSameFileCheck, syncDirectory } from '@pinset/resources'
import type { ClassicLevel, Iterator, Snapshot } from 'classic-level'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'

import { DatabaseGoneError } from '../errors.ts'
import type {
  BatchOperation,
  CheckOptions,
  KeyRange,
  KeyValue,
  KeyValueReader,
  KeyValueSnapshot,
  KeyValueStore,
} from '../key-value.ts'
import { DEFAULT_CHUNK_BYTES, DEFAULT_CHUNK_ENTRIES } from '../key-value.ts'
import { plain } from '../record/bytes.ts'
import { type LiveTable, readManifest } from './manifest.ts'
import type { SyncRecord } from './sync-record.ts'
import { checkTable } from './table.ts'

type Database = ClassicLevel<string, Uint8Array>

/** Keys and values are bytes. */
const BINARY = { keyEncoding: 'view', valueEncoding: 'view' } as const

/** Larger than all keys of this package. */
const BEYOND_ALL_KEYS = Uint8Array.of(0xff, 0xff)

/** A read of so few keys takes less time than passing it to another thread. */
const MAX_KEYS_AT_ONCE = 8

/**
 * Writes may still be confirmed for this long after the database was deleted. A check at each write would not save
 * them, because a deletion just after a write loses that write too.
 */
const PATH_CHECK_MS = 100

async function attempt<Value>(read: () => Value | Promise<Value>): Promise<Value> {
  try {
    return await read()
  } catch (err) {
    throw readError(err)
  }
}

/** Translates the errors of LevelDB. */
function readError(err: unknown): unknown {
  if (!(err instanceof Error && 'code' in err)) return err
  if (err.code === 'LEVEL_CORRUPTION') return new CorruptError(`LevelDB: ${err.message}`, { cause: err })
  // The database was closed between two chunks.
  if (err.code === 'LEVEL_ITERATOR_NOT_OPEN') {
    return new StoppedError('the database, or this snapshot of it, is closed', { cause: err })
  }
  return err
}

/** LevelDB reports a full disk only in the text of its error, which depends on the system. */
const OUT_OF_SPACE = [
  { code: 'ENOSPC', ending: /: (?:No space left on device|There is not enough space on the disk\.\s*)$/ },
  { code: 'EDQUOT', ending: /: (?:Dis[ck] quota|Quota) exceeded$/ },
] as const

/** The error, with the code ENOSPC or EDQUOT if the disk is full. */
export function writeError(err: unknown): Error {
  if (!(err instanceof Error)) return new Error(String(err))
  const code = OUT_OF_SPACE.find(({ ending }) => ending.test(err.message))?.code
  return code === undefined ? err : Object.assign(new Error(`${code}: ${err.message}`), { code })
}

class LevelReader implements KeyValueReader {
  protected readonly db: Database
  readonly #snapshot: Snapshot | undefined
  readonly #iterators = new Set<Iterator<Database, Uint8Array, Uint8Array>>()
  protected closed = false

  constructor(db: Database, snapshot?: Snapshot) {
    this.db = db
    this.#snapshot = snapshot
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    const [value] = await this.getMany([key])
    return value
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    this.#assertOpen()
    const values = await attempt(() =>
      keys.length > MAX_KEYS_AT_ONCE
        ? this.db.getMany<Uint8Array, Uint8Array>([...keys], this.#options())
        : this.#getAtOnce(keys),
    )
    return values.map((value) => (value === undefined ? undefined : plain(value)))
  }

  #getAtOnce(keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    // Another thread may write meanwhile, and all keys must come from the same moment.
    const snapshot = this.#snapshot ?? this.db.snapshot()
    const options = { ...BINARY, snapshot }
    try {
      return keys.map((key) => this.db.getSync<Uint8Array, Uint8Array>(key, options))
    } finally {
      if (snapshot !== this.#snapshot) void snapshot.close()
    }
  }

  async *range(range: KeyRange = {}): AsyncGenerator<readonly KeyValue[], void, void> {
    range.signal?.throwIfAborted()
    this.#assertOpen()

    const { gte, gt, lt, limit, chunkBytes = DEFAULT_CHUNK_BYTES, chunkEntries = DEFAULT_CHUNK_ENTRIES } = range
    const iterator = this.db.iterator<Uint8Array, Uint8Array>({
      ...this.#options(),
      ...(gte === undefined ? {} : { gte }),
      ...(gt === undefined ? {} : { gt }),
      ...(lt === undefined ? {} : { lt }),
      ...(limit === undefined ? {} : { limit }),
      reverse: range.reverse === true,
      highWaterMarkBytes: chunkBytes,
      fillCache: false,
    })

    this.#iterators.add(iterator)
    try {
      for (;;) {
        const found = await attempt(() => iterator.nextv(chunkEntries))
        if (found.length === 0) return
        yield found.map(([key, value]) => ({ key: plain(key), value: plain(value) }))
        range.signal?.throwIfAborted()
        this.#assertOpen()
      }
    } finally {
      this.#iterators.delete(iterator)
      await iterator.close()
    }
  }

  protected async closeIterators(): Promise<void> {
    this.closed = true
    await Promise.all([...this.#iterators].map((iterator) => iterator.close()))
  }

  #options(): typeof BINARY & { readonly snapshot?: Snapshot } {
    return this.#snapshot === undefined ? BINARY : { ...BINARY, snapshot: this.#snapshot }
  }

  #assertOpen(): void {
    if (this.closed) throw new StoppedError('the database, or this snapshot of it, is closed')
  }
}

class LevelSnapshot extends LevelReader implements KeyValueSnapshot {
  readonly #handle: Snapshot
  readonly #onClose: () => void

  constructor(db: Database, handle: Snapshot, onClose: () => void) {
    super(db, handle)
    this.#handle = handle
    this.#onClose = onClose
  }

  async close(): Promise<void> {
    if (this.closed) return
    await this.closeIterators()
    await this.#handle.close()
    this.#onClose()
  }
}

export class LevelStore extends LevelReader implements KeyValueStore {
  readonly path: string
  /** Called after the data was checked, and after the database was closed. */
  readonly #onSafe: () => Promise<void>
  readonly #onSync: (durationMs: number) => void
  readonly #syncRecord: SyncRecord | undefined
  readonly #isAtPath: () => Promise<boolean>
  #nextPathCheckMs = 0
  /** Numbers of the tables that were checked. */
  #checked = new Set<number>()
  readonly #snapshots = new Set<LevelSnapshot>()
  #tail: Promise<void> = Promise.resolve()
  #hasUnsynced = false
  #failure: Error | null = null
  #closing: Promise<void> | null = null

  /** @param onSync - called after each synced write. */
  constructor(
    db: Database,
    path: string,
    onSafe: () => Promise<void>,
    onSync: (durationMs: number) => void,
    syncRecord?: SyncRecord,
  ) {
    super(db)
    this.path = path
    this.#onSafe = onSafe
    this.#onSync = onSync
    this.#syncRecord = syncRecord
    // LevelDB keeps this file open.
    this.#isAtPath = createSameFileCheck(join(path, 'LOCK'))
  }

  /** Only one batch is written at a time, because LevelDB would not keep their order. */
  batch(operations: readonly BatchOperation[], options: { readonly sync: boolean }): Promise<void> {
    if (this.closed) return Promise.reject(new StoppedError(`the database ${this.path} is closed`))
    const done = this.#tail.then(() => this.#attempt(operations, options.sync))
    this.#tail = done.catch(() => {})
    return done
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    if (this.closed) throw new StoppedError(`the database ${this.path} is closed`)
    try {
      const value = this.db.getSync<Uint8Array, Uint8Array>(key, BINARY)
      return value && plain(value)
    } catch (err) {
      throw readError(err)
    }
  }

  snapshot(): KeyValueSnapshot {
    if (this.closed) throw new StoppedError(`the database ${this.path} is closed`)
    const snapshot: LevelSnapshot = new LevelSnapshot(this.db, this.db.snapshot(), () =>
      this.#snapshots.delete(snapshot),
    )
    this.#snapshots.add(snapshot)
    return snapshot
  }

  async check({ all = false, signal }: CheckOptions): Promise<void> {
    const tables = await this.#tables()

    // A table never changes, so only `all` checks it again.
    const checked = new Set(tables.map(({ number }) => number).filter((number) => !all && this.#checked.has(number)))
    for (const table of tables) {
      if (checked.has(table.number)) continue
      await checkTable(this.path, table, { data: true, isInBackground: true, signal })
      checked.add(table.number)
    }

    this.#checked = checked
    await this.#onSafe()
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #attempt(operations: readonly BatchOperation[], sync: boolean): Promise<void> {
    // LevelDB would write this batch after a damaged record, and lose both at the next start.
    if (this.#failure !== null) throw this.#failure
    try {
      await this.#write(operations, sync)
    } catch (err) {
      this.#failure = writeError(err)
      throw this.#failure
    }
  }

  async #write(operations: readonly BatchOperation[], sync: boolean): Promise<void> {
    // `db.batch(operations)` takes three times as long, because it copies each operation.
    const batch = this.db.batch()
    for (const operation of operations) {
      if (operation.kind === 'put') batch.put<Uint8Array, Uint8Array>(operation.key, operation.value, BINARY)
      else batch.del<Uint8Array>(operation.key, BINARY)
    }

    if (!sync) {
      await batch.write()
      this.#hasUnsynced = true
      return
    }

    const startMs = performance.now()
    await Promise.all([batch.write({ sync }), this.#checkPath(startMs)])

    if (this.#hasUnsynced) await this.#syncOlderLogs()
    // On macOS, LevelDB's sync only hands the data to the drive. A sync of Node.js then makes the drive write its whole
    // cache.
    if (process.platform === 'darwin') await syncDirectory(this.path)

    this.#syncRecord?.synced(operations.length)
    this.#onSync(performance.now() - startMs)
  }

  /** The system accepts writes to deleted files, but such writes are lost when the process ends. */
  async #checkPath(nowMs: number): Promise<void> {
    if (nowMs < this.#nextPathCheckMs) return

    this.#nextPathCheckMs = nowMs + PATH_CHECK_MS
    const isAtPath = await this.#isAtPath()
    if (!isAtPath) throw new DatabaseGoneError(this.path)
  }

  /**
   * LevelDB syncs only the newest write-ahead log, but earlier batches may be in an older one. To compact a range, even
   * an empty one, LevelDB first moves all logs to tables and syncs them.
   */
  async #syncOlderLogs(): Promise<void> {
    const logs = await this.#logs()
    if (logs.length > 1) {
      await this.db.compactRange(BEYOND_ALL_KEYS, BEYOND_ALL_KEYS, BINARY)
      await this.#assertWritten(logs)
    }
    this.#hasUnsynced = false
  }

  /**
   * `compactRange` does not report errors. But after an error, the old logs are still there, and LevelDB refuses the
   * next batch.
   */
  async #assertWritten(logs: readonly string[]): Promise<void> {
    const left = async (): Promise<readonly string[]> => (await this.#logs()).filter((name) => logs.includes(name))
    if ((await left()).length === 0) return

    await this.db.batch<Uint8Array, Uint8Array>([{ type: 'del', key: BEYOND_ALL_KEYS }], { ...BINARY, sync: false })
    // There was no error. Perhaps LevelDB has deleted the old logs only now.
    const still = await left()
    if (still.length > 0) throw new Error(`LevelDB could not write the tables of ${still.join(', ')} in ${this.path}`)
  }

  /** Empty while LevelDB writes the manifest. If the manifest is damaged, the next start finds it. */
  async #tables(): Promise<readonly LiveTable[]> {
    try {
      return (await readManifest(this.path)).tables
    } catch (err) {
      if (err instanceof CorruptError) return []
      throw err
    }
  }

  async #logs(): Promise<readonly string[]> {
    return (await readdir(this.path)).filter((name) => name.endsWith('.log'))
  }

  async #close(): Promise<void> {
    this.closed = true
    await this.#tail
    await Promise.all([...this.#snapshots].map((snapshot) => snapshot.close()))
    await this.closeIterators()

    await this.#syncRecord?.close()
    await this.db.close()
    await this.#onSafe()
  }
}
