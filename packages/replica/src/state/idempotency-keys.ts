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
import * as z from 'zod'

import { bytesEqual, timeMs } from '../codec/fields.ts'
import { type Idempotency, idempotencyKey, idempotencyKeyTimeMs } from '../codec/idempotency-key.ts'
import { IDEMPOTENCY_LIMITS } from '../codec/limits.ts'
import type { PrepareContext, Rows, Table } from '../state-machine.ts'

const CLOCK_STEP_MS = 60_000

const KEY_OF_ANOTHER_REQUEST = Object.freeze({
  kind: 'refused',
  code: 'key-of-another-request',
  reason: 'the idempotency key was used for another request; make a new key for each request',
})
const KEY_AHEAD = Object.freeze({
  kind: 'refused',
  code: 'key-ahead',
  reason: 'the time in the idempotency key is more than 5 minutes ahead of the cluster; set the clock of the client',
})

/** state.proto describes the fields. */
interface KeyRow<Outcome> {
  readonly fingerprint: Uint8Array
  readonly revision: number
  readonly outcome: Outcome
  readonly dueMs: number
}

type KeyUse<Outcome> =
  | { readonly kind: 'new' }
  | { readonly kind: 'known'; readonly outcome: Outcome; readonly revision: number }
  | { readonly kind: 'expired' }
  | typeof KEY_OF_ANOTHER_REQUEST
  | typeof KEY_AHEAD

const expiryRow = createCodec('expiry row', pb.ExpiryRow, z.object({ dueMs: timeMs, key: idempotencyKey }))

const skippedMs = field.int({ min: -(2 ** 52), max: 2 ** 52 })
const queueRow = createCodec(
  'expiry queue',
  pb.ExpiryQueue,
  z
    .object({ head: field.int(), tail: field.int(), headDueMs: timeMs, skippedMs, timeMs })
    .refine(({ head, tail }) => tail >= head, { path: ['tail'], error: 'is below the head' }),
)
type ExpiryQueue = ValueOf<typeof queueRow>

/** Three tables, for one kind of outcome. */
export class IdempotencyKeys<Outcome> {
  readonly keys: Table<KeyRow<Outcome>>
  /** The keys in the order in which they expire, by a running number. */
  readonly expiries: Table<ValueOf<typeof expiryRow>>
  /** Has one row, with an empty key: both ends of `expiries`, and committed time. */
  readonly queue: Table<ExpiryQueue>
  readonly tables: readonly Table<unknown>[]

  /** @param prefix - of the names of the tables. */
  constructor(prefix: string, keyRow: Pick<Table<KeyRow<Outcome>>, 'encode' | 'decode'>) {
    const shared = { encodeLater: true, survivesRollback: true }
    this.keys = { name: `${prefix}idempotency`, ...shared, ...keyRow }
    this.expiries = { name: `${prefix}expiry`, ...shared, ...expiryRow }
    this.queue = { name: `${prefix}expiry-queue`, ...shared, inMemory: true, ...queueRow }
    this.tables = [this.keys, this.expiries, this.queue]
  }

  /**
   * Only commands move committed time and delete keys. So a full table accepts a key when an old one is due, or when
   * time has not advanced.
   *
   * @throws {OverloadedError} when the table has no room for another key.
   */
  checkRoom(context: PrepareContext): void {
    const queue = readQueue(context.all(this.queue).get(''))
    const count = queue.tail - queue.head
    if (count < IDEMPOTENCY_LIMITS.maxKeys || queue.headDueMs <= agingMs(queue)) return
    if (Math.abs(context.timeMs - queue.timeMs) >= CLOCK_STEP_MS) return
    throw new OverloadedError(`${count} idempotency keys are kept and no more fit; repeat later`)
  }

  /** Moves committed time to the time of an entry, and deletes some expired keys. */
  passTime(rows: Rows, entryMs: number): void {
    let queue = readQueue(rows.get(this.queue, ''))
    const passedMs = entryMs - queue.timeMs
    if (passedMs > 0 || passedMs < -CLOCK_STEP_MS) {
      const agedMs = queue.timeMs === 0 ? passedMs : Math.min(Math.max(passedMs, 0), CLOCK_STEP_MS)
      queue = { ...queue, timeMs: entryMs, skippedMs: queue.skippedMs + passedMs - agedMs }
      rows.set(this.queue, '', queue)
    }

    for (let left = IDEMPOTENCY_LIMITS.expiredPerCommand; left > 0; left--) {
      if (queue.head === queue.tail || queue.headDueMs > agingMs(queue)) return
      rows.set(this.keys, this.#readExpiry(rows, queue.head).key, undefined)
      rows.set(this.expiries, expiryKey(queue.head), undefined)
      const head = queue.head + 1
      queue = { ...queue, head, headDueMs: head < queue.tail ? this.#readExpiry(rows, head).dueMs : 0 }
      rows.set(this.queue, '', queue)
    }
  }

  /** Only a request with a new key may be applied. Call `passTime` first. */
  lookUp(rows: Rows, { key, fingerprint }: Idempotency): KeyUse<Outcome> {
    const queue = readQueue(rows.get(this.queue, ''))
    const row = rows.get(this.keys, key)
    if (row !== undefined && agingMs(queue) < row.dueMs) {
      const isSame = bytesEqual(row.fingerprint, fingerprint)
      return isSame ? { kind: 'known', outcome: row.outcome, revision: row.revision } : KEY_OF_ANOTHER_REQUEST
    }

    const keyTimeMs = idempotencyKeyTimeMs(key)
    if (keyTimeMs + IDEMPOTENCY_LIMITS.keptMs <= queue.timeMs) return { kind: 'expired' }
    return keyTimeMs > queue.timeMs + IDEMPOTENCY_LIMITS.maxAheadMs ? KEY_AHEAD : { kind: 'new' }
  }

  /** Remembers the outcome of a request whose key is new. */
  remember(rows: Rows, { key, fingerprint }: Idempotency, revision: number, first: Outcome): void {
    const queue = readQueue(rows.get(this.queue, ''))
    const { head, tail, headDueMs } = queue
    // The key may be ahead of committed time. Its row must outlive it.
    const dueMs = agingMs(queue) + IDEMPOTENCY_LIMITS.keptMs + IDEMPOTENCY_LIMITS.maxAheadMs
    rows.set(this.keys, key, { fingerprint, revision, outcome: first, dueMs })
    rows.set(this.expiries, expiryKey(tail), { dueMs, key })
    rows.set(this.queue, '', { ...queue, tail: tail + 1, headDueMs: head === tail ? dueMs : headDueMs })
  }

  #readExpiry(rows: Rows, number: number): ValueOf<typeof expiryRow> {
    const row = rows.get(this.expiries, expiryKey(number))
    if (row === undefined) throw new CorruptError(`expiry row ${number}: missing, although the queue contains it`)
    return row
  }
}

export function readQueue(row: ExpiryQueue | undefined): ExpiryQueue {
  return row ?? { head: 0, tail: 0, headDueMs: 0, skippedMs: 0, timeMs: 0 }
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
