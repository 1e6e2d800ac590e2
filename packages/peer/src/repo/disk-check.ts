/** Watches the disk of the database while the peer runs. */
import { type Background, inBackground } from '@pinset/cluster'
import type { Logger } from '@pinset/interface'
import type { Storage } from '@pinset/storage'
import { randomBytes } from 'node:crypto'
import { rm, statfs, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'

const PAUSE_MS = 60_000
export const REOPEN_PAUSE_MS = 5_000
/** To open, the two databases need up to 16 MB. */
const FREE_SPACE_BYTES = 32e6
/** Each round checks the new files. The first round, and then one round per day, checks all files. */
const ROUNDS_PER_DAY = 24 * 60

/** Compares the files of the database with their checksums, because LevelDB does not check them. */
export function startDiskCheck(storage: Pick<Storage, 'check'>, logger: Logger): Background {
  return inBackground(async (signal) => {
    for (let round = 1; ; round++) {
      await delay(PAUSE_MS, undefined, { signal, ref: false })
      try {
        await storage.check({ all: round % ROUNDS_PER_DAY === 0, signal })
      } catch (err) {
        if (!signal.aborted) logger.debug('The files of the database could not be checked; trying again', { err })
      }
    }
  })
}

/** Calls `report` when a database has stopped because of a failed write, and all paths accept writes again. */
export function waitForWritableDisk(
  databases: readonly { readonly hasFailedWrite: boolean }[],
  paths: readonly string[],
  report: () => void,
): Background {
  return inBackground(async (signal) => {
    for (;;) {
      await delay(REOPEN_PAUSE_MS, undefined, { signal, ref: false })
      if (!databases.some(({ hasFailedWrite }) => hasFailedWrite)) continue
      const results = await Promise.all(paths.map((path) => hasCapacity(path)))
      if (!results.includes(false)) return report()
    }
  })
}

export async function freeBytesOf(path: string): Promise<number> {
  const { bavail, bsize } = await statfs(path)
  return Math.min(bavail * bsize, Number.MAX_SAFE_INTEGER)
}

/** Also writes a file, because a quota, or a file system without free inodes, can refuse new files although there are free bytes. */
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
