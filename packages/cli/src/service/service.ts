/**
 * A service is data: one file, and the command lines that tell a service manager about it. This module writes the file
 * and runs the lines.
 */
import childProcess from 'node:child_process'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir, userInfo } from 'node:os'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'

import { CommandError } from '../command-error.ts'

type CommandLine = readonly string[]

export interface ServiceInit {
  readonly name: string
  readonly user: string
  readonly home: string
  /** With absolute paths, because a service has another `PATH` and working directory. */
  readonly program: CommandLine
}

export interface Service {
  readonly name: string
  /** The service is installed if this file exists. */
  readonly file: string
  readonly definition: Buffer
  readonly needsRoot: boolean
  /** These succeed if the user may install the service. */
  readonly checkRights: readonly CommandLine[]
  readonly enable: readonly CommandLine[]
  readonly disable: CommandLine
  /** Removes what the service manager remembers of a crash. Fails if there was none. */
  readonly forget?: CommandLine
  /** Succeeds while the service manager would start the peer. */
  readonly isEnabled: CommandLine
  /** Prints the end of the log. */
  readonly showLog: CommandLine
}

/**
 * Writes the file of the service, and starts it. After an error, call `removeService`.
 *
 * @throws {CommandError} when a command of the service manager fails.
 */
export async function installService(service: Service, signal: AbortSignal): Promise<void> {
  const { file, definition, needsRoot } = service
  if (needsRoot) {
    const copy = join(await mkdtemp(join(tmpdir(), 'pinset-')), 'service')
    try {
      await writeFile(copy, definition)
      await execute(withRights(service, ['install', '-m', '644', copy, file]), signal)
    } finally {
      await rm(dirname(copy), { recursive: true })
    }
  } else {
    await mkdir(dirname(file), { recursive: true })
    await writeFile(file, definition)
  }

  for (const line of service.enable) await execute(withRights(service, line), signal)
}

/**
 * Disables the service, and deletes its file. Also works if its installation was interrupted.
 *
 * @throws {CommandError} when the service stays enabled.
 */
export async function removeService(service: Service, signal: AbortSignal): Promise<void> {
  try {
    await execute(withRights(service, service.disable), signal)
  } catch (error) {
    if (await succeeds([service.isEnabled], signal)) throw error
  }

  if (service.needsRoot) await execute(withRights(service, ['rm', '-f', service.file]), signal)
  else await rm(service.file, { force: true })
  if (service.forget !== undefined) await succeeds([withRights(service, service.forget)], signal)
}

/** Returns the line, with `sudo` before it if the service needs root and this user is not root. */
export function withRights({ needsRoot }: Pick<Service, 'needsRoot'>, line: CommandLine): CommandLine {
  return needsRoot && userInfo().uid !== 0 ? ['sudo', ...line] : line
}

/** Runs the lines until one fails, and returns whether all have succeeded. Throws only after an abort. */
export async function succeeds(lines: readonly CommandLine[], signal: AbortSignal): Promise<boolean> {
  try {
    for (const line of lines) await execute(line, signal)
    return true
  } catch {
    signal.throwIfAborted()
    return false
  }
}

/**
 * Runs a program, and returns its output. `sudo` asks for a password on the terminal itself.
 *
 * @throws {CommandError} when the program is missing, or ends with another code than 0.
 */
export async function execute([file = '', ...args]: CommandLine, signal: AbortSignal): Promise<string> {
  // `systemctl --user` needs this variable, which `su` may not set.
  const env = { XDG_RUNTIME_DIR: `/run/user/${userInfo().uid}`, ...process.env }
  // Windows looks for a program in the working directory first, and this runs with the rights of an administrator.
  const cwd = process.env['SystemRoot']
  try {
    return (await promisify(childProcess.execFile)(file, args, { cwd, env, signal })).stdout
  } catch (cause) {
    const { stderr = '', code } = cause as { stderr?: string; code?: unknown }
    const reason = stderr.trim().split(/\.?\r?\n/u)[0] || `code ${String(code)}`
    throw new CommandError(`\`${[file, ...args].join(' ')}\` has failed: ${reason}`, { cause })
  }
}

export function escapeXml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')
}
