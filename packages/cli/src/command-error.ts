/** Errors and exit codes of commands. */

import { constants } from 'node:os'

export const EXIT = { ok: 0, requestProblem: 1, refused: 2, timedOut: 62 } as const

export const DISK_FULL = 'the disk is full; free some space, then run the command again'

/** The signals that stop a command: from Ctrl-C, from `kill`, and from closing the terminal window. */
export const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/** Returns the same codes as shells: 130 for SIGINT, 143 for SIGTERM, 129 for SIGHUP. */
export function exitCodeOf(signal: (typeof STOP_SIGNALS)[number]): number {
  return 128 + constants.signals[signal]
}

/** A command has failed. The message is for the person who typed the command. */
export class CommandError extends Error {
  override readonly name = 'CommandError'
  readonly exitCode: number
  /** Possible choices, printed below the message. */
  readonly details: readonly string[]

  constructor(
    message: string,
    options: ErrorOptions & { readonly exitCode?: number; readonly details?: readonly string[] } = {},
  ) {
    super(message, options)
    this.details = options.details ?? []
    this.exitCode = options.exitCode ?? EXIT.requestProblem
  }
}

/** Returns an error with exit code 2, which says that the cluster or a safety check has refused the command. */
export function refusal(message: string, details: readonly string[] = []): CommandError {
  return new CommandError(message, { details, exitCode: EXIT.refused })
}

/** Standard output is closed, for example in `pinset pin ls | head`. */
export class OutputClosedError extends Error {
  override readonly name = 'OutputClosedError'
}
