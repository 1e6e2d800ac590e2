/**
 * The log of a peer on standard error: JSON lines, or on a terminal one short line for each entry. The journal of
 * systemd also gets all details, and a terminal if `PINSET_LOG` is set.
 */
import { type LogFields, type Logger, PinsetError } from '@pinset/interface'
import { fstatSync } from 'node:fs'
import { type DestinationStream, pino, stdSerializers } from 'pino'
import { PinoPretty } from 'pino-pretty'

import { CommandError } from '../command-error.ts'
import type { Io } from '../io.ts'
import { visible } from './format.ts'
import { wrapped } from './table.ts'

type Entry = Readonly<Record<string, unknown>>

/** Details that help a person. */
const DETAILS = ['member', 'address', 'members', 'reason', 'error', 'problem', 'err', 'method', 'path']
/** At the end of each member and address. */
const PEER_ID = /(?: |\/p2p\/)12D3KooW\w+$/u

const LEVELS = ['debug', 'info', 'warn', 'error', 'silent']
/** systemd reads them at the beginning of a line, so that `journalctl --priority warning` works. */
const SYSLOG_PRIORITIES: Readonly<Record<string, string>> = { DEBUG: '<7>', INFO: '<6>', WARN: '<4>', ERROR: '<3>' }

/**
 * Returns a logger with the level in `PINSET_LOG`, or `info`.
 *
 * @throws {CommandError} when `PINSET_LOG` is not a log level.
 */
export function createLogger(io: Io): Logger {
  const level = io.env['PINSET_LOG'] || 'info'
  if (!LEVELS.includes(level)) {
    throw new CommandError(`PINSET_LOG=${level} is not a log level; use ${LEVELS.join(', ')}`)
  }

  const stream = streamFor(io)
  /**
   * Text from others, such as the name of a peer, must not control the terminal, and must not look like another entry.
   */
  const shown = (value: unknown): unknown => {
    if (value instanceof PinsetError) return shown(value.message)
    if (Array.isArray(value)) return value.map(shown)
    return stream !== io.stderr && typeof value === 'string' ? visible(value) : value
  }
  const serializers = {
    err: (error: unknown) => {
      if (!(error instanceof Error)) return error
      const stack = (error.stack ?? '').split('\n').map(shown).join('\n')
      return { ...stdSerializers.err(error), message: shown(error.message), stack }
    },
  }

  const journal = pino({ level, base: null, timestamp: pino.stdTimeFunctions.isoTime, serializers }, stream)
  const at =
    (name: 'debug' | 'info' | 'warn' | 'error') =>
    (message: string, fields: LogFields = {}): void => {
      const values = Object.entries(fields).map(([key, value]) => [key, shown(value)])
      journal[name](Object.fromEntries(values), shown(message) as string)
    }
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}

function streamFor({ stderr, env }: Io): DestinationStream {
  if (stderr.isTTY === true) {
    return PinoPretty({
      destination: stderr,
      colorize: env['NO_COLOR'] === undefined,
      translateTime: 'SYS:HH:MM:ss',
      sync: true,
      ...(env['PINSET_LOG']
        ? { singleLine: true }
        : { hideObject: true, messageFormat: (entry, key) => indented(shortEntry(entry, key), stderr) }),
    })
  }

  if (!isJournal({ stderr, env })) return stderr
  return PinoPretty({
    destination: stderr,
    colorize: false,
    ignore: 'time',
    singleLine: true,
    sync: true,
    customPrettifiers: { level: (_value, _key, _log, { label }) => `${SYSLOG_PRIORITIES[label] ?? ''}${label}` },
  })
}

/** systemd names the file of the journal in this variable. A child process may have the variable, but another file. */
function isJournal({ stderr, env }: Pick<Io, 'stderr' | 'env'>): boolean {
  if (!env['JOURNAL_STREAM'] || stderr.fd === undefined) return false
  const { dev, ino } = fstatSync(stderr.fd)
  return env['JOURNAL_STREAM'] === `${dev}:${ino}`
}

/** The next lines of an entry begin below its level, so that they do not look like another entry. */
function indented(message: string, { columns }: Io['stderr']): string {
  const prefix = '[00:00:00] ERROR: '
  const lines = wrapped(message, { isTTY: true, columns: (columns || 80) - prefix.length })
  return lines.replaceAll('\n', `\n${' '.repeat(prefix.indexOf('E'))}`)
}

function shortEntry(entry: Entry, messageKey: string): string {
  const details = DETAILS.flatMap((name) => entry[name] ?? [])
    .map((detail) => (typeof detail === 'object' ? (detail as { readonly message?: unknown }).message : detail))
    .filter((detail) => typeof detail === 'string')
    .map((detail) => detail.replace(PEER_ID, ''))

  const message = String(entry[messageKey])
  const { waitsFor } = entry
  const waits = Array.isArray(waitsFor) ? waitsFor.map((each) => `- ${String(each)}`) : []
  return [details.length === 0 ? message : `${message}: ${details.join(', ')}`, ...waits].map(visible).join('\n')
}
