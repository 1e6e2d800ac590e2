/** Explains why a file cannot be read. */
import { CommandError } from '../command-error.ts'

/** Returns an error that names the file, and explains the usual error codes in words. */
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
