/** The log messages of a process. (The Raft log is something else.) */

/** The structured data of a log message. */
export type LogFields = Readonly<Record<string, unknown>>

/**
 * Receives the log messages of a peer. A message is a sentence with fields; an error is in the field `err`.
 *
 * @example
 *   await startPeer({ directory, logger: console })
 */
export interface Logger {
  /** A detail that helps to find a bug. */
  debug(message: string, fields?: LogFields): void
  /** A normal event, such as a new leader. */
  info(message: string, fields?: LogFields): void
  /** A problem that may need an operator. */
  warn(message: string, fields?: LogFields): void
  /** A failure that needs an operator. */
  error(message: string, fields?: LogFields): void
}

/** Logs nothing. */
export const silentLogger: Logger = Object.freeze({
  debug() {},
  info() {},
  warn() {},
  error() {},
})
