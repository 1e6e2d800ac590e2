/** Watches the disk of the database while the peer runs. */
import type { Logger } from '@pinset/interface'
import { Worker } from '@pinset/resources'
import type { DirectoryLock } from '@pinset/storage'
import { randomBytes } from 'node:crypto'
import { rm, statfs, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

export const REOPEN_PAUSE_MS = 5_000
const LOCK_CHECK_MS = 1_000
/** To open, the two databases need up to 16 MB. */
const FREE_SPACE_BYTES = 32e6

/** Calls `report` when a database has stopped because of a failed write, and all paths accept writes again. */
export function waitForWritableDisk(
  databases: readonly { readonly hasFailedWrite: boolean }[],
  paths: readonly string[],
  { report, logger }: { readonly report: () => void; readonly logger: Logger },
): Worker {
  const worker = new Worker({ task: 'test the disk', logger, firstAfterMs: REOPEN_PAUSE_MS }, async () => {
    if (!databases.some(({ hasFailedWrite }) => hasFailedWrite)) return REOPEN_PAUSE_MS

    const areWritable = await Promise.all(paths.map((path) => hasCapacity(path)))
    if (areWritable.includes(false)) return REOPEN_PAUSE_MS

    report()
    return Infinity
  })
  void worker.start()
  return worker
}

/** Calls `report` when the locked directory or its lock file was deleted or replaced. */
export function watchLock(
  lock: DirectoryLock,
  { report, logger }: { readonly report: () => void; readonly logger: Logger },
): Worker {
  const worker = new Worker({ task: 'check the data directory', logger }, async () => {
    if (await lock.isHeld()) return LOCK_CHECK_MS

    report()
    return Infinity
  })
  void worker.start()
  return worker
}

export async function freeBytesOf(path: string): Promise<number> {
  const { bavail, bsize } = await statfs(path)
  return Math.min(bavail * bsize, Number.MAX_SAFE_INTEGER)
}

/**
 * Whether a folder has enough free space to open the databases. Also writes a file, because a quota, or a file system
 * without free inodes, can refuse new files although there are free bytes.
 */
export async function hasCapacity(path: string): Promise<boolean> {
  const file = join(path, 'free-space-test')
  try {
    if ((await freeBytesOf(path)) < FREE_SPACE_BYTES) return false
    await writeFile(file, randomBytes(FREE_SPACE_BYTES / 2), { flush: true })
    return true
  } catch {
    return false
  } finally {
    await rm(file, { force: true }).catch(() => {})
  }
}
