/**
 * Lets many senders share a rate limit. The queue waits for one turn at a time, so all its senders together compete
 * with the other users of the limit like one sender.
 */
import { addAbortListener } from 'node:events'

export interface RateLimit {
  /** The most bytes of one turn. */
  readonly turnBytes: number
  /** Resolves when these bytes may be sent. Callers are served in order. Never rejects. */
  acquire(bytes: number): Promise<unknown>
}

/** Other users of the limit rarely have more bytes ready, so longer turns would take their share. */
const MAX_TURN_BYTES = 64 << 10
/** Many senders get smaller slices, so that each one sends within this many turns, and no receiver times out. */
const TURNS_PER_ROUND = 20
const MIN_SLICE_BYTES = 1 << 10

interface Sender {
  readonly wantedBytes: number
  readonly resolve: (bytes: number) => void
}

export class FairQueue {
  readonly #limit: RateLimit
  readonly #waiting = new Set<Sender>()
  #isServing = false

  constructor(limit: RateLimit) {
    this.#limit = limit
  }

  /**
   * Cuts `length` bytes into slices, and yields each slice when it may be sent.
   *
   * @throws the reason of `signal` when it is aborted.
   */
  async *slices(length: number, signal: AbortSignal): AsyncGenerator<readonly [start: number, end: number]> {
    for (let start = 0; start < length;) {
      const end = start + (await this.#wait(length - start, signal))
      yield [start, end]
      start = end
    }
  }

  async #wait(wantedBytes: number, signal: AbortSignal): Promise<number> {
    signal.throwIfAborted()
    const { promise, resolve, reject } = Promise.withResolvers<number>()
    const sender = { wantedBytes, resolve }
    using _ = addAbortListener(signal, () => {
      this.#waiting.delete(sender)
      reject(signal.reason)
    })

    this.#waiting.add(sender)
    if (!this.#isServing) void this.#serve()
    return await promise
  }

  async #serve(): Promise<void> {
    this.#isServing = true
    while (this.#waiting.size > 0) await this.#serveTurn()
    this.#isServing = false
  }

  async #serveTurn(): Promise<void> {
    const turnBytes = Math.min(this.#limit.turnBytes, MAX_TURN_BYTES)
    const shareBytes = Math.floor((this.#limit.turnBytes * TURNS_PER_ROUND) / this.#waiting.size)
    const sliceBytes = Math.min(turnBytes, Math.max(MIN_SLICE_BYTES, shareBytes))

    const granted = new Map<Sender, number>()
    let totalBytes = 0
    for (const sender of this.#waiting) {
      const bytes = Math.min(sender.wantedBytes, sliceBytes)
      if (totalBytes + bytes > turnBytes) break
      this.#waiting.delete(sender)
      granted.set(sender, bytes)
      totalBytes += bytes
    }

    await this.#limit.acquire(totalBytes)
    for (const [{ resolve }, bytes] of granted) resolve(bytes)
  }
}
