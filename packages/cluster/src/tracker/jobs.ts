/**
 * The jobs of the pin tracker. There is a job for each CID whose pin on the IPFS node may differ from the pinset.
 *
 * All jobs are on disk, so a restart loses none. The next ones are also in memory, in five queues:
 *
 * - `new`: new pins, the newest first. Content that is already on the node is pinned here at once, in batches.
 * - `arriving`: pins whose data arrives, but takes longer.
 * - `silent`: pins without any data yet, or whose last attempt has failed. The pauses between attempts grow.
 * - `unpin`: pins to remove from the IPFS node.
 * - `hand-over`: pins that other peers hold now. See `hand-over.ts`.
 */
import type { CompleteCopy, Consensus, IpfsCopy, Logger, Pin, PinMode } from '@pinset/interface'
import type { KeyValueEnvironment } from '@pinset/storage'
import type { CID } from 'multiformats/cid'

import { cidKey } from '../cid-key.ts'
import { ChangedPins } from './changed-pins.ts'
import { type Job, JobQueue, LINE_NAMES, type QueueName, queueOf, SECTIONS_OF_QUEUE, waitMs } from './job-queue.ts'
import { JobStore } from './job-store.ts'
import { type Damage, isDamaged, type Search, type Work } from './work-table.ts'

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
  /** Called when this peer has a complete copy of a pin. */
  readonly onCopy: (pin: Pin, copy: CompleteCopy) => void
  /** Called with the key of a job that is done, or whose attempt has failed. */
  readonly onResult: (key: string) => void
  /** Called after every change. */
  readonly onChange: () => void
  readonly signal: AbortSignal
}

const ARRIVING_SLICE_MS = 60_000
const SILENT_SLICE_MS = 20_000
/** The pause after consensus could not show the pinset, for example because too many views are open. */
const READ_AGAIN_MS = 1_000

const PAGE_ROWS = 256

/** If more content is added and not pinned, the oldest is forgotten. */
const MAX_ADDED = 10_000

const CHANGED = new Error('the pinset has changed')

export class Jobs {
  /** Pins whose content arrives, has arrived, or was removed, and pins that have failed. */
  readonly changed = new ChangedPins()
  readonly queues: Readonly<Record<QueueName, JobQueue>>
  readonly store = new JobStore((work) => this.queues[queueOf(work)].storedIsDue(waitMs(work)))
  readonly #consensus: Consensus
  readonly #logger: Logger
  readonly #init: JobsInit
  /** Content that was added here and is not pinned yet, by key. */
  readonly #added = new Set<string>()
  #revision = 0

  constructor({ consensus, logger }: { readonly consensus: Consensus; readonly logger: Logger }, init: JobsInit) {
    this.#consensus = consensus
    this.#logger = logger
    this.#init = init
    const { concurrency: slots, capacity, newSliceMs, signal } = init
    this.queues = {
      new: new JobQueue({ slots, capacity, sliceMs: newSliceMs, hasBatches: true }),
      arriving: new JobQueue({ slots, capacity, sliceMs: ARRIVING_SLICE_MS }),
      silent: new JobQueue({ slots, capacity, sliceMs: SILENT_SLICE_MS }),
      unpin: new JobQueue({ slots, capacity, sliceMs: SILENT_SLICE_MS, hasBatches: true }),
      'hand-over': new JobQueue({ slots: 0, capacity, sliceMs: 0 }),
    }
    signal.addEventListener('abort', () => this.store.halt())
  }

  async open(environment: KeyValueEnvironment): Promise<void> {
    await this.store.open(environment)
    this.#revision = this.writtenRevision
  }

  /** @param mayWrite - false after a failure of the disk. */
  async close(mayWrite: boolean): Promise<void> {
    if (mayWrite && this.store.isOpen) await this.write()
    await this.store.close()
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
    return this.store.table.revision
  }

  // ---- questions ----

  /** Pins whose content was added here, and that are not pinned yet. Perhaps no other peer has this content. */
  get addedPins(): number {
    return [...this.#added].filter((key) => this.store.inMemory(key)?.work.wanted === 'pin').length
  }

  /** Those of the CIDs whose content nobody ever had, as far as this peer can tell. See `Search`. */
  async neverFound(cids: readonly CID[]): Promise<readonly CID[]> {
    const found = await this.store.find(cids)
    const { records } = await this.#consensus.find(cids, { signal: this.#init.signal })
    return cids.filter((_, at) => {
      const work = found[at]?.work
      // A change that the tracker has missed may be an upload.
      if (work === undefined || work.revision < (records[at]?.modifiedIndex ?? 0)) return false
      return work.search === 'not-found'
    })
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
   * @param options.damage - by default, known damage stays.
   */
  change(
    cid: CID,
    wanted: Work['wanted'],
    pin: Pin | null | undefined,
    options: { readonly dueMs?: number; readonly damage?: Damage } = {},
  ): void {
    const key = cidKey(cid)
    const known = this.store.inMemory(key)
    const isDone = known?.state === 'done'
    const search = wanted === 'pin' && !isDone ? known?.work.search : 'unknown'
    const { dueMs = 0, damage = isDone ? 'none' : known?.work.damage } = options
    const work = {
      cid,
      wanted,
      revision: this.revision,
      sinceMs: Date.now(),
      attempts: 0,
      error: '',
      dueMs,
      search,
      damage,
    }
    const job = known ?? this.store.add(key, work, pin, undefined)
    const isArriving = job.work.wanted === wanted && job.attempt?.progress !== undefined
    job.pin = pin
    job.wasInBatch = false
    this.#update(job, work)
    // Only one attempt per CID runs at a time. It continues if its data arrives and is still wanted. Otherwise the next attempt begins after its end,
    // perhaps with other origins.
    if (job.attempt === null) this.queue(job)
    else if (!isArriving) job.attempt.abort.abort(CHANGED)
  }

  /** See `Search`. Does nothing unless the CID has a job in memory that pins it. */
  setSearch(cid: CID, search: Search): void {
    const job = this.store.inMemory(cidKey(cid))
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

  /**
   * Adds jobs for CIDs without a job, or with a job for the opposite. Resolves when the queue can take more.
   *
   * @returns the number of new jobs.
   */
  async addMissing(cids: readonly CID[], wanted: Work['wanted'], dueMs = 0): Promise<number> {
    if (this.store.isHalted) return 0
    const found = await this.store.find(cids)
    const missing = cids.filter((_, at) => {
      const work = found[at]?.work
      return work === undefined || (work.wanted === 'pin') !== (wanted === 'pin')
    })
    // The pinset may have changed since the comparison, so it is read again.
    for (const cid of missing) this.change(cid, wanted, undefined, { dueMs })
    await this.store.drained()
    return missing.length
  }

  /**
   * The IPFS node has no complete copy of these pins. A copy that was complete shows its damage until a job has repaired it.
   *
   * @returns the number of new jobs.
   */
  async lost(losses: readonly { readonly cid: CID; readonly state: 'damaged' | 'missing' }[]): Promise<number> {
    if (this.store.isHalted) return 0
    const found = await this.store.find(losses.map(({ cid }) => cid))
    const news = losses.flatMap(({ cid, state }, at) => {
      const { work, copy } = found[at] ?? {}
      const damage: Damage = state === 'damaged' || copy !== undefined ? state : 'none'
      const isNews = work === undefined || (work.wanted !== 'unpin' && damage !== 'none' && !isDamaged(work))
      return isNews ? { cid, damage } : []
    })
    for (const { cid, damage } of news) {
      this.store.setCopy(cid, null)
      this.change(cid, 'pin', undefined, { damage })
      this.changed.add(cid)
    }
    await this.store.drained()
    return news.length
  }

  /** Records the result of a check that has read the blocks. */
  async verified(cid: CID, mode: PinMode, copy: IpfsCopy): Promise<void> {
    if (copy.state !== 'complete') return void (await this.lost([{ cid, state: copy.state }]))
    if (this.store.isHalted) return
    const [found] = await this.store.find([cid])
    this.#setCopy(cid, mode, copy, found?.copy?.changedMs ?? 0)
    if (found?.work !== undefined && isDamaged(found.work)) this.change(cid, 'pin', undefined, { damage: 'none' })
  }

  /** The job waits for its next attempt. */
  queue(job: Job, name: QueueName = queueOf(job.work)): void {
    this.#init.onChange()
    if (job.state === 'waiting') this.queues[job.queue].remove(job)
    const { attempts, revision, dueMs } = job.work
    if (job.pin === undefined || waitMs(job.work) > 0) return this.store.park(job)
    job.state = 'waiting'
    job.queue = name
    const isByAge = name === 'new' || (name === 'silent' && attempts === 0)
    const left = this.queues[name].add(job, isByAge ? -revision : name === 'silent' ? dueMs : 0)
    if (left !== undefined) this.store.park(left)
  }

  /** The job waits on disk until the next attempt is due. @param error - empty if the attempt has not failed, but came too early. */
  retryLater(job: Job, error: string): void {
    const { retryDelayMs, maxRetryDelayMs } = this.#init
    const nowMs = Date.now()
    const { attempts, sinceMs, cid } = job.work
    this.#init.onResult(job.key)
    if (error !== '' && error !== job.work.error) this.changed.add(cid)
    const delayMs = Math.min(retryDelayMs * 2 ** Math.min(attempts, 30), maxRetryDelayMs) * (0.5 + Math.random() / 2)
    this.#update(job, {
      ...job.work,
      attempts: attempts + 1,
      error,
      // A hand-over accepts only checks after its beginning.
      sinceMs: error === '' || job.work.wanted === 'hand-over' ? sinceMs : nowMs,
      dueMs: nowMs + Math.ceil(delayMs),
    })
    this.store.park(job)
  }

  /** Enough other peers have the content of this pin. */
  handedOver(job: Job): void {
    job.pin = null
    job.wasInBatch = false
    this.#update(job, { ...job.work, wanted: 'unpin', attempts: 0 })
    this.queue(job)
  }

  /** @param copy - missing if the node has no copy of this peer now. */
  done(job: Job, copy?: CompleteCopy): void {
    const { pin, work } = job
    if (work.wanted === 'pin') this.#added.delete(job.key)
    this.#init.onResult(job.key)
    if (pin && copy) this.#setCopy(work.cid, pin.mode, copy, work.sinceMs)
    else this.store.setCopy(work.cid, null)
    if (pin && copy) this.#init.onCopy(pin, copy)
    if (pin && work.wanted === 'pin' && this.wantedOf(pin) !== 'pin')
      return this.change(work.cid, 'hand-over', pin, { damage: 'none' })
    job.state = 'done'
    this.changed.add(work.cid)
    this.#update(job, work)
  }

  #setCopy(cid: CID, mode: PinMode, { bytes, checkedMs }: CompleteCopy, changedMs: number): void {
    this.store.setCopy(cid, { bytes, checkedMs, isDirect: mode === 'direct', changedMs })
    this.#init.onChange()
  }

  #update(job: Job, work: Work): void {
    this.store.update(job, work)
    this.#init.onChange()
  }

  // ---- disk: only one loop calls `write` and `read`, so jobs that it reads are up to date ----

  /** Writes all changes to disk. */
  async write(): Promise<void> {
    await this.store.write(this.#init.isBehind() ? this.writtenRevision : this.revision)
  }

  /** Reads jobs that are due into memory, one page for each queue. @returns when to read again, as in `performance.now()`. */
  async read(): Promise<number> {
    for (const name of LINE_NAMES) if (performance.now() >= this.queues[name].nextReadMs()) await this.#readPage(name)
    return Math.min(...LINE_NAMES.map((name) => this.queues[name].nextReadMs()))
  }

  async #readPage(name: QueueName): Promise<void> {
    const queue = this.queues[name]
    const after = queue.beginReading()
    const page = await this.store.table.page(SECTIONS_OF_QUEUE[name], after, PAGE_ROWS)
    const waiting = page.filter((work) => queueOf(work) === name && !this.store.inMemory(cidKey(work.cid)))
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
      if (this.store.inMemory(key)) continue // changed in the meantime
      const pin = records[at]?.pin
      const wanted = pin === undefined ? 'unpin' : this.wantedOf(pin)
      const job = this.store.add(key, { ...stored, wanted }, pin ?? null, stored)
      if (wanted !== stored.wanted) this.store.update(job, job.work)
      this.queue(job)
    }
  }
}
