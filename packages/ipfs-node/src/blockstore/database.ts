/**
 * The SQLite database of the block store.
 *
 * It is only a cache: the pack files have the blocks, and the cluster has the pins. So commits are not synced, and a
 * damaged database is deleted.
 */
import { randomBytes } from 'node:crypto'
import { existsSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { DatabaseSync, type SQLInputValue, type StatementSync } from 'node:sqlite'

import { NodeError } from '../errors.ts'
import { syncPath } from './pack-files.ts'

const SCHEMA = `
  PRAGMA locking_mode = EXCLUSIVE;
  PRAGMA journal_mode = WAL;
  PRAGMA synchronous = NORMAL;
  PRAGMA cache_size = -8192;
  PRAGMA temp_store = MEMORY;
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
    codec INTEGER NOT NULL,
    pack INTEGER,
    start INTEGER NOT NULL DEFAULT 0,
    length INTEGER NOT NULL DEFAULT 0,
    isDamaged INTEGER NOT NULL DEFAULT 0,
    isLinked INTEGER NOT NULL DEFAULT 0,
    pending INTEGER NOT NULL DEFAULT 1,
    dagBytes INTEGER NOT NULL DEFAULT 0,
    checkedMs INTEGER NOT NULL DEFAULT 0,
    UNIQUE (multihash, codec)
  );
  CREATE INDEX IF NOT EXISTS blocksByPack ON blocks (pack, start) WHERE pack IS NOT NULL;
  CREATE INDEX IF NOT EXISTS incompleteBlocks ON blocks (id) WHERE pending > 0;
  CREATE TABLE IF NOT EXISTS links (parent INTEGER, child INTEGER, PRIMARY KEY (parent, child)) WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS linksByChild ON links (child);
  CREATE TABLE IF NOT EXISTS pins (
    cid TEXT PRIMARY KEY,
    block INTEGER NOT NULL,
    isRecursive INTEGER NOT NULL,
    name TEXT NOT NULL
  ) WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS pinsByBlock ON pins (block);
  CREATE TABLE IF NOT EXISTS roots (
    id INTEGER PRIMARY KEY,
    cid BLOB NOT NULL UNIQUE,
    multihash BLOB NOT NULL,
    codec INTEGER NOT NULL,
    kind TEXT NOT NULL,
    isRecursive INTEGER NOT NULL
  );
  CREATE INDEX IF NOT EXISTS rootsByMultihash ON roots (multihash);
  CREATE INDEX IF NOT EXISTS unpinnedRoots ON roots (id) WHERE kind <> 'public';
  COMMIT;
`

/** https://sqlite.org/rescode.html */
const SQLITE = { busy: 5, ioError: 10, corrupt: 11, full: 13, notADatabase: 26 }
const BALLAST_BYTES = 4 << 20

export class Database {
  readonly #path: string
  readonly #ballast: string
  readonly #onBroken: (err: unknown) => void
  readonly #onIoError: () => void
  readonly #statements = new Map<string, StatementSync>()
  readonly #db: DatabaseSync
  readonly #inode: number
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
    try {
      this.#db = this.#withBallast(() => this.#open())
    } catch (cause) {
      if (codeOf(cause) === SQLITE.busy)
        throw new NodeError(`another process uses ${dirname(directory)}; stop it first`, { cause })
      if (!isCorrupt(cause)) throw cause
      this.#delete()
      this.#db = this.#open()
    }
    this.#inode = statSync(this.#path).ino
  }

  close(): void {
    if (this.#db.isOpen) this.#db.close()
  }

  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- only the caller knows the columns of its query
  get<Row>(sql: string, ...values: SQLInputValue[]): Row | undefined {
    return this.#execute(sql, (statement) => statement.get(...values) as Row | undefined)
  }

  all<Row>(sql: string, ...values: SQLInputValue[]): Row[] {
    return this.#execute(sql, (statement) => statement.all(...values) as Row[])
  }

  /** @returns the number of changed rows, and the id of a new row. */
  run(sql: string, ...values: SQLInputValue[]): { readonly changes: number; readonly lastInsertRowid: number } {
    return this.#execute(sql, (statement) => statement.run(...values) as ReturnType<Database['run']>)
  }

  /** Makes all changes of `work`, or none. On a full disk, `work` may run twice. */
  transaction<Result>(work: () => Result): Result {
    if (this.#db.isTransaction) return work()
    return this.#withBallast(() => {
      try {
        this.run('BEGIN')
        const result = work()
        this.run('COMMIT')
        return result
      } finally {
        if (this.#db.isTransaction) this.run('ROLLBACK')
      }
    })
  }

  /** Resolves when all commits survive a power cut. SQLite itself syncs what it moves out of this file. */
  async sync(): Promise<void> {
    await syncPath(`${this.#path}-wal`)
  }

  /** Reserves space in a file. When other programs fill the disk, the node deletes this file to remove pins and blocks. */
  createBallast(): void {
    try {
      if (!existsSync(this.#ballast)) writeFileSync(this.#ballast, randomBytes(BALLAST_BYTES))
    } catch {
      rmSync(this.#ballast, { force: true }) // a quota is exceeded; the next collection tries again
    }
  }

  /** @returns false if there was no ballast. */
  deleteBallast(): boolean {
    if (!existsSync(this.#ballast)) return false
    rmSync(this.#ballast)
    return true
  }

  /** @throws {NodeError} when the directory was deleted, unmounted or replaced. */
  checkPath(): void {
    if (statSync(this.#path, { throwIfNoEntry: false })?.ino === this.#inode) return
    const err = new NodeError(`${dirname(this.#path)} was deleted or replaced; check that its disk is mounted`)
    this.#break(err)
    throw err
  }

  /** Deletes the database, so that the next start rebuilds it. */
  discard(cause: unknown): never {
    const err = new NodeError('the index of the blocks is damaged; the IPFS node restarts and rebuilds it', { cause })
    if (!this.#isBroken) this.#delete()
    this.#break(err)
    throw err
  }

  #open(): DatabaseSync {
    const db = new DatabaseSync(this.#path)
    try {
      db.exec(SCHEMA)
      return db
    } catch (err) {
      db.close()
      throw err
    }
  }

  #execute<Result>(sql: string, execute: (statement: StatementSync) => Result): Result {
    try {
      let statement = this.#statements.get(sql)
      if (statement === undefined) this.#statements.set(sql, (statement = this.#db.prepare(sql)))
      return execute(statement)
    } catch (err) {
      if (isCorrupt(err)) this.discard(err)
      if (codeOf(err) === SQLITE.ioError) this.#onIoError()
      throw codeOf(err) === SQLITE.full ? Object.assign(err as Error, { code: 'ENOSPC' }) : err
    }
  }

  #withBallast<Result>(work: () => Result): Result {
    try {
      return work()
    } catch (err) {
      // SQLite reports an exceeded quota as an I/O error.
      const mayBeFull = codeOf(err) === SQLITE.full || codeOf(err) === SQLITE.ioError
      if (mayBeFull && this.deleteBallast()) return work()
      throw err
    }
  }

  #break(err: unknown): void {
    if (!this.#isBroken) this.#onBroken(err)
    this.#isBroken = true
  }

  #delete(): void {
    for (const suffix of ['-wal', '']) rmSync(this.#path + suffix, { force: true })
  }
}

/** The primary result code of SQLite. 0 for other errors. */
function codeOf(err: unknown): number {
  return ((err as { readonly errcode?: number }).errcode ?? 0) & 0xff
}

function isCorrupt(err: unknown): boolean {
  return codeOf(err) === SQLITE.corrupt || codeOf(err) === SQLITE.notADatabase
}
