/**
 * The work for the IPFS node, on disk: one row for each CID whose pin on the node may differ from the pinset. A CID without a row is done.
 *
 * The rows are sorted by status, then by CID. So a few failed pins are found at once among a million that wait.
 *
 * If the table is lost, the pin tracker compares the whole pinset with the IPFS node again.
 */
import { CorruptError, type PinStatus } from '@pinset/interface'
import { createCodec, field, pb } from '@pinset/protocol'
import {
  type BatchOperation,
  DatabaseMissingError,
  type KeyValueEnvironment,
  type KeyValueReader,
  type KeyValueStore,
} from '@pinset/storage'
import { CID } from 'multiformats/cid'
import * as z from 'zod'

import { byBytes } from '../rpc/methods.ts'

export interface Work {
  readonly cid: CID
  /** `hand-over`: other peers hold the pin now. Unpin it when enough of them have the content. */
  readonly wanted: 'pin' | 'unpin' | 'hand-over'
  /** The revision of the pinset that caused this work. */
  readonly revision: number
  /** When the status last changed, in Unix milliseconds. */
  readonly sinceMs: number
  /** The number of failed attempts. */
  readonly attempts: number
  /** The reason for the last failure. Empty: no failure. */
  readonly error: string
  /** When to try again, in Unix milliseconds. 0: now. */
  readonly dueMs: number
  /** It outlasts changes of the pin, and changes while an attempt runs. Undefined: the row on disk has it, and is not read yet. */
  search?: Search | undefined
  /** The pin did not fit, so it waits for this much free space. Missing or 0: it does not wait. */
  neededBytes?: number
}

/**
 * Whether this peer can tell that nobody ever had the content. Then the removal of a dead peer costs no copy.
 *
 * - `new`: this peer saw the CID being pinned without an upload, and the pin has been allocated to it since then.
 * - `not-found`: it also began to search while all members answered, and its IPFS node was connected to theirs. No data has come.
 * - `unknown`: anything else. Another peer may have the content.
 */
export type Search = 'new' | 'not-found' | 'unknown'

/** A row before and after a change. Null: no row. */
export interface WorkChange {
  readonly before: Work | null
  readonly after: Work | null
}

/** A row. Its key is the number of the status, and the CID. */
const { encode: encodeWork, decode: decodeWork } = createCodec(
  'work',
  pb.Work,
  z.object({
    wanted: field.word(pb.Work.Wanted),
    revision: field.int(),
    sinceMs: field.int(),
    attempts: field.int(),
    error: field.note(4096),
    dueMs: field.int(),
    search: field.word(pb.Work.Search),
    neededBytes: field.int(),
  }),
)

/** The status of a CID while no attempt runs. */
export function statusOf({ wanted, attempts, error }: Work): StoredStatus {
  const hasFailed = attempts > 0 && error !== ''
  if (wanted === 'pin') return hasFailed ? 'pin_error' : 'pin_queued'
  return hasFailed ? 'unpin_error' : 'unpin_queued'
}

/** The statuses that rows can have. These numbers are on disk. */
const STATUS_NUMBERS = { pin_queued: 1, pin_error: 2, unpin_queued: 3, unpin_error: 4 } as const
export type StoredStatus = keyof typeof STATUS_NUMBERS
const STORED_STATUSES = Object.keys(STATUS_NUMBERS) as readonly StoredStatus[]

function rowKey(status: StoredStatus, { bytes }: CID): Uint8Array {
  const key = Buffer.allocUnsafe(1 + bytes.length)
  key[0] = STATUS_NUMBERS[status]
  key.set(bytes, 1)
  return key
}

/** Stored with the rows, so that opening the table does not read all rows. */
interface Summary {
  readonly revision: number
  /** The number of rows with each status. A missing status means 0. */
  readonly counts: { readonly [Status in PinStatus]?: number }
}

const EMPTY: Summary = { revision: 0, counts: {} }
const NAME = 'tracker'
const SUMMARY_KEY = Uint8Array.of(0, 2)
const encoder = new TextEncoder()
const decoder = new TextDecoder()

export class WorkTable {
  readonly #store: KeyValueStore
  #summary: Summary

  private constructor(store: KeyValueStore, summary: Summary) {
    this.#store = store
    this.#summary = summary
  }

  /** Opens the table. Creates an empty table if it is missing or damaged. */
  static async open(environment: KeyValueEnvironment): Promise<WorkTable> {
    const store = await openOrReplace(environment)
    const summary = await store.get(SUMMARY_KEY)
    return new WorkTable(store, summary === undefined ? EMPTY : (JSON.parse(decoder.decode(summary)) as Summary))
  }

  /** The number of rows with each status. */
  get counts(): Summary['counts'] {
    return this.#summary.counts
  }

  /** The statuses that some row has. */
  get #statuses(): readonly StoredStatus[] {
    return STORED_STATUSES.filter((status) => this.counts[status] !== undefined)
  }

  /** All changes of the pinset up to this revision are in the table, or done. */
  get revision(): number {
    return this.#summary.revision
  }

  async get(cids: readonly CID[]): Promise<readonly (Work | undefined)[]> {
    const found: (Work | undefined)[] = cids.map(() => undefined)
    // One read for all statuses, because a row may move meanwhile.
    const values = await this.#store.getMany(this.#statuses.flatMap((status) => cids.map((cid) => rowKey(status, cid))))
    for (let number = 0; number < values.length; number++) {
      const value = values[number]
      const at = number % cids.length
      if (value !== undefined) found[at] = { cid: cids[at] as CID, ...decodeWork(value) }
    }
    return found
  }

  /** Rows with these statuses, in the order of their CIDs. Fewer than `limit` at the end of the table. */
  async page(statuses: Iterable<PinStatus>, after: CID | null, limit: number): Promise<readonly Work[]> {
    const wanted = new Set(statuses)
    const lists: (readonly Work[])[] = []
    // A row may move to another status meanwhile.
    const snapshot = this.#store.snapshot()
    try {
      for (const status of STORED_STATUSES)
        if (wanted.has(status)) lists.push(await pageOf(snapshot, status, after, limit))
    } finally {
      await snapshot.close()
    }
    return lists
      .flat()
      .toSorted((a, b) => byBytes(a.cid, b.cid))
      .slice(0, limit)
  }

  /** Writes all changes in one step. They survive the end of the process at once, and a power cut a moment later. */
  async write(changes: readonly WorkChange[], revision: number): Promise<void> {
    const operations: BatchOperation[] = []
    const counts = { ...this.counts }
    for (const { before, after } of changes) {
      const from = before && statusOf(before)
      const to = after && statusOf(after)
      if (after && to) {
        operations.push({
          kind: 'put',
          key: rowKey(to, after.cid),
          value: encodeWork({ ...after, search: after.search ?? 'unknown', neededBytes: after.neededBytes ?? 0 }),
        })
        counts[to] = (counts[to] ?? 0) + 1
      }
      if (before && from) {
        if (from !== to) operations.push({ kind: 'delete', key: rowKey(from, before.cid) })
        counts[from] = (counts[from] ?? 0) - 1
        if (counts[from] === 0) delete counts[from]
      }
    }
    const summary = { revision, counts }
    operations.push({ kind: 'put', key: SUMMARY_KEY, value: encoder.encode(JSON.stringify(summary)) })
    await this.#store.batch(operations, { sync: false })
    this.#summary = summary
  }

  async close(): Promise<void> {
    await this.#store.close()
  }
}

async function pageOf(
  reader: KeyValueReader,
  status: StoredStatus,
  after: CID | null,
  limit: number,
): Promise<readonly Work[]> {
  const number = STATUS_NUMBERS[status]
  const gt = after === null ? Uint8Array.of(number) : rowKey(status, after)
  const rows: Work[] = []
  for await (const chunk of reader.range({ gt, lt: Uint8Array.of(number + 1), limit, chunkEntries: limit })) {
    for (const { key, value } of chunk) rows.push({ cid: CID.decode(key.subarray(1)), ...decodeWork(value) })
  }
  return rows
}

async function openOrReplace(environment: KeyValueEnvironment): Promise<KeyValueStore> {
  try {
    return await environment.open(NAME, { create: false })
  } catch (error) {
    if (!(error instanceof DatabaseMissingError || error instanceof CorruptError)) throw error
    await environment.remove(NAME)
    return await environment.open(NAME, { create: true })
  }
}
