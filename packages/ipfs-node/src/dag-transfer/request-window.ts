/**
 * Limits the bytes that are requested from one member and have not arrived, for all pins together.
 *
 * The window is about what the member has sent in the last second. So it fills a fast line, and on a slow line a
 * new request waits only for about one second and one block.
 */

const MIN_WINDOW_BYTES = 128 << 10
/** This limits the memory of both nodes, and allows 60 MB/s at a round trip of 100 ms. */
const MAX_WINDOW_BYTES = 6 << 20

/** A part of the window. Release it exactly once. */
export type Release = () => void

export class RequestWindow {
  readonly #queue = new Set<() => void>()
  #usedBytes = 0
  /** The answered bytes, with exponential decay. */
  #recent = { bytes: 0, atMs: 0 }

  get bytes(): number {
    return Math.min(MAX_WINDOW_BYTES, MIN_WINDOW_BYTES + this.#bytesPerSecond())
  }

  /** Waits in a queue until the window is not full. The last request may exceed the window. */
  async acquire(bytes: number, signal: AbortSignal): Promise<Release> {
    signal.throwIfAborted()
    if (this.#queue.size === 0 && this.#usedBytes < this.bytes) return this.#take(bytes)

    const { promise, resolve, reject } = Promise.withResolvers<Release>()
    const grant = (): void => resolve(this.#take(bytes))
    const leave = (): void => {
      this.#queue.delete(grant)
      reject(signal.reason)
    }
    this.#queue.add(grant)
    signal.addEventListener('abort', leave)
    return await promise.finally(() => signal.removeEventListener('abort', leave))
  }

  /** Call this when the member has sent requested blocks, or has referred them. */
  answered(bytes: number): void {
    this.#recent = { bytes: this.#bytesPerSecond() + bytes, atMs: performance.now() }
  }

  #bytesPerSecond(): number {
    return this.#recent.bytes * Math.exp((this.#recent.atMs - performance.now()) / 1000)
  }

  #take(bytes: number): Release {
    this.#usedBytes += bytes
    return () => {
      this.#usedBytes -= bytes
      for (const grant of this.#queue) {
        if (this.#usedBytes >= this.bytes) break
        this.#queue.delete(grant)
        grant()
      }
    }
  }
}
