/**
 * The table of copies: one row for each CID that this peer still fetches or gives up. Queues, counts and lists are
 * queries. A complete copy keeps its row only if the IPFS node has no index, which is true for a Kubo.
 *
 * A step takes due rows, and gives them back with its results. Meanwhile no other step gets them, so the calls to the
 * IPFS node for one CID keep their order.
 *
 * The table is a cache. If it is lost, the tracker compares the whole pinset with the IPFS node again.
 */
import { CorruptError, type PinMode, type PinStatus } from '@pinset/interface'
import { cidFromBytes } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'

import { splitList } from '../rpc/methods.ts'
import {
  AWAITS_ORIGINS,
  type Damage,
  EMPTY_ROW,
  type FirstQueue,
  IS_SEARCHED,
  type Queue,
  QUEUES,
  RESTING_MS,
  type Row,
  type RowChange,
  type RowFields,
  SCHEMA,
  type Search,
} from './copy-row.ts'
import { SqliteThread, type Statement } from './sqlite-thread.ts'

/** Begins the work for a CID anew, because the pinset and the IPFS node may differ. */
export interface NewWork {
  /** A CID, or its `rowKey`. */
  readonly cid: CID | string
  readonly queue: FirstQueue
  /** The size in the pinset, if it is known. */
  readonly pinBytes?: number | undefined
  /** It runs before all work that is not urgent. */
  readonly isUrgent?: boolean | undefined
  /** By default, these two stay as they are. Damage also ends the complete copy. */
  readonly search?: Search | undefined
  readonly damage?: Damage | undefined
  /** If the CID had no row when its pin changed, it has a complete copy in this mode. */
  readonly completeMode?: PinMode | undefined
}

/** The work for a CID whose key is known. */
export type KeyedWork = NewWork & { readonly cid: string }

/** What the parts of the tracker remember across a restart. It is written together with the rows. */
export interface Notes {
  /** The `PinsetPosition.history` of `revision`. Undefined: the cursor has to search the whole pinset. */
  readonly history?: string | undefined
  /** The pins of the IPFS node matched the rows at this count of their changes. Undefined: a comparison is due. */
  readonly nodePins?: { readonly indexId: string; readonly changes: number } | undefined
  readonly scrub?: ScrubNotes | undefined
}

/** Times are Unix milliseconds. */
export interface ScrubNotes {
  /** When the present or the last pass began. */
  readonly beganMs: number
  /** While a pass runs: its last CID, and the oldest check that it has seen. */
  readonly pass?: { readonly after: string; readonly oldestMs: number } | undefined
  /** The oldest check after the last whole pass. */
  readonly oldestMs?: number | undefined
}

export interface CopyTableInit {
  readonly directory: string
  /** Called whenever `waitMs` may have changed. */
  readonly onChange: () => void
  /** Called with taken rows whose work has begun anew, and their new queues. */
  readonly onInterrupt: (rows: readonly Pick<Row, 'key' | 'queue'>[]) => void
  /** Called once. From then on, the table ignores writes, and may lack the last ones. */
  readonly onFailure: (error: Error) => void
}

/** The number of rows with one status and damage, and the sum of their sizes in the pinset. */
export interface Count {
  readonly status: PinStatus
  readonly damage: Damage
  readonly rows: number
  readonly pinBytes: number
}

type StoredRow = Omit<Row, 'cid'>
type DueTimes = { readonly [Name in Queue | 'ask-again']?: number | null }

const COLUMNS = Object.keys(EMPTY_ROW) as readonly (keyof typeof EMPTY_ROW)[]
const ADDED_COLUMNS = COLUMNS.filter((name) => name !== 'id' && name !== 'status')
const ROW = `json_object('key', lower(hex(cid)), ${COLUMNS.map((name) => `'${name}', ${name}`).join()}) AS json`
/** The rows of a JSON array of keys. */
const OF_KEYS = 'FROM copies WHERE cid IN (SELECT unhex(value) FROM json_each(?1))'
const DUE = 'FROM copies WHERE queue = ?1 AND takenFrom IS NULL AND dueMs <= ?2 ORDER BY dueMs LIMIT ?3'
const SEARCHED = `FROM copies INDEXED BY searched WHERE ${IS_SEARCHED}`
const BY_ORIGINS = `FROM copies INDEXED BY byOrigins WHERE ${AWAITS_ORIGINS}`
/**
 * The parameters: keys, sizes and modes as JSON, the queue, `dueMs`, the time, `search` and `damage`. An empty text
 * keeps the value of the row. Sorted rows take half the time, here and in the later steps.
 */
const BEGIN_WORK = `
  INSERT INTO copies (cid, queue, dueMs, sinceMs, changedMs, pinBytes, mode, search, damage)
  SELECT unhex(value ->> 0), ?2, ?3, ?4, ?4, value ->> 1, value ->> 2, iif(?5 = '', 'unknown', ?5), iif(?6 = '', 'none', ?6)
  FROM json_each(?1) WHERE true
  ON CONFLICT DO UPDATE SET serial = serial + 1, queue = ?2, dueMs = ?3, sinceMs = ?4, changedMs = ?4,
    attempts = 0, error = '', errorCode = NULL, neededBytes = 0, pinBytes = iif(excluded.pinBytes > 0, excluded.pinBytes, pinBytes),
    search = iif(?5 = '' AND ?2 = 'new', search, excluded.search),
    damage = iif(?6 = '', damage, ?6), mode = iif(?6 IN ('', 'none'), mode, NULL)`
const ADD_ROWS = `INSERT OR IGNORE INTO copies (cid, ${ADDED_COLUMNS.join()})
  SELECT unhex(value ->> 0), ${ADDED_COLUMNS.map((_, at) => `value ->> ${at + 1}`).join()} FROM json_each(?)`
const NEXT_DUE = `SELECT json_object(
  ${QUEUES.map((name) => `'${name}', (SELECT min(dueMs) FROM copies WHERE queue = '${name}' AND takenFrom IS NULL)`).join()},
  'ask-again', (SELECT min(askMs) ${SEARCHED})) AS json`
const COUNTS = `SELECT json_object('status', status, 'damage', damage, 'rows', rows, 'pinBytes', pinBytes) AS json
  FROM counts WHERE rows > 0`
const FILE = 'copies.sqlite'
const PAGE_ROWS = 256
/**
 * SQLite keeps each page that a statement changes in memory, to undo it. In a large table, that is 8 KB for each row.
 */
const ROWS_PER_STATEMENT = 2048
/** Urgent work ranks as if it began this much later. */
const URGENT_MS = 2 ** 40

export class CopyTable {
  /** The counts after the last write that has ended. */
  lastCounts: readonly Count[] = []
  /** The table has all changes of the pinset up to this revision. */
  revision = 0
  notes: Notes = {}
  /** See `CopyTableInit.onFailure`. */
  failure: Error | null = null
  /**
   * Work that begins before the next request, by its key. So it shares one write, and no request can miss it. It holds
   * no pins or CIDs, because they are expensive for the garbage collector of JavaScript.
   */
  readonly gathered = new Map<string, KeyedWork>()
  readonly #init: CopyTableInit
  #thread: SqliteThread | null = null
  #dueMs: DueTimes = {}
  #clockOffsetMs = 0

  constructor(init: CopyTableInit) {
    this.#init = init
  }

  /** Creates an empty table if it is missing or damaged. */
  async open(): Promise<void> {
    await mkdir(this.#init.directory, { recursive: true, mode: 0o700 })
    await this.#open().catch(async (error: unknown) => {
      await this.close()
      if (!(this.failure instanceof CorruptError)) throw error
      this.failure = null
      await this.#open()
    })
  }

  /** Deletes a damaged table. */
  async close(): Promise<void> {
    const thread = this.#thread
    this.#thread = null
    await thread?.close()
    if (thread === null || !(this.failure instanceof CorruptError)) return
    for (const suffix of ['-wal', '']) await rm(join(this.#init.directory, FILE + suffix), { force: true })
  }

  // ---- time ----

  /** The clock for `dueMs` and `askMs`. It never jumps back, and stops while the peer does not run. */
  get nowMs(): number {
    return Math.floor(performance.now() + this.#clockOffsetMs)
  }

  /** Shortens every pause by this time. */
  skip(durationMs: number): void {
    this.#clockOffsetMs += durationMs
    this.#init.onChange()
  }

  /** The time until a row of this queue is due. 0: now. Infinity: no row waits. */
  waitMs(queue: Queue | 'ask-again'): number {
    const dueMs = this.failure === null ? this.#dueMs[queue] : null
    return Math.max(0, (dueMs ?? Infinity) - this.nowMs)
  }

  // ---- questions: they throw before `open` and after `close` ----

  /** The counts after all earlier writes. */
  async counts(): Promise<readonly Count[]> {
    return (await this.#database.run<[Count[]]>([COUNTS]))[0]
  }

  /** Whether a row of this queue is due or taken. */
  async hasWork(queue: Queue): Promise<boolean> {
    const lists = await this.#database.run<StoredRow[][]>(
      [`SELECT ${ROW} ${DUE}`, queue, this.nowMs, 1],
      [`SELECT ${ROW} FROM copies WHERE takenFrom NOT NULL AND queue = ? LIMIT 1`, queue],
    )
    return lists.some((rows) => rows.length > 0)
  }

  /** The row of each CID, in order. */
  async find(cids: readonly CID[]): Promise<readonly (Row | undefined)[]> {
    const keys = cids.map(rowKey)
    const rows = await this.#select(OF_KEYS, JSON.stringify(keys))
    const byKey = new Map(rows.map((row) => [row.key, row]))
    return cids.map((cid, at) => {
      const row = byKey.get(keys[at] ?? '')
      return row && Object.assign(row, { cid })
    })
  }

  /** Unfinished rows with one of these statuses, in the order of their CIDs, beginning after `after`. */
  async list(statuses: Iterable<PinStatus>, after: CID | null, limit: number): Promise<readonly Row[]> {
    const sql = `SELECT ${ROW} FROM copies WHERE status <> 'pinned' AND status = ? AND cid > unhex(?) ORDER BY cid LIMIT ?`
    const from = after === null ? '' : rowKey(after)
    const lists = await this.#database.run<StoredRow[][]>(
      ...Array.from(statuses, (status): Statement => [sql, status, from, limit]),
    )
    return lists
      .flat()
      .sort((a, b) => (a.key < b.key ? -1 : 1))
      .slice(0, limit)
      .map(this.#withCid)
  }

  /** All rows in the order of their CIDs. Each page is read when the caller asks for it. */
  async *pages(): AsyncGenerator<readonly Row[]> {
    for (let after: string | undefined = ''; after !== undefined;) {
      const rows: StoredRow[] = await this.#select(
        'FROM copies WHERE cid > unhex(?) ORDER BY cid LIMIT ?',
        after,
        PAGE_ROWS,
      )
      if (rows.length > 0) yield rows.map(this.#withCid)
      after = rows[PAGE_ROWS - 1]?.key
    }
  }

  /** The searched rows without a timer of their own. Each page is read when the caller asks for it. */
  async *resting(): AsyncGenerator<readonly Row[]> {
    const from = `${SEARCHED} AND askMs = ${RESTING_MS} AND id > ? ORDER BY id LIMIT ${PAGE_ROWS}`
    for (let after: number | undefined = 0; after !== undefined;) {
      const rows: StoredRow[] = await this.#select(from, after)
      if (rows.length > 0) yield rows.map(this.#withCid)
      after = rows[PAGE_ROWS - 1]?.id
    }
  }

  /** The lowest `originsId` of a resting row that is higher than `after`. */
  async nextOrigins(after: number): Promise<number | undefined> {
    const [row] = await this.#select(`${BY_ORIGINS} AND originsId > ? ORDER BY originsId LIMIT 1`, after)
    return row?.originsId
  }

  /** The resting rows with these origins and an id below `beforeId`, the newest first. */
  async withOrigins(originsId: number, limit: number, beforeId = Number.MAX_SAFE_INTEGER): Promise<readonly Row[]> {
    const from = `${BY_ORIGINS} AND originsId = ? AND id < ? ORDER BY id DESC LIMIT ?`
    return (await this.#select(from, originsId, beforeId, limit)).map(this.#withCid)
  }

  /** The number of due rows in a queue, up to `limit`. */
  async countDue(queue: Queue, limit: number): Promise<number> {
    return (await this.#select(DUE, queue, this.nowMs, limit)).length
  }

  // ---- writes: they never fail, but call `onFailure` ----

  /**
   * Later work runs before earlier work. Each CID may come only once.
   *
   * @param revision - the new value of `revision`, written together with the rows.
   */
  async begin(works: readonly NewWork[], revision = this.revision): Promise<void> {
    this.#sendGathered()
    if (works.length === 0 && revision === this.revision) return

    const statements: Statement[] = []
    const { nowMs } = this
    const keys = new Set<string>()
    const groups = Map.groupBy(works, ({ queue, isUrgent, search, damage }, at) => {
      return `${queue}${isUrgent}${search}${damage}${at >= works.length - PAGE_ROWS}`
    })
    const lastPage = new Set(works.slice(-PAGE_ROWS))

    for (const group of groups.values()) {
      const first = group[0] as NewWork
      const { queue, search = '', damage = '' } = first
      // The newest pins of a long list must not wait for the others.
      const dueMs = firstDueMs(first, nowMs) - (lastPage.has(first) ? 1 : 0)
      const items = group.map(
        ({ cid, pinBytes = 0, completeMode = null }) =>
          [typeof cid === 'string' ? cid : rowKey(cid), pinBytes, completeMode] as const,
      )
      for (const [key] of items) keys.add(key)

      // In the order of their keys, the parts change different pages.
      items.sort(([a], [b]) => (a < b ? -1 : Number(a > b)))
      for (const part of splitList(items, ROWS_PER_STATEMENT)) {
        statements.push([BEGIN_WORK, JSON.stringify(part), queue, dueMs, Date.now(), search, damage])
      }
    }

    this.revision = revision
    const taken = await this.#write<StoredRow>(...statements, [`SELECT ${ROW} FROM copies WHERE takenFrom NOT NULL`])
    const rows = taken.filter(({ key }) => keys.has(key))
    if (rows.length > 0) this.#init.onInterrupt(rows)
  }

  /** Begins the `gathered` work now. */
  async flush(revision?: number): Promise<void> {
    const works = [...this.gathered.values()]
    this.gathered.clear()
    await this.begin(works, revision)
  }

  /** The row that `begin` would write for a new CID. `add` can write it later. */
  createRow(cid: CID, work: KeyedWork): Row {
    const { cid: key, pinBytes = 0, search = 'unknown' } = work
    const dueMs = firstDueMs(work, this.nowMs)
    const changedMs = Date.now()
    return { ...EMPTY_ROW, cid, key, pinBytes, search, dueMs, changedMs, sinceMs: changedMs }
  }

  /** Writes rows that were only in memory. If a CID has got a row meanwhile, that row stays. */
  async add(rows: readonly Row[]): Promise<void> {
    const values = rows.map((row) => [row.key, ...ADDED_COLUMNS.map((name) => row[name])])
    if (rows.length > 0) await this.#write([ADD_ROWS, JSON.stringify(values)])
  }

  /** Changes some of the `notes`. They are never on disk before the earlier changes of rows. */
  async note(changes: Notes): Promise<void> {
    const before = JSON.stringify(this.notes)
    this.notes = { ...this.notes, ...changes }
    if (JSON.stringify(this.notes) !== before) await this.#write()
  }

  /** Takes the next due rows of a queue. Give each one back with `finish`. */
  async take(queue: Queue, limit: number): Promise<readonly Row[]> {
    if (this.waitMs(queue) > 0) return []
    const sql = `UPDATE copies SET takenFrom = ?1 WHERE id IN (SELECT id ${DUE}) RETURNING ${ROW}`
    return (await this.#write<StoredRow>([sql, queue, this.nowMs, limit])).map(this.#withCid)
  }

  /**
   * Gives taken rows back. A change counts only if its row is still in the same queue, and its work has not begun anew.
   */
  async finish(results: readonly (readonly [Row, RowChange])[]): Promise<void> {
    const release =
      'UPDATE copies SET takenFrom = NULL WHERE id IN (SELECT value FROM json_each(?)) AND takenFrom NOT NULL'
    const ids = JSON.stringify(results.map(([{ id }]) => id))
    await this.#write(...changeStatements(results, ['takenFrom = NULL']), [release, ids])
  }

  /**
   * The searched rows whose members and origins are to be asked again. They are not taken, because an attempt may run.
   */
  async dueAsks(limit: number): Promise<readonly Row[]> {
    return (await this.#select(`${SEARCHED} AND askMs <= ? ORDER BY askMs LIMIT ?`, this.nowMs, limit)).map(
      this.#withCid,
    )
  }

  /** Changes rows that the caller has not taken, on the same conditions as `finish`. */
  async change(results: readonly (readonly [Row, Partial<RowFields>])[]): Promise<void> {
    if (results.length > 0) await this.#write(...changeStatements(results, []))
  }

  get #database(): SqliteThread {
    if (this.#thread === null) throw new Error('this peer is starting or stopping, and does not know its pins')
    this.#sendGathered()
    return this.#thread
  }

  #sendGathered(): void {
    if (this.gathered.size > 0) void this.flush()
  }

  readonly #withCid = (row: StoredRow): Row => {
    try {
      return Object.assign(row, { cid: cidFromBytes(Buffer.from(row.key, 'hex')) })
    } catch {
      throw this.#database.reportDamage(`the key ${row.key} is not a CID`)
    }
  }

  async #open(): Promise<void> {
    let isOpen = false
    const onFailure = (error: Error): void => {
      this.failure = error
      if (isOpen) this.#init.onFailure(error)
    }
    this.#thread = new SqliteThread({ path: join(this.#init.directory, FILE), schema: SCHEMA, onFailure })

    const [[[revision, clockMs, notes]]] = await this.#thread.run<[[[number, number, Notes]]]>([
      'SELECT json_array(revision, clockMs, json(notes)) AS json FROM cursor',
    ])
    this.revision = revision
    this.notes = notes
    this.#clockOffsetMs = clockMs - performance.now()

    await this.#write(['UPDATE copies SET takenFrom = NULL WHERE takenFrom NOT NULL'])
    if (this.failure !== null) throw this.failure
    isOpen = true
  }

  async #select(from: string, ...parameters: readonly (string | number)[]): Promise<StoredRow[]> {
    return (await this.#database.run<[StoredRow[]]>([`SELECT ${ROW} ${from}`, ...parameters]))[0]
  }

  /** @returns the rows of the last statement. */
  async #write<Result>(...statements: readonly Statement[]): Promise<readonly Result[]> {
    if (this.failure !== null || this.#thread === null) return []

    const results = await this.#database
      .run<unknown[][]>(
        ...statements,
        [
          'UPDATE cursor SET revision = ?, clockMs = ?, notes = ?',
          this.revision,
          this.nowMs,
          JSON.stringify(this.notes),
        ],
        [NEXT_DUE],
        [COUNTS],
      )
      .catch(() => null)
    if (results === null) return []

    this.lastCounts = results.at(-1) as Count[]
    this.#dueMs = results.at(-2)?.[0] as DueTimes
    this.#init.onChange()
    return results[statements.length - 1] as Result[]
  }
}

/** The key of a CID in a `Row`. */
export function rowKey({ bytes }: CID): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('hex')
}

/** See `RowFields.dueMs`. */
function firstDueMs({ isUrgent = false }: NewWork, nowMs: number): number {
  return -nowMs - (isUrgent ? URGENT_MS : 0)
}

/**
 * One statement for each set of changed columns.
 *
 * @param more - further assignments.
 */
function changeStatements(results: readonly (readonly [Row, RowChange])[], more: readonly string[]): Statement[] {
  const changed = results.filter(([, change]) => change === null || Object.keys(change).length > 0)
  const groups = Map.groupBy(changed, ([, change]) => change && Object.keys(change).join())
  const isSameWork = `copies.id = value ->> 0 AND serial = value ->> 1 AND queue IS value ->> 2`
  return [...groups].map(([columns, group]) => {
    const json = JSON.stringify(
      group.map(([{ id, serial, queue }, change]) => [id, serial, queue, ...Object.values(change ?? {})]),
    )
    if (columns === null) {
      return [`DELETE FROM copies WHERE id IN (SELECT copies.id FROM json_each(?), copies WHERE ${isSameWork})`, json]
    }
    const assignments = [...columns.split(',').map((name, at) => `${name} = value ->> ${at + 3}`), ...more]
    return [`UPDATE copies SET ${assignments.join()} FROM json_each(?) WHERE ${isSameWork}`, json]
  })
}
