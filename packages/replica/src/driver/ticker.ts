/** Calls the Raft core at regular times. */
import type { Clock, Scheduler } from '../ports.ts'

/**
 * Calls `task` every `everyMs` milliseconds. Returns a function that stops the ticks.
 *
 * After a long pause of the process, there is only one tick: more of them would start an election.
 */
export function startTicking(clock: Clock, everyMs: number, task: () => void): () => void {
  let cancel = (): void => {}
  const waitForNext = (): void => {
    cancel = clock.setTimer(everyMs, () => {
      waitForNext()
      task()
    })
  }
  waitForNext()
  return () => cancel()
}

/**
 * Runs a task at the end of the current turn of the event loop. So the driver handles all inputs of a turn as one
 * batch.
 */
export const turnScheduler: Scheduler = Object.freeze({
  schedule(task: () => void) {
    setImmediate(task)
  },
})
