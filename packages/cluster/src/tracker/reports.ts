/**
 * The step `report`. The holders of a pin wait for different times, and a report in the log ends all their rows. So
 * usually one peer writes, and any other can take its place.
 */
import pLimit from 'p-limit'
import { raceSignal } from 'race-signal'

import { BATCH_ROWS, type Job, type JobContext, type Results } from './jobs.ts'

/** A Kubo may read all blocks to measure a pin. So larger copies are reported one by one, beside the others. */
const LARGE_BYTES = 100e6
const CHANGED = new Error('the pin has changed')

export class Reports {
  readonly #context: JobContext
  readonly #inTurn = pLimit(1)

  constructor(context: JobContext) {
    this.#context = context
  }

  /** Makes no pause between full batches, or the other holders would take over and write the same reports. */
  async runDue(signal: AbortSignal): Promise<void> {
    while ((await this.#runBatch(signal)) === BATCH_ROWS) signal.throwIfAborted()
  }

  /** @returns the number of its jobs. */
  async #runBatch(signal: AbortSignal): Promise<number> {
    const { jobs } = this.#context
    const due = await jobs.take('report', signal)
    for (const job of due.filter((each) => bytesOf(each) > LARGE_BYTES)) this.#startLarge(job, signal)

    const small = due.filter((job) => bytesOf(job) <= LARGE_BYTES)
    await jobs.run(small, signal, () => this.#report(small, signal))
    return due.length
  }

  #startLarge(job: Job, stopping: AbortSignal): void {
    const changed = new AbortController()
    job.task.onStale = () => changed.abort(CHANGED)

    const signal = AbortSignal.any([stopping, changed.signal])
    const results = this.#inTurn(() => this.#report([job], signal))
    void this.#context.jobs.run([job], signal, () => raceSignal(results, signal).catch(() => []))
  }

  /** Never rejects. */
  async #report(batch: readonly Job[], signal: AbortSignal): Promise<Results> {
    const { logger, reporter } = this.#context
    const open = batch.filter(({ record, row, pin }) => row.mode === pin.mode && reporter.isNeeded(record))
    const copies = open.map(({ record, row: { stage } }) => ({
      record,
      bytes: stage.state === 'reporting' && stage.isExact === true ? stage.bytes : undefined,
    }))

    let areDone: readonly boolean[] = []
    try {
      signal.throwIfAborted()
      if (copies.length > 0) areDone = await reporter.report(copies, signal)
    } catch (err) {
      if (signal.aborted) return []
      logger.debug('Cannot report copies; trying again', { err })
    }

    const waiting = new Set(open.filter((_, at) => areDone[at] !== true))
    return batch.map((job) => (waiting.has(job) ? { kind: 'failed', reason: 'unconfirmed' } : { kind: 'succeeded' }))
  }
}

function bytesOf({ row: { stage } }: Job): number {
  return 'bytes' in stage ? stage.bytes : 0
}
