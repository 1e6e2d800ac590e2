/**
 * Runs one command line and returns its exit code.
 *
 * If a command fails, standard error says what happened and what to do, without a stack trace. With `--json`, this is
 * JSON too, even if the command line is wrong.
 *
 * Exit codes: 0 done, 1 wrong request, 2 refused by the API, 62 timed out (a change may have taken effect), 128 + N
 * stopped by signal N.
 */
import { LockedError } from '@pinset/interface'
import { CommanderError } from 'commander'

import { CommandError, EXIT, exitCodeOf, OutputClosedError } from './command-error.ts'
import { isInContainer, USE_SECOND_CONTAINER } from './connection/container.ts'
import { Context } from './context.ts'
import type { Io } from './io.ts'
import { usageMessage, withoutMisleadingHelp } from './options/usage-message.ts'
import { visible, visibleJson } from './output/format.ts'
import { wrapped } from './output/table.ts'
import { createProgram } from './program.ts'

/**
 * Runs a command line, and prints its errors instead of throwing them.
 *
 * @param argv - the words after `pinset`.
 * @returns the exit code.
 */
export async function run(argv: readonly string[], io: Io): Promise<number> {
  const context = new Context(io)
  const json = optionsOf(argv).includes('--json')
  let hasExplained = false

  // Treat `pinset help pin add` as `pinset pin add --help`.
  const line = argv[0] === 'help' ? [...argv.slice(1), '--help'] : argv
  const onUsageError = (text: string): void => {
    hasExplained = true
    tell(io, json, usageMessage(text, program, line, io.env), 0)
  }
  const program = createProgram(context, onUsageError, line[0])

  try {
    await program.parseAsync(withoutMisleadingHelp(program, line), { from: 'user' })
    await context.flush()
    return EXIT.ok
  } catch (error) {
    context.progress.remove()
    if (error instanceof CommanderError && !isHelp(error) && !hasExplained) onUsageError(error.message)
    return report(error, context)
  }
}

/** The arguments before `--`. */
function optionsOf(argv: readonly string[]): readonly string[] {
  const end = argv.indexOf('--')
  return end === -1 ? argv : argv.slice(0, end)
}

/** True if the user asked for help or the version, or typed only a group of commands, such as `pinset peers`. */
function isHelp(error: CommanderError): boolean {
  return error.exitCode === 0 || error.code === 'commander.help'
}

function tell(io: Io, json: boolean, message: string, status: number, details: readonly string[] = []): void {
  const text = json
    ? visibleJson({ code: status, message: [message, ...details].join('\n') })
    : wrapped([`pinset: ${visible(message)}`, ...details.map((line) => `  ${visible(line)}`)].join('\n'), io.stderr)
  io.stderr.write(`${text}\n`)
}

function detailsOf(error: unknown, { env }: Io): readonly string[] {
  if (error instanceof CommandError) return error.details
  return error instanceof LockedError && isInContainer(env) ? [USE_SECOND_CONTAINER] : []
}

/** An error of the client has one of these fields. */
type Failure = Error & { readonly status?: number; readonly mayHaveTakenEffect?: boolean }

/** Prints the error unless the person knows it already, and returns the exit code for it. */
function report(error: unknown, { io, json, timeoutText, hideSecrets }: Context): number {
  if (error instanceof OutputClosedError) return EXIT.ok
  if (error instanceof CommanderError) return isHelp(error) ? EXIT.ok : EXIT.requestProblem
  if (io.interrupt.aborted) return exitCodeOf(io.interrupt.reason)

  const {
    name,
    message,
    status = 0,
    mayHaveTakenEffect,
  }: Failure = error instanceof Error ? error : new Error(String(error))
  const late = `no answer within ${timeoutText}; check \`pinset cluster status\`, or allow more with --timeout`
  tell(io, json, name === 'TimeoutError' ? late : hideSecrets(message || name), status, detailsOf(error, io))

  if (error instanceof CommandError) return error.exitCode
  if (name === 'TimeoutError' || status === 504 || mayHaveTakenEffect === true) return EXIT.timedOut
  return status > 0 ? EXIT.refused : EXIT.requestProblem
}
