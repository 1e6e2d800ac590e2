/** Reads the pinset of a peer that does not run, or of a backup. */
import type { PeerId, PinDefaults, PinRecord, Row } from '@pinset/interface'
import { previewStoredLog, type ReplicaStorage } from '@pinset/replica/internal'

import { DEFAULTS, rowToDefaults } from './machine/defaults-table.ts'
import type { Extension } from './machine/extension.ts'
import { createPinsetMachine } from './machine/machine.ts'
import { SETTINGS, type SettingsRow } from './machine/name-table.ts'
import { decodePinRecord, PINS } from './machine/pin-table.ts'
import { findSum, NO_TOTALS, TOTALS } from './machine/totals.ts'

/** The pinset after the last entry of the log. The last entries may not be committed. */
interface StoredPinset {
  readonly revision: number
  readonly count: number
  readonly defaults: PinDefaults
  /** The time of the last change, in Unix milliseconds. */
  readonly lastChangeMs: number
  /** The number of pins that only other peers hold. With sharded pins, it may be too high. */
  countElsewhere(peerId: PeerId): number
}

/** @throws {UpgradeRequiredError} when the log needs a newer version, or another extension. */
export async function readStoredPinset(
  storage: ReplicaStorage,
  extensions: readonly Extension[],
): Promise<StoredPinset> {
  const rows = await previewStoredLog(storage, createPinsetMachine({ extensions }))
  const meta = rows.position
  const totals = rows.get(TOTALS, '') ?? NO_TOTALS
  const count = totals.pins - totals.shards
  return {
    revision: meta.appliedIndex,
    count,
    defaults: rowToDefaults(rows.get(DEFAULTS, '')),
    lastChangeMs: meta.committedTimeMs,
    countElsewhere: (peerId) => Math.min(count, totals.pins - findSum(totals).pins - findSum(totals, peerId).pins),
  }
}

/**
 * The pins among rows of any tables.
 *
 * @throws {CorruptError} when the row of a pin is damaged.
 */
export function rowsToPins(rows: readonly Row[]): readonly PinRecord[] {
  return rows.filter(({ table }) => table === PINS.name).map(({ value }) => decodePinRecord(value))
}

/**
 * The settings of names among rows of any tables.
 *
 * @throws {CorruptError} when such a row is damaged.
 */
export function rowsToSettings(rows: readonly Row[]): readonly SettingsRow[] {
  return rows.filter(({ table }) => table === SETTINGS.name).map(({ key, value }) => SETTINGS.decode(value, key))
}
