/**
 * The rows on disk, for `CopyStore`. A row is one JSON value. The other columns only find and count rows.
 *
 * The table is a cache. If it is lost, the tracker compares the whole pinset with the IPFS node again.
 */
import { CorruptError, type PinStatus } from '@pinset/interface'
import { cidFromBytes, splitList } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'

import {
  ATTEMPT_STEPS,
  BATCH_STEPS,
  type Damage,
  NO_COPY,
  NO_TIMER_MS,
  type Row,
  statusOf,
  type Step,
  stepOf,
} from '../machine/copy-row.ts'
import { SqliteThread, type Statement } from './sqlite-thread.ts'

/** What the parts of the tracker remember across a restart. It is written together with the rows. */
export interface Notes {
  readonly cursor?: StoredCursor | undefined
  /** The pins of the IPFS node matched the rows at this count of their changes. Undefined: a comparison is due. */
  readonly nodePins?: { readonly indexId: string; readonly changes: number } | undefined
  /** The node may have pins that a reset of the feed has removed or moved. */
  readonly hasSurplus?: true | undefined
  readonly scrub?: ScrubNotes | undefined
}

/** Each change up to `revision` is finished or has a row. Without a `history`, the state was replaced since then. */
export interface StoredCursor {
  readonly history?: string | undefined
  readonly revision: number
}

/** Times are Unix milliseconds. */
interface ScrubNotes {
  /** When the present or the last pass began. */
  readonly beganMs: number
  /** While a pass runs: its last CID, and the oldest check that it has seen. */
  readonly pass?: { readonly after: string; readonly oldestMs: number } | undefined
  /** The oldest check after the last whole pass. */
  readonly oldestMs?: number | undefined
}

/** The number of rows with one status and damage, and the sum of their sizes in the pinset. */
export interface Count {
  readonly status: PinStatus
  readonly damage: Damage
  readonly rows: number
  readonly pinBytes: number
}

export interface KeyedRow {
  /** See `rowKey`. */
  readonly key: string
  readonly cid: CID
  readonly row: Row
}

/** `id` grows with each new row. */
export type StoredRow = KeyedRow & { readonly id: number }

/** Selects rows that wait for a source. */
export type AbsentQuery =
  /** Their `askMs` has come. */
  | { readonly by: 'due' }
  /** They have no timer of their own. The oldest come first. */
  | { readonly by: 'dormant'; readonly afterId: number }
  /** They are dormant, and have these origins. The newest come first. */
  | { readonly by: 'origins'; readonly originsId: number; readonly beforeId: number }
  /** They are dormant, and have a higher `originsId`. The lowest comes first. */
  | { readonly by: 'next-origins'; readonly originsId: number }

type DueTimes = { readonly [Name in Step | 'ask-again']?: number | null }
type Selected = readonly [id: number, key: string, json: string, checksum: number]

const AWAITS_ORIGINS = `askMs NOT NULL AND askMs = ${NO_TIMER_MS} AND originsId <> 0`
/** As `isArriving`. The steps let the index skip the absent pins. */
const IS_ARRIVING = `(step IS NULL OR step IN ('pin', 'locate', 'batch', 'first-download', 'download'))
  AND fields ->> '$.stage.state' = 'fetching' AND status <> 'pin_error'`
/**
 * Rows are stored in the order of their creation, so a batch changes few pages. A taken row has no `step`, and only a
 * row that waits for a source has an `askMs`.
 */
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS copies (
    id INTEGER PRIMARY KEY AUTOINCREMENT, cid BLOB NOT NULL UNIQUE, step TEXT, dueMs INTEGER, askMs INTEGER,
    originsId INTEGER, status TEXT, damage TEXT, pinBytes REAL, fields TEXT, checksum INTEGER
  );
  CREATE INDEX IF NOT EXISTS due ON copies (step, dueMs);
  CREATE INDEX IF NOT EXISTS absent ON copies (askMs) WHERE askMs NOT NULL;
  CREATE INDEX IF NOT EXISTS byOrigins ON copies (originsId) WHERE ${AWAITS_ORIGINS};
  CREATE INDEX IF NOT EXISTS byStatus ON copies (status, cid);
  CREATE TABLE IF NOT EXISTS counts (
    status TEXT, damage TEXT, rows INTEGER NOT NULL, pinBytes REAL NOT NULL, PRIMARY KEY (status, damage)
  ) WITHOUT ROWID;
  CREATE TRIGGER IF NOT EXISTS inserted AFTER INSERT ON copies BEGIN ${count('new', 1)} END;
  CREATE TRIGGER IF NOT EXISTS deleted AFTER DELETE ON copies BEGIN ${count('old', -1)} END;
  CREATE TRIGGER IF NOT EXISTS updated AFTER UPDATE ON copies
    WHEN old.status <> new.status OR old.damage <> new.damage OR old.pinBytes <> new.pinBytes
    BEGIN ${count('old', -1)} ${count('new', 1)} END;
  CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, clockMs INTEGER NOT NULL, notes TEXT NOT NULL);
  INSERT OR IGNORE INTO notes VALUES (1, 1, '{}')`

const FIELDS = Object.keys(NO_COPY) as readonly (keyof Row)[]
const COLUMNS = ['step', 'dueMs', 'askMs', 'originsId', 'status', 'damage', 'pinBytes', 'fields', 'checksum']
const PUT = `INSERT INTO copies (cid, ${COLUMNS.join()})
  SELECT unhex(value ->> 0), ${COLUMNS.map((_, at) => `value ->> ${at + 1}`).join()} FROM json_each(?) WHERE true
  ON CONFLICT DO UPDATE SET ${COLUMNS.map((name) => `${name} = excluded.${name}`).join()}`
const SELECT = 'SELECT json_array(id, lower(hex(cid)), fields, checksum) AS json FROM copies'
const HAS_KEY = 'WHERE cid IN (SELECT unhex(value) FROM json_each(?))'
const NEXT_DUE = `SELECT json_object(
  ${[...BATCH_STEPS, ...ATTEMPT_STEPS].map((step) => `'${step}', (SELECT min(dueMs) FROM copies WHERE step = '${step}')`).join()},
  'ask-again', (SELECT min(askMs) FROM copies WHERE askMs NOT NULL)) AS json`
const COUNTS = `SELECT json_object('status', status, 'damage', damage, 'rows', rows, 'pinBytes', pinBytes) AS json
  FROM counts WHERE rows > 0`
const FILE = 'copies.sqlite'
/** SQLite keeps each page that a statement changes in memory, to undo it. That is up to 8 KB for each row. */
const ROWS_PER_STATEMENT = 2048

export class CopyTable {
  /** These two are from the last write that has ended. */
  counts: readonly Count[] = []
  dueMs: DueTimes = {}
  /** The next write stores them. */
  notes: Notes = {}
  /** After a failure, the table ignores writes, and may lack the last ones. */
  failure: Error | null = null
  clockOffsetMs = 0
  readonly #directory: string
  readonly #onFailure: (error: Error) => void
  #thread: SqliteThread | undefined

  constructor(directory: string, onFailure: (error: Error) => void) {
    this.#directory = directory
    this.#onFailure = onFailure
  }

  /** Creates an empty table if it is missing or damaged. */
  async open(): Promise<void> {
    await mkdir(this.#directory, { recursive: true, mode: 0o700 })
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
    this.#thread = undefined
    await thread?.close()
    if (thread === undefined || !(this.failure instanceof CorruptError)) return
    for (const suffix of ['-wal', '']) await rm(join(this.#directory, FILE + suffix), { force: true })
  }

  /** The clock for `dueMs` and `askMs`. It never jumps back, and stops while the peer does not run. */
  get nowMs(): number {
    return Math.floor(performance.now() + this.clockOffsetMs)
  }

  async find(keys: readonly string[]): Promise<ReadonlyMap<string, Row>> {
    const found = keys.length === 0 ? [] : await this.#select(HAS_KEY, JSON.stringify(keys))
    return new Map(found.map(({ key, row }) => [key, row]))
  }

  async findDue(step: Step, limit: number): Promise<readonly StoredRow[]> {
    if ((this.dueMs[step] ?? Infinity) > this.nowMs) return []
    return await this.#select('WHERE step = ? AND dueMs <= ? ORDER BY dueMs LIMIT ?', step, this.nowMs, limit)
  }

  async findOldestArriving(): Promise<Row | undefined> {
    const [oldest] = await this.#select(`WHERE ${IS_ARRIVING} ORDER BY fields ->> 'sinceMs' LIMIT 1`)
    return oldest?.row
  }

  /** In the order of their keys. */
  async list(status: PinStatus, afterKey: string, limit: number): Promise<readonly StoredRow[]> {
    if (!this.counts.some((each) => each.status === status)) return []
    return await this.#select('WHERE status = ? AND cid > unhex(?) ORDER BY cid LIMIT ?', status, afterKey, limit)
  }

  async listAbsent(query: AbsentQuery, limit: number): Promise<readonly StoredRow[]> {
    const absent = 'INDEXED BY absent WHERE askMs NOT NULL'
    const byOrigins = `INDEXED BY byOrigins WHERE ${AWAITS_ORIGINS}`
    switch (query.by) {
      case 'due':
        return await this.#select(`${absent} AND askMs <= ? ORDER BY askMs LIMIT ?`, this.nowMs, limit)
      case 'dormant':
        return await this.#select(
          `${absent} AND askMs = ${NO_TIMER_MS} AND id > ? ORDER BY id LIMIT ?`,
          query.afterId,
          limit,
        )
      case 'origins': {
        const filter = `${byOrigins} AND originsId = ? AND id < ? ORDER BY id DESC LIMIT ?`
        return await this.#select(filter, query.originsId, query.beforeId, limit)
      }
      case 'next-origins':
        return await this.#select(`${byOrigins} AND originsId > ? ORDER BY originsId LIMIT ?`, query.originsId, limit)
    }
  }

  /**
   * Writes rows, the notes and the clock together. Never fails, but calls `onFailure`.
   *
   * @param rows - by key. Undefined deletes the row.
   */
  async write(rows: ReadonlyMap<string, Row | undefined> = new Map()): Promise<void> {
    if (this.failure !== null || this.#thread === undefined) return

    const put: unknown[] = []
    const deleted: string[] = []
    for (const [key, row] of rows) {
      if (row === undefined) deleted.push(key)
      else put.push(rowToColumns(key, row))
    }

    const results = await this.#thread
      .run<unknown[][]>(
        ...inStatements(PUT, put),
        ...inStatements(`DELETE FROM copies ${HAS_KEY}`, deleted),
        ['UPDATE notes SET clockMs = ?, notes = ?', this.nowMs, JSON.stringify(this.notes)],
        [NEXT_DUE],
        [COUNTS],
      )
      .catch(() => undefined)
    if (results === undefined) return

    this.counts = results.at(-1) as Count[]
    this.dueMs = results.at(-2)?.[0] as DueTimes
  }

  async #open(): Promise<void> {
    let isOpen = false
    const onFailure = (error: Error): void => {
      this.failure = error
      if (isOpen) this.#onFailure(error)
    }
    this.#thread = new SqliteThread({ path: join(this.#directory, FILE), schema: SCHEMA, onFailure })

    const [[[clockMs, notes]], counts] = await this.#thread.run<[[[number, Notes]], Count[]]>(
      ['SELECT json_array(clockMs, json(notes)) AS json FROM notes'],
      [COUNTS],
    )
    this.notes = notes
    this.counts = counts
    this.clockOffsetMs = clockMs - performance.now()

    const taken = await this.#select('WHERE step IS NULL')
    await this.write(new Map(taken.map(({ key, row }) => [key, { ...row, isTaken: false }])))
    if (this.failure !== null) throw this.failure
    isOpen = true
  }

  async #select(filter: string, ...parameters: readonly (string | number)[]): Promise<readonly StoredRow[]> {
    const thread = this.#thread
    if (thread === undefined) throw new Error('the table of copies is closed')
    if (this.counts.length === 0) return []

    const [found] = await thread.run<[Selected[]]>([`${SELECT} ${filter}`, ...parameters])
    return found.map(([id, key, json, checksum]) => {
      if (crc32(key + json) !== checksum) throw thread.reportDamage(`the row ${key} does not match its checksum`)
      return { id, key, cid: cidFromBytes(Buffer.from(key, 'hex')), row: { ...NO_COPY, ...(JSON.parse(json) as Row) } }
    })
  }
}

/** The bytes of a CID in hex, so keys sort like the CIDs in the table. */
export function rowKey({ bytes }: CID): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('hex')
}

/** The key, and the values of `COLUMNS`. */
function rowToColumns(key: string, row: Row): readonly unknown[] {
  const fields: Record<string, unknown> = {}
  for (const name of FIELDS) {
    if (row[name] !== NO_COPY[name]) fields[name] = row[name]
  }

  const json = JSON.stringify(fields)
  const step = row.isTaken ? null : stepOf(row)
  const askMs = row.stage.state === 'searching' ? row.askMs : null
  return [key, step, row.dueMs, askMs, row.originsId, statusOf(row), row.damage, row.pinBytes, json, crc32(key + json)]
}

function inStatements(sql: string, items: readonly unknown[]): readonly Statement[] {
  return splitList(items, ROWS_PER_STATEMENT).map((part) => [sql, JSON.stringify(part)])
}

function count(row: 'old' | 'new', by: number): string {
  return `INSERT INTO counts VALUES (${row}.status, ${row}.damage, ${by}, ${by} * ${row}.pinBytes)
    ON CONFLICT DO UPDATE SET rows = rows + excluded.rows, pinBytes = pinBytes + excluded.pinBytes;`
}
