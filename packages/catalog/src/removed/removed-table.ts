/**
 * Remembers removed pin requests. The state machine reports each removal, so none can avoid this table.
 *
 * Each owner has a queue with its own limit, so nobody pushes out the entries of another owner. A command that removes
 * a thousand pins writes only a few rows.
 */
import { type Extension, type SizedRequest, sizedRequestCodec } from '@pinset/consensus/internal'
import { INTERNAL_OWNER } from '@pinset/interface'
import { sumBy } from '@pinset/model'
import { createCodec, field, type ValueOf } from '@pinset/protocol'
import type { ApplyContext, Rows } from '@pinset/replica'
import type { TunedTable } from '@pinset/replica/internal'
import * as z from 'zod'

import { pinset as pb } from '../../generated/messages.js'

/** Enough for about 100,000 requests without metadata. */
export const MAX_BYTES_PER_OWNER = 16 << 20
/** A batch ends with the request that reaches this size. */
const BATCH_BYTES = 32 << 10
/** About the size of the key of a row, and of its entry in the database. */
const ROW_BYTES = 64
/** `apply` reads each batch before it deletes it, which blocks the thread. */
const MAX_BATCHES_TO_FORGET = 128

const batchRow = createCodec(
  'removed batch',
  pb.RemovedBatch,
  z.object({ removedMs: field.int(), requests: field.list(field.bytes(), BATCH_BYTES) }),
)
const queueRow = createCodec(
  'removed queue',
  pb.RemovedQueue,
  z.object({ head: field.int(), tail: field.int(), bytes: field.int() }),
)
const forget = createCodec('forget removed', pb.ForgetRemoved, z.object({ owner: field.text(), beforeMs: field.int() }))

export type Batch = ValueOf<typeof batchRow>
type Queue = ValueOf<typeof queueRow>

/** See `batchKey`. */
export const BATCHES: TunedTable<Batch> = { name: 'removed', encodeLater: true, ...batchRow }
/** By owner. An empty queue has no row. */
export const QUEUES: TunedTable<Queue> = { name: 'removed-queue', encodeLater: true, ...queueRow }

export const REMOVED_EXTENSION: Extension<ValueOf<typeof forget>> = {
  name: 'removed',
  tables: [BATCHES, QUEUES],
  codec: forget,

  onRemove(requests, context) {
    for (const [owner, own] of Map.groupBy(requests, (request) => request.owner)) {
      if (owner !== INTERNAL_OWNER) remember(context, owner, own)
    }
  },

  apply({ owner, beforeMs }, { rows }) {
    let queue = readQueue(rows, owner)
    const end = Math.min(queue.tail, queue.head + MAX_BATCHES_TO_FORGET)
    while (queue.head < end && readOldest(rows, owner, queue).removedMs < beforeMs) {
      queue = dropOldest(rows, owner, queue)
    }

    rows.set(QUEUES, owner, queue.head < queue.tail ? queue : undefined)
    return { kind: 'done' }
  },
}

/** Sorts the batches by owner and number. Without a number: the prefix of all batches of this owner. */
export function batchKey(owner: string, number?: number): string {
  return `${owner}\0${number?.toString().padStart(16, '0') ?? ''}`
}

export function keyToBatchNumber(key: string): number {
  return Number(key.slice(key.lastIndexOf('\0') + 1))
}

function remember({ rows, timeMs }: ApplyContext, owner: string, removed: readonly SizedRequest[]): void {
  let queue = readQueue(rows, owner)
  for (const requests of encodeInBatches(removed)) {
    const batch = { removedMs: timeMs, requests }
    rows.set(BATCHES, batchKey(owner, queue.tail), batch)
    queue = { head: queue.head, tail: queue.tail + 1, bytes: queue.bytes + countBytes(batch) }
  }

  while (queue.bytes > MAX_BYTES_PER_OWNER) queue = dropOldest(rows, owner, queue)
  rows.set(QUEUES, owner, queue)
}

function* encodeInBatches(requests: readonly SizedRequest[]): Generator<Uint8Array[]> {
  const batch: Uint8Array[] = []
  let bytes = 0
  for (const request of requests) {
    const encoded = sizedRequestCodec.encode(request)
    batch.push(encoded)
    bytes += encoded.length
    if (bytes < BATCH_BYTES) continue

    yield batch.splice(0)
    bytes = 0
  }

  if (batch.length > 0) yield batch
}

function readQueue(rows: Rows, owner: string): Queue {
  return rows.get(QUEUES, owner) ?? { head: 0, tail: 0, bytes: 0 }
}

/** The queue must not be empty. */
function readOldest(rows: Rows, owner: string, { head }: Queue): Batch {
  return rows.get(BATCHES, batchKey(owner, head)) as Batch
}

function dropOldest(rows: Rows, owner: string, queue: Queue): Queue {
  const bytes = queue.bytes - countBytes(readOldest(rows, owner, queue))
  rows.set(BATCHES, batchKey(owner, queue.head), undefined)
  return { head: queue.head + 1, tail: queue.tail, bytes }
}

function countBytes({ requests }: Batch): number {
  return ROW_BYTES + sumBy(requests, ({ length }) => length)
}
