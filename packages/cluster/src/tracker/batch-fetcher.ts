/**
 * Fetches many pins from members with one call.
 *
 * A batch is limited by its bytes, and this limit follows the speed of the line. A call that takes too long is cut, so
 * new pins never wait long. Its remaining pins stay in batches as long as each call completes some.
 */
import type { CompleteCopy } from '@pinset/interface'

import type { RowChange } from './copy-row.ts'
import type { Step, Job, JobContext } from './jobs.ts'

/** A larger pin gets an attempt of its own, which shows its progress and can give way to other pins. */
export const MAX_BATCHED_BYTES = 4 << 20

const BATCH_BYTES = { min: 1 << 20, first: 8 << 20, max: 64 << 20 }

export class BatchFetcher {
  readonly #context: JobContext
  #maxBytes = BATCH_BYTES.first

  constructor(context: JobContext) {
    this.#context = context
  }

  /** The step for the queue `batch`. A pin that fails gets an attempt of its own, which reports the reason. */
  readonly step: Step = async (due, signal) => {
    const { jobs, settings } = this.#context
    const batch = selectFitting(due, this.#maxBytes)

    const limitMs = 2 * settings.firstSliceMs
    const startMs = performance.now()
    const { copies, wasCut } = await this.#fetch(batch, limitMs, signal)

    const hasTimeLeft = performance.now() - startMs < limitMs / 3
    if (wasCut) this.#maxBytes = Math.max(this.#maxBytes / 2, BATCH_BYTES.min)
    else if (hasTimeLeft && batch.length < due.length) this.#maxBytes = Math.min(this.#maxBytes * 2, BATCH_BYTES.max)

    const mayContinue = wasCut && copies.some((copy) => copy !== undefined)
    const changes = new Map<Job, RowChange>()
    for (const [at, job] of batch.entries()) {
      const copy = copies[at]
      if (copy !== undefined) changes.set(job, jobs.complete(job, copy))
      else if (!mayContinue) changes.set(job, { queue: 'found', turns: 1 })
    }
    return due.map((job) => (changes.has(job) ? (changes.get(job) ?? null) : {}))
  }

  /** `wasCut`: the call has not ended by itself. Then `copies` has the pins that had arrived by then. */
  async #fetch(
    batch: readonly Job[],
    limitMs: number,
    outer: AbortSignal,
  ): Promise<{ readonly copies: readonly (CompleteCopy | undefined)[]; readonly wasCut: boolean }> {
    const { ipfs, jobs } = this.#context
    const pins = batch.map((job) => jobs.toMake(job))
    const sources = [...new Set(batch.map(({ row }) => row.source))]
    const signal = AbortSignal.any([outer, AbortSignal.timeout(limitMs)])

    try {
      const results = await ipfs.fetch(pins, { sources, signal })
      return { copies: results.map((result) => (result instanceof Error ? undefined : result)), wasCut: false }
    } catch {
      outer.throwIfAborted()
      return { copies: await ipfs.pinStored(pins, { signal: outer }).catch(() => []), wasCut: true }
    }
  }
}

/** The most urgent jobs that fit into `maxBytes`, and at least one. */
function selectFitting(due: readonly Job[], maxBytes: number): readonly Job[] {
  const sorted = due.toSorted((a, b) => a.row.dueMs - b.row.dueMs)
  let bytes = 0
  for (const [at, { row }] of sorted.entries()) {
    bytes += row.sourceBytes
    if (bytes > maxBytes && at > 0) return sorted.slice(0, at)
  }
  return sorted
}
