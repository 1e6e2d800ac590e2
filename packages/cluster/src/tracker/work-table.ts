/**
 * The work for the IPFS node, on disk: one row for each CID whose pin on the node may differ from the pinset. A CID without a row is done.
 *
 * The rows are sorted by section, then by CID. So a few failed pins are found at once among a million that wait.
 * One more section has the size and the time of the last check of each complete copy.
 *
 * If the table is lost, the pin tracker compares the whole pinset with the IPFS node again.
 */
import { type CompleteCopy, CorruptError, type PinStatus } from '@pinset/interface'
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
  /** It stays until the job is done. Undefined: as for `search`. */
  damage?: Damage | undefined
}

/** What has happened to a copy that was complete. See `Copy`. */
export type Damage = 'none' | 'damaged' | 'missing'

/** A complete copy. `isDirect`: only its first block counts. */
export interface CopyRow extends CompleteCopy {
  readonly isDirect: boolean
  /** When this peer saw the last change of the pin, in Unix milliseconds. */
  readonly changedMs: number
}

/** Null deletes the row. */
export interface CopyChange {
  readonly cid: CID
  readonly copy: CopyRow | null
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

/** A row. Its key is the number of the section, and the CID. */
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
    search: field.word(pb.Work.Search, 'unknown'),
    damage: field.word(pb.Work.Damage, 'none'),
    neededBytes: field.int(),
  }),
)

const { encode: encodeCopy, decode: decodeCopy } = createCodec(
  'copy',
  pb.CopyRow,
  z.object({ bytes: field.int(), checkedMs: field.int(), isDirect: z.boolean(), changedMs: field.int() }),
)

export function hasFailed({ attempts, error }: Work): boolean {
  return attempts > 0 && error !== ''
}

export function isDamaged({ damage = 'none' }: Work): boolean {
  return damage !== 'none'
}

/** The first byte of the keys in each section. */
const SECTION_NUMBERS = {
  pin_queued: 1,
  pin_error: 2,
  unpin_queued: 3,
  unpin_error: 4,
  damaged: 5,
  missing: 6,
} as const
const COPIES = 16
export type Section = keyof typeof SECTION_NUMBERS
const SECTIONS = Object.keys(SECTION_NUMBERS) as readonly Section[]

export function sectionOf(work: Work): Section {
  const { wanted, damage = 'none' } = work
  if (wanted !== 'pin') return hasFailed(work) ? 'unpin_error' : 'unpin_queued'
  if (damage !== 'none') return damage
  return hasFailed(work) ? 'pin_error' : 'pin_queued'
}

/** The status of a CID while no attempt runs. */
export function statusOfSection(section: Section): PinStatus {
  return section === 'damaged' || section === 'missing' ? 'pin_error' : section
}

export function sectionsWith(statuses: ReadonlySet<PinStatus>): readonly Section[] {
  return SECTIONS.filter((section) => statuses.has(statusOfSection(section)))
}

function keyOf(section: number, { bytes }: CID): Uint8Array {
  const key = Buffer.allocUnsafe(1 + bytes.length)
  key[0] = section
  key.set(bytes, 1)
  return key
}

function rowKey(section: Section, cid: CID): Uint8Array {
  return keyOf(SECTION_NUMBERS[section], cid)
}

/** Stored with the rows, so that opening the table does not read all rows. */
interface Summary {
  readonly revision: number
  /** The number of rows in each section. A missing section means 0. */
  readonly counts: { readonly [Name in Section]?: number }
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
    const store = await openOrReplace(environment, NAME)
    const summary = await store.get(SUMMARY_KEY)
    return new WorkTable(store, summary === undefined ? EMPTY : (JSON.parse(decoder.decode(summary)) as Summary))
  }

  /** The number of rows in each section. */
  get counts(): Summary['counts'] {
    return this.#summary.counts
  }

  /** All changes of the pinset up to this revision are in the table, or done. */
  get revision(): number {
    return this.#summary.revision
  }

  async get(cids: readonly CID[]): Promise<readonly (Work | undefined)[]> {
    const found: (Work | undefined)[] = cids.map(() => undefined)
    const sections = SECTIONS.filter((section) => this.counts[section] !== undefined)
    // One read for all sections, because a row may move meanwhile.
    const values = await this.#store.getMany(sections.flatMap((section) => cids.map((cid) => rowKey(section, cid))))
    for (let number = 0; number < values.length; number++) {
      const value = values[number]
      const at = number % cids.length
      if (value !== undefined) found[at] = { cid: cids[at] as CID, ...decodeWork(value) }
    }
    return found
  }

  async copies(cids: readonly CID[]): Promise<readonly (CopyRow | undefined)[]> {
    const values = await this.#store.getMany(cids.map((cid) => keyOf(COPIES, cid)))
    return values.map((value) => value && decodeCopy(value))
  }

  /** Complete copies, in the order of their CIDs. Fewer than `limit` at the end of the table. */
  async copyPage(after: CID | null, limit: number): Promise<readonly (CopyRow & { readonly cid: CID })[]> {
    return await pageOf(this.#store, COPIES, { after, limit, decode: decodeCopy })
  }

  /** Rows of these sections, in the order of their CIDs. Fewer than `limit` at the end of the table. */
  async page(sections: readonly Section[], after: CID | null, limit: number): Promise<readonly Work[]> {
    const lists: (readonly Work[])[] = []
    // A row may move to another section meanwhile.
    const snapshot = this.#store.snapshot()
    try {
      for (const section of sections)
        lists.push(await pageOf(snapshot, SECTION_NUMBERS[section], { after, limit, decode: decodeWork }))
    } finally {
      await snapshot.close()
    }
    return lists
      .flat()
      .toSorted((a, b) => byBytes(a.cid, b.cid))
      .slice(0, limit)
  }

  /** Writes all changes in one step. They survive the end of the process at once, and a power cut a moment later. */
  async write(changes: readonly WorkChange[], revision: number, copies: readonly CopyChange[] = []): Promise<void> {
    const operations = copies.map(({ cid, copy }): BatchOperation => {
      const key = keyOf(COPIES, cid)
      return copy === null ? { kind: 'delete', key } : { kind: 'put', key, value: encodeCopy(copy) }
    })
    const counts = { ...this.counts }
    for (const { before, after } of changes) {
      const from = before && sectionOf(before)
      const to = after && sectionOf(after)
      if (after && to) {
        operations.push({
          kind: 'put',
          key: rowKey(to, after.cid),
          value: encodeWork({
            ...after,
            search: after.search ?? 'unknown',
            damage: after.damage ?? 'none',
            neededBytes: after.neededBytes ?? 0,
          }),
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

async function pageOf<Row>(
  reader: KeyValueReader,
  section: number,
  {
    after,
    limit,
    decode,
  }: { readonly after: CID | null; readonly limit: number; readonly decode: (value: Uint8Array) => Row },
): Promise<readonly (Row & { readonly cid: CID })[]> {
  const gt = after === null ? Uint8Array.of(section) : keyOf(section, after)
  const rows: (Row & { readonly cid: CID })[] = []
  for await (const chunk of reader.range({ gt, lt: Uint8Array.of(section + 1), limit, chunkEntries: limit })) {
    for (const { key, value } of chunk) rows.push({ cid: CID.decode(key.subarray(1)), ...decode(value) })
  }
  return rows
}

/** Creates an empty database if it is missing or damaged. */
export async function openOrReplace(environment: KeyValueEnvironment, name: string): Promise<KeyValueStore> {
  try {
    return await environment.open(name, { create: false })
  } catch (error) {
    if (!(error instanceof DatabaseMissingError || error instanceof CorruptError)) throw error
    await environment.remove(name)
    return await environment.open(name, { create: true })
  }
}
