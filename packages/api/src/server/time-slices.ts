/**
 * Shares the event loop among long responses, so that the work for the cluster does not wait for them.
 *
 * In each turn of the event loop, one response works for at most `SLICE_MS`. The other responses wait in a queue.
 */

/** Much shorter than an election timeout, but long enough to make the cost of switching small. */
const SLICE_MS = 4

export class TimeSlices {
  readonly #queue: (() => void)[] = []
  readonly #nowMs: () => number
  #scheduled = false

  constructor(nowMs: () => number = () => performance.now()) {
    this.#nowMs = nowMs
  }

  /** Waits for a turn. Resolves with a function that tells whether the slice is over. */
  async begin(): Promise<() => boolean> {
    await new Promise<void>((resolve) => {
      this.#queue.push(resolve)
      this.#schedule()
    })
    const endMs = this.#nowMs() + SLICE_MS
    return () => this.#nowMs() >= endMs
  }

  #schedule(): void {
    if (this.#scheduled || this.#queue.length === 0) return
    this.#scheduled = true
    // An immediate that is set within an immediate runs in the next turn.
    setImmediate(() => {
      this.#scheduled = false
      this.#queue.shift()?.()
      this.#schedule()
    })
  }
}
