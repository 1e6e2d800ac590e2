/**
 * The rows of the state: their keys and values.
 *
 * - `pin`: CID → requests, allocations, size and index. A CIDv0 and a CIDv1 with the same multihash are two pins.
 * - `owner`: owner → usage and quota.
 * - `user`: name → scope, owner and the hash of the token.
 * - `domain`: host name → the owner and the name that it serves.
 * - `name`: hash of owner and name → the last entry that wrote a version.
 * - `origin`: peer and database → the low-water mark and the responses above it.
 * - `request`: origin and serial → the pin that this request removed. It exists as long as `origin` contains the response `unpinned`.
 * - `idempotency`: idempotency key → fingerprint and outcome.
 * - `expiry`: a queue of idempotency keys, in the order in which they expire. The row `00` contains both ends of the queue.
 */
import { CorruptError, MAX_ROW_BYTES, type PinRecord, QUOTA_REFUSALS, type RowKey } from '@pinset/interface'
import type { PeerId, StoredRequest } from '@pinset/interface'
import { mergeRequests } from '@pinset/model'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { CID } from 'multiformats/cid'
import { crc32 } from 'node:zlib'
import * as z from 'zod'

import type { Operation } from '../codec/entry-codec.ts'
import { cid, hash, idempotencyKey, index, timeMs } from '../codec/fields.ts'
import { LOG_LIMITS } from '../codec/limits.ts'
import { allocations, type OperationOutcome, outcome, rowRequest, size } from '../codec/pin-codec.ts'

const encoder = new TextEncoder()

function writeUint64(bytes: Uint8Array, at: number, value: number): void {
  new DataView(bytes.buffer, bytes.byteOffset).setBigUint64(at, BigInt(value))
}

/** state.proto describes the fields. */
export interface PinRow {
  readonly requests: readonly StoredRequest[]
  readonly allocations: readonly PeerId[]
  readonly bytes?: number | undefined
  readonly modifiedIndex: number
  /** See `PinRecord.createdIndex`. */
  readonly createdIndex?: number | undefined
}

const requests = field.list(rowRequest, MAX_ROW_BYTES).refine(({ length }) => length > 0, 'none')
const pinRow = createCodec(
  'pin row',
  pb.PinRow,
  z.object({ cid, requests, allocations, bytes: size, modifiedIndex: field.int({ min: 1 }), createdIndex: index }),
)

export function encodePinRow(row: PinRow): Uint8Array {
  return pinRow.encode({ ...row, createdIndex: row.createdIndex ?? 0, cid: (row.requests[0] as StoredRequest).cid })
}

/** @throws {CorruptError} */
export function decodePinRow(value: Uint8Array): PinRow {
  const { cid, requests, allocations, bytes, modifiedIndex, createdIndex } = pinRow.decode(value)
  const row = { requests: requests.map((request) => ({ ...request, cid })), allocations, bytes, modifiedIndex }
  return createdIndex === 0 ? row : { ...row, createdIndex }
}

/** The key of the row of a pin: the bytes of its CID. So CIDv0 and CIDv1 of the same content are different pins. */
export function pinRowKey(cid: CID): RowKey {
  return { table: 'pin', key: cid.bytes }
}

export function recordOfRow(row: PinRow): PinRecord {
  const { requests: all, modifiedIndex, createdIndex } = row
  const record = { pin: mergeRequests(all, row), requests: all, modifiedIndex }
  return createdIndex === undefined ? record : { ...record, createdIndex }
}

/** @throws {CorruptError} */
export function decodePinRecord(value: Uint8Array): PinRecord {
  return recordOfRow(decodePinRow(value))
}

export const { encode: encodeNameRow, decode: decodeNameRow } = createCodec(
  'name row',
  pb.NameRow,
  z.object({ modifiedIndex: index }),
)

/** A row for each name would have to be deleted with its last version. A fixed number of shared rows needs no such care. */
export function nameRowKey({ owner, name }: Pick<StoredRequest, 'owner' | 'name'>): RowKey {
  const sum = crc32(`${owner}\0${name}`)
  return { table: 'name', key: Uint8Array.of(sum >>> 8, sum) }
}

/**
 * Why an operation is refused. Rows contain the position of a text in this list, so add new texts only at the end. Never change the text
 * of `recursiveToDirect`: rows contain it.
 */
export const REFUSALS = Object.freeze({
  recursiveToDirect: 'the pin is recursive and cannot become direct; unpin it first',
  keyOfAnotherRequest: 'the idempotency key was used for another request; make a new key for each request',
  keyAhead: 'the time in the idempotency key is more than 5 minutes ahead of the cluster; set the clock of the client',
  notMember:
    'the peer that received the request is not a member of the cluster, or its database was replaced; ask another peer',
  tooManyOpen: 'the peer that received the request has too many unanswered requests; repeat it later',
  serialOfAnotherRequest:
    'the request id was used for another request; the peer that received the request must use each serial once',
  serialForgotten:
    'the cluster has already forgotten this request id; the peer that received the request must use each serial once',
  tooManyRequests: 'this CID has too many pin requests; remove old versions of it, or use less metadata',
  changedMeanwhile: 'somebody else has changed this pin meanwhile',
  pinQuota: QUOTA_REFUSALS.pins,
  byteQuota: QUOTA_REFUSALS.bytes,
  userExists: 'there is already a user with this name',
  unknownUser: 'there is no user with this name',
  domainInUse: 'the domain serves another name',
  unknownDomain: 'the domain is not published',
})

export function refused(reason: string): { readonly kind: 'refused'; readonly reason: string } {
  return { kind: 'refused', reason }
}

export const KEPT_FINGERPRINT_BYTES = 8

const openRequest = z.object({
  offset: field.int({ min: 1 }),
  revisionOffset: field.int(),
  kind: field.word(pb.OutcomeKind),
  modifiedIndex: index,
  reason: field.int(),
  fingerprint: field.bytes({ min: KEPT_FINGERPRINT_BYTES, max: KEPT_FINGERPRINT_BYTES }),
  createdMs: timeMs,
})

const originRow = createCodec(
  'origin row',
  pb.OriginRow,
  z.object({ lowWater: field.int(), baseRevision: index, open: field.list(openRequest, LOG_LIMITS.maxOpenRequests) }),
)

/** The response to a request, as the state keeps it. state.proto describes the fields. */
export interface FinishedRequest extends Omit<ValueOf<typeof openRequest>, 'offset' | 'revisionOffset'> {
  /** The index of the entry that decided the outcome. */
  readonly revision: number
}

interface OriginRow {
  readonly lowWater: number
  /** The responses above `lowWater`, by serial. */
  readonly open: Map<number, FinishedRequest>
}

export function originRowKey(origin: { readonly peerId: string; readonly storageId: string }): RowKey {
  return { table: 'origin', key: encoder.encode(`${origin.peerId}\0${origin.storageId}`) }
}

export function encodeOriginRow({ lowWater, open }: OriginRow): Uint8Array {
  const responded = [...open].sort(([a], [b]) => a - b)
  let baseRevision = responded.length === 0 ? 0 : Number.MAX_SAFE_INTEGER
  for (const [, { revision }] of responded) baseRevision = Math.min(baseRevision, revision)
  return originRow.encode({
    lowWater,
    baseRevision,
    open: responded.map(([serial, response]) => ({
      ...response,
      offset: serial - lowWater,
      revisionOffset: response.revision - baseRevision,
    })),
  })
}

/** @param value - undefined: there is no row. @throws {CorruptError} */
export function decodeOriginRow(value: Uint8Array | undefined): OriginRow {
  const open = new Map<number, FinishedRequest>()
  if (value === undefined) return { lowWater: 0, open }
  const row = originRow.decode(value)
  let last = 0
  for (const { offset, revisionOffset, kind, modifiedIndex, reason, fingerprint, createdMs } of row.open) {
    if (offset <= last) throw new CorruptError(`origin row.open: ${offset} comes after ${last}`)
    last = offset
    const revision = row.baseRevision + revisionOffset
    open.set(row.lowWater + offset, { kind, revision, modifiedIndex, reason, fingerprint, createdMs })
  }
  return { lowWater: row.lowWater, open }
}

/** The highest serial that the row of an origin contains. 0 when there is no row. */
export function highestSerial(value: Uint8Array | undefined): number {
  const { lowWater, open } = decodeOriginRow(value)
  return Math.max(lowWater, ...open.keys())
}

export function removedPinRowKey(origin: RowKey, serial: number): RowKey {
  const key = new Uint8Array(origin.key.length + 9)
  key.set(origin.key)
  writeUint64(key, origin.key.length + 1, serial)
  return { table: 'request', key }
}

const idempotencyRow = createCodec(
  'idempotency row',
  pb.IdempotencyRow,
  z.object({ fingerprint: hash, revision: field.int({ min: 1 }), outcome, dueMs: timeMs }),
)
export type IdempotencyRow = ValueOf<typeof idempotencyRow>
export const { encode: encodeIdempotencyRow, decode: decodeIdempotencyRow } = idempotencyRow

export function idempotencyRowKey(key: Uint8Array): RowKey {
  return { table: 'idempotency', key }
}

const expiryQueue = createCodec(
  'expiry queue',
  pb.ExpiryQueue,
  z
    .object({
      head: field.int(),
      tail: field.int(),
      headDueMs: timeMs,
      skippedMs: field.int({ min: -(2 ** 52), max: 2 ** 52 }),
    })
    .refine(({ head, tail }) => tail >= head, { path: ['tail'], error: 'is below the head' }),
)
export type ExpiryQueue = ValueOf<typeof expiryQueue>
export const encodeExpiryQueue = expiryQueue.encode

export const EXPIRY_QUEUE_KEY: RowKey = Object.freeze({ table: 'expiry', key: Uint8Array.of(0) })

/** @param value - undefined: there is no row. @throws {CorruptError} */
export function decodeExpiryQueue(value: Uint8Array | undefined): ExpiryQueue {
  return value === undefined ? { head: 0, tail: 0, headDueMs: 0, skippedMs: 0 } : expiryQueue.decode(value)
}

export function expiryRowKey(number: number): RowKey {
  const key = new Uint8Array(9)
  key[0] = 1
  writeUint64(key, 1, number)
  return { table: 'expiry', key }
}

const expiryRow = createCodec('expiry row', pb.ExpiryRow, z.object({ dueMs: timeMs, key: idempotencyKey }))
export const { encode: encodeExpiryRow, decode: decodeExpiryRow } = expiryRow

const CLOCK_STEP_MS = 60_000

/**
 * Committed time: the time that leaders write into the log. It is the only clock of the pinset machine.
 *
 * The clocks of two leaders differ a little, so committed time ignores entries that are up to a minute behind. It goes back only when an entry
 * is further behind: then a wrong clock was corrected.
 *
 * Idempotency keys age by a minute at most between two entries. So they do not expire early because of a wrong clock.
 */
export interface CommittedClock {
  readonly timeMs: number
  /** How much committed time has passed without making the keys older. Negative after committed time went back. */
  readonly skippedMs: number
}

/** The clock after an entry with the time `entryMs`. */
export function passTime(clock: CommittedClock, entryMs: number): CommittedClock {
  const { timeMs, skippedMs } = clock
  if (timeMs === 0) return { timeMs: entryMs, skippedMs } // The first entry of the log.
  const passedMs = entryMs - timeMs
  if (passedMs <= 0 && passedMs >= -CLOCK_STEP_MS) return clock
  const agedMs = Math.min(Math.max(passedMs, 0), CLOCK_STEP_MS)
  return { timeMs: entryMs, skippedMs: skippedMs + passedMs - agedMs }
}

export interface AppliedOperation {
  readonly operation: Operation
  readonly outcome: OperationOutcome
  /** The index of the entry that decided the outcome. For a repeated request this is an earlier entry. */
  readonly revision: number
  /** The request has finished before. Nothing was changed. */
  readonly repeated: boolean
}
