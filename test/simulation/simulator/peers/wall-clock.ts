/** The clock that tells a peer the date. It also runs while the process does not, and it may be wrong. */
import type { ClockOptions } from './swarm.ts'

/** The time of a correct clock at the beginning of a run. */
export const epochMs = 1_800_000_000_000

export interface WallClockHost {
  /** µs */
  readonly now: number
}

export class WallClock {
  readonly #host: WallClockHost
  readonly #options: () => ClockOptions
  readonly #firstOffsetMs: number
  #jumpMs = 0
  #latestJumpMs = 0

  constructor(host: WallClockHost, options: () => ClockOptions) {
    this.#host = host
    this.#options = options
    this.#firstOffsetMs = options().wallOffsetMs
  }

  get ms(): number {
    return Math.floor(epochMs + this.#host.now / 1000 + this.#options().wallOffsetMs + this.#jumpMs)
  }

  /**
   * The latest time that another peer can have heard from this clock, even if the monotonic clock of that peer runs
   * twice as fast.
   */
  get latestMs(): number {
    return epochMs + (2 * this.#host.now) / 1000 + Math.max(0, this.#firstOffsetMs) + this.#latestJumpMs
  }

  jump(byMs: number): void {
    this.#jumpMs += byMs
    this.#latestJumpMs = Math.max(this.#latestJumpMs, this.#jumpMs)
  }
}
