/**
 * The step `report`. The holders of a pin wait for different times, and a report in the log ends all their rows. So
 * usually one peer writes, and any other can take its place.
 */
import { splitList } from '@pinset/model'
import pLimit from 'p-limit'
import { raceSignal } from 'race-signal'

import type { TrackerContext } from '../context.ts'
import type { Row } from '../machine/copy-row.ts'
import { BATCH_ROWS, type Job, type Jobs, postponed, type Results } from './jobs.ts'

interface ReportsContext extends Pick<TrackerContext, 'logger' | 'reporter' | 'settings'> {
  readonly jobs: Jobs
}

/** A Kubo may read all blocks to measure a pin. So larger copies are reported one by one, beside the others. */
const LARGE_BYTES = 100e6
/** Each write waits for its commit, and the reports have to keep up with a list. */
const PARALLEL_WRITES = 8
/** A busy holder reports in rounds, with this many turns between them at most. */
const BUSY_TURNS = 3
/** The late reports may be those of a third holder, so the wait has a limit. */
const MAX_WAITED_TURNS = 15
const CHANGED = new Error('the pin has changed')

export class Reports {
  /** The last round had many reports, so the next round need not wait for more. */
  wasBusy = false
  readonly #context: ReportsContext
  readonly #inTurn = pLimit(1)
  /** When a late report of another holder last came, in Unix milliseconds. */
  #lateReportMs = -Infinity

  constructor(context: ReportsContext) {
    this.#context = context
  }

  /** Call this for each transition of a row. */
  observe(before: Row | undefined, after: Row | undefined): void {
    if (before === undefined || before.isTaken || after !== undefined) return

    const isLate = (waitedMsOf(before) ?? 0) > this.#context.settings.reportTurnMs / 2
    if (isLate) this.#lateReportMs = Date.now()
  }

  async runDue(signal: AbortSignal): Promise<void> {
    const { jobs, settings } = this.#context
    const taken = await jobs.take('report', signal, PARALLEL_WRITES * BATCH_ROWS)
    this.wasBusy = taken.length >= BATCH_ROWS / 2

    const {
      left = [],
      large = [],
      small = [],
    } = Object.groupBy(taken, (job) => {
      if (this.#leavesToOthers(job.row)) return 'left'
      return bytesOf(job) > LARGE_BYTES ? 'large' : 'small'
    })

    for (const job of large) this.#startLarge(job, signal)
    await Promise.all([
      jobs.run(left, signal, async () => left.map(() => postponed(settings.reportTurnMs))),
      ...splitList(small, BATCH_ROWS).map((batch) => jobs.run(batch, signal, () => this.#report(batch, signal))),
    ])
  }

  /** While late reports arrive, the first holder is only busy. Repeating its reports would add to the load. */
  #leavesToOthers(row: Row): boolean {
    const { reportTurnMs } = this.#context.settings
    const isOtherBusy = Math.abs(Date.now() - this.#lateReportMs) < BUSY_TURNS * reportTurnMs
    return isOtherBusy && (waitedMsOf(row) ?? Infinity) < MAX_WAITED_TURNS * reportTurnMs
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

/** Undefined unless the row waits for the report of another holder. */
function waitedMsOf({ stage }: Row): number | undefined {
  const sinceMs = stage.state === 'reporting' ? stage.waitsSinceMs : undefined
  return sinceMs === undefined ? undefined : Math.abs(Date.now() - sinceMs)
}

function bytesOf({ row: { stage } }: Job): number {
  return 'bytes' in stage ? stage.bytes : 0
}
