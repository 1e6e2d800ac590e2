/**
 * Where the jobs and the verified copies of this peer are kept: in the work table, and the latest changes in memory.
 * All questions see both.
 */
import type { Pin, PinCounts, PinProgress, PinStatus } from '@pinset/interface'
import type { KeyValueEnvironment } from '@pinset/storage'
import type { CID } from 'multiformats/cid'

import { cidKey } from '../cid-key.ts'
import { byBytes } from '../rpc/methods.ts'
import { type Attempt, currentStatus, type Job } from './job-queue.ts'
import {
  type CopyChange,
  type CopyRow,
  hasFailed,
  sectionOf,
  sectionsWith,
  statusOfSection,
  type Work,
  WorkTable,
  type Section,
} from './work-table.ts'

/** What the tracker knows about one CID. */
export interface Tracked {
  /** What is left to do. */
  readonly work: Work | undefined
  readonly attempt: Attempt | null
  /** The last complete copy, unless it was damaged or removed since. */
  readonly copy: CopyRow | undefined
}

/** If more changes than this are not on disk yet, the comparison has to wait. */
const MAX_UNWRITTEN = 2_000

/** The statuses of pins that are not complete. */
const UNPINNED = ['pin_queued', 'pinning', 'pin_error'] as const

export class JobStore {
  readonly #inMemory = new Map<string, Job>()
  /** Jobs that have changed since they were written to disk. */
  readonly #unwritten = new Set<Job>()
  readonly #unwrittenCopies = new Map<string, CopyChange>()
  readonly #onParked: (work: Work) => void
  #written = Promise.withResolvers<void>()
  #table: WorkTable | null = null
  #isHalted = false

  /** @param onParked - called when a job has left the memory, and waits on disk. */
  constructor(onParked: (work: Work) => void) {
    this.#onParked = onParked
  }

  async open(environment: KeyValueEnvironment): Promise<void> {
    this.#table = await WorkTable.open(environment)
  }

  async close(): Promise<void> {
    const table = this.#table
    this.#table = null
    await table?.close()
  }

  get isOpen(): boolean {
    return this.#table !== null
  }

  /** @throws before `open` and after `close`. Without the table, a pin whose content is missing would look complete. */
  get table(): WorkTable {
    if (this.#table === null) throw new Error('this peer is starting or stopping, and does not know its pins')
    return this.#table
  }

  // ---- questions ----

  inMemory(key: string): Job | undefined {
    return this.#inMemory.get(key)
  }

  async find(cids: readonly CID[]): Promise<readonly Tracked[]> {
    const keys = cids.map(cidKey)
    // A change may leave the memory for the disk while the rows are read. Then neither has it.
    const before = keys.map((key) => ({ job: this.#inMemory.get(key), change: this.#unwrittenCopies.get(key) }))
    const [rows, copies] = await Promise.all([this.table.get(cids), this.table.copies(cids)])
    return keys.map((key, at) => {
      const job = this.#inMemory.get(key) ?? before[at]?.job
      const change = this.#unwrittenCopies.get(key) ?? before[at]?.change
      const copy = change === undefined ? copies[at] : (change.copy ?? undefined)
      if (job === undefined) return { work: rows[at], attempt: null, copy }
      const work = workLeft(job)
      return { work: work && { ...work, ...inherited(work, rows[at]) }, attempt: job.attempt, copy }
    })
  }

  /** Does less than `find`. */
  async copy(cid: CID): Promise<CopyRow | undefined> {
    const change = this.#unwrittenCopies.get(cidKey(cid))
    return change === undefined ? (await this.table.copies([cid]))[0] : (change.copy ?? undefined)
  }

  /** See `PinTracker.counts`. */
  counts(held: number, remote: number, isAllocatedHere: (pin: Pin) => boolean): PinCounts {
    const counts: { [Status in PinStatus]?: number } = {}
    const faults = { damaged: 0, missing: 0 }
    const add = (section: Section, status: PinStatus, by: number): void => {
      counts[status] = (counts[status] ?? 0) + by
      if (section === 'damaged' || section === 'missing') faults[section] += by
    }
    for (const [section, count] of Object.entries(this.table.counts) as [Section, number][])
      add(section, statusOfSection(section), count)
    const arriving: PinProgress[] = []
    /** Content that was added here, and that only other peers have to hold. */
    let added = 0
    for (const { stored, state, work, attempt, pin } of this.#inMemory.values()) {
      if (stored) add(sectionOf(stored), currentStatus(stored, null), -1)
      if (state !== 'done') add(sectionOf(work), currentStatus(work, attempt), 1)
      if (attempt?.progress !== undefined) arriving.push(attempt.progress)
      if (state !== 'done' && work.wanted === 'pin' && pin && !isAllocatedHere(pin)) added += 1
    }
    const missing = UNPINNED.reduce((sum, status) => sum + (counts[status] ?? 0), -added)
    counts.pinned = Math.max(0, held - missing)
    counts.remote = remote
    const isTotalKnown = arriving.length > 0 && arriving.every(({ totalBytes }) => totalBytes !== undefined)
    return {
      byStatus: Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0)),
      ...Object.fromEntries(Object.entries(faults).filter(([, count]) => count > 0)),
      arrivingBytes: arriving.reduce((sum, { bytes }) => sum + bytes, 0),
      ...(isTotalKnown
        ? { arrivingTotalBytes: arriving.reduce((sum, { totalBytes = 0 }) => sum + totalBytes, 0) }
        : {}),
    }
  }

  /** Bytes that the jobs in memory still have to fetch, as far as their sizes are known. Failed jobs count only while data arrives. */
  get queuedBytes(): number {
    let bytes = 0
    for (const { state, work, attempt, pin } of this.#inMemory.values()) {
      if (state === 'done' || work.wanted !== 'pin' || (hasFailed(work) && attempt?.progress === undefined)) continue
      bytes += Math.max(0, (pin?.bytes ?? 0) - (attempt?.progress?.bytes ?? 0))
    }
    return Math.min(bytes, Number.MAX_SAFE_INTEGER)
  }

  /** Unfinished CIDs with one of these statuses, in order, beginning after `after`. */
  async list(statuses: ReadonlySet<PinStatus>, after: CID | null, limit: number): Promise<readonly CID[]> {
    const { table } = this
    const inMemory = new Map(this.#inMemory)
    const found: CID[] = []
    let last = after
    do {
      const missing = limit - found.length
      const page = await table.page(sectionsWith(statuses), last, missing)
      for (const { cid } of page) if (!inMemory.has(cidKey(cid))) found.push(cid)
      last = page.length < missing ? null : (page.at(-1)?.cid ?? null)
    } while (last !== null && found.length < limit)
    // Jobs in memory that come after the last row belong to the next list. If there are no more rows, all of them belong to this list.
    const from = after === null ? '' : cidKey(after)
    const to = last === null ? null : cidKey(last)
    for (const { key, work, state, attempt } of inMemory.values()) {
      const isInRange = key > from && (to === null || key <= to)
      if (isInRange && state !== 'done' && statuses.has(currentStatus(work, attempt))) found.push(work.cid)
    }
    return found.toSorted(byBytes).slice(0, limit)
  }

  // ---- changes ----

  add(key: string, work: Work, pin: Job['pin'], stored: Job['stored']): Job {
    const job: Job = {
      key,
      work,
      pin,
      state: 'parked',
      queue: 'new',
      attempt: null,
      turns: 0,
      wasInBatch: false,
      stored,
    }
    this.#inMemory.set(key, job)
    return job
  }

  update(job: Job, work: Work): void {
    job.work = work
    this.#unwritten.add(job)
  }

  /** @param copy - null: the peer has no complete copy any more. */
  setCopy(cid: CID, copy: CopyRow | null): void {
    this.#unwrittenCopies.set(cidKey(cid), { cid, copy })
  }

  /** Leaves the job on disk. It is read again when it is due. */
  park(job: Job): void {
    job.state = 'parked'
    this.#forget(job)
  }

  #forget(job: Job): void {
    if ((job.state !== 'parked' && job.state !== 'done') || this.#unwritten.has(job)) return
    this.#inMemory.delete(job.key)
    if (job.state === 'parked') this.#onParked(job.work)
  }

  // ---- disk ----

  get hasUnwritten(): boolean {
    return this.#unwritten.size > 0 || this.#unwrittenCopies.size > 0
  }

  get hasManyUnwritten(): boolean {
    return this.#unwritten.size > MAX_UNWRITTEN
  }

  /** Nothing is written regularly any more, because the tracker stops or its disk has failed. */
  get isHalted(): boolean {
    return this.#isHalted
  }

  halt(): void {
    this.#isHalted = true
    this.#written.resolve()
  }

  /** Resolves when the memory can take more changes. */
  async drained(): Promise<void> {
    while (this.hasManyUnwritten && !this.#isHalted) await this.#written.promise
  }

  /** Resolves when the table has all changes that were made before this call. */
  async flushed(): Promise<void> {
    // The first write may have begun earlier.
    for (const _ of [1, 2]) if (this.hasUnwritten && !this.#isHalted) await this.#written.promise
  }

  /** Writes all changes to disk. @param revision - see `WorkTable.revision`. */
  async write(revision: number): Promise<void> {
    const { table } = this
    if (!this.hasUnwritten && revision === table.revision) return
    const jobs = [...this.#unwritten]
    const unread = jobs.filter(({ stored }) => stored === undefined)
    const rows = await table.get(unread.map(({ work }) => work.cid))
    for (let at = 0; at < unread.length; at++) (unread[at] as Job).stored = rows[at] ?? null
    for (const { work, stored } of jobs) Object.assign(work, inherited(work, stored))
    const changes = jobs.map((job) => ({
      job,
      before: job.stored ?? null,
      after: workLeft(job) ?? null,
      search: job.work.search,
    }))
    const copies = new Map(this.#unwrittenCopies)
    await table.write(changes, revision, [...copies.values()])
    for (const [key, change] of copies) if (this.#unwrittenCopies.get(key) === change) this.#unwrittenCopies.delete(key)
    for (const { job, after, search } of changes) {
      job.stored = after
      // The job may have changed again in the meantime.
      if (after === (workLeft(job) ?? null) && search === job.work.search) this.#unwritten.delete(job)
      this.#forget(job)
    }
    this.#written.resolve()
    this.#written = Promise.withResolvers()
  }
}

function workLeft({ state, work }: Job): Work | undefined {
  return state === 'done' ? undefined : work
}

/** The fields that outlast changes of the pin. */
function inherited({ search, damage }: Work, row: Work | null | undefined): Pick<Work, 'search' | 'damage'> {
  return { search: search ?? row?.search ?? 'unknown', damage: damage ?? row?.damage ?? 'none' }
}
