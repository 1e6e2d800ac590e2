/** Lets the event loop run during long computations. A peer builds uploads and reads DAGs in the thread that also sends the heartbeats of Raft. */
import { setImmediate } from 'node:timers/promises'

const SLICE_MS = 10

/** When the first step of this turn of the event loop began. All computations share one slice, so many block no longer than one. */
let sinceMs: number | undefined

/** Call this between small steps. Waits for one turn of the event loop if the time slice is over. */
export async function pause(): Promise<void> {
  if (sinceMs !== undefined && performance.now() - sinceMs >= SLICE_MS) await setImmediate()
  if (sinceMs !== undefined) return
  sinceMs = performance.now()
  void setImmediate().then(() => (sinceMs = undefined))
}
