/** Lets the event loop run during long computations. A peer builds uploads in the thread that also sends the heartbeats of Raft. */
import { setImmediate } from 'node:timers/promises'

const SLICE_MS = 10

export class Pacer {
  #sinceMs = performance.now()

  /** Call this between small steps. Waits for one turn of the event loop if the time slice is over. */
  async pause(): Promise<void> {
    if (performance.now() - this.#sinceMs < SLICE_MS) return
    await setImmediate()
    this.#sinceMs = performance.now()
  }
}
