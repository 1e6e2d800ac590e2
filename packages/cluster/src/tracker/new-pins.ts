/**
 * Keeps the rows of new pins in memory, because most pins succeed at once and never need the table.
 *
 * These rows take the same steps as the rows of the table. They move there when they fail, need an attempt of their
 * own, or their pin changes. A crash loses them, so the stored revision stays before the oldest one.
 */
import type { PeerId, PinRecord } from '@pinset/interface'

import type { Queue, Row, RowChange } from './copy-row.ts'
import type { KeyedWork } from './copy-table.ts'
import { BATCH_ROWS, selectFitting, type Step, type JobContext } from './jobs.ts'

/** The queues whose steps take many pins at once. */
const BATCH_QUEUES = ['new', 'ask', 'batch'] as const
export type BatchQueue = (typeof BATCH_QUEUES)[number]

interface NewPin {
  readonly work: KeyedWork
  readonly record: PinRecord
  readonly holder: PeerId | undefined
  row: Row
  /** Undefined while the pin waits. */
  running: RunningStep | undefined
}

interface RunningStep {
  readonly pins: readonly NewPin[]
  readonly abort: AbortController
}

/** Further new pins begin in the table. */
const MAX_NEW_PINS = 16_384
const MOVED = new Error('the pins continue in the table')

export class NewPins {
  readonly #context: JobContext
  readonly #onChange: () => void
  /** By key, the oldest first. */
  readonly #all = new Map<string, NewPin>()
  readonly #waiting: Record<BatchQueue, Set<NewPin>> = { new: new Set(), ask: new Set(), batch: new Set() }
  /** When the last batch of the queue `new` began, as in `performance.now()`. */
  #lastBatchMs = -Infinity
  /** The queues whose last batch took the newest pins, and left older pins waiting. */
  readonly #overtaken = new Set<BatchQueue>()

  /** @param onChange - called after each step. */
  constructor(context: JobContext, onChange: () => void) {
    this.#context = context
    this.#onChange = onChange
  }

  /**
   * @param holder - see `PinWriteOptions.holder`.
   * @returns false if the memory is full.
   */
  add(work: KeyedWork, record: PinRecord, holder: PeerId | undefined): boolean {
    if (this.#all.size >= MAX_NEW_PINS) return false

    const row = this.#context.table.createRow(record.pin.cid, work)
    const pin = { work, record, holder, row, running: undefined }
    this.#all.set(work.cid, pin)
    this.#waiting.new.add(pin)
    return true
  }

  /**
   * Removes a pin. If its step runs, this step ends, so that it cannot undo a later step.
   *
   * @returns the work that the caller has to begin in the table: for this pin, and for the other pins of its step.
   */
  remove(key: string): readonly KeyedWork[] {
    const pin = this.#all.get(key)
    if (pin === undefined) return []

    pin.running?.abort.abort(MOVED)
    return this.#forget(pin.running?.pins ?? [pin])
  }

  /** Like `remove`, for all pins. */
  removeAll(): readonly KeyedWork[] {
    return [...this.#all.keys()].flatMap((key) => this.remove(key))
  }

  find(key: string): Row | undefined {
    return this.#all.get(key)?.row
  }

  /** In no particular order. */
  get rows(): readonly Row[] {
    return Array.from(this.#all.values(), ({ row }) => row)
  }

  /** The number of pins that have a source, and wait for their batch. */
  get backlog(): number {
    return this.#waiting.batch.size
  }

  /** Each new pin up to this revision is complete, or has moved to the table. */
  get settledRevision(): number {
    const [oldest] = this.#all.values()
    return oldest === undefined ? Infinity : oldest.record.modifiedIndex - 1
  }

  /** Like `CopyTable.waitMs`. In a stream of changes, new pins gather until they fill a batch. */
  waitMs(queue: BatchQueue): number {
    const { size } = this.#waiting[queue]
    if (size === 0) return Infinity
    if (queue !== 'new' || size >= BATCH_ROWS) return 0
    return Math.max(0, this.#lastBatchMs + this.#context.pace.gatherMs() - performance.now())
  }

  /**
   * Like `Jobs.runDue`. If the step throws, its pins begin again in the table.
   *
   * @param maxBytes - see `selectFitting`.
   */
  async runDue(queue: BatchQueue, stopping: AbortSignal, step: Step, maxBytes = Infinity): Promise<void> {
    const running = this.#take(queue, maxBytes)
    if (running.pins.length === 0) return
    const signal = AbortSignal.any([stopping, running.abort.signal])

    try {
      const pins = queue === 'new' ? await this.#leaveToTable(running.pins) : running.pins
      signal.throwIfAborted()

      const jobs = pins.map(({ row, record, holder }) => ({ row, record, holder, pin: record.pin }))
      const changes = jobs.length === 0 ? [] : await step(jobs, signal)
      signal.throwIfAborted()
      this.#finish(pins, changes)
    } catch (err) {
      await this.#context.table.begin(this.#forget(running.pins))
      if (!running.abort.signal.aborted) throw err
    } finally {
      this.#onChange()
    }
  }

  /**
   * Uploads come first. Otherwise the batches take the newest and the oldest pins in turns. So a new pin does not wait
   * for the end of a long list, and an old pin does not wait for the end of a stream.
   */
  #select(queue: BatchQueue, maxBytes: number): readonly NewPin[] {
    const waiting = [...this.#waiting[queue]]
    const takesOldest = this.#overtaken.delete(queue)
    const rank = ({ work }: NewPin): number => Number(work.isUrgent === true)
    const sorted = (takesOldest ? waiting : waiting.toReversed()).toSorted((a, b) => rank(b) - rank(a))

    const selected = new Set(selectFitting(sorted.slice(0, BATCH_ROWS), maxBytes))
    if (!takesOldest && selected.size < waiting.length) this.#overtaken.add(queue)
    // The pins keep their order for the next queue.
    return waiting.filter((pin) => selected.has(pin))
  }

  #take(queue: BatchQueue, maxBytes: number): RunningStep {
    const waiting = this.#waiting[queue]
    const pins = this.#select(queue, maxBytes)
    const running = { pins, abort: new AbortController() }

    for (const pin of pins) {
      waiting.delete(pin)
      pin.running = running
      if (queue === 'batch') pin.row = { ...pin.row, status: 'pinning' }
    }
    if (queue === 'new' && pins.length > 0) this.#lastBatchMs = performance.now()
    return running
  }

  /**
   * Moves a pin to the table if its CID has a row there. The removal of an earlier pin may be running, and only that
   * row keeps the calls to the node in order.
   *
   * @returns the other pins.
   */
  async #leaveToTable(pins: readonly NewPin[]): Promise<readonly NewPin[]> {
    const { table } = this.#context
    const rows = await table.find(pins.map(({ row }) => row.cid))

    void table.begin(this.#forget(pins.filter((_, at) => rows[at] !== undefined)))
    return pins.filter((_, at) => rows[at] === undefined)
  }

  #finish(pins: readonly NewPin[], changes: readonly RowChange[]): void {
    const { jobs, table } = this.#context
    const forTable: Row[] = []

    for (const [at, pin] of pins.entries()) {
      const change = changes[at] as RowChange
      jobs.reportChange(pin.row, change)
      pin.row = { ...pin.row, ...change, status: 'pin_queued' }
      pin.running = undefined

      if (change !== null && isBatchQueue(pin.row.queue) && pin.row.dueMs <= table.nowMs) {
        this.#waiting[pin.row.queue].add(pin)
      } else {
        this.#all.delete(pin.work.cid)
        if (change !== null) forTable.push(pin.row)
      }
    }
    void table.add(forTable)
  }

  /** @returns the work of those pins that were still here. */
  #forget(pins: readonly NewPin[]): readonly KeyedWork[] {
    const present = pins.filter((pin) => this.#all.get(pin.work.cid) === pin)

    for (const pin of present) {
      this.#all.delete(pin.work.cid)
      for (const queue of BATCH_QUEUES) this.#waiting[queue].delete(pin)
    }
    return present.map(({ work, row }) => ({ ...work, search: row.search }))
  }
}

function isBatchQueue(queue: Queue | null): queue is BatchQueue {
  return BATCH_QUEUES.some((each) => each === queue)
}
