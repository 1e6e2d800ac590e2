/**
 * Measures how fast the pinset changes. After a lone change, the work for it begins at once. In a _stream_ of changes,
 * the work gathers for a moment, because each batch has a fixed cost.
 */

const GATHER_MS = 400
/** A stream has at least about this many changes in `GATHER_MS`, which is 8 in a second. */
const STREAM_CHANGES = 3.2
/** With this limit, a stream ends within a second after its last change. */
const MAX_CHANGES = 10 * STREAM_CHANGES

export class WritePace {
  readonly #nowMs: () => number
  #lastChangeMs = -Infinity
  /** The number of changes at `#lastChangeMs`, with exponential decay. */
  #changes = 0

  constructor(nowMs = (): number => performance.now()) {
    this.#nowMs = nowMs
  }

  /** Call this for each event, with the number of its changes. */
  count(changes: number): void {
    this.#changes = Math.min(this.#countRecent() + changes, MAX_CHANGES)
    this.#lastChangeMs = this.#nowMs()
  }

  /** For `WorkerInit.minRestMs`. 0 unless the pinset changes in a stream. */
  readonly gatherMs = (): number => (this.#countRecent() >= STREAM_CHANGES ? GATHER_MS : 0)

  #countRecent(): number {
    return this.#changes * Math.exp((this.#lastChangeMs - this.#nowMs()) / GATHER_MS)
  }
}
