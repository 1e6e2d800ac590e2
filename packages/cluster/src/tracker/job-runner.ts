/**
 * Runs jobs on the IPFS node. Each queue has its own slots. A long job is preempted by the next job of its queue and continues later,
 * so slow or missing content never delays other pins.
 *
 * New pins and unpins first go to the node in batches. One batch runs at a time, so the calls for one CID keep their order.
 */
import {
  CHECK_THE_CID,
  type CompleteCopy,
  type IpfsConnector,
  type Logger,
  type Pin,
  type PinProgress,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import type { AdoptedPins } from './adopted-pins.ts'
import { type Job, type JobQueue, LINE_NAMES } from './job-queue.ts'
import type { Jobs } from './jobs.ts'
import { fetchIfItMayFit } from './needed-space.ts'
import type { Fetch, QuotaGuard } from './quota-guard.ts'
import { isDamaged, type Work } from './work-table.ts'

export interface JobRunnerComponents {
  readonly jobs: Jobs
  readonly adopted: AdoptedPins
  readonly ipfs: IpfsConnector
  readonly watch: IpfsWatch
  readonly quotas: QuotaGuard
  readonly logger: Logger
  /** Called when the next batch can begin. */
  readonly onFree: () => void
}

const GIVE_WAY = new Error('others wait for this slot')

/** In one hour, the log names at most so many pins of each kind. */
const MAX_NAMED = 10
const HOUR_MS = 3_600_000
const BATCH_JOBS = 512
/** The pause after a batch that has found no content, while the pinset changes. No peer fetches that many pins in this time. */
const EMPTY_BATCH_MS = { least: 10, perJob: 1 }

export class JobRunner {
  readonly #components: JobRunnerComponents
  #isStopped = false
  #mayUnpin = false
  #batch: { readonly abort: AbortController; readonly done: Promise<void> } | null = null
  /** When the next batch of pins may begin, as in `performance.now()`. */
  #nextPinsMs = 0
  /** The revision of the pinset at the end of the last batch. */
  #batchRevision = 0
  /** How many pins have failed in this hour, and how many a Kubo has kept. */
  #named = { hour: 0, failed: 0, kept: 0 }

  constructor(components: JobRunnerComponents) {
    this.#components = components
  }

  /** Starts jobs in all free slots. @returns when to call this again, as in `performance.now()`. */
  fillSlots({ mayUnpin }: { readonly mayUnpin: boolean }): number {
    const { jobs, watch } = this.#components
    let nextMs = Infinity
    this.#mayUnpin = mayUnpin
    if (watch.store === null) return nextMs
    const mayPin = performance.now() >= this.#nextPinsMs
    if (!mayPin) nextMs = this.#nextPinsMs
    this.#startBatch({ mayPin, mayUnpin })
    for (const name of LINE_NAMES) {
      const queue = jobs.queues[name]
      if (name === 'unpin' && !mayUnpin) continue
      for (;;) {
        for (let job = queue.take(); job !== undefined; job = queue.take()) this.#start(job, queue)
        const next = queue.nextToLeave()
        if (next === undefined) break
        if (next.atMs > performance.now()) {
          nextMs = Math.min(nextMs, next.atMs)
          break
        }
        this.#giveWay(next.job, queue)
      }
    }
    return nextMs
  }

  /** Ends all attempts. */
  async abort(reason: Error): Promise<void> {
    const attempts = Object.values(this.#components.jobs.queues).flatMap(({ running }) =>
      [...running].flatMap(({ attempt }) => attempt ?? []),
    )
    const calls = this.#batch === null ? attempts : [...attempts, this.#batch]
    for (const { abort } of calls) abort.abort(reason)
    await Promise.all(calls.map(({ done }) => done))
  }

  async stop(reason: Error): Promise<void> {
    this.#isStopped = true
    await this.abort(reason)
  }

  #startBatch({ mayPin, mayUnpin }: { readonly mayPin: boolean; readonly mayUnpin: boolean }): void {
    if (this.#batch !== null) return
    const { queues } = this.#components.jobs
    const unpins = mayUnpin ? queues.unpin.takeBatch(BATCH_JOBS) : []
    const pins = mayPin || unpins.length > 0 ? queues.new.takeBatch(BATCH_JOBS) : []
    if (pins.length + unpins.length === 0) return
    const abort = new AbortController()
    this.#batch = { abort, done: this.#runBatch(pins, unpins, abort.signal) }
  }

  /** The pins come first, because they may need blocks of the removed pins. */
  async #runBatch(pins: readonly Job[], unpins: readonly Job[], signal: AbortSignal): Promise<void> {
    const { ipfs, jobs } = this.#components
    const batch = [...pins, ...unpins]
    const works = batch.map(({ work }) => work)
    for (const job of batch) job.state = 'running'
    const wanted = pins.map(({ pin }) => pin as Pin)
    // After an error, each job gets a call of its own, which reports the reason.
    const copies = await this.#pinPresent(wanted, signal).catch(() => [])
    const removed = unpins.flatMap(({ work }, at) => (work === works[pins.length + at] ? work.cid : []))
    const areUnpinned = removed.length > 0 && (await ipfs.unpinMany(removed, { signal }).catch(() => false))
    this.#batch = null
    if (this.#isStopped) return
    if (pins.length > 0 && jobs.revision !== this.#batchRevision && copies.every((copy) => copy === undefined))
      this.#nextPinsMs = performance.now() + Math.max(EMPTY_BATCH_MS.least, pins.length * EMPTY_BATCH_MS.perJob)
    this.#batchRevision = jobs.revision
    for (const [at, job] of batch.entries()) {
      if (job.work !== works[at]) continue // a change of the pinset has queued the job again
      job.wasInBatch = true
      if (at < pins.length ? copies[at] !== undefined : areUnpinned) jobs.done(job, copies[at])
      else jobs.queue(job)
    }
    this.#components.onFree()
  }

  /** Leaves out the pins that need more than a call of the node. */
  async #pinPresent(pins: readonly Pin[], signal: AbortSignal): Promise<readonly (CompleteCopy | undefined)[]> {
    if (pins.length === 0) return []
    const { ipfs, jobs, quotas } = this.#components
    const areLimited = await quotas.areLimited(pins)
    const direct = pins.filter(({ mode }) => mode === 'direct')
    const tracked = direct.length === 0 ? [] : await jobs.store.find(direct.map(({ cid }) => cid))
    const weakened = new Set(direct.filter((_, at) => tracked[at]?.copy?.isDirect === false))
    const plain = pins.filter((pin, at) => areLimited[at] === false && !weakened.has(pin))
    const copies = new Map((await ipfs.pinPresent(plain, { signal })).map((copy, at) => [plain[at], copy]))
    return pins.map((pin) => copies.get(pin))
  }

  /** The job continues in another queue if a slot is free. Otherwise its attempt ends. */
  #giveWay(job: Job, queue: JobQueue): void {
    const { queues } = this.#components.jobs
    const name = job.work.wanted === 'unpin' ? 'unpin' : job.attempt?.progress === undefined ? 'silent' : 'arriving'
    if (name === job.queue || !queues[name].hasSlot) {
      job.attempt?.abort.abort(GIVE_WAY)
      return
    }
    queue.running.delete(job)
    queues[name].begin(job)
    job.queue = name
  }

  #start(job: Job, queue: JobQueue): void {
    const abort = new AbortController()
    const { work } = job
    job.state = 'running'
    // The call begins after this method has ended, so that it finds `job.attempt`.
    const done = Promise.resolve()
      .then(() => this.#callIpfs(job, abort.signal))
      .then(
        (copy) => this.#ended(job, work, null, copy),
        (error: unknown) => this.#ended(job, work, error instanceof Error ? error : new Error(String(error))),
      )
    job.attempt = { abort, done, untilMs: 0, progress: undefined, searched: '' }
    queue.begin(job)
  }

  async #callIpfs({ work, pin, attempt }: Job, signal: AbortSignal): Promise<CompleteCopy | undefined> {
    const { ipfs, jobs, quotas, watch } = this.#components
    try {
      if (!pin) return await this.#unpin(work, signal).then(() => undefined)
      const { cid, mode, name, origins, pinUpdate: oldVersion } = pin
      const onProgress = (progress: PinProgress): void => {
        if (attempt === null) return
        attempt.progress = progress
        // An IPFS node may count the first block before it has come.
        if (progress.bytes > 0 || progress.blocks > 1) jobs.setSearch(cid, 'unknown')
        jobs.changed.add(cid)
      }
      const onSearch = (found: string): void => void (attempt !== null && (attempt.searched = found))
      jobs.searchBegins(work)
      const copy = await jobs.store.copy(cid)
      const verified = copy?.isDirect === (mode === 'direct') ? copy : undefined
      const isWeakened = copy !== undefined && verified === undefined && mode === 'direct'
      if (isWeakened) {
        // The last recursive request was removed. The node would keep its recursive pin, and all blocks.
        if (!this.#mayUnpin) throw new Error('this peer has not caught up with the cluster yet')
        await ipfs.makeDirect(cid, { name, signal })
      }
      const fetch: Fetch = (fetching, onBytes) =>
        ipfs.pin(cid, {
          mode,
          name,
          origins,
          oldVersion,
          verified,
          onSearch,
          signal: fetching,
          onProgress: (progress) => {
            onProgress(progress)
            onBytes(progress.bytes)
          },
        })
      const wasComplete = verified !== undefined || isWeakened || isDamaged(work)
      return await fetchIfItMayFit(this.#components, work, () =>
        wasComplete ? fetch(signal, () => {}) : quotas.fetch(pin, signal, fetch),
      )
    } catch (error) {
      if (!signal.aborted) await watch.check()
      throw error
    }
  }

  async #unpin({ cid }: Work, signal: AbortSignal): Promise<void> {
    const { adopted, ipfs, logger } = this.#components
    const [isAdopted = false] = await adopted.has([cid], { signal })
    const result = await ipfs.unpin(cid, { signal, isAdopted })
    if (isAdopted) await adopted.forget([cid])
    if (result === 'kept' && this.#mayName('kept'))
      logger.warn(`This peer does not need ${cid.toString()} any more, but ${keptByKubo(cid)}`)
  }

  #mayName(kind: 'failed' | 'kept'): boolean {
    const hour = Math.floor(Date.now() / HOUR_MS)
    if (this.#named.hour !== hour) this.#named = { hour, failed: 0, kept: 0 }
    return (this.#named[kind] += 1) <= MAX_NAMED
  }

  #ended(job: Job, work: Work, error: Error | null, copy?: CompleteCopy): void {
    const { jobs, watch } = this.#components
    const { attempt, queue } = job
    jobs.queues[queue].running.delete(job)
    job.attempt = null
    if (this.#isStopped) return
    if (job.work !== work) jobs.queue(job)
    else if (error === null) jobs.done(job, copy)
    // While the IPFS node does not answer, its jobs wait. This is not a failure of the jobs.
    else if (watch.error !== null) jobs.queue(job, queue)
    else if (attempt?.abort.signal.reason !== GIVE_WAY) this.#failed(job, error.message)
    else if (attempt.progress !== undefined) {
      job.turns += 1
      jobs.queue(job, 'arriving')
    } else if (queue === 'new') jobs.queue(job, 'silent')
    else this.#failed(job, work.wanted === 'pin' ? nothingCame(attempt.searched) : 'the IPFS node is busy')
  }

  #failed(job: Job, error: string): void {
    const { jobs, logger } = this.#components
    const { wanted, cid, attempts } = job.work
    if (attempts === 0 && this.#mayName('failed')) {
      logger.warn(`Cannot ${wanted} ${cid.toString()} yet; \`pinset status --filter error\` shows all failures`, {
        error,
      })
    } else logger.debug(`Cannot ${wanted} ${cid.toString()}`, { attempts: attempts + 1, error })
    jobs.retryLater(job, error)
  }
}

export function keptByKubo(cid: CID): string {
  return `Kubo keeps the content for a pin that Pinset did not make; to free the space, run \`ipfs pin rm ${cid.toString()}\` there`
}

export function nothingCame(searched: string): string {
  const why = searched === '' ? 'maybe no IPFS node that can be reached has the content' : searched
  return `no data has come yet; ${why}. ${CHECK_THE_CID}`
}
