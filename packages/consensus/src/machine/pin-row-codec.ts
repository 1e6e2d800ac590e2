/** The bytes of a pin's row, and the limits of their length. */
import { ADMIN_OWNER, MAX_ROW_BYTES, REQUEST_LIMITS, type StoredRequest } from '@pinset/interface'
import { awaitsProvenance, sumBy } from '@pinset/model'
import { createCodec, field, pb } from '@pinset/protocol'
import { logField } from '@pinset/replica/internal'
import * as z from 'zod'

import { cids } from '../codec/fields.ts'
import { allocations, encodeRequest, rowRequest, size } from '../codec/pin-codec.ts'
import { type PinRow, withShards } from './pin-row.ts'

/** A report adds one field to a request, and perhaps one byte to its length. */
const REPORT_BYTES = 4

const requests = field.list(rowRequest, MAX_ROW_BYTES).refine(({ length }) => length > 0, 'none')
const pinRow = createCodec(
  'pin row',
  pb.PinRow,
  z.object({
    cid: field.cid,
    requests,
    allocations,
    bytes: size,
    shards: cids,
    modifiedIndex: field.int({ min: 1 }),
    createdIndex: logField.index,
  }),
)

export function encodePinRow(row: PinRow): Uint8Array {
  const { requests, allocations, bytes, modifiedIndex, createdIndex = 0, shards = [] } = row
  const { cid } = requests[0] as StoredRequest
  return pinRow.encode({ cid, requests, allocations, bytes, shards, modifiedIndex, createdIndex })
}

/** @throws {CorruptError} when the bytes are no row of a pin. */
export function decodePinRow(value: Uint8Array): PinRow {
  const { cid, requests, allocations, bytes, shards, modifiedIndex, createdIndex } = pinRow.decode(value)
  const row = { requests: requests.map((request) => ({ ...request, cid })), allocations, bytes, modifiedIndex }
  return withShards(createdIndex === 0 ? row : { ...row, createdIndex }, shards.length === 0 ? undefined : shards)
}

/**
 * The size of a row, including the bytes that its report may add. Nothing could refuse a report that makes the row too
 * large.
 */
export function reservedRowBytes(row: PinRow): number {
  return encodePinRow(row).length + REPORT_BYTES * row.requests.filter(awaitsProvenance).length
}

/** A change that does not make the row larger is always allowed. */
export function isTooLarge(before: PinRow, after: PinRow, { owner }: Pick<StoredRequest, 'owner'>): boolean {
  const { maxBytesPerCid, maxBytesPerCidAndOwner } = REQUEST_LIMITS
  const length = reservedRowBytes(after)
  if (length <= maxBytesPerCidAndOwner || length <= reservedRowBytes(before)) return false

  const owned = owner === ADMIN_OWNER ? [] : after.requests.filter((request) => request.owner === owner)
  const ownedBytes = sumBy(owned, (request) => encodeRequest(request).length)
  return length > maxBytesPerCid || ownedBytes > maxBytesPerCidAndOwner
}
