/**
 * The downloads of many small pins from members. A pin that fails gets an attempt of its own, which reports the reason.
 *
 * A batch is limited by its bytes. This limit follows the speed of the network, so a batch usually takes a few seconds,
 * and at most nine checks of its progress. Only a batch below the lowest limit goes on while anything arrives.
 */
import type { AppliedBatch, ApplyOptions, CompleteCopy, PinToMake } from '@pinset/interface'
import { pinStored, sumBy } from '@pinset/model'
import { setImmediate } from 'node:timers/promises'

import type { TrackerContext } from '../context.ts'
import { type BatchSource, desiredOf, type Row, sourceOf } from '../machine/copy-row.ts'
import type { CopyEvent } from '../machine/transitions.ts'
import type { ContentLocator } from './content-locator.ts'
import { BATCH_ROWS, completed, type Job, type Jobs, MISS, type Results } from './jobs.ts'
import type { QuotaGuard } from './quota-guard.ts'

interface BatchContext extends Pick<TrackerContext, 'ipfs' | 'logger' | 'settings' | 'store' | 'wake' | 'watch'> {
  readonly jobs: Jobs
  readonly quotas: QuotaGuard
  readonly locator: ContentLocator
}

/** A batch that is ready for `IpfsCopies.apply`. */
interface Download {
  readonly pins: readonly PinToMake[]
  readonly options: ApplyOptions
  /** Watches the download in the background, and gives its rows back. Undefined: the call has failed. */
  observe(fetched: AppliedBatch['fetched'] | undefined): void
}

interface Running {
  readonly batch: readonly Job[]
  readonly pins: readonly PinToMake[]
  readonly cut: AbortController
  reportedBytes: number
}

const ALONE: CopyEvent = { kind: 'failed', reason: 'batch' }

/** One batch uses the network while another one waits for its first response, or for the disk. */
const PARALLEL_BATCHES = 2
const BATCH_BYTES = { min: 256 << 10, first: 8 << 20, max: 64 << 20 }
/** Between two checks, at least this part of a batch has to arrive. */
const MIN_PROGRESS_SHARE = 1 / 4
/** A batch may bring this multiple of its estimated bytes. */
const MAX_OVERRUN_FACTOR = 2
const CUT = new Error('the batch is too slow or too large')
const OUTDATED = new Error('a pin of the batch is not wanted any more, or its repair begins anew')

export class Batches {
  readonly #context: BatchContext
  readonly #running = new Set<Promise<void>>()
  readonly #checkMs: number
  #maxBytes = BATCH_BYTES.first

  constructor(context: BatchContext) {
    this.#context = context
    this.#checkMs = 2 * context.settings.firstSliceMs
  }

  get hasSlot(): boolean {
    return this.#running.size < PARALLEL_BATCHES
  }

  /** The time until `take` has a batch. */
  waitMs(): number {
    return this.hasSlot ? this.#context.store.waitMs('batch') : Infinity
  }

  async ended(): Promise<void> {
    await Promise.all(this.#running)
  }

  async take(signal: AbortSignal): Promise<Download | undefined> {
    if (this.waitMs() > 0) return undefined

    const { jobs } = this.#context
    const due = await jobs.take('batch', signal, BATCH_ROWS, this.#maxBytes)
    const refused = await jobs.guard(
      due.map(({ task }) => task),
      signal,
      () => this.#refuse(due),
    )
    await jobs.finish(refused)

    const batch = due.filter((job) => !refused.has(job))
    if (batch.length > 0) return this.#prepare(batch, signal)

    // Many rounds without a call must not block the thread.
    await setImmediate()
    return undefined
  }

  /** The results for the jobs that cannot be in this batch. Reserves the quotas of the others. */
  async #refuse(due: readonly Job[]): Promise<ReadonlyMap<Job, CopyEvent | undefined>> {
    const { quotas, locator, watch } = this.#context
    const refused = new Map<Job, CopyEvent | undefined>()
    const isGuess = due[0] !== undefined && sourceOfJob(due[0]).isGuess === true

    let { roomBytes = Infinity } = watch
    for (const job of due) {
      const source = sourceOfJob(job)
      if (locator.doubted.has(source.node)) refused.set(job, MISS)
      else if ((source.isGuess === true) !== isGuess) refused.set(job, undefined)
      else if (source.bytes > roomBytes) refused.set(job, giveUp(job))
      else roomBytes -= source.bytes
    }

    const fitting = due.filter((job) => !refused.has(job))
    const areLimited = await quotas.areLimited(fitting.map(({ record }) => record))
    const limited = fitting.filter((_, at) => areLimited[at])
    const sizes = limited.flatMap((job) => {
      const { measuredBytes } = sourceOfJob(job)
      return measuredBytes === undefined ? [] : [[job.record, measuredBytes] as const]
    })

    const admitted = await quotas.admitMeasured(new Map(sizes))
    for (const job of limited.filter(({ record }) => !admitted.has(record))) refused.set(job, giveUp(job))
    return refused
  }

  #prepare(batch: readonly Job[], signal: AbortSignal): Download {
    const { jobs, logger, wake } = this.#context
    const pins = batch.map((job) => jobs.toMake(job))
    const running: Running = { batch, pins, cut: new AbortController(), reportedBytes: 0 }

    const isGuess = batch.some((job) => sourceOfJob(job).isGuess)
    const nodes = new Set(batch.map((job) => sourceOfJob(job).node))

    const options: ApplyOptions = {
      holderNodes: [...nodes],
      speculativeBytes: isGuess ? sumBytes(batch) : undefined,
      onProgress: ({ bytes }) => {
        running.reportedBytes = bytes
      },
      signal: AbortSignal.any([signal, running.cut.signal]),
    }
    const observe: Download['observe'] = (fetched) => {
      const done: Promise<void> = jobs
        .run(batch, signal, () => this.#awaitEnd(running, fetched, signal))
        .catch((err: unknown) => logger.debug('Cannot fetch pins from members; trying again', { err }))
        .finally(() => {
          this.#running.delete(done)
          wake()
        })
      this.#running.add(done)
    }
    return { pins, options, observe }
  }

  async #awaitEnd(
    running: Running,
    fetched: AppliedBatch['fetched'] | undefined,
    signal: AbortSignal,
  ): Promise<Results> {
    const { ipfs, quotas } = this.#context
    const { batch, pins, cut } = running
    const startMs = performance.now()
    const timer = this.#watch(running)
    const results = await fetched?.catch(() => undefined)
    clearInterval(timer)

    const copies =
      results?.map((result) => (result instanceof Error ? undefined : result)) ??
      (signal.aborted ? [] : await pinStored(ipfs, pins, { signal }).catch(() => []))
    await quotas.releaseMissing(pins.filter((_, at) => copies[at] === undefined))
    signal.throwIfAborted()

    const checks = (performance.now() - startMs) / this.#checkMs
    const mayContinue = cut.signal.reason === OUTDATED || this.#learn(running, copies, { checks, wasCut: !results })
    return batch.map((job, at) => {
      if (copies[at] !== undefined) return completed(job, copies[at])
      return mayContinue ? undefined : giveUp(job)
    })
  }

  /** Cuts the batch if one of its pins is removed or repaired anew, or if too little or too much arrives. */
  #watch(running: Running): NodeJS.Timeout {
    const { batch, cut } = running
    const onStale = (row: Row | undefined): void => {
      // An upload may have brought the block that a repair has asked for in vain.
      if (row === undefined || desiredOf(row) !== 'pin' || row.damage !== 'none') cut.abort(OUTDATED)
    }
    for (const { task } of batch) task.onStale = onStale

    const expectedBytes = sumBytes(batch)
    // A batch of tiny pins would not become smaller, so a cut would only repeat its work on a busy node.
    const minBytes = expectedBytes > BATCH_BYTES.min ? MIN_PROGRESS_SHARE * expectedBytes : 0
    let checkedBytes = 0
    return setInterval(() => {
      const { reportedBytes } = running
      const isTooSlow = reportedBytes - checkedBytes <= minBytes
      if (isTooSlow || reportedBytes > MAX_OVERRUN_FACTOR * expectedBytes) cut.abort(CUT)
      checkedBytes = reportedBytes
    }, this.#checkMs)
  }

  /**
   * Adjusts the limit of the bytes. After a cut, it doubts each source that has completed no pin.
   *
   * @returns whether the other pins get another batch: after a cut, if some pins were completed or the next batch is
   *   smaller.
   */
  #learn(
    { batch, reportedBytes }: Running,
    copies: readonly (CompleteCopy | undefined)[],
    { checks, wasCut }: { readonly checks: number; readonly wasCut: boolean },
  ): boolean {
    const complete = batch.filter((_, at) => copies[at] !== undefined)
    const bytes = sumBytes(wasCut ? batch : complete)
    // A Kubo reports no progress for a quick pin.
    const arrivedBytes = Math.max(reportedBytes, sumBytes(complete))

    // A dead source says nothing about the network.
    if (arrivedBytes > 0) {
      const bytesPerCheck = Math.max(arrivedBytes / Math.max(1, checks), BATCH_BYTES.min)
      if (bytesPerCheck < bytes / 2) {
        this.#maxBytes = Math.min(this.#maxBytes, bytesPerCheck)
      } else if (checks < 1 / 3 && bytes > this.#maxBytes / 2) {
        this.#maxBytes = Math.min(this.#maxBytes * 2, BATCH_BYTES.max)
      }
    }
    if (!wasCut) return false

    const delivering = new Set(complete.map((job) => sourceOfJob(job).node))
    for (const { node } of batch.map(sourceOfJob)) {
      if (!delivering.has(node)) this.#context.locator.doubted.add(node)
    }

    const canSplit = arrivedBytes > 0 && batch.length > 1 && bytes > this.#maxBytes
    return canSplit || complete.length > 0
  }
}

/** The step `batch` gets only rows with such a source. */
function sourceOfJob({ row }: Job): BatchSource {
  return sourceOf(row) as BatchSource
}

function giveUp(job: Job): CopyEvent {
  return sourceOfJob(job).isGuess === true ? MISS : ALONE
}

function sumBytes(batch: readonly Job[]): number {
  return sumBy(batch, (job) => sourceOfJob(job).bytes)
}
