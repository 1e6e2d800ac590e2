/**
 * The jobs of the pin tracker. There is a job for each CID whose pin on the IPFS node may differ from the pinset.
 *
 * All jobs are on disk, so a restart loses none. The next ones are also in memory, in five queues:
 *
 * - `new`: new pins, the newest first. Content that is already on the node is pinned here at once.
 * - `arriving`: pins whose data arrives, but takes longer.
 * - `silent`: pins without any data yet, or whose last attempt has failed. The pauses between attempts grow.
 * - `unpin`: pins to remove from the IPFS node.
 * - `hand-over`: pins that other peers hold now. See `hand-over.ts`.
 */
import type { Consensus, Logger, Pin, PinCounts, PinProgress, PinStatus } from '@pinset/interface'
import type { KeyValueEnvironment } from '@pinset/storage'
import type { CID } from 'multiformats/cid'

import { cidKey } from '../cid-key.ts'
import { byBytes } from '../rpc/methods.ts'
import { ChangedPins } from './changed-pins.ts'
import {
  type Attempt,
  currentStatus,
  type Job,
  JobQueue,
  LINE_NAMES,
  type QueueName,
  queueOf,
  STATUSES_OF_LINE,
  waitMs,
} from './job-queue.ts'
import { type Search, statusOf, type Work, WorkTable } from './work-table.ts'

export interface JobsInit {
  /** The number of jobs that may run at the same time, for each queue. */
  readonly concurrency: number
  /** The number of jobs that may wait in memory, for each queue. */
  readonly capacity: number
  /** How long a new pin may run while others wait. */
  readonly newSliceMs: number
  /** The pause before the first retry. It doubles up to `maxRetryDelayMs`. */
  readonly retryDelayMs: number
  readonly maxRetryDelayMs: number
  readonly isAllocatedHere: (pin: Pin) => boolean
  /** Whether the tracker has missed changes of the pinset and still searches for them. */
  readonly isBehind: () => boolean
  /** Whether the IPFS node of this peer cannot connect to the running node of another member. */
  readonly hasDisconnections: () => boolean
  /** Called after every change. */
  readonly onChange: () => void
  readonly signal: AbortSignal
}

const ARRIVING_SLICE_MS = 60_000
const SILENT_SLICE_MS = 20_000
/** If more changes than this are not on disk yet, the comparison has to wait. */
const MAX_UNWRITTEN = 2_000
/** The pause after consensus could not show the pinset, for example because too many views are open. */
const READ_AGAIN_MS = 1_000

const PAGE_ROWS = 256

/** The statuses of pins that are not complete. */
const UNPINNED = ['pin_queued', 'pinning', 'pin_error'] as const

/** If more content is added and not pinned, the oldest has only its temporary pin. */
const MAX_ADDED = 10_000

const CHANGED = new Error('the pinset has changed')

export class Jobs {
  /** Pins whose content arrives, has arrived, or was removed, and pins that have failed. */
  readonly changed = new ChangedPins()
  readonly queues: Readonly<Record<QueueName, JobQueue>>
  readonly #consensus: Consensus
  readonly #logger: Logger
  readonly #init: JobsInit
  readonly #inMemory = new Map<string, Job>()
  /** Jobs that have changed since they were written to disk. */
  readonly #unwritten = new Set<Job>()
  #written = Promise.withResolvers<void>()
  /** Content that was added here and is not pinned yet, by key. */
  readonly #added = new Set<string>()
  #table: WorkTable | null = null
  #revision = 0

  constructor({ consensus, logger }: { readonly consensus: Consensus; readonly logger: Logger }, init: JobsInit) {
    this.#consensus = consensus
    this.#logger = logger
    this.#init = init
    const { concurrency: slots, capacity, newSliceMs, signal } = init
    this.queues = {
      new: new JobQueue({ slots, capacity, sliceMs: newSliceMs }),
      arriving: new JobQueue({ slots, capacity, sliceMs: ARRIVING_SLICE_MS }),
      silent: new JobQueue({ slots, capacity, sliceMs: SILENT_SLICE_MS }),
      unpin: new JobQueue({ slots, capacity, sliceMs: SILENT_SLICE_MS }),
      'hand-over': new JobQueue({ slots: 0, capacity, sliceMs: 0 }),
    }
    signal.addEventListener('abort', () => this.#written.resolve())
  }

  async open(environment: KeyValueEnvironment): Promise<void> {
    this.#table = await WorkTable.open(environment)
    this.#revision = this.#table.revision
  }

  /** @param mayWrite - false after a failure of the disk. */
  async close(mayWrite: boolean): Promise<void> {
    const table = this.#table
    this.#table = null
    if (table === null) return
    if (mayWrite) await this.write(table)
    await table.close()
  }

  /** There is a job for each change of the pinset up to this revision, or it is done. */
  get revision(): number {
    return this.#revision
  }

  followed(revision: number): void {
    this.#revision = Math.max(this.#revision, revision)
  }

  /** All changes of the pinset up to this revision are on disk, or done. */
  get writtenRevision(): number {
    return this.#openTable().revision
  }

  /** Without this table, a pin whose content is missing would look complete. */
  #openTable(): WorkTable {
    if (this.#table === null) throw new Error('this peer is starting or stopping, and does not know its pins')
    return this.#table
  }

  // ---- questions ----

  /** What is left to do for each of these CIDs, and the attempt that runs. */
  async find(
    cids: readonly CID[],
  ): Promise<readonly { readonly work: Work | undefined; readonly attempt: Attempt | null }[]> {
    const jobs = cids.map((cid) => this.#inMemory.get(cidKey(cid)))
    const rows = await this.#openTable().get(cids)
    return jobs.map((job, at) =>
      job === undefined ? { work: rows[at], attempt: null } : { work: workLeft(job), attempt: job.attempt },
    )
  }

  /** The CIDs that have no job yet, or a job for the opposite. */
  async withoutJob(cids: readonly CID[], wanted: Work['wanted']): Promise<readonly CID[]> {
    // A job may leave memory for the disk while the rows are read. Then neither has it.
    const before = cids.map((cid) => this.#inMemory.get(cidKey(cid)))
    const rows = await this.#openTable().get(cids)
    return cids.filter((cid, at) => {
      const job = this.#inMemory.get(cidKey(cid)) ?? before[at]
      const work = job === undefined ? rows[at] : workLeft(job)
      return work === undefined || (work.wanted === 'pin') !== (wanted === 'pin')
    })
  }

  /** See `PinTracker.counts`. */
  counts(held: number, remote: number): PinCounts {
    const counts = { ...this.#openTable().counts }
    const arriving: PinProgress[] = []
    /** Content that was added here, and that only other peers have to hold. */
    let added = 0
    const add = (status: PinStatus, by: number): void => void (counts[status] = (counts[status] ?? 0) + by)
    for (const job of this.#inMemory.values()) {
      if (job.stored) add(statusOf(job.stored), -1)
      if (job.state !== 'done') add(currentStatus(job.work, job.attempt), 1)
      if (job.attempt?.progress !== undefined) arriving.push(job.attempt.progress)
      if (job.state !== 'done' && job.work.wanted === 'pin' && job.pin && !this.#init.isAllocatedHere(job.pin))
        added += 1
    }
    const missing = UNPINNED.reduce((sum, status) => sum + (counts[status] ?? 0), -added)
    counts.pinned = Math.max(0, held - missing)
    counts.remote = remote
    const isTotalKnown = arriving.length > 0 && arriving.every(({ totalBytes }) => totalBytes !== undefined)
    return {
      byStatus: Object.fromEntries(Object.entries(counts).filter(([, count]) => count > 0)),
      arrivingBytes: arriving.reduce((sum, { bytes }) => sum + bytes, 0),
      ...(isTotalKnown
        ? { arrivingTotalBytes: arriving.reduce((sum, { totalBytes = 0 }) => sum + totalBytes, 0) }
        : {}),
    }
  }

  /** Pins whose content was added here, and that are not pinned yet. Perhaps no other peer has this content. */
  get addedPins(): number {
    return [...this.#added].filter((key) => this.#inMemory.get(key)?.work.wanted === 'pin').length
  }

  /** Those of the CIDs whose content nobody ever had, as far as this peer can tell. See `Search`. */
  async neverFound(cids: readonly CID[]): Promise<readonly CID[]> {
    const jobs = cids.map((cid) => this.#inMemory.get(cidKey(cid)))
    const rows = await this.#openTable().get(cids)
    const { records } = await this.#consensus.find(cids, { signal: this.#init.signal })
    return cids.filter((_, at) => {
      const work = jobs[at] === undefined ? rows[at] : workLeft(jobs[at])
      // A change that the tracker has missed may be an upload.
      if (work === undefined || work.revision < (records[at]?.modifiedIndex ?? 0)) return false
      return (work.search ?? rows[at]?.search) === 'not-found'
    })
  }

  /** Unfinished CIDs with one of these statuses, in order, beginning after `after`. */
  async list(statuses: ReadonlySet<PinStatus>, after: CID | null, limit: number): Promise<readonly CID[]> {
    const table = this.#openTable()
    const inMemory = new Map(this.#inMemory)
    const found: CID[] = []
    let last = after
    do {
      const missing = limit - found.length
      const page = await table.page(statuses, last, missing)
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

  /** Content that was added here is pinned here first, even if other peers are to hold it. They get it from this peer. */
  wantedOf(pin: Pin): 'pin' | 'hand-over' {
    return this.#init.isAllocatedHere(pin) || this.#added.has(cidKey(pin.cid)) ? 'pin' : 'hand-over'
  }

  added(cid: CID): void {
    this.#added.add(cidKey(cid))
    const [oldest = ''] = this.#added
    if (this.#added.size > MAX_ADDED) this.#added.delete(oldest)
  }

  /**
   * The pinset and the IPFS node may differ for this CID.
   *
   * @param pin - see `Job.pin`.
   */
  change(cid: CID, wanted: Work['wanted'], pin: Pin | null | undefined, dueMs = 0): void {
    const key = cidKey(cid)
    const known = this.#inMemory.get(key)
    const search = wanted === 'pin' && known?.state !== 'done' ? known?.work.search : 'unknown'
    const work = { cid, wanted, revision: this.revision, sinceMs: Date.now(), attempts: 0, error: '', dueMs, search }
    const job = known ?? this.#add(key, work, pin, undefined)
    const isArriving = job.work.wanted === wanted && job.attempt?.progress !== undefined
    job.pin = pin
    this.#update(job, work)
    // Only one attempt per CID runs at a time. It continues if its data arrives and is still wanted. Otherwise the next attempt begins after its end,
    // perhaps with other origins.
    if (job.attempt === null) this.queue(job)
    else if (!isArriving) job.attempt.abort.abort(CHANGED)
  }

  /** See `Search`. Does nothing unless the CID has a job in memory that pins it. */
  setSearch(cid: CID, search: Search): void {
    const job = this.#inMemory.get(cidKey(cid))
    if (job?.work.wanted !== 'pin' || job.work.search === search) return
    job.work.search = search
    this.#update(job, job.work)
  }

  /** An attempt to fetch the content begins. */
  searchBegins({ cid, search }: Work): void {
    if (search === 'unknown') return
    if (this.#init.hasDisconnections()) this.setSearch(cid, 'unknown')
    else if (search === 'new' && this.#consensus.status().members.every(({ reachable }) => reachable))
      this.setSearch(cid, 'not-found')
  }

  /** Adds jobs for CIDs without a job. Resolves when the queue can take more. @returns the number of new jobs. */
  async addMissing(cids: readonly CID[], wanted: Work['wanted'], dueMs = 0): Promise<number> {
    const missing = await this.withoutJob(cids, wanted)
    // The pinset may have changed since the comparison, so it is read again.
    for (const cid of missing) this.change(cid, wanted, undefined, dueMs)
    while (this.hasManyUnwritten && !this.#init.signal.aborted) await this.#written.promise
    return missing.length
  }

  /** The job waits for its next attempt. */
  queue(job: Job, name: QueueName = queueOf(job.work)): void {
    this.#init.onChange()
    if (job.state === 'waiting') this.queues[job.queue].remove(job)
    const { attempts, revision, dueMs } = job.work
    if (job.pin === undefined || waitMs(job.work) > 0) return this.#park(job)
    job.state = 'waiting'
    job.queue = name
    const isByAge = name === 'new' || (name === 'silent' && attempts === 0)
    const left = this.queues[name].add(job, isByAge ? -revision : name === 'silent' ? dueMs : 0)
    if (left !== undefined) this.#park(left)
  }

  /** The job waits on disk until the next attempt is due. @param error - empty if the attempt has not failed, but came too early. */
  retryLater(job: Job, error: string): void {
    const { retryDelayMs, maxRetryDelayMs } = this.#init
    const nowMs = Date.now()
    const { attempts, sinceMs, cid } = job.work
    if (error !== '' && error !== job.work.error) this.changed.add(cid)
    const delayMs = Math.min(retryDelayMs * 2 ** Math.min(attempts, 30), maxRetryDelayMs) * (0.5 + Math.random() / 2)
    this.#update(job, {
      ...job.work,
      attempts: attempts + 1,
      error,
      sinceMs: error === '' ? sinceMs : nowMs,
      dueMs: nowMs + Math.ceil(delayMs),
    })
    this.#park(job)
  }

  /** Enough other peers have the content of this pin. */
  handedOver(job: Job): void {
    job.pin = null
    this.#update(job, { ...job.work, wanted: 'unpin', attempts: 0 })
    this.queue(job)
  }

  done(job: Job): void {
    const { pin, work } = job
    this.#added.delete(job.key)
    if (pin && work.wanted === 'pin' && this.wantedOf(pin) !== 'pin') return this.change(work.cid, 'hand-over', pin)
    job.state = 'done'
    this.changed.add(work.cid)
    this.#update(job, work)
  }

  #add(key: string, work: Work, pin: Job['pin'], stored: Job['stored']): Job {
    const job: Job = { key, work, pin, state: 'parked', queue: 'new', attempt: null, turns: 0, stored }
    this.#inMemory.set(key, job)
    return job
  }

  #update(job: Job, work: Work): void {
    job.work = work
    this.#unwritten.add(job)
    this.#init.onChange()
  }

  /** Leaves the job on disk. It is read again when it is due. */
  #park(job: Job): void {
    job.state = 'parked'
    this.#forget(job)
  }

  #forget(job: Job): void {
    if ((job.state !== 'parked' && job.state !== 'done') || this.#unwritten.has(job)) return
    this.#inMemory.delete(job.key)
    if (job.state === 'parked') this.queues[queueOf(job.work)].storedIsDue(waitMs(job.work))
  }

  // ---- disk: only one loop calls `write` and `read`, so jobs that it reads are up to date ----

  get hasUnwritten(): boolean {
    return this.#unwritten.size > 0
  }

  get hasManyUnwritten(): boolean {
    return this.#unwritten.size > MAX_UNWRITTEN
  }

  /** Writes all changes to disk. */
  async write(table = this.#openTable()): Promise<void> {
    const revision = this.#init.isBehind() ? table.revision : this.revision
    if (!this.hasUnwritten && revision === table.revision) return
    const jobs = [...this.#unwritten]
    const unread = jobs.filter(({ stored }) => stored === undefined)
    const rows = await table.get(unread.map(({ work }) => work.cid))
    for (let at = 0; at < unread.length; at++) (unread[at] as Job).stored = rows[at] ?? null
    for (const { work, stored } of jobs) work.search ??= stored?.search ?? 'unknown'
    const changes = jobs.map((job) => ({
      job,
      before: job.stored ?? null,
      after: workLeft(job) ?? null,
      search: job.work.search,
    }))
    await table.write(changes, revision)
    for (const { job, after, search } of changes) {
      job.stored = after
      // The job may have changed again in the meantime.
      if (after === (workLeft(job) ?? null) && search === job.work.search) this.#unwritten.delete(job)
      this.#forget(job)
    }
    this.#written.resolve()
    this.#written = Promise.withResolvers()
  }

  /** Reads jobs that are due into memory, one page for each queue. @returns when to read again, as in `performance.now()`. */
  async read(): Promise<number> {
    const table = this.#openTable()
    for (const name of LINE_NAMES)
      if (performance.now() >= this.queues[name].nextReadMs()) await this.#readPage(table, name)
    return Math.min(...LINE_NAMES.map((name) => this.queues[name].nextReadMs()))
  }

  async #readPage(table: WorkTable, name: QueueName): Promise<void> {
    const queue = this.queues[name]
    const after = queue.beginReading()
    const page = await table.page(STATUSES_OF_LINE[name], after, PAGE_ROWS)
    const waiting = page.filter((work) => queueOf(work) === name && !this.#inMemory.has(cidKey(work.cid)))
    const due = waiting.filter((work) => waitMs(work) === 0)
    const loaded = due.slice(0, queue.freeCapacity)
    for (const work of waiting) if (!loaded.includes(work)) queue.storedIsDue(waitMs(work))
    try {
      await this.#load(loaded)
    } catch (error) {
      if (this.#init.signal.aborted) return
      this.#logger.debug('Cannot read the pinset; trying again', { err: error })
      queue.storedIsDue(READ_AGAIN_MS)
    }
    const isWhole = loaded.length === due.length
    queue.haveRead(isWhole ? (page.at(-1)?.cid ?? null) : (loaded.at(-1)?.cid ?? after))
  }

  async #load(works: readonly Work[]): Promise<void> {
    if (works.length === 0) return
    const cids = works.map(({ cid }) => cid)
    const { records } = await this.#consensus.find(cids, { signal: this.#init.signal })
    for (const [at, stored] of works.entries()) {
      const key = cidKey(stored.cid)
      if (this.#inMemory.has(key)) continue // changed in the meantime
      const pin = records[at]?.pin
      const wanted = pin === undefined ? 'unpin' : this.wantedOf(pin)
      const job = this.#add(key, { ...stored, wanted }, pin ?? null, stored)
      if (wanted !== stored.wanted) this.#unwritten.add(job)
      this.queue(job)
    }
  }
}

function workLeft({ state, work }: Job): Work | undefined {
  return state === 'done' ? undefined : work
}
