/**
 * The idempotency keys that were used, and the outcomes of their requests.
 *
 * The table keeps a used key until the key is too old by its own time. So a used key is never new again, except when committed time goes
 * back. Expired keys are deleted in the order of their first use, a few with each entry. The only clock is committed time, which is the same
 * on every peer.
 */
import { CorruptError } from '@pinset/interface'

import type { Envelope } from '../codec/entry-codec.ts'
import { bytesEqual, idempotencyKeyTimeMs } from '../codec/fields.ts'
import { IDEMPOTENCY_LIMITS } from '../codec/limits.ts'
import type { KeyedOutcome } from '../codec/pin-codec.ts'
import type { ChangingRows } from './changing-rows.ts'
import type { AppliedOperation } from './rows.ts'
import {
  decodeExpiryQueue,
  decodeExpiryRow,
  decodeIdempotencyRow,
  encodeExpiryQueue,
  encodeExpiryRow,
  encodeIdempotencyRow,
  EXPIRY_QUEUE_KEY,
  type ExpiryQueue,
  expiryRowKey,
  idempotencyRowKey,
  passTime,
  REFUSALS,
  refused,
} from './rows.ts'

/** The idempotency key of a request, and the fingerprint of the request. */
type KeyedRequest = Pick<Envelope, 'idempotencyKey' | 'fingerprint'>

/** With `revision` and `repeated` when the same request has finished before. */
type KnownResponse = Pick<AppliedOperation, 'outcome'> & Partial<AppliedOperation>

export class IdempotencyTable {
  readonly #rows: ChangingRows
  #committedTimeMs: number
  #queue: ExpiryQueue | null = null
  #queueChanged = false

  constructor(rows: ChangingRows, committedTimeMs: number) {
    this.#rows = rows
    this.#committedTimeMs = committedTimeMs
  }

  get committedTimeMs(): number {
    return this.#committedTimeMs
  }

  /** How many keys the table contains. */
  get count(): number {
    const { head, tail } = this.#readQueue()
    return tail - head
  }

  /** @param entryMs - the time in an entry. */
  passTime(entryMs: number): void {
    const queue = this.#readQueue()
    const { timeMs, skippedMs } = passTime({ timeMs: this.#committedTimeMs, skippedMs: queue.skippedMs }, entryMs)
    this.#committedTimeMs = timeMs
    if (skippedMs !== queue.skippedMs) this.#setQueue({ ...queue, skippedMs })
  }

  /** The response to a request that must not be applied because of its key. Null: the key is new, or there is none. */
  lookUp({ idempotencyKey: key, fingerprint }: KeyedRequest): KnownResponse | null {
    if (key === null) return null
    const value = this.#rows.get(idempotencyRowKey(key))
    const row = value === undefined ? null : decodeIdempotencyRow(value)
    if (row !== null && this.#nowMs() < row.dueMs) {
      const { outcome, revision } = row
      return bytesEqual(row.fingerprint, fingerprint)
        ? { outcome, revision, repeated: true }
        : { outcome: refused(REFUSALS.keyOfAnotherRequest) }
    }
    const keyTimeMs = idempotencyKeyTimeMs(key)
    if (keyTimeMs + IDEMPOTENCY_LIMITS.keptMs <= this.#committedTimeMs) return { outcome: { kind: 'expired' } }
    const isAhead = keyTimeMs > this.#committedTimeMs + IDEMPOTENCY_LIMITS.maxAheadMs
    return isAhead ? { outcome: refused(REFUSALS.keyAhead) } : null
  }

  /** Remember the outcome of a request whose key is new. */
  add({ idempotencyKey: key, fingerprint }: KeyedRequest, revision: number, outcome: KeyedOutcome): void {
    if (key === null) return
    // The key may be ahead of committed time. Its row must outlive it.
    const dueMs = this.#nowMs() + IDEMPOTENCY_LIMITS.keptMs + IDEMPOTENCY_LIMITS.maxAheadMs
    this.#rows.put(idempotencyRowKey(key), encodeIdempotencyRow({ fingerprint, revision, outcome, dueMs }))
    const queue = this.#readQueue()
    const { head, tail, headDueMs } = queue
    this.#rows.insert(expiryRowKey(tail), encodeExpiryRow({ dueMs, key }))
    this.#setQueue({ ...queue, tail: tail + 1, headDueMs: head === tail ? dueMs : headDueMs })
  }

  /** Delete expired keys, the oldest first. */
  expire(maxRows: number): void {
    const queue = this.#readQueue()
    const nowMs = this.#nowMs()
    const { tail } = queue
    let { head, headDueMs } = queue
    for (let deleted = 0; deleted < maxRows && head < tail && headDueMs <= nowMs; deleted++) {
      this.#rows.delete(idempotencyRowKey(this.#readRow(head).key))
      this.#rows.delete(expiryRowKey(head))
      head += 1
      headDueMs = head < tail ? this.#readRow(head).dueMs : 0
      this.#setQueue({ ...queue, head, headDueMs })
    }
  }

  /** Write the changes of the queue to the state. */
  flush(): void {
    if (this.#queueChanged) this.#rows.put(EXPIRY_QUEUE_KEY, encodeExpiryQueue(this.#readQueue()))
  }

  /** The time that keys age by. */
  #nowMs(): number {
    return this.#committedTimeMs - this.#readQueue().skippedMs
  }

  #readRow(number: number): { readonly dueMs: number; readonly key: Uint8Array } {
    const value = this.#rows.get(expiryRowKey(number))
    if (value === undefined) throw new CorruptError(`expiry row ${number}: missing, although the queue contains it`)
    return decodeExpiryRow(value)
  }

  #readQueue(): ExpiryQueue {
    this.#queue ??= decodeExpiryQueue(this.#rows.get(EXPIRY_QUEUE_KEY))
    return this.#queue
  }

  #setQueue(queue: ExpiryQueue): void {
    this.#queue = queue
    this.#queueChanged = true
  }
}
