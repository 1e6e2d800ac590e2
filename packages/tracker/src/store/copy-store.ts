/**
 * Keeps the rows, and is the only caller of `next`. Events apply in their order, and before any later read.
 *
 * A step takes due rows, and gives them back with its results. Meanwhile no other step gets them, so the calls to the
 * IPFS node for one CID keep their order.
 *
 * A row for a change of the feed stays in memory while its batches succeed. All other rows are in the table. Invariant:
 * the stored cursor is before each change whose row is only in memory, so the feed repeats it after a crash.
 */
import { NO_REVISION, type PinChange, type PinStatus } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import {
  BATCH_STEPS,
  isArriving,
  type Row,
  sourceOf,
  statusOf,
  type Step,
  stepOf,
  URGENT_MS,
} from '../machine/copy-row.ts'
import { type CopyEvent, next, type Delays } from '../machine/transitions.ts'
import {
  type AbsentQuery,
  CopyTable,
  type Count,
  type KeyedRow,
  type Notes,
  rowKey,
  type StoredCursor,
  type StoredRow,
} from './copy-table.ts'

export interface CopyStoreInit {
  readonly directory: string
  readonly pauses: Delays
  /** Called whenever `waitMs` may have changed. */
  readonly onChange: () => void
  /** Called for each event that has had an effect. */
  readonly onTransition: (cid: CID, before: Row | undefined, after: Row | undefined) => void
  /** Called once. From then on, the store ignores events, and may lack any row. */
  readonly onFailure: (error: Error) => void
}

/** A taken row. */
export interface Task extends KeyedRow {
  /** The newest change of its CID, if the store still has it. */
  readonly change: PinChange | undefined
  /** Set when the result of the step does not count any more. */
  isStale: boolean
  /** Called at that moment, with the new row. */
  onStale: ((row: Row | undefined) => void) | undefined
}

export interface RowEvent {
  readonly cid: CID
  readonly event: CopyEvent
  /** The event counts only if the work has not begun anew since this row was read. */
  readonly readRow?: Row
}

interface Input {
  readonly cid: CID
  readonly key: string
  readonly event: CopyEvent | undefined
  readonly readRow?: Row
  /** The event is the result of this task. */
  readonly task?: Task
  /** The event comes from this change of the feed, which is after this cursor. */
  readonly change?: PinChange
  readonly cursor?: StoredCursor
}

interface MemoryRow extends KeyedRow {
  row: Row
  change: PinChange
  readonly cursor: StoredCursor
}

/** The rows in memory that wait for one step, the oldest first. */
interface Waiting {
  readonly rows: Set<MemoryRow>
  /** A part of `rows`. */
  readonly urgent: Set<MemoryRow>
  /** No row is due earlier. */
  dueMs: number
  /** The last batch took the newest rows, and left older rows waiting. */
  isOvertaken: boolean
}

/** Further rows begin in the table. */
const MAX_MEMORY_ROWS = 16_384
const MAX_PAGE_WAIT_MS = 2_000

export class CopyStore {
  /** The feed has delivered all changes up to here. See `saveCursor`. */
  cursor: StoredCursor = { revision: NO_REVISION }
  readonly #init: CopyStoreInit
  readonly #table: CopyTable
  readonly #inTurn = pLimit(1)
  readonly #inbox: Input[] = []
  /** By key, the oldest first. */
  readonly #memory = new Map<string, MemoryRow>()
  readonly #waiting = new Map<Step, Waiting>(
    BATCH_STEPS.map((step) => [step, { rows: new Set(), urgent: new Set(), dueMs: Infinity, isOvertaken: false }]),
  )
  readonly #tasks = new Map<string, Task>()
  #pageDueMs: number | undefined
  #isOpen = false

  constructor(init: CopyStoreInit) {
    this.#init = init
    this.#table = new CopyTable(init.directory, init.onFailure)
  }

  async open(): Promise<void> {
    await this.#table.open()
    this.cursor = this.notes.cursor ?? this.cursor
    this.#isOpen = true
  }

  /** Writes all rows and the cursor. */
  async close(): Promise<void> {
    await this.forgetChanges()
    await this.saveCursor()
    this.#isOpen = false
    await this.#inTurn(() => this.#table.close())
  }

  /** See `CopyStoreInit.onFailure`. */
  get failure(): Error | null {
    return this.#table.failure
  }

  // ---- events and writes: they never fail, but call `onFailure` ----

  /** Takes a change of the feed. It is pending until the next other call. */
  receive(change: PinChange, event: CopyEvent | undefined): void {
    this.#inbox.push({ cid: change.cid, key: rowKey(change.cid), event, change, cursor: this.cursor })
  }

  /** The number of pending changes. */
  get pending(): number {
    return this.#inbox.length
  }

  /**
   * Call this before each page of missed changes. A page waits briefly for the work on earlier pages, which then needs
   * no write. After a few waits in vain, no page waits, because a slow network must not keep the tracker behind.
   *
   * @returns the time to wait. 0: the page may come now.
   */
  async admitPage(): Promise<number> {
    if (this.#memory.size + this.#inbox.length >= MAX_MEMORY_ROWS / 4) {
      const { counts, nowMs } = this.#table
      this.#pageDueMs ??= nowMs + MAX_PAGE_WAIT_MS
      const hasBacklog = counts.some(({ status, rows }) => status === 'pin_queued' && rows >= MAX_MEMORY_ROWS)
      if (!hasBacklog && nowMs < this.#pageDueMs) return this.#pageDueMs - nowMs
      await this.forgetChanges()
    }

    this.#pageDueMs = undefined
    return 0
  }

  async send(events: readonly RowEvent[]): Promise<void> {
    for (const each of events) this.#inbox.push({ ...each, key: rowKey(each.cid) })
    await this.#write(() => {})
  }

  /** Gives taken rows back, with one result for each. A row without a result stays due. */
  async finish(tasks: readonly Task[], events: readonly (CopyEvent | undefined)[]): Promise<void> {
    if (tasks.length === 0) return

    for (const [at, task] of tasks.entries()) {
      this.#inbox.push({ cid: task.cid, key: task.key, event: events[at], task })
    }
    await this.#write(() => {})
  }

  /** Afterwards, no row depends on the feed: its step reads the pinset, and the stored cursor does not wait for it. */
  async forgetChanges(): Promise<void> {
    await this.#write(async () => {
      const rows = new Map(Array.from(this.#memory, ([key, { row }]) => [key, row]))
      for (const kept of this.#memory.values()) this.#dequeue(kept)
      this.#memory.clear()

      if (rows.size > 0) await this.#table.write(rows)
      this.#init.onChange()
    })
  }

  /** Stores `cursor`, as far as the invariant allows. */
  async saveCursor(): Promise<void> {
    const { cursor } = this
    await this.#write(() => {
      const [oldest] = this.#memory.values()
      void this.#writeNotes({ cursor: oldest?.cursor ?? cursor })
    })
  }

  get notes(): Notes {
    return this.#table.notes
  }

  /** Changes some of the `notes`. They are never on disk before the events whose `send` has resolved. */
  async note(changes: Omit<Notes, 'cursor'>): Promise<void> {
    await this.#writeNotes(changes)
  }

  // ---- time ----

  /** Shortens every pause by this time. */
  skip(durationMs: number): void {
    this.#table.clockOffsetMs += durationMs
    this.#init.onChange()
  }

  /** The time until a row is due for this step. Infinity: no row waits. Pending changes do not count. */
  waitMs(step: Step | 'ask-again'): number {
    if (this.failure !== null) return Infinity

    const waiting = step === 'ask-again' ? undefined : this.#waiting.get(step)
    const dueMs = Math.min(this.#table.dueMs[step] ?? Infinity, waiting?.rows.size ? waiting.dueMs : Infinity)
    return Math.max(0, dueMs - this.#table.nowMs)
  }

  /** The number of new pins that wait for this step, and have not failed. At most `MAX_MEMORY_ROWS`. */
  countNewPins(step: Step): number {
    return [...(this.#waiting.get(step)?.rows ?? [])].filter(isNewPin).length
  }

  /** Like `counts`, but it may lack the newest events. */
  get lastCounts(): readonly Count[] {
    const counts = new Map<PinStatus, { rows: number; pinBytes: number }>()
    for (const { row } of this.#memory.values()) {
      const status = statusOf(row)
      const count = counts.get(status) ?? { rows: 0, pinBytes: 0 }
      count.rows += 1
      count.pinBytes += row.pinBytes
      counts.set(status, count)
    }
    return [
      ...this.#table.counts,
      ...Array.from(counts, ([status, sums]): Count => ({ status, damage: 'none', ...sums })),
    ]
  }

  /** The number of pins with this damage whose status is `pin_error`. */
  countErrors(damage: Row['damage']): number {
    return this.#table.counts.find((each) => each.status === 'pin_error' && each.damage === damage)?.rows ?? 0
  }

  // ---- reads: they throw before `open` and after `close` ----

  /**
   * Takes the next due rows of a step. Give each one back with `finish`.
   *
   * @param maxBytes - for the sizes that the sources have estimated. One row always fits.
   */
  async take(step: Step, limit: number, maxBytes = Infinity): Promise<readonly Task[]> {
    return await this.#read(async () => {
      if (this.waitMs(step) > 0) return []

      const waiting = this.#waiting.get(step)
      const due = await this.#sortDue(step, limit + 1)
      const selected = selectFitting(due.slice(0, limit), maxBytes)
      const written = new Map<string, Row>()
      const tasks = selected.map((each) => this.#createTask(each, written))

      const hasMore = selected.length < due.length
      if (waiting !== undefined) waiting.isOvertaken = !waiting.isOvertaken && hasMore
      if (waiting !== undefined && !hasMore) {
        waiting.dueMs = Infinity
        for (const { row } of waiting.rows) waiting.dueMs = Math.min(waiting.dueMs, row.dueMs)
      }
      if (written.size > 0) await this.#table.write(written)
      return tasks
    })
  }

  /** The row of each CID, in order. */
  async find(cids: readonly CID[]): Promise<readonly (Row | undefined)[]> {
    const keys = cids.map(rowKey)
    return await this.#read(async () => {
      const stored = await this.#table.find(keys.filter((key) => !this.#memory.has(key)))
      return keys.map((key) => this.#memory.get(key)?.row ?? stored.get(key))
    })
  }

  async counts(): Promise<readonly Count[]> {
    return await this.#read(() => this.lastCounts)
  }

  /** The number of due rows for a step, up to `limit`. */
  async countDue(step: Step, limit: number): Promise<number> {
    return await this.#read(async () => Math.min(limit, (await this.#sortDue(step, limit)).length))
  }

  /** The lowest `sinceMs` of the pins that are arriving. Infinity: there is none. */
  async oldestArrivingMs(): Promise<number> {
    return await this.#read(async () => {
      let oldestMs = (await this.#table.findOldestArriving())?.sinceMs ?? Infinity
      for (const { row } of this.#memory.values()) {
        if (isArriving(row)) oldestMs = Math.min(oldestMs, row.sinceMs)
      }
      return oldestMs
    })
  }

  /** Whether a removal is due or running. */
  async hasUnpins(): Promise<boolean> {
    return await this.#read(
      () => this.waitMs('unpin') === 0 || this.lastCounts.some(({ status }) => status === 'unpinning'),
    )
  }

  /** Rows with one of these statuses, in the order of their CIDs, beginning after `after`. */
  async list(statuses: ReadonlySet<PinStatus>, after: CID | null, limit: number): Promise<readonly KeyedRow[]> {
    const afterKey = after === null ? '' : rowKey(after)
    return await this.#read(async () => {
      const stored = await Promise.all(Array.from(statuses, (status) => this.#table.list(status, afterKey, limit)))
      const fresh = [...this.#memory.values()].filter(({ key, row }) => key > afterKey && statuses.has(statusOf(row)))
      return [...stored.flat(), ...fresh].sort((a, b) => (a.key < b.key ? -1 : 1)).slice(0, limit)
    })
  }

  /** The same rows in pages. Each page is read when the caller asks for it. */
  async *pages(statuses: ReadonlySet<PinStatus>, pageRows: number): AsyncGenerator<readonly KeyedRow[]> {
    for (let after: CID | null | undefined = null; after !== undefined;) {
      const page: readonly KeyedRow[] = await this.list(statuses, after, pageRows)
      if (page.length > 0) yield page
      after = page[pageRows - 1]?.cid
    }
  }

  /** Rows that wait for a source. They are not taken, because a search may run. */
  async listAbsent(query: AbsentQuery, limit: number): Promise<readonly StoredRow[]> {
    return await this.#read(() => this.#table.listAbsent(query, limit))
  }

  async #read<Result>(work: () => Result | Promise<Result>): Promise<Result> {
    if (!this.#isOpen) throw new Error('this peer is starting or stopping, and does not know its pins')

    return await this.#inTurn(async () => {
      await this.#applyEvents()
      return await work()
    })
  }

  async #write(work: () => void | Promise<void>): Promise<void> {
    if (this.#isOpen) await this.#read(work)
  }

  async #writeNotes(changes: Notes): Promise<void> {
    const table = this.#table
    const before = JSON.stringify(table.notes)
    table.notes = { ...table.notes, ...changes }
    if (JSON.stringify(table.notes) !== before) await table.write()
  }

  async #applyEvents(): Promise<void> {
    const inputs = this.#inbox.splice(0)
    if (inputs.length === 0) return

    const table = this.#table
    const unknown = inputs.filter(({ key, event, task }) => (event ?? task) !== undefined && !this.#memory.has(key))
    const stored = await table.find(unknown.map(({ key }) => key)).catch(() => undefined)
    if (stored === undefined || this.failure !== null) return this.#memory.clear()

    const timing = { nowMs: table.nowMs, unixMs: Date.now(), jitter: 0, pauses: this.#init.pauses }
    const written = new Map<string, Row | undefined>()
    for (const input of inputs) {
      const { cid, key, event, task } = input
      const before = this.#memory.get(key)?.row ?? (written.has(key) ? written : stored).get(key)
      timing.jitter = Math.random()
      const after = event === undefined || isStale(input, before) ? before : next(before, event, timing)
      if (after !== before) this.#init.onTransition(cid, before, after)

      if (task !== undefined) this.#tasks.delete(key)
      else if (after?.serial !== before?.serial) this.#interrupt(key, after)

      if (after !== undefined) after.isTaken = task === undefined && this.#tasks.has(key)
      const hasChanged = after !== before || (after !== undefined && task !== undefined)
      if (!this.#keepInMemory(input, before, after) && hasChanged) written.set(key, after)
    }

    if (written.size > 0) await table.write(written)
    this.#init.onChange()
  }

  #interrupt(key: string, row: Row | undefined): void {
    const task = this.#tasks.get(key)
    if (task === undefined) return

    task.isStale = true
    task.onStale?.(row)
  }

  /** @returns false if the table has to get this change of the row. */
  #keepInMemory({ cid, key, change, cursor, task }: Input, before: Row | undefined, row: Row | undefined): boolean {
    let kept = this.#memory.get(key)
    if (kept === undefined) {
      const isNew = before === undefined && row !== undefined
      if (!isNew || change === undefined || cursor === undefined || this.#memory.size >= MAX_MEMORY_ROWS) return false
      kept = { cid, key, row, change, cursor }
      this.#memory.set(key, kept)
    } else {
      if (change !== undefined) kept.change = change.isReport ? { ...kept.change, record: change.record } : change
      if (row === before && task === undefined) return true
      this.#dequeue(kept)
    }

    const waiting = row !== undefined && isOnTrack(row) ? this.#waiting.get(stepOf(row)) : undefined
    if (row === undefined || waiting === undefined) {
      this.#memory.delete(key)
      return row === undefined
    }

    kept.row = row
    if (!row.isTaken) {
      waiting.dueMs = Math.min(waiting.rows.size === 0 ? Infinity : waiting.dueMs, row.dueMs)
      waiting.rows.add(kept)
      if (isUrgent(kept)) waiting.urgent.add(kept)
    }
    return true
  }

  /**
   * Urgent rows come first. Otherwise the batches take the newest and the oldest rows in turns. So a new pin does not
   * wait for the end of a long list, and an old pin does not wait for the end of a stream.
   */
  async #sortDue(step: Step, limit: number): Promise<readonly KeyedRow[]> {
    const waiting = this.#waiting.get(step)
    const stored = await this.#table.findDue(step, limit)
    if (waiting === undefined) return stored

    const { nowMs } = this.#table
    const { isOvertaken } = waiting
    const fresh = new Set<MemoryRow>()
    for (const rows of [waiting.urgent, waiting.rows]) {
      for (const kept of isOvertaken ? rows : [...rows].toReversed()) {
        if (fresh.size === limit) break
        if (kept.row.dueMs <= nowMs) fresh.add(kept)
      }
    }

    const due = isOvertaken ? [...stored, ...fresh] : [...fresh, ...stored]
    return [...due.filter(isUrgent), ...due.filter((each) => !isUrgent(each))]
  }

  #dequeue(kept: MemoryRow): void {
    const waiting = this.#waiting.get(stepOf(kept.row))
    waiting?.rows.delete(kept)
    waiting?.urgent.delete(kept)
  }

  #createTask({ cid, key, row }: KeyedRow, written: Map<string, Row>): Task {
    row.isTaken = true
    const kept = this.#memory.get(key)
    if (kept === undefined) written.set(key, row)
    else this.#dequeue(kept)

    const task = { cid, key, row, change: kept?.change, isStale: false, onStale: undefined }
    this.#tasks.set(key, task)
    return task
  }
}

function isStale({ task, readRow }: Input, row: Row | undefined): boolean {
  if (readRow === undefined) return task?.isStale === true
  return readRow.serial !== row?.serial || readRow.changedMs !== row.changedMs
}

/** Whether the row has neither failed nor paused. */
function isOnTrack(row: Row): boolean {
  return row.attempts === 0 && row.damage === 'none' && (row.dueMs < 0 || stepOf(row) === 'report')
}

/** A moved pin has an earlier record, and a missed change has no field for it. */
function isNewPin({ change }: MemoryRow): boolean {
  return 'before' in change && change.before === undefined
}

function isUrgent({ row }: KeyedRow): boolean {
  return row.dueMs < -URGENT_MS
}

function selectFitting(rows: readonly KeyedRow[], maxBytes: number): readonly KeyedRow[] {
  let bytes = 0
  for (const [at, { row }] of rows.entries()) {
    const source = sourceOf(row)
    if (source?.kind === 'batch') bytes += source.bytes
    if (bytes > maxBytes && at > 0) return rows.slice(0, at)
  }
  return rows
}
