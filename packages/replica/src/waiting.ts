/** Waits for conditions and for time. Every wait also ends at its deadline, or when its signal is aborted. */
import { OverloadedError, StoppedError, toError } from '@pinset/interface'

import type { Clock } from './ports.ts'

export interface WaitOptions {
  /**
   * Compared with `clock.nowMs()`.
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

/** Calls that wait until a condition is true. */
export class Conditions {
  readonly #clock: Clock
  readonly #maxWaiters: number
  readonly #waiters = new Set<Waiter>()
  #closed: Error | null = null

  constructor(clock: Clock, maxWaiters: number) {
    this.#clock = clock
    this.#maxWaiters = maxWaiters
  }

  /**
   * Resolves true once `isMet()`, and false at the deadline.
   *
   * @param isMet - must be fast and change nothing: it is called after every change.
   * @throws {OverloadedError} when too many calls are waiting.
   * @throws {StoppedError} when the replica has stopped.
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

  /** Something has changed. Call this at every tick, too: it ends the waits whose deadline has passed. */
  check(): void {
    if (this.#waiters.size === 0) return

    const nowMs = this.#clock.nowMs()
    for (const waiter of Array.from(this.#waiters)) {
      if (waiter.isMet()) waiter.end(true)
      else if (nowMs >= waiter.deadlineMs) waiter.end(false)
    }
  }

  /** End all present and later waits with this error. A second call has no effect. */
  close(cause: Error = new StoppedError('this peer has stopped')): void {
    this.#closed ??= cause
    for (const waiter of Array.from(this.#waiters)) waiter.end(this.#closed)
  }
}

/**
 * Resolves after `delayMs`.
 *
 * @throws the reason of the signal when it is aborted.
 */
export async function delay(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  signal?.throwIfAborted()
  await new Promise<void>((resolve, reject) => {
    const end = (): void => {
      cancel()
      signal?.removeEventListener('abort', end)
      if (signal?.aborted === true) reject(toError(signal.reason))
      else resolve()
    }
    const cancel = clock.setTimer(delayMs, end)
    signal?.addEventListener('abort', end)
  })
}

/**
 * Runs `round` after each pause. The round must not throw, unless its signal is aborted.
 *
 * @returns a function that resolves when the last round has ended.
 */
export function repeat(
  clock: Clock,
  pauseMs: number,
  round: (signal: AbortSignal) => Promise<void>,
): () => Promise<void> {
  const stopping = new AbortController()
  const run = async (): Promise<never> => {
    for (;;) {
      await delay(clock, pauseMs, stopping.signal)
      await round(stopping.signal)
    }
  }

  const ended = run().catch((err: unknown) => {
    if (!stopping.signal.aborted) throw err
  })
  return async () => {
    stopping.abort()
    await ended
  }
}
