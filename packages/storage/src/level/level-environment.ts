/**
 * Databases in a directory, with LevelDB.
 *
 * LevelDB trusts its files: it has lost writes without an error, and it has crashed. So the files are checked before
 * LevelDB opens them.
 */
import { CorruptError, isErrno, LockedError, type Logger, messageOf, silentLogger } from '@pinset/interface'
import { renamePath, syncDirectory, writeFileAtomic } from '@pinset/resources'
import type { ClassicLevel } from 'classic-level'
import { LevelDatastore } from 'datastore-level'
import { mkdir, readFile, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'

import { DatabaseMissingError, StorageFailedError } from '../errors.ts'
import { isOutOfSpace } from '../fail-stop.ts'
import type { KeyValueEnvironment, KeyValueStore, OpenOptions } from '../key-value.ts'
import { LevelStore, writeError } from './level-store.ts'
import { dropWritesAfterGap } from './lost-writes.ts'
import { SyncRecord } from './sync-record.ts'
import { checkTables } from './table.ts'
import { truncateTornWrites } from './torn-writes.ts'

/**
 * This file in the directory of a database counts how often the database was opened since it was last checked or
 * closed.
 */
const OPEN_FILE = 'OPEN'
/**
 * If the process has ended this often before a check, damaged data may be the reason. Then the next start checks all
 * data first.
 */
const MAX_UNCHECKED = 2
/**
 * LevelDB writes a table when this buffer is full. With the default of 4 MB, it merges tables twice as much while many
 * rows are added.
 */
const WRITE_BUFFER_BYTES = 16 * 1024 * 1024
/** Other users of the machine may be able to read the data directory. */
const OWNER_ONLY = { directory: 0o700, file: 0o600 }

export interface LevelEnvironmentInit {
  /** Called after each synced write. */
  readonly onSync?: (durationMs: number) => void
  /** Gets a warning when a torn write is dropped. */
  readonly logger?: Logger
}

export class LevelEnvironment implements KeyValueEnvironment {
  readonly location: string
  readonly #onSync: (durationMs: number) => void
  readonly #logger: Logger

  constructor(location: string, { onSync = () => {}, logger = silentLogger }: LevelEnvironmentInit = {}) {
    this.location = location
    this.#onSync = onSync
    this.#logger = logger
  }

  async list(directory: string): Promise<readonly string[] | null> {
    const found = await readdir(join(this.location, directory), { withFileTypes: true }).catch(nullIfMissing)
    return found && found.flatMap((entry) => (entry.isDirectory() ? entry.name : [])).sort()
  }

  async open(name: string, options: OpenOptions): Promise<KeyValueStore> {
    const path = join(this.location, name)
    const openFile = join(path, OPEN_FILE)

    let unchecked = 0
    let sequence = 0
    if (options.create) {
      await createDirectory(path)
    } else {
      if (!(await exists(join(path, 'CURRENT')))) throw new DatabaseMissingError(path)
      unchecked = Number(await readFile(openFile, 'utf8').catch(() => 0))
      await checkTables(path, { data: options.checkData === true || unchecked >= MAX_UNCHECKED })
      sequence = await truncateTornWrites(path, options, this.#logger)
      if (options.checkData !== true) await dropWritesAfterGap(path)
    }

    // Count this attempt first, because it may end the process.
    await writeFile(openFile, String(unchecked + 1))
    const db = await openLevel(path, options)
    const syncRecord = options.batches === 'synced' ? new SyncRecord(path, sequence) : undefined
    return new LevelStore(db, path, () => rm(openFile, { force: true }), this.#onSync, syncRecord)
  }

  async readFile(name: string): Promise<Uint8Array | null> {
    return await readFile(join(this.location, name)).catch(nullIfMissing)
  }

  async writeFile(name: string, content: Uint8Array): Promise<void> {
    await writeFileAtomic(join(this.location, name), content, OWNER_ONLY.file)
  }

  async remove(path: string): Promise<void> {
    const target = join(this.location, path)
    await rm(target, { recursive: true, force: true })
    if (await exists(dirname(target))) await syncDirectory(dirname(target))
  }

  async rename(from: string, to: string): Promise<void> {
    const target = join(this.location, to)
    if (await exists(target)) throw new Error(`${target} exists already`)

    const source = join(this.location, from)
    await syncDirectory(source)
    await renamePath(source, target)
    await syncDirectory(dirname(target))
  }
}

/** A new directory survives a power cut only if its parent is synced. The parent may be new too. */
async function createDirectory(path: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: OWNER_ONLY.directory })
  await mkdir(path, { mode: OWNER_ONLY.directory })
  await syncDirectory(dirname(path))
  await syncDirectory(dirname(dirname(path)))
}

async function openLevel(path: string, options: OpenOptions): Promise<ClassicLevel<string, Uint8Array>> {
  const settings = {
    createIfMissing: options.create,
    errorIfExists: options.create,
    compression: false,
    writeBufferSize: WRITE_BUFFER_BYTES,
  }

  // The methods of a datastore never sync, and it has no snapshots. So use its LevelDB database, which is a
  // ClassicLevel on Node.js.
  const db = new LevelDatastore(path, settings).db as unknown as ClassicLevel<string, Uint8Array>
  try {
    await db.open(settings)
    // LevelDB has copied the write-ahead log and the manifest to new, synced files. So nothing that a failed sync has
    // left only in the page cache is used.
    await syncDirectory(path)
  } catch (err) {
    await db.close().catch(() => {})
    throw openError(err, path)
  }
  return db
}

function openError(err: unknown, path: string): Error {
  const cause = err instanceof Error && err.cause !== undefined ? err.cause : err
  if (isErrno(cause, 'LEVEL_LOCKED')) {
    return new LockedError(`another process uses the database ${path}; stop this process first`, { cause })
  }
  if (isErrno(cause, 'LEVEL_CORRUPTION')) {
    return new CorruptError(`LevelDB cannot read ${path}: files are damaged or missing`, { cause })
  }
  if (isOutOfSpace(writeError(cause))) {
    const message = `cannot open the database ${path}: the disk is full; free some disk space, then start the peer again`
    return new StorageFailedError(message, { cause })
  }
  return new Error(`cannot open the database ${path}: ${messageOf(cause)}`, { cause })
}

async function exists(path: string): Promise<boolean> {
  // Not `access`, which resolves with null in Bun.
  return (await stat(path).catch(nullIfMissing)) !== null
}

function nullIfMissing(err: unknown): null {
  if (isErrno(err, 'ENOENT')) return null
  throw err
}
