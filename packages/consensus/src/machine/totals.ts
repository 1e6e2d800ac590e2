/** The number and the size of the pins, so that nobody has to count them. */
import type { PinRecord } from '@pinset/interface'
import { isShard } from '@pinset/model'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { Rows } from '@pinset/replica'
import type { TunedTable } from '@pinset/replica/internal'
import * as z from 'zod'

/** The key for the pins that all peers hold. */
const EVERYWHERE = ''
const MAX_SUMS = 2048

const sum = z.object({
  peerId: field.text({ max: 128 }),
  pins: field.int({ min: 1 }),
  bytes: field.int(),
  unknownSizes: field.int(),
})
const totalsRow = createCodec(
  'totals row',
  pb.TotalsRow,
  z.object({
    pins: field.int(),
    sums: field.list(sum, MAX_SUMS),
    shards: field.int(),
    shardsIndex: field.int(),
  }),
)
/** state.proto describes the fields. */
export type Totals = ValueOf<typeof totalsRow>

/** Has one row, with an empty key. */
export const TOTALS: TunedTable<Totals> = { name: 'totals', inMemory: true, encodeLater: true, ...totalsRow }
export const NO_TOTALS: Totals = Object.freeze({
  pins: 0,
  sums: [],
  shards: 0,
  shardsIndex: 0,
})

/** The pins that are allocated to this peer. Without a peer: the pins that all peers hold. */
export function findSum({ sums }: Totals, peerId = EVERYWHERE): ValueOf<typeof sum> {
  return sums.find((each) => each.peerId === peerId) ?? { peerId, pins: 0, bytes: 0, unknownSizes: 0 }
}

/** Adds a pin to the totals, or takes it away. */
export function countPin(rows: Rows, record: PinRecord, by: 1 | -1): void {
  const { bytes, placement } = record.pin
  const totals = rows.get(TOTALS, '') ?? NO_TOTALS
  if (placement.kind === 'shards') return rows.set(TOTALS, '', { ...totals, pins: totals.pins + by })

  const holders: readonly string[] = placement.kind === 'everywhere' ? [EVERYWHERE] : placement.peers
  const sums = totals.sums.filter(({ peerId }) => !holders.includes(peerId))
  for (const peerId of new Set(holders)) {
    const before = findSum(totals, peerId)
    const unknownSizes = before.unknownSizes + (bytes === undefined ? by : 0)
    const after = { peerId, pins: before.pins + by, bytes: addBytes(before.bytes, by * (bytes ?? 0)), unknownSizes }
    if (after.pins > 0) sums.push(after)
  }
  sums.sort(byPeerId)

  const { shardsIndex } = totals
  const shards = totals.shards + (isShard(record) ? by : 0)
  rows.set(TOTALS, '', { pins: totals.pins + by, sums, shards, shardsIndex })
}

/** This entry changes shards that its command may not name. */
export function noteShardChange(rows: Rows, shardsIndex: number): void {
  rows.set(TOTALS, '', { ...(rows.get(TOTALS, '') ?? NO_TOTALS), shardsIndex })
}

function byPeerId(a: { readonly peerId: string }, b: { readonly peerId: string }): number {
  return a.peerId < b.peerId ? -1 : 1
}

/** A sum that cannot be encoded would halt every peer. */
export function addBytes(total: number, bytes: number): number {
  return Math.max(0, Math.min(total + bytes, Number.MAX_SAFE_INTEGER))
}
