/**
 * The SQLite database of the block store.
 *
 * It is only a cache: the pack files have the blocks, and the cluster has the pins. So only changes of pins are synced,
 * and a damaged database is deleted. Hashes are random keys, so each new block changes another page. Work on many
 * blocks therefore uses `batch`, which writes each page once a second.
 */
import { syncFile } from '@pinset/resources'
import { randomBytes } from 'node:crypto'
import { existsSync, rmSync, statfsSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { DatabaseSync, type SQLInputValue, type StatementSync } from 'node:sqlite'
import { setImmediate } from 'node:timers/promises'

import { NodeError } from '../errors.ts'

/** An index with another number is rebuilt. */
const FORMAT = 7
const SETTINGS = `
  PRAGMA locking_mode = EXCLUSIVE;
  PRAGMA auto_vacuum = INCREMENTAL;
  PRAGMA journal_mode = WAL;
  PRAGMA synchronous = NORMAL;
  PRAGMA fullfsync = ON;
  PRAGMA cache_size = -8192;
  PRAGMA temp_store = MEMORY;
`
/**
 * A codec is REAL, because reading an INTEGER above 2^53 throws.
 *
 * An index by CID would write a random page for each pin. `pinsByBlock` is ordered by block id, so new pins share
 * pages.
 */
const SCHEMA = `
  BEGIN EXCLUSIVE;
  CREATE TABLE IF NOT EXISTS packs (
    id INTEGER PRIMARY KEY,
    bytes INTEGER NOT NULL,
    syncedBytes INTEGER NOT NULL DEFAULT 0,
    deadBytes INTEGER NOT NULL DEFAULT 0,
    blocks INTEGER NOT NULL DEFAULT 0
  );
  CREATE TABLE IF NOT EXISTS blocks (
    id INTEGER PRIMARY KEY,
    multihash BLOB NOT NULL,
    codec REAL NOT NULL,
    pack INTEGER,
    start INTEGER NOT NULL DEFAULT 0,
    length INTEGER NOT NULL DEFAULT 0,
    isDamaged INTEGER NOT NULL DEFAULT 0,
    isLinked INTEGER NOT NULL DEFAULT 0,
    pending INTEGER NOT NULL DEFAULT 1,
    dagBytes INTEGER NOT NULL DEFAULT 0,
    checkedMs INTEGER NOT NULL DEFAULT 0,
    leasedMs INTEGER NOT NULL DEFAULT 0,
    hadPin INTEGER NOT NULL DEFAULT 0,
    provenance INTEGER NOT NULL DEFAULT 0,
    UNIQUE (multihash, codec)
  );
  CREATE INDEX IF NOT EXISTS blocksByPack ON blocks (pack, start) WHERE pack IS NOT NULL;
  CREATE INDEX IF NOT EXISTS incompleteBlocks ON blocks (id) WHERE pending > 0;
  CREATE TABLE IF NOT EXISTS links (parent INTEGER, child INTEGER, PRIMARY KEY (parent, child)) WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS linksByChild ON links (child);
  CREATE TABLE IF NOT EXISTS pins (
    serial INTEGER PRIMARY KEY,
    cid BLOB NOT NULL,
    block INTEGER NOT NULL,
    isRecursive INTEGER NOT NULL,
    owner TEXT NOT NULL
  );
  CREATE UNIQUE INDEX IF NOT EXISTS pinsByBlock ON pins (block, cid);
  CREATE TABLE IF NOT EXISTS roots (
    id INTEGER PRIMARY KEY,
    cid BLOB NOT NULL,
    multihash BLOB NOT NULL,
    codec REAL NOT NULL,
    kind TEXT NOT NULL,
    isRecursive INTEGER NOT NULL,
    isForeign INTEGER NOT NULL,
    isShard INTEGER NOT NULL,
    top BLOB,
    isLinked INTEGER NOT NULL DEFAULT 0
  );
  CREATE INDEX IF NOT EXISTS rootsByMultihash ON roots (multihash);
  CREATE INDEX IF NOT EXISTS unpinnedRoots ON roots (kind, id) WHERE kind <> 'public';
  CREATE INDEX IF NOT EXISTS shardedRoots ON roots (isLinked) WHERE top IS NOT NULL;
  CREATE TABLE IF NOT EXISTS topBlocks (id INTEGER PRIMARY KEY, multihash BLOB, codec REAL, UNIQUE (multihash, codec));
  CREATE TABLE IF NOT EXISTS topLinks (
    multihash BLOB,
    codec REAL,
    parent INTEGER,
    PRIMARY KEY (multihash, codec, parent)
  ) WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS topLinksByParent ON topLinks (parent);
  CREATE TABLE IF NOT EXISTS rootsPosition (id INTEGER PRIMARY KEY, history TEXT NOT NULL, revision INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS clock (id INTEGER PRIMARY KEY, ms INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS pinChanges (
    id INTEGER PRIMARY KEY,
    indexId TEXT NOT NULL,
    count INTEGER NOT NULL,
    revision INTEGER NOT NULL
  );
  INSERT OR IGNORE INTO pinChanges VALUES (1, hex(randomblob(16)), 0, 0);
  CREATE TEMP TABLE garbage (leasedMs INTEGER, id INTEGER, endsFirst INTEGER, PRIMARY KEY (leasedMs, id)) WITHOUT ROWID;
  CREATE INDEX temp.firstGarbage ON garbage (leasedMs, id) WHERE endsFirst;
  COMMIT;
`

/** https://sqlite.org/rescode.html */
const SQLITE = { error: 1, busy: 5, readOnly: 8, ioError: 10, corrupt: 11, full: 13, notADatabase: 26 }
const BALLAST_BYTES = 4 << 20
const BATCH_MS = 1000
/** With less free space, a late commit could fail. So `batch` commits at once. */
const ROOM_BYTES = 128 << 20
/** A crash sets the clock of an idle node back by at most this time. More writes would keep its disk from sleeping. */
const SAVE_CLOCK_MS = 86_400_000
/** A step of `shrink` blocks the event loop for some milliseconds. */
const SHRINK_PAGES = 512
/** Marker file: the next start deletes the index. Windows cannot delete it while it is open. */
const DAMAGED = '-damaged'
const OTHER_FORMAT = new Error('the index has another format')

export class Database {
  readonly #path: string
  readonly #ballast: string
  readonly #onBroken: (err: unknown) => void
  readonly #onIoError: () => void
  readonly #statements = new Map<string, StatementSync>()
  readonly #db: DatabaseSync
  readonly #inode: number
  readonly #clockOffsetMs: number
  readonly #clockTimer: NodeJS.Timeout
  #savedMs: number
  #lastId: number
  #commitTimer: NodeJS.Timeout | undefined
  #isWorking = false
  /** After one write has failed, all commits happen at once. A quota or a bad disk does not show in the free space. */
  #hasFailed = false
  #isBroken = false

  /**
   * Opens or creates the database, and locks it.
   *
   * @param onBroken - called once, when the database is damaged or gone. Close it and open it again.
   * @throws {NodeError} when another process has the lock.
   */
  constructor(directory: string, onBroken: (err: unknown) => void, onIoError: () => void) {
    this.#path = join(directory, 'index.sqlite')
    this.#ballast = join(directory, 'ballast')
    this.#onBroken = onBroken
    this.#onIoError = onIoError

    if (existsSync(this.#path + DAMAGED)) this.#delete()
    try {
      this.#db = this.#withBallast(() => this.#open())
    } catch (cause) {
      if (codeOf(cause) === SQLITE.busy) {
        throw new NodeError(`another process uses ${dirname(directory)}; stop it first`, { cause })
      }
      // A damaged header can also look like a format that SQLite cannot read or write.
      const isOtherFormat = cause === OTHER_FORMAT || [SQLITE.error, SQLITE.readOnly].includes(codeOf(cause))
      if (!isCorrupt(cause) && !isOtherFormat) throw cause
      this.#delete()
      this.#db = this.#open()
    }

    this.#inode = statSync(this.#path).ino
    this.#savedMs = this.get<{ ms: number }>('SELECT ms FROM clock')?.ms ?? 0
    const ids = 'SELECT max(id) AS id FROM blocks UNION ALL SELECT max(id) FROM roots'
    this.#lastId = Math.max(...this.all<{ id: number | null }>(ids).map(({ id }) => id ?? 0))
    this.#clockOffsetMs = this.#savedMs - performance.now()
    this.#clockTimer = setInterval(() => this.#tryCommit(), SAVE_CLOCK_MS).unref()
  }

  close(): void {
    if (!this.#db.isOpen) return
    clearInterval(this.#clockTimer)
    this.#tryCommit()
    this.#db.close()
  }

  /**
   * The clock of leases: how long this index has been open, over all starts. So a wrong date cannot make a block look
   * older than it is.
   */
  nowMs(): number {
    return Math.floor(this.#clockOffsetMs + performance.now())
  }

  /**
   * The id for a new row of `blocks` or `roots`. The search for leases needs ids that only grow, and SQLite uses the
   * ids of deleted rows again.
   */
  nextId(): number {
    this.#lastId += 1
    return this.#lastId
  }

  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- only the caller knows the columns of its query
  get<Row>(sql: string, ...values: SQLInputValue[]): Row | undefined {
    return this.#execute(sql, (statement) => statement.get(...values) as Row | undefined)
  }

  all<Row>(sql: string, ...values: SQLInputValue[]): Row[] {
    return this.#execute(sql, (statement) => statement.all(...values) as Row[])
  }

  /** Lets queries call a function on the columns `multihash` and `codec`. */
  define(name: string, test: (multihash: Uint8Array, codec: number) => boolean): void {
    this.#db.function(name, (multihash, codec) => Number(test(multihash as Uint8Array, codec as number)))
  }

  /** @returns the number of changed rows, and the id of a new row. */
  run(sql: string, ...values: SQLInputValue[]): { readonly changes: number; readonly lastInsertRowid: number } {
    return this.#execute(sql, (statement) => statement.run(...values) as ReturnType<Database['run']>)
  }

  /**
   * Makes all changes of `work`, or none, and commits them with the waiting batches. On a full disk, `work` may run
   * twice.
   */
  transaction<Result>(work: () => Result): Result {
    return this.#change(work, 'now')
  }

  /**
   * Like `transaction`, but the commit may wait for a second. All readers see the changes at once.
   *
   * If this commit or a later batch fails, the changes are undone without an error. So use it only for changes that are
   * checked again before anything relies on them: a pin checks that its DAG is complete, and compaction that its pack
   * is empty.
   */
  batch<Result>(work: () => Result): Result {
    const mayWait = !this.#hasFailed && (this.#db.isTransaction || this.#hasRoom())
    return this.#change(work, mayWait ? 'later' : 'now')
  }

  /** Returns the result of `work`, and undoes its changes. */
  dryRun<Result>(work: () => Result): Result {
    return this.batch(() => {
      this.run('SAVEPOINT dryRun')
      const result = work()
      this.run('ROLLBACK TO dryRun')
      this.run('RELEASE dryRun')
      return result
    })
  }

  /** Resolves when all changes survive a power cut. SQLite itself syncs what it moves out of this file. */
  async sync(): Promise<void> {
    if (this.#db.isTransaction) this.transaction(() => {})
    await syncFile(`${this.#path}-wal`)
  }

  /**
   * Gives unused pages back to the disk, if they are a quarter of the file. This needs free space, so a full disk keeps
   * them.
   */
  async shrink(signal: AbortSignal): Promise<void> {
    const count = (name: string): number => this.get<Record<string, number>>(`PRAGMA ${name}`)?.[name] ?? 0
    const unused = count('freelist_count')
    if (unused < count('page_count') / 4 || !this.#hasRoom()) return

    for (let done = 0; done < unused; done += SHRINK_PAGES) {
      await setImmediate(undefined, { signal })
      this.batch(() => this.all(`PRAGMA incremental_vacuum(${SHRINK_PAGES})`))
    }

    this.transaction(() => {})
    this.all('PRAGMA wal_checkpoint(TRUNCATE)')
  }

  /**
   * Reserves space in a file. When other programs fill the disk, the node deletes this file to remove pins and blocks.
   */
  createBallast(): void {
    try {
      if (!existsSync(this.#ballast)) writeFileSync(this.#ballast, randomBytes(BALLAST_BYTES))
    } catch {
      rmSync(this.#ballast, { force: true }) // a quota is exceeded; the next collection tries again
    }
  }

  /** Frees the space of `createBallast`. Returns false if there was no ballast. */
  deleteBallast(): boolean {
    if (!existsSync(this.#ballast)) return false
    rmSync(this.#ballast)
    return true
  }

  /**
   * Checks that the open database is still the file at its path.
   *
   * @throws {NodeError} when the directory was deleted, unmounted or replaced.
   */
  checkPath(): void {
    if (statSync(this.#path, { throwIfNoEntry: false })?.ino === this.#inode) return

    const err = new NodeError(`${dirname(this.#path)} was deleted or replaced; check that its disk is mounted`)
    this.#break(err)
    throw err
  }

  /**
   * Deletes the database, so that the next start rebuilds it.
   *
   * @throws {NodeError} always, to end the call that has found the damage.
   */
  discard(cause: unknown): never {
    const err = new NodeError('the index of the blocks is damaged; the IPFS node restarts and rebuilds it', { cause })
    if (process.platform === 'win32') writeFileSync(this.#path + DAMAGED, '')
    else if (!this.#isBroken) this.#delete()
    this.#break(err)
    throw err
  }

  #open(): DatabaseSync {
    const db = new DatabaseSync(this.#path)
    try {
      db.exec(SETTINGS)
      const isEmpty = db.prepare('SELECT 1 FROM sqlite_schema').get() === undefined
      if (isEmpty) db.exec(`PRAGMA user_version = ${FORMAT}`)
      if (db.prepare('PRAGMA user_version').get()?.['user_version'] !== FORMAT) throw OTHER_FORMAT
      if (!isEmpty && describeSchema(db) !== expectedSchema()) throw OTHER_FORMAT
      db.exec(SCHEMA)
      return db
    } catch (err) {
      db.close()
      throw err
    }
  }

  #change<Result>(work: () => Result, commit: 'now' | 'later'): Result {
    if (this.#isWorking) return work()

    // A failure may undo the waiting batches, on which `work` relies. So it does not run twice then.
    const hasBatches = this.#db.isTransaction
    // A savepoint copies pages for each statement, which costs more than the batches save.
    const hasSavepoint = hasBatches && commit === 'now'
    const attempt = (): Result => {
      if (!hasBatches) this.run('BEGIN')
      if (hasSavepoint) this.run('SAVEPOINT work')
      this.#isWorking = true
      try {
        const result = work()
        if (commit === 'now') this.#commit()
        else if (!hasBatches) this.#commitTimer = setTimeout(() => this.#tryCommit(), BATCH_MS).unref()
        return result
      } catch (err) {
        if (this.#db.isTransaction) this.#db.exec(hasSavepoint ? 'ROLLBACK TO work; RELEASE work' : 'ROLLBACK')
        throw err
      } finally {
        this.#isWorking = false
        if (!this.#db.isTransaction) clearTimeout(this.#commitTimer)
      }
    }

    return hasBatches ? attempt() : this.#withBallast(attempt)
  }

  #commit(): void {
    const savedMs = this.nowMs() - this.#savedMs < BATCH_MS ? this.#savedMs : this.nowMs()
    if (savedMs !== this.#savedMs) this.run('REPLACE INTO clock VALUES (1, ?)', savedMs)
    this.run('COMMIT')
    this.#savedMs = savedMs
  }

  #tryCommit(): void {
    try {
      if (this.#db.isOpen) this.transaction(() => {})
    } catch {
      // Nobody waits for this commit. The next change meets the same error, and reports it.
    }
  }

  #hasRoom(): boolean {
    const { bavail, bsize } = statfsSync(dirname(this.#path))
    return bavail * bsize >= ROOM_BYTES
  }

  #execute<Result>(sql: string, execute: (statement: StatementSync) => Result): Result {
    try {
      let statement = this.#statements.get(sql)
      if (statement === undefined) {
        statement = this.#db.prepare(sql)
        this.#statements.set(sql, statement)
      }
      return execute(statement)
    } catch (err) {
      if (isCorrupt(err)) this.discard(err)
      if (codeOf(err) === SQLITE.ioError) this.#onIoError()
      this.#hasFailed ||= mayBeFull(err)
      throw codeOf(err) === SQLITE.full ? Object.assign(err as Error, { code: 'ENOSPC' }) : err
    }
  }

  #withBallast<Result>(work: () => Result): Result {
    try {
      return work()
    } catch (err) {
      if (mayBeFull(err) && this.deleteBallast()) return work()
      throw err
    }
  }

  #break(err: unknown): void {
    if (!this.#isBroken) this.#onBroken(err)
    this.#isBroken = true
  }

  #delete(): void {
    for (const suffix of ['-wal', '', DAMAGED]) rmSync(this.#path + suffix, { force: true })
  }
}

/** SQLite has no checksums, and a schema with a changed bit is often still valid. */
function describeSchema(db: DatabaseSync): string {
  return JSON.stringify(db.prepare('SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY name').all())
}

function expectedSchema(): string {
  const db = new DatabaseSync(':memory:')
  try {
    db.exec(SCHEMA)
    return describeSchema(db)
  } finally {
    db.close()
  }
}

/** The primary result code of SQLite. 0 for other errors. */
function codeOf(err: unknown): number {
  return ((err as { readonly errcode?: number }).errcode ?? 0) & 0xff
}

/** SQLite reports an exceeded quota as an I/O error. */
function mayBeFull(err: unknown): boolean {
  return codeOf(err) === SQLITE.full || codeOf(err) === SQLITE.ioError
}

function isCorrupt(err: unknown): boolean {
  return codeOf(err) === SQLITE.corrupt || codeOf(err) === SQLITE.notADatabase
}
