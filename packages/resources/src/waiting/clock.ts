/** Time as a port, so that the simulator and the tests can run timers without waiting. */
import { toError } from '@pinset/interface'

export interface Clock {
  /** Monotonic milliseconds. */
  nowMs(): number
  /** Calls `callback` once, after `delayMs`. Returns a function that cancels the timer. */
  setTimer(delayMs: number, callback: () => void): () => void
}

/** Its timers do not keep the process alive. Tests replace them to let time pass. */
export const SYSTEM_CLOCK: Clock = {
  nowMs: () => performance.now(),
  setTimer(delayMs, callback) {
    const timer = setTimeout(callback, delayMs).unref()
    return () => clearTimeout(timer)
  },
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
