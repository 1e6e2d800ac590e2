/**
 * Limits the large responses that are sent at the same time, because each one buffers some megabytes. More of them wait in a queue.
 *
 * Small responses never wait, so slow downloads do not block pages.
 */
import { addAbortListener } from 'node:events'

import type { ApiResponse } from '../endpoint.ts'

const MAX_SMALL_BYTES = 512 * 1024

/** Whether the response is large, or has an unknown size. */
export function isDownload({ kind, headers }: ApiResponse): boolean {
  return kind === 'bytes' && Number(headers?.['content-length'] ?? Infinity) > MAX_SMALL_BYTES
}

export class DownloadLimit {
  #free: number
  /** The limit of concurrent requests also limits this queue. */
  readonly #queue = new Set<() => void>()

  constructor(max: number) {
    this.#free = max
  }

  /** Resolves when the response may begin. Call the result once, when the response has ended. @throws the reason of `signal`. */
  async acquire(signal: AbortSignal): Promise<() => void> {
    if (this.#free > 0) this.#free -= 1
    else await this.#wait(signal)
    // Many visitors may disconnect together. Without the delay, all queued responses would begin and end in one turn of the event loop.
    return () => void setImmediate(() => this.#release())
  }

  async #wait(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.#queue.add(resolve)
    using _ = addAbortListener(signal, () => this.#queue.delete(resolve) && reject(signal.reason))
    await promise
  }

  #release(): void {
    const [next] = this.#queue
    if (next === undefined) this.#free += 1
    else if (this.#queue.delete(next)) next()
  }
}
