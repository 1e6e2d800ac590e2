/** Calls the Raft core at regular times. */
import type { Clock, Scheduler } from '../ports.ts'

/**
 * Call `task` every `everyMs` milliseconds. Returns a function that stops the ticks.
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

/** Once per turn of the event loop. So the driver handles everything together that arrived in this turn. */
export const turnScheduler: Scheduler = Object.freeze({
  schedule(task: () => void) {
    setImmediate(task)
  },
})
