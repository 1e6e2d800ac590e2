/** The log messages of a process. (The Raft log is something else.) */

export type LogFields = Readonly<Record<string, unknown>>

/** A log message is a sentence with fields. Errors are in the field `err`. */
export interface Logger {
  debug(message: string, fields?: LogFields): void
  info(message: string, fields?: LogFields): void
  warn(message: string, fields?: LogFields): void
  error(message: string, fields?: LogFields): void
}

/** Logs nothing. */
export const silentLogger: Logger = Object.freeze({
  debug() {},
  info() {},
  warn() {},
  error() {},
})
