/** Reads small files as a whole, and explains the errors of the system. */
import { firstError, InvalidRequestError, isErrno } from '@pinset/interface'
import { readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'

/**
 * Returns the text of a file, or undefined if it does not exist.
 *
 * @throws {InvalidRequestError} when the file cannot be read.
 */
export async function tryReadFile(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, 'utf8')
  } catch (error) {
    return undefinedIfMissing(path, error)
  }
}

/** Like `tryReadFile`, but blocks the thread. */
export function tryReadFileSync(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    return undefinedIfMissing(path, error)
  }
}

function undefinedIfMissing(path: string, error: unknown): undefined {
  if (isErrno(error, 'ENOENT')) return undefined
  const advice = isErrno(error, 'EACCES', 'EPERM') ? '; run the command as the user who owns it' : ''
  throw new InvalidRequestError(`cannot read ${path}: ${describeErrno(error)}${advice}`, { cause: error })
}

const ERRNO_WORDS: Readonly<Record<string, string>> = {
  EACCES: 'permission denied',
  EPERM: 'operation not permitted',
  EROFS: 'the file system is read-only',
  ENOSPC: 'the disk is full',
  ENOENT: 'no directory can be created there',
  ENOTDIR: 'a part of the path is not a directory',
  EEXIST: 'a file of that name is in the way',
  EADDRINUSE: 'the address is in use',
  EADDRNOTAVAIL: 'this machine does not have that address',
}

/** Explains a system error, without the path that Node adds to its message. */
export function describeErrno(thrown: unknown): string {
  const error = firstError(thrown)
  if (!(error instanceof Error)) return String(error)
  const code = 'code' in error && typeof error.code === 'string' ? error.code : ''
  return ERRNO_WORDS[code] ?? error.message
}
