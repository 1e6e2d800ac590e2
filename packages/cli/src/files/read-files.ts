/** Finds files and directories on this machine, to add them. */
import type { AddEntry, FileAttributes } from '@pinset/interface'
import type { Stats } from 'node:fs'
import { lstat, open, readdir, stat } from 'node:fs/promises'
import { basename, join, resolve } from 'node:path'

import { CommandError } from '../command-error.ts'

const MAX_READ_BYTES = 262_144

export interface FilesOptions {
  /** Include names that begin with a dot. Paths from the command line are always included. */
  readonly hidden: boolean
  /** Called for each entry that is neither a file nor a directory. */
  readonly onSkip: (path: string, reason: string) => void
  /** Called for each file and directory that cannot be read. */
  readonly onUnreadable: (reason: string) => void
  /** Called for each file and directory that is left out because it is hidden. */
  readonly onHidden: () => void
}

export interface FoundFile {
  /** The path on this machine. */
  readonly source: string
  /** The path in the upload. */
  readonly path: string
  readonly kind: 'file' | 'directory'
  readonly bytes: number
  readonly attributes: FileAttributes
}

/**
 * All files and directories below the paths, sorted by name. A directory comes before its content. Like `grep -r`, follows a symbolic link only if it
 * is one of the paths.
 *
 * @throws {CommandError} when there is nothing at one of the paths.
 */
export async function* findFiles(paths: readonly string[], options: FilesOptions): AsyncGenerator<FoundFile> {
  const names = new Set<string>()
  for (const path of paths) {
    const name = basename(resolve(path))
    if (name === '') throw new CommandError('the root directory cannot be added; name a directory in it')
    if (names.has(name)) throw new CommandError(`two of the paths are named ${name}; add them one after the other`)
    names.add(name)
    const stats = await stat(path)
      .catch(() => lstat(path)) // a broken link
      .catch((error: unknown) => {
        throw new CommandError(`${cannotRead(path, error).message}; nothing was added`, { cause: error })
      })
    yield* found(path, name, options, stats)
  }
}

async function* found(source: string, path: string, options: FilesOptions, known?: Stats): AsyncGenerator<FoundFile> {
  const entry = await examine(source, known).catch((error: unknown) =>
    options.onUnreadable(cannotRead(source, error).message),
  )
  if (entry === undefined) return
  const { stats, names } = entry
  if (stats.isFile()) {
    yield { source, path, kind: 'file', bytes: stats.size, attributes: attributesOf(stats, 0o644) }
  } else if (stats.isDirectory()) {
    yield { source, path, kind: 'directory', bytes: 0, attributes: attributesOf(stats, 0o755) }
    for (const name of names) {
      if (!options.hidden && name.startsWith('.')) options.onHidden()
      else yield* found(join(source, name), `${path}/${name}`, options)
    }
  } else {
    const link = known === undefined ? 'a symbolic link' : 'a broken symbolic link'
    options.onSkip(source, stats.isSymbolicLink() ? link : 'neither a file nor a directory')
  }
}

/** Fails if the file or directory cannot be read. @returns the names in a directory, sorted. */
async function examine(
  source: string,
  known?: Stats,
): Promise<{ readonly stats: Stats; readonly names: readonly string[] }> {
  const stats = known ?? (await lstat(source))
  if (stats.isFile()) await (await open(source)).close()
  return { stats, names: stats.isDirectory() ? (await readdir(source)).sort() : [] }
}

/** Without the usual permissions, because they need no space, and all IPFS nodes then make the same CID. */
function attributesOf(stats: Stats, usualMode: number): FileAttributes {
  const mode = (stats.mode & 0o777) | 0o400
  return { mtimeMs: stats.mtimeMs, mode: mode === usualMode ? undefined : mode }
}

/** Entries for an upload. Each file is opened when its turn comes. Leaves out files that cannot be opened any more. */
export async function* entriesOf(
  files: readonly FoundFile[],
  { onBytes, onUnreadable }: Pick<FilesOptions, 'onUnreadable'> & { readonly onBytes: (bytes: number) => void },
): AsyncGenerator<AddEntry> {
  for (const { source, path, kind, bytes, attributes } of files) {
    if (kind === 'directory') {
      yield { path, attributes }
      continue
    }
    const file = await open(source).catch((error: unknown) => onUnreadable(cannotRead(source, error).message))
    if (file === undefined) continue
    const stream = file.createReadStream({ highWaterMark: Math.min(bytes + 1, MAX_READ_BYTES) })
    try {
      yield { path, attributes, content: contentOf(source, stream, onBytes) }
    } finally {
      stream.destroy()
    }
  }
}

async function* contentOf(
  source: string,
  stream: AsyncIterable<Uint8Array>,
  onBytes: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  try {
    for await (const chunk of stream) {
      onBytes(chunk.length)
      yield chunk
    }
  } catch (error) {
    throw cannotRead(source, error)
  }
}

export async function reading<Value>(source: string, read: () => Promise<Value>): Promise<Value> {
  try {
    return await read()
  } catch (error) {
    throw cannotRead(source, error)
  }
}

export function cannotRead(source: string, error: unknown): CommandError {
  const { code, message } = error as NodeJS.ErrnoException
  const reasons: Readonly<Record<string, string>> = {
    ENOENT: 'there is no such file or directory',
    EACCES: 'no permission to read it',
    EIO: 'the disk cannot read it; move it away, then run the command again',
    EISDIR: 'it is a directory',
    EPERM: 'no permission to read it',
  }
  return new CommandError(`cannot read ${source}: ${reasons[code ?? ''] ?? message}`, { cause: error })
}
