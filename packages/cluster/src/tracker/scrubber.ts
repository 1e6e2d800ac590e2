/**
 * The scrub: reads each copy again when its last check is too old, slowly and one at a time.
 *
 * It needs no position of its own. The table has the time of the last check of each copy, so it resumes after a restart.
 */
import type { Consensus, Logger } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { setTimeout as delay } from 'node:timers/promises'

import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import type { Jobs } from './jobs.ts'
import type { Verifier } from './verifier.ts'

export interface ScrubSettings {
  /** A copy is checked when its last check is this old. */
  readonly intervalMs: number
  readonly bytesPerSecond: number
}

export interface ScrubberComponents {
  readonly consensus: Pick<Consensus, 'find'>
  readonly watch: Pick<IpfsWatch, 'health'>
  readonly jobs: Jobs
  readonly verifier: Verifier
  readonly logger: Logger
}

const PAGE_ROWS = 256
const PAGE_PAUSE_MS = 20
const MAX_ROUND_PAUSE_MS = 3_600_000
/** A job continues the repair if this is not enough. */
const REPAIR_MS = 5_000
/** Each pin counts as at least this many bytes, so that a million tiny pins are throttled too. */
const PIN_BYTES = 64 << 10

export class Scrubber {
  /** The oldest check of a complete copy when the last round began, in Unix milliseconds. Null: no copy, or no round yet. */
  oldestCheckMs: number | null = null
  readonly #components: ScrubberComponents
  readonly #settings: ScrubSettings | null
  readonly #signal: AbortSignal

  constructor(
    components: ScrubberComponents,
    init: { readonly settings: ScrubSettings | null; readonly signal: AbortSignal },
  ) {
    this.#components = components
    this.#settings = init.settings
    this.#signal = init.signal
  }

  /** Resolves when the signal is aborted. */
  async run(): Promise<void> {
    const { jobs, logger } = this.#components
    const settings = this.#settings
    if (settings === null) return
    while (!this.#signal.aborted && !jobs.store.isHalted) {
      try {
        await this.#round(settings)
      } catch (err) {
        logger.debug('The scrub was interrupted', { err })
      }
      await this.#rest(Math.min(settings.intervalMs / 10, MAX_ROUND_PAUSE_MS)).catch(() => {})
    }
  }

  async #round(settings: ScrubSettings): Promise<void> {
    const { jobs, logger } = this.#components
    let oldestMs = Infinity
    for await (const { checkedMs } of this.#copies()) oldestMs = Math.min(oldestMs, checkedMs)
    this.oldestCheckMs = oldestMs === Infinity ? null : oldestMs
    let copies = 0
    for await (const { cid, checkedMs } of this.#copies()) {
      // A time in the future comes from a clock that was wrong.
      const ageMs = Date.now() - checkedMs
      if ((ageMs >= 0 && ageMs < settings.intervalMs) || jobs.store.isHalted) continue
      if (await this.#scrub(cid, settings)) copies += 1
      await this.#rest((PIN_BYTES / settings.bytesPerSecond) * 1000)
    }
    if (copies > 0) logger.info('The scrub has checked the copies that were due', { copies })
  }

  /** @returns false if the copy was not checked. */
  async #scrub(cid: CID, { intervalMs, bytesPerSecond }: ScrubSettings): Promise<boolean> {
    const { consensus, jobs, logger, verifier, watch } = this.#components
    const signal = this.#signal
    const { error } = await watch.health()
    if (error !== '') throw new Error(error)
    const [record] = (await consensus.find([cid], { signal })).records
    if (record === undefined) {
      await jobs.addMissing([cid], 'unpin')
      return false
    }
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

  async *#copies(): AsyncGenerator<{ readonly cid: CID; readonly checkedMs: number }> {
    for (let after: CID | null = null; ; await this.#rest(PAGE_PAUSE_MS)) {
      const page = await this.#components.jobs.store.table.copyPage(after, PAGE_ROWS)
      yield* page
      if (page.length < PAGE_ROWS) return
      after = page.at(-1)?.cid ?? null
    }
  }

  async #rest(delayMs: number): Promise<void> {
    await delay(delayMs, undefined, { signal: this.#signal, ref: false })
  }
}
