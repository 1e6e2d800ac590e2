/**
 * A queue of jobs for the IPFS node, and its running jobs. Each line has its own limit of running jobs, so jobs in one line never delay another line.
 */
import type { Pin, PinProgress, PinStatus } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { hasFailed, type Section, sectionOf, statusOfSection, type Work } from './work-table.ts'

export const LINE_NAMES = ['new', 'arriving', 'silent', 'unpin', 'hand-over'] as const
export type QueueName = (typeof LINE_NAMES)[number]

export interface Attempt {
  readonly abort: AbortController
  /** When the job is preempted, if other jobs wait, as in `performance.now()`. */
  untilMs: number
  readonly done: Promise<void>
  progress: PinProgress | undefined
  /** The latest message of the IPFS node about its search for the content. */
  searched: string
}

/** A CID whose pin on the IPFS node may differ from the pinset. */
export interface Job {
  readonly key: string
  /** The row for the table on disk. */
  work: Work
  /** The pin in the pinset. Null if the CID has to be unpinned at once. Undefined if the pinset has to be read again. */
  pin: Pin | null | undefined
  /** Jobs in the states `parked` and `done` leave the memory after they are written to disk. */
  state: 'waiting' | 'running' | 'parked' | 'done'
  /** The line in which the job waits or runs. */
  queue: QueueName
  attempt: Attempt | null
  /** How often the job was preempted although data arrived. Each turn is longer than the one before, or a huge pin would never be complete. */
  turns: number
  /** A batch could not finish the job, so it needs a call of its own. */
  wasInBatch: boolean
  /** The row in the table. Null: no row. Undefined: not read yet. */
  stored: Work | null | undefined
}

/** The status of unfinished work. A new attempt does not hide the error of the last one. */
export function currentStatus(work: Work, attempt: Attempt | null): PinStatus {
  const status = statusOfSection(sectionOf(work))
  if (attempt === null) return status
  if (status === 'pin_queued') return 'pinning'
  return status === 'unpin_queued' ? 'unpinning' : status
}

/** The line in which this work waits for its next attempt. */
export function queueOf(work: Work): QueueName {
  if (work.wanted !== 'pin') return work.wanted
  return hasFailed(work) ? 'silent' : 'new'
}

/** The sections of the table with the rows that wait for each queue. */
export const SECTIONS_OF_QUEUE: Readonly<Record<QueueName, readonly Section[]>> = {
  new: ['pin_queued', 'damaged', 'missing'],
  arriving: [],
  silent: ['pin_error', 'damaged', 'missing'],
  unpin: ['unpin_queued', 'unpin_error'],
  'hand-over': ['unpin_queued', 'unpin_error'],
}

/** No job waits longer. */
const MAX_WAIT_MS = 3_600_000

/** How long the next attempt has to wait. If the clock was set back since `dueMs` was chosen, it does not wait. */
export function waitMs({ dueMs }: Work): number {
  const leftMs = Math.max(0, dueMs - Date.now())
  return leftMs > MAX_WAIT_MS ? 0 : leftMs
}

export interface QueueInit {
  readonly slots: number
  /** How long a job may run while others wait. */
  readonly sliceMs: number
  /** Limit of waiting jobs in memory. */
  readonly capacity: number
  /** Each job is part of a batch before it gets a slot. */
  readonly hasBatches?: boolean
}

/** The pause after a round is this many times as long as its reading. Time in which the memory was full does not count. */
const ROUND_PAUSE = 10

export class JobQueue {
  readonly running = new Set<Job>()
  readonly #init: QueueInit
  /** The last element is the next job. */
  #waiting: { readonly job: Job; readonly order: number }[] = []
  #readUpTo: CID | null = null
  #storedDueMs = 0
  #readingSinceMs = 0
  /** How long the reading has taken in this round. */
  #readingMs = 0
  #pausedUntilMs = 0

  constructor(init: QueueInit) {
    this.#init = init
  }

  /** How many more jobs fit into memory. */
  get freeCapacity(): number {
    return this.#init.capacity - this.#waiting.length
  }

  /**
   * @param order - the job with the lowest order runs first. Jobs with the same order run in the order of arrival.
   * @returns the job that does not fit into memory any more.
   */
  add(job: Job, order: number): Job | undefined {
    let low = 0
    let high = this.#waiting.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#waiting[middle]?.order ?? 0) > order) low = middle + 1
      else high = middle
    }
    const isFull = this.#waiting.length >= this.#init.capacity
    if (isFull && low === 0) return job
    this.#waiting.splice(low, 0, { job, order })
    return isFull ? this.#waiting.shift()?.job : undefined
  }

  remove(job: Job): void {
    const at = this.#waiting.findIndex((each) => each.job === job)
    if (at >= 0) this.#waiting.splice(at, 1)
  }

  get hasSlot(): boolean {
    return this.running.size < this.#init.slots
  }

  /** The next job, if the line may run one more. */
  take(): Job | undefined {
    if (!this.hasSlot) return undefined
    const at = this.#waiting.findLastIndex(({ job }) => job.wasInBatch || this.#init.hasBatches !== true)
    return at < 0 ? undefined : this.#waiting.splice(at, 1)[0]?.job
  }

  /** The next jobs that were not in a batch yet. They need no slot. */
  takeBatch(limit: number): readonly Job[] {
    const batch = this.#waiting.filter(({ job }) => !job.wasInBatch).slice(-limit)
    const taken = new Set(batch)
    if (taken.size > 0) this.#waiting = this.#waiting.filter((entry) => !taken.has(entry))
    return batch.map(({ job }) => job).toReversed()
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > 0
  }

  /** Removes all waiting jobs from the queue. They need no slot. */
  takeAll(): readonly Job[] {
    return this.#waiting.splice(0).map(({ job }) => job)
  }

  // ---- Jobs of this line that are only on disk. The tracker reads the table in rounds, from the first CID to the last. ----

  /** Call this when a job is left on disk, to be read after this time. */
  storedIsDue(inMs: number): void {
    this.#storedDueMs = Math.min(this.#storedDueMs, performance.now() + inMs)
  }

  /** When to read the next page, as in `performance.now()`. Infinity while memory is more than half full. */
  nextReadMs(): number {
    if (this.freeCapacity < this.#init.capacity / 2) return Infinity
    return this.#readUpTo === null ? Math.max(this.#storedDueMs, this.#pausedUntilMs) : 0
  }

  /** @returns the CID after which the next page begins. */
  beginReading(): CID | null {
    this.#readingSinceMs = performance.now()
    if (this.#readUpTo === null) {
      this.#readingMs = 0
      this.#storedDueMs = Infinity
    }
    return this.#readUpTo
  }

  /** @param last - the last CID of the page. Null at the end of a round. */
  haveRead(last: CID | null): void {
    const nowMs = performance.now()
    this.#readUpTo = last
    this.#readingMs += nowMs - this.#readingSinceMs
    if (last === null) this.#pausedUntilMs = nowMs + this.#readingMs * ROUND_PAUSE
  }

  // ---- running jobs ----

  /** Call this when an attempt of the job begins. */
  begin(job: Job): void {
    this.running.add(job)
    if (job.attempt !== null) job.attempt.untilMs = performance.now() + this.#init.sliceMs * 2 ** job.turns
  }

  /** The next running job that is preempted for a waiting job, and the time for this. */
  nextToLeave(): { readonly job: Job; readonly atMs: number } | undefined {
    let leaving = 0
    let first: Job | undefined
    for (const job of this.running) {
      if (job.attempt?.abort.signal.aborted === true) leaving += 1
      else if ((job.attempt?.untilMs ?? 0) < (first?.attempt?.untilMs ?? Infinity)) first = job
    }
    if (first === undefined || leaving >= this.#waiting.length) return undefined
    return { job: first, atMs: first.attempt?.untilMs ?? 0 }
  }
}
