/** Lets the event loop run during long computations. A peer builds uploads and reads DAGs in the thread that also sends the heartbeats of Raft. */
import { nextTick } from 'node:process'
import { setImmediate } from 'node:timers/promises'

const SLICE_MS = 10

/** When the first step of this turn of the event loop began. All computations share one time slice, so the delay does not grow with their number. */
let sinceMs: number | undefined
/** The steps that wait. While it is not empty, `releaseNext` is scheduled. */
const queue: (() => void)[] = []

/**
 * Call this before a step that may be slow. Waits for the steps before it, and for the next turn of the event loop if the time slice is over.
 *
 * Steps begin one after the other. Otherwise many could see the same free slice, and then run together.
 */
export function pause(): Promise<void> {
  return new Promise((resolve) => {
    if (queue.push(resolve) === 1) afterMicrotasks(releaseNext)
  })
}

function releaseNext(): void {
  if (sinceMs === undefined) {
    sinceMs = performance.now()
    void setImmediate().then(() => (sinceMs = undefined))
  } else if (performance.now() - sinceMs >= SLICE_MS) return void setImmediate().then(releaseNext)
  queue.shift()?.()
  if (queue.length > 0) afterMicrotasks(releaseNext)
}

/** A tick that a microtask schedules runs after all microtasks, so the running step has ended by then. */
function afterMicrotasks(callback: () => void): void {
  void Promise.resolve().then(() => nextTick(callback))
}
