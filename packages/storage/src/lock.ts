/** Lets only one process use a data directory. */
import { LockedError } from '@pinset/interface'
import { tryLock, unlock } from 'fs-native-extensions'
import { type FileHandle, mkdir, open } from 'node:fs/promises'
import { join } from 'node:path'

/** Node.js closes a file when no variable refers to it any more, and this would release the lock. */
const lockedFiles = new Set<FileHandle>()

interface DirectoryLock {
  readonly path: string
  /** Further calls do nothing. */
  release(): Promise<void>
}

/**
 * Lock a data directory with the file `lock` in it. The kernel releases the lock when the process ends, even after a crash.
 *
 * @throws {LockedError} another process uses the directory. The message says which one, and how to stop it.
 */
export async function lockDirectory(directory: string): Promise<DirectoryLock> {
  await mkdir(directory, { recursive: true })
  const path = join(directory, 'lock')
  // Keep the content: it is the id of the process that has the lock.
  const file = await open(path, 'a+')
  try {
    if (!tryLock(file.fd)) {
      const owner = (await file.readFile('utf8')).trim()
      throw new LockedError(
        /^\d+$/.test(owner)
          ? `the peer in ${directory} is already running as process ${owner}; stop it with: kill ${owner}`
          : `the peer in ${directory} is already running; stop it first`,
      )
    }
    await file.truncate(0)
    await file.write(`${process.pid}\n`)
  } catch (err) {
    await file.close()
    throw err
  }
  lockedFiles.add(file)
  const release = async (): Promise<void> => {
    await file.truncate(0)
    unlock(file.fd)
    lockedFiles.delete(file)
    await file.close()
  }
  let released: Promise<void> | undefined
  return { path, release: () => (released ??= release()) }
}
