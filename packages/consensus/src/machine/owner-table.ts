/** The usage and the quota of each owner. */
import {
  CorruptError,
  type OwnerUsage,
  type Pin,
  type PinRecord,
  type QuotaChange,
  type RefusedOutcome,
} from '@pinset/interface'
import { allocationsOf, ownedBy } from '@pinset/model'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { Rows } from '@pinset/replica'
import { logField, type TunedTable } from '@pinset/replica/internal'
import * as z from 'zod'

import { refusedBy } from '../codec/refusals.ts'
import { countAllocation } from './allocation-table.ts'
import { addBytes } from './totals.ts'

const limit = field.int().nullable()
const ownerRow = createCodec(
  'owner row',
  pb.OwnerRow,
  z.object({
    pins: field.int(),
    bytes: field.int(),
    unknownSizes: field.int(),
    maxPins: limit,
    maxBytes: limit,
    lastCreatedMs: logField.timeMs,
    settings: field.int(),
    cids: field.int(),
    metadataBytes: field.int(),
    sharedBytes: field.int(),
  }),
)
type OwnerRow = ValueOf<typeof ownerRow>

const UNUSED: OwnerRow = Object.freeze({
  pins: 0,
  bytes: 0,
  unknownSizes: 0,
  maxPins: null,
  maxBytes: null,
  lastCreatedMs: 0,
  settings: 0,
  cids: 0,
  metadataBytes: 0,
  sharedBytes: 0,
})
/** How far creation times may run ahead of the leader's clock to keep the order of the requests. */
const MAX_AHEAD_MS = 10_000
/** This much metadata of each request is free. So content as large as a quota fits with the usual options. */
const FREE_METADATA_BYTES = 500

/** By owner. The empty owner means the administrators. */
export const OWNERS: TunedTable<OwnerRow> = {
  name: 'owner',
  encodeLater: true,
  ...ownerRow,
  decode(bytes) {
    // A restore must refuse such a row, because the first unpin would halt every peer.
    const row = ownerRow.decode(bytes)
    if (row.pins > 0 && row.cids === 0) {
      throw new CorruptError('a build before the first release has counted these pins, so they can only be imported')
    }
    return row
  },
}

/**
 * @param value - undefined: there is no row.
 * @throws {CorruptError} when the bytes are no row of an owner.
 */
export function decodeUsage(key: Uint8Array, value: Uint8Array | undefined): OwnerUsage {
  const { pins, bytes, metadataBytes, sharedBytes, unknownSizes, maxPins, maxBytes } =
    value === undefined ? UNUSED : ownerRow.decode(value)
  return {
    owner: Buffer.from(key).toString(),
    pins,
    bytes: addBytes(bytes - sharedBytes, metadataBytes),
    unknownSizes,
    maxPins,
    maxBytes,
    ...(metadataBytes > 0 && { metadataBytes }),
    ...(sharedBytes > 0 && { sharedBytes }),
  }
}

export function setQuota(rows: Rows, owner: string, { maxPins, maxBytes }: QuotaChange): void {
  if (maxPins !== undefined) rows.set(OWNERS, owner, { ...readOwner(rows, owner), maxPins })
  if (maxBytes !== undefined) rows.set(OWNERS, owner, { ...readOwner(rows, owner), maxBytes })
}

/**
 * Records how many bytes the sizes of an owner's pins count repeatedly. The quota leaves these bytes out.
 *
 * @returns false, and changes nothing, if the sum of these sizes is no longer `ifBytes`.
 */
export function setSharedBytes(
  rows: Rows,
  owner: string,
  { sharedBytes, ifBytes }: Readonly<Record<'sharedBytes' | 'ifBytes', number>>,
): boolean {
  const row = readOwner(rows, owner)
  if (row.bytes !== ifBytes || sharedBytes > ifBytes) return false

  rows.set(OWNERS, owner, { ...row, sharedBytes })
  return true
}

/**
 * The creation time for the next request of this owner.
 *
 * @param nowMs - the clock of the leader.
 */
export function nextCreatedMs(rows: Rows, owner: string, nowMs: number): number {
  const row = readOwner(rows, owner)
  const lastCreatedMs = Math.min(Math.max(nowMs, row.lastCreatedMs + 1), nowMs + MAX_AHEAD_MS)
  rows.set(OWNERS, owner, { ...row, lastCreatedMs })
  return lastCreatedMs
}

/** Why the quota forbids this change of a pin, or null. A change that needs nothing more is always allowed. */
export function findQuotaRefusal(
  rows: Rows,
  owner: string,
  before: PinRecord | undefined,
  after: PinRecord,
): RefusedOutcome | undefined {
  const { pins, bytes, metadataBytes, sharedBytes, maxPins, maxBytes } = readOwner(rows, owner)
  if (maxPins === null && maxBytes === null) return undefined
  const [old, next] = [ownedBy(before, owner), ownedBy(after, owner)]
  const more = difference(old, next)
  if (maxPins !== null && more.pins > 0 && pins + more.pins > maxPins) return refusedBy('pin-quota')
  // Content of unknown size needs at least one byte.
  const contentBytes = old?.pin.mode === next?.pin.mode ? more.bytes : Math.max(more.bytes, 1)
  const needed = contentBytes + more.metadataBytes
  const usedBytes = bytes - sharedBytes + metadataBytes
  return maxBytes !== null && needed > 0 && usedBytes + needed > maxBytes ? refusedBy('byte-quota') : undefined
}

/** Counts a change of a pin. A new size or new allocations count for all its owners. */
export function countUsage(
  rows: Rows,
  before: PinRecord | undefined,
  after: PinRecord | undefined,
  changedOwners: readonly string[],
): void {
  const isForAll = before && after && !isStoredAlike(before.pin, after.pin)
  const owners = isForAll ? new Set([...before.requests, ...after.requests].map(({ owner }) => owner)) : changedOwners

  for (const owner of owners) {
    const [old, next] = [ownedBy(before, owner), ownedBy(after, owner)]
    countAllocation(rows, owner, old?.pin, -1)
    countAllocation(rows, owner, next?.pin, 1)

    const row = readOwner(rows, owner)
    const more = difference(old, next)
    rows.set(OWNERS, owner, {
      ...row,
      pins: row.pins + more.pins,
      cids: row.cids + Number(next !== undefined) - Number(old !== undefined),
      bytes: addBytes(row.bytes, more.bytes),
      metadataBytes: addBytes(row.metadataBytes, more.metadataBytes),
      // Other pins may have all blocks of a removed pin. So its bytes are free only after the next measurement.
      sharedBytes: addBytes(row.sharedBytes, Math.min(0, more.bytes)),
      unknownSizes: row.unknownSizes + more.unknownSizes,
    })
  }
}

/** Whether any name of this owner has settings. If not, a pin needs no look at its name. */
export function hasSettings(rows: Rows, owner: string): boolean {
  return readOwner(rows, owner).settings > 0
}

export function countSettings(rows: Rows, owner: string, more: number): void {
  const row = readOwner(rows, owner)
  if (more !== 0) rows.set(OWNERS, owner, { ...row, settings: row.settings + more })
}

function readOwner(rows: Rows, owner: string): OwnerRow {
  return rows.get(OWNERS, owner) ?? UNUSED
}

function isStoredAlike(a: Pin, b: Pin): boolean {
  return a.bytes === b.bytes && a.mode === b.mode && allocationsOf(a).join() === allocationsOf(b).join()
}

function difference(
  before: PinRecord | undefined,
  after: PinRecord | undefined,
): Pick<OwnerRow, 'pins' | 'bytes' | 'metadataBytes' | 'unknownSizes'> {
  const unknown = (record: PinRecord | undefined): number =>
    Number(record !== undefined && record.pin.bytes === undefined)
  return {
    pins: (after?.requests.length ?? 0) - (before?.requests.length ?? 0),
    bytes: (after?.pin.bytes ?? 0) - (before?.pin.bytes ?? 0),
    metadataBytes: countMetadataBytes(after) - countMetadataBytes(before),
    unknownSizes: unknown(after) - unknown(before),
  }
}

/** Origins count too, because they can be as large. */
function countMetadataBytes(record: PinRecord | undefined): number {
  let sum = 0
  for (const { metadata, origins } of record?.requests ?? []) {
    let bytes = 0
    for (const [key, value] of Object.entries(metadata)) bytes += Buffer.byteLength(key) + Buffer.byteLength(value)
    for (const origin of origins) bytes += Buffer.byteLength(origin)
    sum += Math.max(0, bytes - FREE_METADATA_BYTES)
  }
  return sum
}
