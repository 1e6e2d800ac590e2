/**
 * Changes of files that survive a power cut. On macOS, each sync of Node.js also flushes the cache of the drive
 * (F_FULLFSYNC).
 */
import { open, rename, rm, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

const isWindows = process.platform === 'win32'
const IN_USE = new Set<unknown>(['EPERM', 'EACCES', 'EBUSY'])
const MAX_RENAME_PAUSE_MS = 2_000

/**
 * Replaces a file, and resolves when it is safely on disk. A reader sees the complete old or the complete new file. The
 * file has this `mode` from the beginning.
 */
export async function writeFileAtomic(path: string, content: string | Uint8Array, mode = 0o644): Promise<void> {
  const beside = `${path}.new`
  await rm(beside, { force: true })
  await writeFile(beside, content, { flag: 'wx', mode, flush: true })
  await renamePath(beside, path)
  await syncDirectory(dirname(path))
}

/**
 * Renames a file or a directory, without a sync. Windows refuses this while a reader or a virus scanner has one of the
 * files open, so there it tries again for a few seconds.
 */
export async function renamePath(from: string, to: string): Promise<void> {
  for (let pauseMs = 10; ; pauseMs *= 2) {
    try {
      return await rename(from, to)
    } catch (error) {
      const isInUse = isWindows && IN_USE.has((error as NodeJS.ErrnoException).code)
      if (!isInUse || pauseMs > MAX_RENAME_PAUSE_MS) throw error
      await sleep(pauseMs)
    }
  }
}

/** Resolves when the content of the file is safely on disk. A new name also needs `syncDirectory`. */
export async function syncFile(path: string): Promise<void> {
  // Windows syncs only a handle that may write.
  await using handle = await open(path, isWindows ? 'r+' : 'r')
  await handle.sync()
}

/**
 * After this, a power cut cannot undo a new name in the directory. On Windows, not every file system has this sync, so
 * a refusal is no error.
 */
export async function syncDirectory(path: string): Promise<void> {
  await syncFile(path).catch((error: NodeJS.ErrnoException) => {
    if (!isWindows || error.code === 'EIO') throw error
  })
}
