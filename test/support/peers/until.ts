import { setTimeout as delay } from 'node:timers/promises'

const LIMIT_MS = 50_000
const MAX_PAUSE_MS = 50

/**
 * Waits for a condition. Unlike `vi.waitUntil`, it also works in scripts, and does not advance a fake clock.
 *
 * @throws {Error} when the condition is still false after the time limit.
 */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  const limit = AbortSignal.timeout(LIMIT_MS)
  for (let pauseMs = 1; !(await condition()); pauseMs = Math.min(pauseMs + 1, MAX_PAUSE_MS)) {
    if (limit.aborted) throw new Error(`still false after ${LIMIT_MS} ms: ${condition.toString()}`)
    await delay(pauseMs)
  }
}
