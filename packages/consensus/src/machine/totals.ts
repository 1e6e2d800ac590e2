/** The number and the size of the pins, so that nobody has to count them. */
import type { Pin } from '@pinset/interface'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { Rows, Table } from '@pinset/replica'
import * as z from 'zod'

/** Stands for the pins that all peers hold. */
const EVERYWHERE = ''

const sum = z.object({
  peerId: field.text({ max: 128 }),
  pins: field.int({ min: 1 }),
  bytes: field.int(),
  unknownSizes: field.int(),
})
const totalsRow = createCodec('totals row', pb.TotalsRow, z.object({ pins: field.int(), sums: field.list(sum, 2048) }))
/** state.proto describes the fields. */
export type Totals = ValueOf<typeof totalsRow>

/** Has one row, with an empty key. */
export const TOTALS: Table<Totals> = { name: 'totals', inMemory: true, encodeLater: true, ...totalsRow }
export const NO_TOTALS: Totals = Object.freeze({ pins: 0, sums: [] })

/** The pins that are allocated to this peer. Without a peer: the pins that all peers hold. */
export function findSum({ sums }: Totals, peerId = EVERYWHERE): ValueOf<typeof sum> {
  return sums.find((each) => each.peerId === peerId) ?? { peerId, pins: 0, bytes: 0, unknownSizes: 0 }
}

/** Adds a pin to the totals, or takes it away. */
export function countPin(rows: Rows, { allocations, bytes }: Pin, by: 1 | -1): void {
  const totals = rows.get(TOTALS, '') ?? NO_TOTALS
  const holders: readonly string[] = allocations.length === 0 ? [EVERYWHERE] : allocations
  const sums = totals.sums.filter(({ peerId }) => !holders.includes(peerId))
  for (const peerId of new Set(holders)) {
    const before = findSum(totals, peerId)
    const unknownSizes = before.unknownSizes + (bytes === undefined ? by : 0)
    const after = { peerId, pins: before.pins + by, bytes: addBytes(before.bytes, by * (bytes ?? 0)), unknownSizes }
    if (after.pins > 0) sums.push(after)
  }
  rows.set(TOTALS, '', { pins: totals.pins + by, sums: sums.sort((a, b) => (a.peerId < b.peerId ? -1 : 1)) })
}

/** A sum that cannot be encoded would halt every peer. */
export function addBytes(total: number, bytes: number): number {
  return Math.max(0, Math.min(total + bytes, Number.MAX_SAFE_INTEGER))
}
