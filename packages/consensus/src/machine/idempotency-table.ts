/**
 * The idempotency keys that were used, and the outcomes of their requests.
 *
 * A used key stays until it is too old by its own time. So a used key is never new again, except when committed time
 * goes back. Expired keys are deleted in the order of their first use, a few with each command.
 *
 * Committed time is the time that leaders write into the log, so it is the same on every peer. The clocks of two
 * leaders differ a little, so it ignores entries that are up to a minute behind. It goes back only when an entry is
 * further behind: then a wrong clock was corrected. Keys age by a minute at most between two commands. So they do not
 * expire early because of a wrong clock.
 */
import { CorruptError, OverloadedError } from '@pinset/interface'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { PrepareContext, Rows, Table } from '@pinset/replica'
import { logField } from '@pinset/replica/internal'
import * as z from 'zod'

import type { PinsetCommand } from '../codec/command-codec.ts'
import { idempotencyKey, idempotencyKeyTimeMs } from '../codec/fields.ts'
import { IDEMPOTENCY_LIMITS } from '../codec/limits.ts'
import { type KeyedOutcome, outcome } from '../codec/pin-codec.ts'
import { REFUSALS, refused } from './refusals.ts'

type Idempotency = NonNullable<PinsetCommand['idempotency']>

const CLOCK_STEP_MS = 60_000
const { bytesEqual, timeMs } = logField

const keyRow = createCodec(
  'idempotency row',
  pb.IdempotencyRow,
  z.object({ fingerprint: field.hash, revision: field.int({ min: 1 }), outcome, dueMs: timeMs }),
)
export const IDEMPOTENCY_KEYS: Table<ValueOf<typeof keyRow>> = {
  name: 'idempotency',
  encodeLater: true,
  survivesRollback: true,
  ...keyRow,
}

const expiryRow = createCodec('expiry row', pb.ExpiryRow, z.object({ dueMs: timeMs, key: idempotencyKey }))
/** The keys in the order in which they expire, by a running number. */
export const EXPIRIES: Table<ValueOf<typeof expiryRow>> = {
  name: 'expiry',
  encodeLater: true,
  survivesRollback: true,
  ...expiryRow,
}

const skippedMs = field.int({ min: -(2 ** 52), max: 2 ** 52 })
const queueRow = createCodec(
  'expiry queue',
  pb.ExpiryQueue,
  z
    .object({ head: field.int(), tail: field.int(), headDueMs: timeMs, skippedMs, timeMs })
    .refine(({ head, tail }) => tail >= head, { path: ['tail'], error: 'is below the head' }),
)
type ExpiryQueue = ValueOf<typeof queueRow>
/** Has one row, with an empty key: both ends of `EXPIRIES`, and committed time. */
export const EXPIRY_QUEUE: Table<ExpiryQueue> = {
  name: 'expiry-queue',
  encodeLater: true,
  survivesRollback: true,
  inMemory: true,
  ...queueRow,
}

export function readQueue(row: ExpiryQueue | undefined): ExpiryQueue {
  return row ?? { head: 0, tail: 0, headDueMs: 0, skippedMs: 0, timeMs: 0 }
}

/**
 * Only commands move committed time and delete keys. So a full table accepts a key when an old one is due, or when time
 * has not advanced.
 *
 * @throws {OverloadedError} when the table has no room for another key.
 */
export function checkRoomForKey(context: PrepareContext): void {
  const queue = readQueue(context.all(EXPIRY_QUEUE).get(''))
  const count = queue.tail - queue.head
  if (count < IDEMPOTENCY_LIMITS.maxKeys || queue.headDueMs <= agingMs(queue)) return
  if (Math.abs(context.timeMs - queue.timeMs) >= CLOCK_STEP_MS) return
  throw new OverloadedError(`${count} idempotency keys are kept and no more fit; repeat later, or without a key`)
}

/** Moves committed time to the time of an entry, and deletes some expired keys. */
export function passTime(rows: Rows, entryMs: number): void {
  let queue = readQueue(rows.get(EXPIRY_QUEUE, ''))
  const passedMs = entryMs - queue.timeMs
  if (passedMs > 0 || passedMs < -CLOCK_STEP_MS) {
    const agedMs = queue.timeMs === 0 ? passedMs : Math.min(Math.max(passedMs, 0), CLOCK_STEP_MS)
    queue = { ...queue, timeMs: entryMs, skippedMs: queue.skippedMs + passedMs - agedMs }
    rows.set(EXPIRY_QUEUE, '', queue)
  }
  for (let left = IDEMPOTENCY_LIMITS.expiredPerCommand; left > 0; left--) {
    if (queue.head === queue.tail || queue.headDueMs > agingMs(queue)) return
    rows.set(IDEMPOTENCY_KEYS, readExpiry(rows, queue.head).key, undefined)
    rows.set(EXPIRIES, expiryKey(queue.head), undefined)
    const head = queue.head + 1
    queue = { ...queue, head, headDueMs: head < queue.tail ? readExpiry(rows, head).dueMs : 0 }
    rows.set(EXPIRY_QUEUE, '', queue)
  }
}

/**
 * The outcome of a request that must not be applied because of its key, with `revision` if it has finished before.
 * Null: the key is new.
 */
export function lookUpKey(
  rows: Rows,
  { key, fingerprint }: Idempotency,
): (KeyedOutcome & { revision?: number }) | null {
  const queue = readQueue(rows.get(EXPIRY_QUEUE, ''))
  const row = rows.get(IDEMPOTENCY_KEYS, key)
  if (row !== undefined && agingMs(queue) < row.dueMs) {
    const isSame = bytesEqual(row.fingerprint, fingerprint)
    return isSame ? { ...row.outcome, revision: row.revision } : refused(REFUSALS.keyOfAnotherRequest)
  }
  const keyTimeMs = idempotencyKeyTimeMs(key)
  if (keyTimeMs + IDEMPOTENCY_LIMITS.keptMs <= queue.timeMs) return { kind: 'expired' }
  return keyTimeMs > queue.timeMs + IDEMPOTENCY_LIMITS.maxAheadMs ? refused(REFUSALS.keyAhead) : null
}

/** Remember the outcome of a request whose key is new. */
export function rememberKey(
  rows: Rows,
  { key, fingerprint }: Idempotency,
  revision: number,
  first: KeyedOutcome,
): void {
  const queue = readQueue(rows.get(EXPIRY_QUEUE, ''))
  const { head, tail, headDueMs } = queue
  // The key may be ahead of committed time. Its row must outlive it.
  const dueMs = agingMs(queue) + IDEMPOTENCY_LIMITS.keptMs + IDEMPOTENCY_LIMITS.maxAheadMs
  rows.set(IDEMPOTENCY_KEYS, key, { fingerprint, revision, outcome: first, dueMs })
  rows.set(EXPIRIES, expiryKey(tail), { dueMs, key })
  rows.set(EXPIRY_QUEUE, '', { ...queue, tail: tail + 1, headDueMs: head === tail ? dueMs : headDueMs })
}

/** The time that keys age by. */
function agingMs(queue: ExpiryQueue): number {
  return queue.timeMs - queue.skippedMs
}

function expiryKey(number: number): Uint8Array {
  const key = Buffer.allocUnsafe(8)
  key.writeDoubleBE(number)
  return key
}

function readExpiry(rows: Rows, number: number): ValueOf<typeof expiryRow> {
  const row = rows.get(EXPIRIES, expiryKey(number))
  if (row === undefined) throw new CorruptError(`expiry row ${number}: missing, although the queue contains it`)
  return row
}
