/**
 * The scrub: reads each copy again when its last check is too old, slowly and one at a time.
 *
 * It needs no position of its own. The table has the time of the last check of each copy, so it resumes after a
 * restart.
 */
import type { CID } from 'multiformats/cid'
import { setTimeout as delay } from 'node:timers/promises'

import type { Row } from './copy-row.ts'
import type { JobContext } from './jobs.ts'
import type { ScrubSettings } from './tracker-settings.ts'
import type { Verifier } from './verifier.ts'

type ScrubberContext = JobContext & { readonly verifier: Verifier }

const PAGE_PAUSE_MS = 20
const MAX_ROUND_PAUSE_MS = 3_600_000
/** A job continues the repair if this is not enough. */
const REPAIR_MS = 5_000
/** Each pin counts as at least this many bytes, so that a million tiny pins are throttled too. */
const PIN_BYTES = 64 << 10

export class Scrubber {
  /**
   * The oldest check of a complete copy when the last round began, in Unix milliseconds. Null: no copy, or no round
   * yet.
   */
  oldestCheckMs: number | null = null
  readonly #context: ScrubberContext

  constructor(context: ScrubberContext) {
    this.#context = context
  }

  /**
   * Checks all copies that are due.
   *
   * @returns the pause before the next round.
   */
  async round(settings: ScrubSettings, signal: AbortSignal): Promise<number> {
    const { logger, table } = this.#context
    let oldestMs = Infinity
    for await (const { checkedMs } of this.#copies(signal)) oldestMs = Math.min(oldestMs, checkedMs)
    this.oldestCheckMs = oldestMs === Infinity ? null : oldestMs
    let copies = 0
    for await (const { cid, checkedMs } of this.#copies(signal)) {
      // A time in the future comes from a clock that was wrong.
      const ageMs = Date.now() - checkedMs
      if ((ageMs >= 0 && ageMs < settings.intervalMs) || table.failure !== null) continue
      if (await this.#scrub(cid, settings, signal)) copies += 1
      await delay((PIN_BYTES / settings.bytesPerSecond) * 1000, undefined, { signal, ref: false })
    }
    if (copies > 0) logger.info('The scrub has checked the copies that were due', { copies })
    return Math.min(settings.intervalMs / 10, MAX_ROUND_PAUSE_MS)
  }

  /** @returns false if the copy was not checked. */
  async #scrub(cid: CID, { intervalMs, bytesPerSecond }: ScrubSettings, signal: AbortSignal): Promise<boolean> {
    const { consensus, logger, verifier, watch } = this.#context
    const { error } = await watch.health()
    if (error !== '') throw new Error(error)
    const [record] = (await consensus.find([cid], { signal })).records
    if (record === undefined) return false
    // Skip the blocks that were read for another version, or before an interruption.
    const sinceMs = Date.now() - intervalMs / 2
    try {
      await verifier.verify(record.pin, {
        sinceMs,
        maxBytesPerSecond: bytesPerSecond,
        repairTimeoutMs: REPAIR_MS,
        signal,
      })
      return true
    } catch (err) {
      // One copy must not keep the scrub from the others.
      signal.throwIfAborted()
      logger.warn('The scrub cannot check a copy; it tries again later', { cid: cid.toString(), err })
      return false
    }
  }

  async *#copies(signal: AbortSignal): AsyncGenerator<Row> {
    for await (const rows of this.#context.table.pages()) {
      yield* rows.filter(({ mode }) => mode !== null)
      await delay(PAGE_PAUSE_MS, undefined, { signal, ref: false })
    }
  }
}
