/**
 * Writes downloaded files and folders to disk.
 *
 * - The new file or folder appears only when it is complete. Until then, the data is in a hidden folder next to it. The command deletes that folder
 *   when it ends, even after an error or Ctrl-C.
 * - Existing files and folders are not changed. Only `replace` allows to replace one file.
 * - Files and folders get their dates and permissions, as far as the umask allows. Their owner can always read files and change folders.
 * - Nothing is written outside of the target. Only files and folders are unpacked, and names that lead out of the folder are refused.
 */
import { extract } from 'it-tar'
import type { Stats } from 'node:fs'
import { lstat, mkdir, mkdtemp, rename, rm, utimes, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'

import { CommandError, DISK_FULL } from '../command-error.ts'
import { quoted } from '../output/format.ts'

export interface Written {
  readonly files: number
  readonly bytes: number
}

export interface WriteOptions {
  /** Replace the target if it is a file. */
  readonly replace: boolean
  /** Called after each write, with the number of bytes. */
  readonly onBytes: (bytes: number) => void
}

/** Unpacks a tar archive of one file or folder. The caller checks that the archive is complete. @param onSkip - called for links, which are left out. */
export async function unpack(
  archive: AsyncIterable<Uint8Array>,
  target: string,
  options: WriteOptions & { readonly onSkip: (path: string) => void },
): Promise<Written> {
  return await complete(target, options.replace, async (root) => {
    let files = 0
    let bytes = 0
    const folders: { readonly path: string; readonly mtime: Date }[] = []
    for await (const { header, body } of extract()(archive)) {
      const [, ...names] = header.name.split('/').filter((name) => name !== '')
      if (!names.every(isSafe)) throw new CommandError(`the content has an unsafe path: ${JSON.stringify(header.name)}`)
      const path = join(root, ...names)
      const { mode } = header
      const mtime = header.pax?.['mtime'] === undefined ? header.mtime : new Date(Number(header.pax['mtime']) * 1000)
      if (header.type === 'directory') {
        await mkdir(path, { mode: (mode & 0o777) | 0o700 })
        folders.push({ path, mtime })
      } else if (header.type === 'file') {
        const written = await writeNew(path, body, { ...options, mode: (mode & 0o777) | 0o400 })
        await utimes(path, mtime, mtime)
        files += 1
        bytes += written
      } else options.onSkip(names.join('/'))
    }
    // Each new file has changed the date of its folder.
    for (const { path, mtime } of folders) await utimes(path, mtime, mtime)
    return { files, bytes }
  })
}

export async function writeFileOnce(
  chunks: AsyncIterable<Uint8Array>,
  target: string,
  options: WriteOptions,
): Promise<Written> {
  return await complete(target, options.replace, async (path) => ({
    files: 1,
    bytes: await writeNew(path, chunks, options),
  }))
}

/** @throws {CommandError} when the target exists and must not be replaced. */
export async function checkTarget(target: string, replace: boolean): Promise<void> {
  const found = await tryLstat(target)
  if (found === undefined || (replace && !found.isDirectory())) return
  const way = found.isDirectory()
    ? `use -o to write to another place, or \`-o ${quoted(`${target}/`)}\` to write into it`
    : 'use -o to write to another place, or --force to replace it'
  throw new CommandError(`${target} exists already; ${way}`)
}

async function tryLstat(path: string): Promise<Stats | undefined> {
  return await lstat(path).catch(() => undefined)
}

async function complete(target: string, replace: boolean, write: (path: string) => Promise<Written>): Promise<Written> {
  const parent = dirname(target)
  try {
    if ((await tryLstat(parent)) === undefined) throw new CommandError(`there is no folder ${parent}; create it first`)
    const directory = await mkdtemp(join(parent, '.pinset-'))
    try {
      const path = join(directory, 'new')
      const written = await write(path)
      await checkTarget(target, replace)
      await rename(path, target)
      return written
    } finally {
      await rm(directory, { recursive: true, force: true })
    }
  } catch (error) {
    throw explained(error, target)
  }
}

async function writeNew(
  path: string,
  chunks: AsyncIterable<Uint8Array>,
  { onBytes, mode }: Pick<WriteOptions, 'onBytes'> & { readonly mode?: number },
): Promise<number> {
  let written = 0
  const counted = async function* (): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      yield chunk
      written += chunk.length
      onBytes(chunk.length)
    }
  }
  await writeFile(path, counted(), { flag: 'wx', mode })
  return written
}

/** False for paths. On Windows, paths also have backslashes. */
function isSafe(name: string): boolean {
  return name !== '.' && name !== '..' && !name.includes('\0') && basename(name) === name
}

function explained(error: unknown, target: string): unknown {
  const reasons: Readonly<Record<string, string>> = {
    ENOSPC: DISK_FULL,
    EDQUOT: 'you may not use more of this disk; free some space, then run the command again',
    EACCES: `no permission to write to ${dirname(target)}`,
    ENOENT: 'it is neither a file nor a folder',
    EROFS: `${dirname(target)} can only be read`,
    EEXIST: 'two names in it are the same on this disk, which does not tell upper and lower case apart',
    ENAMETOOLONG: 'a name in it is too long for this disk',
  }
  const reason = reasons[(error as NodeJS.ErrnoException).code ?? '']
  return reason === undefined ? error : new CommandError(`cannot write ${target}: ${reason}`, { cause: error })
}
