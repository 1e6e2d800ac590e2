/** The number and the size of the pins, so that nobody has to count them. */
import { type Pin, PIN_LIMITS, type PinRecord, type PrivatePinCount } from '@pinset/interface'
import { isShard } from '@pinset/model'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { Rows, Table } from '@pinset/replica'
import * as z from 'zod'

/** The key for the pins that all peers hold. */
const EVERYWHERE = ''
const MAX_SUMS = 2048
const MAX_REMOVALS = 512

const sum = z.object({
  peerId: field.text({ max: 128 }),
  pins: field.int({ min: 1 }),
  bytes: field.int(),
  unknownSizes: field.int(),
})
const privateCount = z.object({ peerId: sum.shape.peerId, holders: field.int(), pins: field.int({ min: 1 }) })
const privateRemoval = z.object({ peerId: sum.shape.peerId, holders: field.int(), timeMs: field.int() })
const totalsRow = createCodec(
  'totals row',
  pb.TotalsRow,
  z.object({
    pins: field.int(),
    sums: field.list(sum, MAX_SUMS),
    privatePins: field.list(privateCount, MAX_SUMS * PIN_LIMITS.maxReplicationFactor),
    privateRemovals: field.list(privateRemoval, MAX_REMOVALS),
    shards: field.int(),
    shardsIndex: field.int(),
  }),
)
/** state.proto describes the fields. */
export type Totals = ValueOf<typeof totalsRow>

/** Has one row, with an empty key. */
export const TOTALS: Table<Totals> = { name: 'totals', inMemory: true, encodeLater: true, ...totalsRow }
export const NO_TOTALS: Totals = Object.freeze({
  pins: 0,
  sums: [],
  privatePins: [],
  privateRemovals: [],
  shards: 0,
  shardsIndex: 0,
})

/** The pins that are allocated to this peer. Without a peer: the pins that all peers hold. */
export function findSum({ sums }: Totals, peerId = EVERYWHERE): ValueOf<typeof sum> {
  return sums.find((each) => each.peerId === peerId) ?? { peerId, pins: 0, bytes: 0, unknownSizes: 0 }
}

/** Adds a pin to the totals, or takes it away. */
export function countPin(rows: Rows, record: PinRecord, by: 1 | -1): void {
  const { allocations, bytes, visibility } = record.pin
  const totals = rows.get(TOTALS, '') ?? NO_TOTALS
  if (record.pin.shards !== undefined) return rows.set(TOTALS, '', { ...totals, pins: totals.pins + by })

  const holders: readonly string[] = allocations.length === 0 ? [EVERYWHERE] : allocations
  const sums = totals.sums.filter(({ peerId }) => !holders.includes(peerId))
  for (const peerId of new Set(holders)) {
    const before = findSum(totals, peerId)
    const unknownSizes = before.unknownSizes + (bytes === undefined ? by : 0)
    const after = { peerId, pins: before.pins + by, bytes: addBytes(before.bytes, by * (bytes ?? 0)), unknownSizes }
    if (after.pins > 0) sums.push(after)
  }
  sums.sort(byPeerId)

  const privatePins =
    visibility === 'private' ? countPrivatePin(totals.privatePins, allocations, by) : totals.privatePins
  const { privateRemovals, shardsIndex } = totals
  const shards = totals.shards + (isShard(record) ? by : 0)
  rows.set(TOTALS, '', { pins: totals.pins + by, sums, privatePins, privateRemovals, shards, shardsIndex })
}

/** This entry changes shards that its command may not name. */
export function noteShardChange(rows: Rows, shardsIndex: number): void {
  rows.set(TOTALS, '', { ...(rows.get(TOTALS, '') ?? NO_TOTALS), shardsIndex })
}

/** The holders of a private pin keep its blocks after its removal. A pin without a size has had no complete copy. */
export function notePrivateRemoval(rows: Rows, { allocations, bytes, shards, visibility }: Pin, timeMs: number): void {
  if (visibility !== 'private' || bytes === undefined || shards !== undefined) return

  const totals = rows.get(TOTALS, '') ?? NO_TOTALS
  const holders = allocations.length
  const peerIds: readonly string[] = holders === 0 ? [EVERYWHERE] : allocations
  const others = totals.privateRemovals.filter((each) => each.holders !== holders || !peerIds.includes(each.peerId))
  const privateRemovals = [...others, ...peerIds.map((peerId) => ({ peerId, holders, timeMs }))].slice(-MAX_REMOVALS)
  rows.set(TOTALS, '', { ...totals, privateRemovals })
}

/** The counts with one private pin more or less. */
export function countPrivatePin(
  counts: readonly PrivatePinCount[],
  allocations: readonly string[],
  by: 1 | -1,
): readonly PrivatePinCount[] {
  const peerIds = new Set(allocations)
  const holders = peerIds.size
  if (holders === 0) peerIds.add(EVERYWHERE)

  const next = counts.filter((each) => each.holders !== holders || !peerIds.has(each.peerId))
  for (const peerId of peerIds) {
    const before = counts.find((each) => each.holders === holders && each.peerId === peerId)
    const pins = (before?.pins ?? 0) + by
    if (pins > 0) next.push({ peerId, holders, pins })
  }

  return next.sort((a, b) => a.holders - b.holders || byPeerId(a, b))
}

function byPeerId(a: { readonly peerId: string }, b: { readonly peerId: string }): number {
  return a.peerId < b.peerId ? -1 : 1
}

/** A sum that cannot be encoded would halt every peer. */
export function addBytes(total: number, bytes: number): number {
  return Math.max(0, Math.min(total + bytes, Number.MAX_SAFE_INTEGER))
}
