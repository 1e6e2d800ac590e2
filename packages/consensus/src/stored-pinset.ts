/** Reads the pinset of a peer that does not run. */
import type { AbortOptions, PeerId, PinRecord, Row } from '@pinset/interface'
import { bytesKey } from '@pinset/model'
import { readWholeLog, type ReplicaStorage } from '@pinset/replica'

import { createPinsetMachine } from './machine/machine.ts'
import { decodePinRecord, PINS } from './machine/pin-table.ts'
import { findSum, NO_TOTALS, TOTALS } from './machine/totals.ts'

/** The pinset after the last entry of the log. The last entries may not be committed. */
export interface StoredPinset {
  readonly revision: number
  readonly count: number
  /** The time of the last change, in Unix milliseconds. */
  readonly lastChangeMs: number
  /** The number of pins that only other peers hold. */
  countElsewhere(peerId: PeerId): number
  /** In the order of their CID bytes. */
  pins(options?: AbortOptions): AsyncIterable<PinRecord>
}

/** @throws {UpgradeRequiredError} a newer version has written the log. */
export async function readStoredPinset(storage: ReplicaStorage): Promise<StoredPinset> {
  const { rows, unwritten } = await readWholeLog(storage, createPinsetMachine())
  const { meta, puts, deletes } = unwritten
  const totals = rows.get(TOTALS, '') ?? NO_TOTALS
  return {
    revision: meta.appliedIndex,
    count: totals.pins,
    lastChangeMs: meta.committedTimeMs,
    countElsewhere: (peerId) => totals.pins - findSum(totals).pins - findSum(totals, peerId).pins,
    async *pins({ signal } = {}) {
      const changed = new Set([...puts, ...deletes].filter(isPin).map(({ key }) => bytesKey(key)))
      const later = puts.filter(isPin).sort((a, b) => Buffer.compare(a.key, b.key))
      await using snapshot = await storage.state.snapshot()
      for await (const stored of snapshot.rows({ table: PINS.name, signal })) {
        for (const row of stored) {
          while (later[0] !== undefined && Buffer.compare(later[0].key, row.key) < 0)
            yield decodePinRecord((later.shift() as Row).value)
          if (!changed.has(bytesKey(row.key))) yield decodePinRecord(row.value)
        }
      }
      for (const row of later) yield decodePinRecord(row.value)
    },
  }
}

function isPin({ table }: Pick<Row, 'table'>): boolean {
  return table === PINS.name
}
