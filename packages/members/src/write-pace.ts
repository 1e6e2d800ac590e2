/**
 * Measures how fast the pinset changes. After a lone change, the work for it begins at once. In a _stream_ of changes,
 * the work is delayed and batched, because each batch has a fixed cost.
 */

/** Somebody may wait for the end of a short stream. So the delay grows only when the stream lasts. */
const BATCH_DELAY = { minMs: 400, maxMs: 800, shareOfStream: 0.1 }
const DECAY_MS = 400
/** A stream has at least about this many changes in `DECAY_MS`, which is 8 in a second. */
const STREAM_CHANGES = 3.2
/** With this limit, a stream ends within a second after its last change. */
const MAX_CHANGES = 10 * STREAM_CHANGES

export class WritePace {
  readonly #nowMs: () => number
  #lastChangeMs = -Infinity
  /** The number of changes at `#lastChangeMs`, with exponential decay. */
  #changes = 0
  #streamBeganMs = 0

  constructor(nowMs = (): number => performance.now()) {
    this.#nowMs = nowMs
  }

  /** Call this for each event, with the number of its changes. */
  count(changes: number): void {
    const recent = this.#countRecent()
    this.#changes = Math.min(recent + changes, MAX_CHANGES)
    this.#lastChangeMs = this.#nowMs()

    // With the full threshold, one late change would begin a new stream.
    if (recent < STREAM_CHANGES / 2) this.#streamBeganMs = this.#lastChangeMs
  }

  /** For `WorkerInit.minPauseMs`. 0 unless the pinset changes in a stream. */
  readonly batchDelayMs = (): number => {
    if (this.#countRecent() < STREAM_CHANGES) return 0

    const streamMs = this.#lastChangeMs - this.#streamBeganMs
    return Math.min(Math.max(BATCH_DELAY.shareOfStream * streamMs, BATCH_DELAY.minMs), BATCH_DELAY.maxMs)
  }

  #countRecent(): number {
    return this.#changes * Math.exp((this.#lastChangeMs - this.#nowMs()) / DECAY_MS)
  }
}
