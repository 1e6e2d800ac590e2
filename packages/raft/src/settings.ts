/** Settings with their defaults. */
import type { Entry, RaftInit } from './types.ts'

/** Bytes that an entry needs besides its data, in memory and on the network. */
const ENTRY_OVERHEAD_BYTES = 32
/** One read from disk is enough for this many messages. */
export const LOAD_MESSAGES = 4
/** A higher term cannot be real: a thousand elections per second reach this one after 140 000 years. */
export const MAX_TERM = 2 ** 52

export type Settings = Required<RaftInit>

/**
 * Adds the defaults.
 *
 * @throws {RangeError} when a setting is out of range, or contradicts another.
 */
export function resolveSettings(init: RaftInit): Settings {
  const settings: Settings = {
    electionTicks: 20,
    heartbeatTicks: 2,
    maxEntriesPerMessage: 1024,
    maxBytesPerMessage: 262_144,
    maxInflightMessages: 64,
    maxInflightBytes: 4_194_304,
    maxUncommittedBytes: 16_777_216,
    maxApplyingBytes: 1_048_576,
    maxCachedBytes: 4_194_304,
    maxPendingReads: 65_536,
    startFromSnapshot: false,
    ...init,
  }

  for (const [name, value] of Object.entries(settings)) {
    if (typeof value === 'number' && (!Number.isSafeInteger(value) || value < 1)) {
      throw new RangeError(`${name} must be a positive integer, is ${value}`)
    }
  }
  if (settings.id === '') throw new RangeError('id must not be empty')
  if (settings.electionTicks <= settings.heartbeatTicks) {
    throw new RangeError(
      `electionTicks (${settings.electionTicks}) must exceed heartbeatTicks (${settings.heartbeatTicks})`,
    )
  }
  if (settings.maxInflightBytes < settings.maxBytesPerMessage) {
    throw new RangeError(
      `maxInflightBytes (${settings.maxInflightBytes}) must be at least maxBytesPerMessage (${settings.maxBytesPerMessage})`,
    )
  }

  return settings
}

/** All limits count entries with this size. */
export function entryBytes(entry: Entry): number {
  return entry.data.byteLength + ENTRY_OVERHEAD_BYTES
}

/** The entries from position `start` on, within both limits. The first one may exceed `maxBytes`. */
export function firstEntries(
  entries: readonly Entry[],
  start: number,
  maxEntries: number,
  maxBytes: number,
): readonly Entry[] {
  let bytes = 0
  let end = start
  while (end < entries.length && end - start < maxEntries) {
    bytes += entryBytes(entries[end] as Entry)
    if (end > start && bytes > maxBytes) break
    end += 1
  }
  return entries.slice(start, end)
}
