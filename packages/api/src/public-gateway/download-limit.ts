/**
 * Limits the large responses that are sent at the same time, because each one buffers some megabytes. Those above the
 * share of their visitor wait in a queue.
 *
 * Small responses never wait, so slow downloads do not block pages.
 */
import { addAbortListener } from 'node:events'

import type { ApiResponse } from '../endpoint.ts'
import { type Caller, Shares } from '../limits/shares.ts'

const MAX_SMALL_BYTES = 512 * 1024

/** Whether the response is large, or has an unknown size. */
export function isDownload({ kind, headers }: ApiResponse): boolean {
  return kind === 'bytes' && Number(headers?.['content-length'] ?? Infinity) > MAX_SMALL_BYTES
}

export class DownloadLimit {
  readonly #shares: Shares
  /** The limit of concurrent requests also limits this queue. */
  readonly #queue = new Map<() => void, Caller>()

  constructor(max: number) {
    this.#shares = new Shares(max)
  }

  /** Whether a response to this caller could begin at once. */
  allows(caller: Caller): boolean {
    return this.#shares.allows(caller)
  }

  /**
   * Resolves when the response may begin. Call the result once, when the response has ended.
   *
   * @throws the reason of `signal`, when it is aborted during the wait.
   */
  async acquire(caller: Caller, signal: AbortSignal): Promise<() => void> {
    if (this.#shares.allows(caller)) this.#shares.take(caller)
    else await this.#wait(caller, signal)

    // Many visitors may disconnect together. Without the delay, all queued responses would begin and end in one turn of
    // the event loop.
    return () => void setImmediate(() => this.#release(caller))
  }

  async #wait(caller: Caller, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.#queue.set(resolve, caller)

    using _ = addAbortListener(signal, () => {
      const wasWaiting = this.#queue.delete(resolve)
      if (wasWaiting) reject(signal.reason)
    })
    await promise
  }

  #release(ended: Caller): void {
    this.#shares.release(ended)
    for (const [begin, caller] of this.#queue) {
      if (!this.#shares.allows(caller)) continue

      this.#shares.take(caller)
      this.#queue.delete(begin)
      begin()
    }
  }
}
