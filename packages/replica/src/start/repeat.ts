import type { Clock } from '../ports.ts'
import { delay } from '../waiting.ts'

/** Runs `round` after each pause. The round must not throw. @returns a function that resolves when the last round has ended. */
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
  const ended = run().catch(() => {})
  return async () => {
    stopping.abort()
    await ended
  }
}
