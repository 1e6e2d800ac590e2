/** Lets only one process use a data directory. Node.js has no file locks, but its SQLite has them on every system. */
import { LockedError } from '@pinset/interface'
import { createSameFileCheck, isBusy, LOCK_FILE, openLockFile } from '@pinset/resources'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'

/** Node.js closes a database when no variable refers to it any more, and this would release the lock. */
const locks = new Set<DatabaseSync>()

export interface DirectoryLock {
  /** This file has the id of the process. */
  readonly path: string
  /** False if the directory or its lock file was deleted or replaced, so that another process can lock its path. */
  readonly isHeld: () => Promise<boolean>
  /** Further calls do nothing. */
  release(): Promise<void>
}

/**
 * Locks a data directory with the empty file `lock.sqlite` in it. The kernel releases the lock when the process ends,
 * even after a crash. Other code of this process must not open that file, because closing it would release the lock,
 * too.
 *
 * @throws {LockedError} when another process uses the directory. The message says which one.
 */
export async function lockDirectory(directory: string): Promise<DirectoryLock> {
  await mkdir(directory, { recursive: true })
  const path = join(directory, 'lock')
  // Unlike SQLite, this call says why a directory refuses writes.
  const owner = (await readFile(path, { encoding: 'utf8', flag: 'a+' })).trim()

  const database = openLockFile(directory)
  try {
    // This write is never committed. It waits briefly, because `isUnlocked` may read the file.
    database.exec('PRAGMA busy_timeout = 200; PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE; PRAGMA user_version = 1')
    await writeFile(path, `${process.pid}\n`)
  } catch (err) {
    database.close()
    if (!isBusy(err)) throw err
    const asProcess = /^\d+$/.test(owner) ? ` as process ${owner}` : ''
    throw new LockedError(`the peer in ${directory} is already running${asProcess}; stop it first`)
  }

  locks.add(database)
  return {
    path,
    isHeld: createSameFileCheck(join(directory, LOCK_FILE)),
    async release() {
      if (locks.delete(database)) database.close()
    },
  }
}
