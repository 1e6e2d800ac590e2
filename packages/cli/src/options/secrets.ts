/** Reads invitations and secrets, and hides the files that get them. */
import { existsSync, fchmodSync, fstatSync } from 'node:fs'
import { readFile } from 'node:fs/promises'

import { CommandError } from '../command-error.ts'
import type { Io } from '../io.ts'

/** A swarm key file has about 100 bytes, an invitation at most a few thousand. */
const MAX_SECRET_BYTES = 65_536

export const TOKEN_FILE_OPTION = {
  '--token-file <file>': 'file with the token of the source, or with NAME:PASSWORD; - is standard input',
} as const

/**
 * Returns the invitation in a text, in a file, or for `-` in standard input. The last two hide it from other users of
 * this machine, who can read a command line.
 *
 * @throws {CommandError} when the text is neither an invitation nor a readable file.
 */
export async function invitationFrom(text: string, io: Io): Promise<string> {
  if (!isInvitationThere(text)) {
    throw new CommandError(
      'this is no invitation, and there is no such file; copy the whole line that `pinset invite` prints on a machine of the cluster',
    )
  }
  return text.startsWith('pinset1') ? text : await textFrom(text, io, 'invitation')
}

/** If standard output is a file, as in `pinset invite > invitation`, only this user can read the file afterwards. */
export function restrictOutput(context: { readonly io: Io; note(text: string): void }): void {
  const { fd } = context.io.stdout
  try {
    if (fd !== undefined && fstatSync(fd).isFile()) fchmodSync(fd, 0o600)
  } catch {
    context.note('The output is secret, but this command cannot change the mode of its file; run `chmod 600 FILE`.')
  }
}

/** Whether `invitationFrom` has something to read. People delete the file after they have joined. */
export function isInvitationThere(text: string): boolean {
  return text.trim().startsWith('pinset1') || text === '-' || existsSync(text)
}

/**
 * Returns the token in the file, or undefined if no file is given.
 *
 * @throws {CommandError} when the file is missing. The error does not name it, because people give the token itself by
 *   mistake.
 */
export async function tokenFrom(file: string | undefined, io: Io): Promise<string | undefined> {
  if (file !== undefined && file !== '-' && !existsSync(file)) {
    throw new CommandError('there is no such --token-file; give the path of a file that contains the token')
  }
  return file && (await textFrom(file, io, 'token'))
}

/**
 * Returns standard input without its final line break. A password may begin or end with a space.
 *
 * @throws {CommandError} when standard input is a terminal.
 */
export async function passwordFrom(io: Io): Promise<string> {
  if (io.stdin.isTTY === true) {
    throw new CommandError(
      'the terminal would show the password; read it from a file or a pipe: `--password-stdin < FILE`',
    )
  }
  return (await bytesFrom('-', io, 'password')).toString().replace(/\r?\n$/u, '')
}

/** Returns the result of `bytesFrom` as text, without white space around it. */
export async function textFrom(file: string, io: Io, what: string): Promise<string> {
  return (await bytesFrom(file, io, what)).toString().trim()
}

/**
 * Returns the content of a small file, or for `-` of standard input.
 *
 * @param what - names the content in errors, such as `key`.
 * @throws {CommandError} when the file cannot be read, or has more than 64 KiB.
 */
export async function bytesFrom(file: string, io: Io, what: string): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  try {
    for await (const chunk of file === '-' ? (io.stdin as AsyncIterable<Uint8Array>) : [await readFile(file)]) {
      bytes += chunk.length
      if (bytes > MAX_SECRET_BYTES) throw new CommandError(`${file} is too large for the ${what}; name another file`)
      chunks.push(chunk)
    }
  } catch (error) {
    if (error instanceof CommandError) throw error

    const { code = '', message } = error as NodeJS.ErrnoException
    const reason = { ENOENT: 'there is no such file', EISDIR: 'it is a directory' }[code] ?? message
    throw new CommandError(`cannot read the ${what} from ${file}: ${reason}`, { cause: error })
  }
  return Buffer.concat(chunks)
}
