/**
 * Measures how fast the pinset changes, and tells the work after a commit when to run. Writes come first, but no work
 * is left out.
 *
 * - After a lone change, the work begins at once.
 * - In a _stream_ of changes, it gathers into batches, and uses a small part of the time.
 * - In a _burst_, it waits for the end, unless somebody waits for it, or the IPFS node may collect garbage.
 */

/** While the pinset changes, each step uses at most this part of the time. */
const BUSY_SHARE = 0.1
/**
 * The pinset counts as changing for this time after an event. An import has few events, so each change adds to the
 * time.
 */
const BUSY_MS = 20
const BUSY_MS_PER_CHANGE = 0.5
const MAX_BUSY_MS = 1_000
/** Each step has a fixed cost. So in a stream, the changes gather for this time, and then pass all steps together. */
const GATHER_MS = 400
/** A stream has at least about this many events in `GATHER_MS`, and a burst this many changes. */
const STREAM_EVENTS = 6
const BURST_CHANGES = 50
/** A longer burst counts as a stream. This time is saved up again between bursts. */
const MAX_PUT_OFF_MS = 30_000
/**
 * Lists alone use that time up this slowly, so an import may put work off for an hour. Work beside an import comes in
 * small batches, which made a peer write 30 KB to its disk for each pin.
 */
const LIST_WEIGHT = 1 / 120
const HURRY_MS = 2_000

export class WritePace {
  readonly #nowMs: () => number
  readonly #listeners = new Set<() => void>()
  #lastEventMs = -Infinity
  /** The time of the last change that was not part of a list. */
  #lastSingleMs = -Infinity
  /** The numbers of events and changes at `#lastEventMs`, with exponential decay. */
  #events = 0
  #changes = 0
  #busyUntilMs = 0
  #burstUntilMs = -Infinity
  #hurryUntilMs = 0
  #lastingHurries = 0
  /** How long work may still be put off, at `#lastEventMs`. */
  #creditMs = MAX_PUT_OFF_MS

  constructor(nowMs = (): number => performance.now()) {
    this.#nowMs = nowMs
  }

  /**
   * Call this for each event, with the number of its changes.
   *
   * @param isList - all of them are new pins from lists.
   */
  count(changes: number, isList = false): void {
    const nowMs = this.#nowMs()
    const decay = this.#decay()
    const elapsedMs = Math.min(nowMs - this.#lastEventMs, 2 * MAX_PUT_OFF_MS)
    const burstMs = Math.max(0, elapsedMs - Math.max(0, nowMs - this.#burstUntilMs))
    if (!isList) this.#lastSingleMs = nowMs
    const usedMs = nowMs - this.#lastSingleMs <= MAX_PUT_OFF_MS ? burstMs : burstMs * LIST_WEIGHT
    this.#creditMs = Math.min(Math.max(0, this.#creditMs - usedMs) + elapsedMs - burstMs, MAX_PUT_OFF_MS)
    this.#events = this.#events * decay + 1
    this.#changes = this.#changes * decay + changes
    this.#lastEventMs = nowMs
    this.#busyUntilMs = nowMs + Math.min(BUSY_MS + changes * BUSY_MS_PER_CHANGE, MAX_BUSY_MS)
    this.#burstUntilMs = nowMs + GATHER_MS * Math.log(this.#changes / BURST_CHANGES)
  }

  /** Somebody waits for the work. So a burst counts as a stream for a while. */
  hurry(): void {
    const wasPutOff = this.putOffMs() > 0
    this.#hurryUntilMs = this.#nowMs() + HURRY_MS
    if (wasPutOff) {
      for (const listener of this.#listeners) listener()
    }
  }

  /** Like `hurry`, until the result is disposed of. */
  keepHurrying(): Disposable {
    this.hurry()
    this.#lastingHurries += 1
    return {
      [Symbol.dispose]: () => {
        this.#lastingHurries -= 1
      },
    }
  }

  /** Called when work that was put off has to run before its time. */
  onHurry(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** How long the work has to wait before it asks again. 0: it may run. */
  putOffMs(): number {
    const nowMs = this.#nowMs()
    if (nowMs < this.#hurryUntilMs || this.#lastingHurries > 0) return 0
    return Math.max(0, Math.min(this.#burstUntilMs, this.#lastEventMs + this.#creditMs) - nowMs)
  }

  /** For `WorkerInit.share`. */
  readonly share = (): number => (this.#nowMs() < this.#busyUntilMs ? BUSY_SHARE : 1)

  /** For `WorkerInit.minRestMs`. 0 unless the pinset changes in a stream. */
  readonly gatherMs = (): number => (this.#events * this.#decay() >= STREAM_EVENTS ? GATHER_MS : 0)

  #decay(): number {
    return Math.exp((this.#lastEventMs - this.#nowMs()) / GATHER_MS)
  }
}
