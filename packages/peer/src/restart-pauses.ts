/**
 * A disk may pass its test and still fail at each start, for example because of one bad sector. So the pauses between
 * restarts grow.
 */
import type { Logger } from '@pinset/interface'
import { backoffMs } from '@pinset/model'
import { setTimeout as sleep } from 'node:timers/promises'

/** This many restarts need no pause. */
const FREE_RESTARTS = 3
const BACKOFF = { firstMs: 10_000, maxMs: 600_000 }
/** After this time without a restart, the count begins again. */
const FORGET_MS = 3_600_000

export class RestartPauses {
  #restarts = 0
  #lastMs = 0

  /** Resolves when the next restart is due, or when the signal is aborted. */
  async wait(logger: Logger, signal: AbortSignal): Promise<void> {
    const pauseMs = this.next(performance.now())
    if (pauseMs === 0) return

    logger.error(`The disk fails again and again; check it. This peer tries again in ${pauseMs / 1000} seconds`)
    await sleep(pauseMs, undefined, { signal }).catch(() => {})
  }

  /**
   * Counts a restart at this time of a monotonic clock.
   *
   * @returns the pause before it, in milliseconds.
   */
  next(nowMs: number): number {
    this.#restarts = nowMs - this.#lastMs > FORGET_MS ? 1 : this.#restarts + 1
    this.#lastMs = nowMs

    const extra = this.#restarts - FREE_RESTARTS
    return extra <= 0 ? 0 : backoffMs(extra - 1, BACKOFF)
  }
}
