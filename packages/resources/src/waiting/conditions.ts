import { OverloadedError, StoppedError, toError } from '@pinset/interface'

import { type Clock, SYSTEM_CLOCK } from './clock.ts'

export interface WaitOptions {
  /**
   * Compared with `clock.nowMs()` in each `check`. It sets no timer.
   *
   * @default no deadline
   */
  readonly deadlineMs?: number
  readonly signal?: AbortSignal | undefined
}

interface Waiter {
  readonly isMet: () => boolean
  readonly deadlineMs: number
  readonly end: (result: boolean | Error) => void
}

/**
 * A condition variable: calls wait until a condition is true. The owner of the state calls `check` after each change.
 *
 * ```ts
 * await conditions.until(() => queue.length > 0, { signal }) // the consumer
 *
 * queue.push(item) // the producer
 * conditions.check()
 * ```
 */
export class Conditions {
  readonly #clock: Clock
  readonly #maxWaiters: number
  readonly #waiters = new Set<Waiter>()
  #closed: Error | null = null

  constructor(clock = SYSTEM_CLOCK, maxWaiters = Infinity) {
    this.#clock = clock
    this.#maxWaiters = maxWaiters
  }

  /**
   * Resolves true once `isMet()`, and false at the deadline.
   *
   * @param isMet - must be fast and change nothing: it is called after every change.
   * @throws {OverloadedError} when too many calls are waiting.
   * @throws {StoppedError} after `close`, or the error that `close` has got.
   * @throws the reason of the signal when it is aborted.
   */
  async until(isMet: () => boolean, { deadlineMs = Infinity, signal }: WaitOptions = {}): Promise<boolean> {
    signal?.throwIfAborted()
    if (isMet()) return true
    if (this.#closed !== null) throw this.#closed
    if (this.#waiters.size >= this.#maxWaiters) {
      throw new OverloadedError(`${this.#waiters.size} calls are already waiting on this peer; try again later`)
    }

    return await new Promise<boolean>((resolve, reject) => {
      const onAbort = (): void => waiter.end(toError(signal?.reason))
      const waiter: Waiter = {
        isMet,
        deadlineMs,
        end: (result) => {
          this.#waiters.delete(waiter)
          signal?.removeEventListener('abort', onAbort)
          if (typeof result === 'boolean') resolve(result)
          else reject(result)
        },
      }
      this.#waiters.add(waiter)
      signal?.addEventListener('abort', onAbort)
    })
  }

  /** Call this after each change. If waits have deadlines, also call it at every tick of a timer. */
  check(): void {
    if (this.#waiters.size === 0) return

    const nowMs = this.#clock.nowMs()
    for (const waiter of Array.from(this.#waiters)) {
      if (waiter.isMet()) waiter.end(true)
      else if (nowMs >= waiter.deadlineMs) waiter.end(false)
    }
  }

  /** Ends all present and later waits with this error. A second call has no effect. */
  close(cause: Error = new StoppedError('this peer has stopped')): void {
    this.#closed ??= cause
    for (const waiter of Array.from(this.#waiters)) waiter.end(this.#closed)
  }
}
