/** Writes one file so that it appears only when it is complete, and explains the errors of writes. */
import { release } from '@pinset/resources'
import { lstatSync, type Stats, statSync } from 'node:fs'
import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'

import { CommandError, DISK_FULL } from '../command-error.ts'

export interface WriteOptions {
  /** Replace the target if it is a file. */
  readonly replace: boolean
  /** Only its owner may read the file, and it is on disk before it replaces the target. */
  readonly isBackup?: boolean
  /** Called after each write, with the number of bytes. */
  readonly onBytes?: (bytes: number) => void
}

/**
 * Writes the chunks to `target`. Until the file is complete, the data is in a hidden folder next to it.
 *
 * @throws {CommandError} when the target may not be replaced, its folder is missing, or the disk refuses the write.
 */
export async function writeFileOnce(
  chunks: AsyncIterable<Uint8Array>,
  target: string,
  { replace, isBackup, onBytes }: WriteOptions,
): Promise<void> {
  const counted = async function* (): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      yield chunk
      onBytes?.(chunk.length)
      release(chunk)
    }
  }

  try {
    checkPlace(target)
    checkTarget(target, replace)

    const directory = await mkdtemp(join(dirname(target), '.pinset-'))
    try {
      await writeFile(join(directory, 'new'), counted(), isBackup ? { mode: 0o600, flush: true } : {})
      checkTarget(target, replace)
      await rename(join(directory, 'new'), target)
    } finally {
      await rm(directory, { recursive: true, force: true })
    }
  } catch (error) {
    throw explainWriteError(error, target)
  }
}

/**
 * @throws {CommandError} when the folder of the target is missing, or the target is a device, a pipe, or in /dev
 *   outside /dev/shm.
 */
export function checkPlace(target: string): void {
  if (lstatSync(dirname(target), { throwIfNoEntry: false }) === undefined) {
    throw new CommandError(`there is no folder ${dirname(target)}; create it first`)
  }

  if (leadsToSpecialFile(target)) {
    throw new CommandError(
      `${target} is a device or a pipe, or lies in /dev; name a file. \`pinset cat\` and \`pinset state export\` without a file write to standard output`,
    )
  }
}

/** Whether it is a device, a pipe or a socket. Other programs need these, so no command replaces them. */
export function isSpecialFile(stats: Stats): boolean {
  return !stats.isFile() && !stats.isDirectory() && !stats.isSymbolicLink()
}

function leadsToSpecialFile(path: string): boolean {
  // A missing file in /dev is usually an unplugged disk, and a link such as /dev/stdout may lead to a usual file.
  // Only /dev/shm is a folder for files.
  if (/^\/dev\/(?!shm(?:\/|$))/u.test(resolve(path))) return true

  try {
    return isSpecialFile(statSync(path))
  } catch {
    // The path is free, or it is a broken link.
    return false
  }
}

function checkTarget(target: string, replace: boolean): void {
  const found = lstatSync(target, { throwIfNoEntry: false })
  if (found === undefined || (replace && !found.isDirectory())) return

  const force = found.isDirectory() ? '' : ', or --force to replace it'
  throw new CommandError(`${target} exists already; use -o to write to another place${force}`)
}

/** Returns a `CommandError` for a usual error of the disk, and any other error unchanged. */
export function explainWriteError(error: unknown, target: string): unknown {
  const reasons: Readonly<Record<string, string>> = {
    ENOSPC: DISK_FULL,
    EDQUOT: 'you may not use more of this disk; free some space, then run the command again',
    EACCES: `no permission to write to ${dirname(target)}`,
    ENOTDIR: `${dirname(target)} is not a folder`,
    EROFS: `${dirname(target)} can only be read`,
    ENAMETOOLONG: 'its name is too long for this disk',
  }
  const reason = reasons[(error as NodeJS.ErrnoException).code ?? '']
  return reason === undefined ? error : new CommandError(`cannot write ${target}: ${reason}`, { cause: error })
}
