// oxlint-disable no-console -- Without a logger, nobody would learn why a node cannot join.
import { type LogFields, type Logger, messageOf, silentLogger } from '@pinset/interface'
import { inspect } from 'node:util'

/** Prints warnings and errors, each in one line. */
export const consoleLogger: Logger = {
  ...silentLogger,
  warn: (message, fields) => console.warn(toLine(message, fields)),
  error: (message, fields) => console.error(toLine(message, fields)),
}

function toLine(message: string, fields: LogFields = {}): string {
  const details = Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(
      ([name, value]) =>
        `${name}=${inspect(value instanceof Error ? messageOf(value) : value, { breakLength: Infinity })}`,
    )

  return [message, ...details].join(' ').replaceAll(/\n\s*/gu, ' ')
}
