/**
 * Gives each request of an owner a unique millisecond, at its creation time or later. Clients of the Pinning Service
 * API paginate by this time. Creation times are not unique, because an import must keep equal dates.
 *
 * A search takes the first free millisecond that it finds. It may skip a millisecond that a removal has freed.
 */
import type { IndexedRequest } from '@pinset/interface'
import { uniqueTimeOf } from '@pinset/model'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { Rows } from '@pinset/replica'
import type { TunedTable } from '@pinset/replica/internal'
import * as z from 'zod'

import { ownerPrefix } from './allocation-table.ts'

const BUCKET_BYTES = 32
/** A row has one bit for each of these milliseconds. */
const BUCKET_MS = 8 * BUCKET_BYTES

const bucketRow = createCodec(
  'unique times row',
  pb.UniqueTimesRow,
  z.object({ taken: field.bytes({ min: BUCKET_BYTES, max: BUCKET_BYTES }), skippedBuckets: field.int() }),
)
type BucketRow = ValueOf<typeof bucketRow>

/** By `ownerPrefix` and the number of the bucket. A bucket without a request has no row. */
export const UNIQUE_TIMES: TunedTable<BucketRow> = { name: 'unique-times', encodeLater: true, ...bucketRow }

const EMPTY_BUCKET: BucketRow = { taken: new Uint8Array(BUCKET_BYTES), skippedBuckets: 0 }

/** A millisecond that no request of this owner has. */
interface FreeTime {
  readonly owner: string
  readonly createdMs: number
  readonly timeMs: number
  /** The key of its bucket. */
  readonly key: string
  /** The buckets in which the search has found no free time. */
  readonly passed: readonly number[]
}

/** Takes and frees times for one command. */
export class UniqueTimes {
  readonly #rows: Rows
  /** The requests of a list often have one date. Then each search continues the search before it. */
  #last: FreeTime | undefined

  constructor(rows: Rows) {
    this.#rows = rows
  }

  /** Finds a free time at `createdMs` or later. It changes nothing. */
  find(owner: string, createdMs: number): FreeTime {
    const last = this.#last?.createdMs === createdMs && this.#last.owner === owner ? this.#last : undefined
    const fromMs = last?.timeMs ?? createdMs
    const passed: number[] = []
    let bucket = Math.floor(fromMs / BUCKET_MS)
    let fromBit = fromMs % BUCKET_MS
    let key = last?.key ?? keyOf(owner, bucket)

    for (;;) {
      const { taken, skippedBuckets } = this.#read(key)
      const bit = findFreeBit(taken, fromBit)
      if (bit !== undefined) return { owner, createdMs, timeMs: bucket * BUCKET_MS + bit, key, passed }

      passed.push(bucket)
      bucket += 1 + skippedBuckets
      fromBit = 0
      key = keyOf(owner, bucket)
    }
  }

  /** Records the time. The passed buckets then point to its bucket (path compression), so searches stay short. */
  take(time: FreeTime): void {
    const { owner, timeMs, key, passed } = time
    const { taken, skippedBuckets } = this.#read(key)
    this.#rows.set(UNIQUE_TIMES, key, { taken: withFlippedBit(taken, timeMs % BUCKET_MS), skippedBuckets })
    this.#last = time

    // The last passed bucket leads to this bucket already.
    for (const earlier of passed.slice(0, -1)) {
      const earlierKey = keyOf(owner, earlier)
      const skipped = Math.floor(timeMs / BUCKET_MS) - earlier - 1
      this.#rows.set(UNIQUE_TIMES, earlierKey, { taken: this.#read(earlierKey).taken, skippedBuckets: skipped })
    }
  }

  /** Frees the time of a removed request. */
  release(request: IndexedRequest): void {
    const timeMs = uniqueTimeOf(request)
    const key = keyOf(request.owner, Math.floor(timeMs / BUCKET_MS))
    const row = this.#read(key)
    // A backup of a build before the first release has requests without this table.
    if (!hasBit(row.taken, timeMs % BUCKET_MS)) return

    const taken = withFlippedBit(row.taken, timeMs % BUCKET_MS)
    this.#rows.set(UNIQUE_TIMES, key, taken.some(Boolean) ? { taken, skippedBuckets: 0 } : undefined)
  }

  #read(key: string): BucketRow {
    return this.#rows.get(UNIQUE_TIMES, key) ?? EMPTY_BUCKET
  }
}

function keyOf(owner: string, bucket: number): string {
  return ownerPrefix(owner) + bucket
}

function findFreeBit(taken: Uint8Array, fromBit: number): number | undefined {
  for (let bit = fromBit; bit < BUCKET_MS; bit += 1) {
    if (!hasBit(taken, bit)) return bit
  }
  return undefined
}

function hasBit(bits: Uint8Array, bit: number): boolean {
  return ((bits[bit >>> 3] as number) & (1 << (bit & 7))) !== 0
}

function withFlippedBit(bits: Uint8Array, bit: number): Uint8Array {
  const copy = new Uint8Array(bits)
  copy[bit >>> 3] = (copy[bit >>> 3] as number) ^ (1 << (bit & 7))
  return copy
}
