/**
 * Lets the event loop run during long work. A peer builds uploads, reads DAGs and serves visitors in the thread that
 * also sends the heartbeats of Raft. All of this work shares one time slice in each turn of the event loop, so the
 * delay does not grow with its amount.
 */
import { nextTick } from 'node:process'
import { setImmediate } from 'node:timers/promises'

const SLICE_MS = 10
/** The part of a slice that one long response may use. It is long enough to make the cost of switching small. */
const TURN_MS = 4

/** When the first step of this turn of the event loop began. */
let sinceMs: number | undefined
/** The steps that wait. While it is not empty, `releaseNext` is scheduled. */
const queue: (() => void)[] = []
/** The turn of the last long response that waits. */
let lastTurn: Promise<unknown> = Promise.resolve()

/**
 * Call this before a step that may be slow. Waits for the steps before it, and for the next turn of the event loop if
 * the time slice is over.
 *
 * Steps begin one after the other. Otherwise many could see the same free slice, and then run together.
 */
export function pause(): Promise<void> {
  return new Promise((resolve) => {
    queue.push(resolve)
    if (queue.length === 1) afterMicrotasks(releaseNext)
  })
}

/**
 * For a long response, which has too many steps to queue each of them. One response runs in each turn of the event
 * loop.
 *
 * @returns a function that tells whether the response has to call this again.
 */
export async function takeTurn(): Promise<() => boolean> {
  lastTurn = lastTurn.then(() => setImmediate())
  await lastTurn

  isSliceOver() // The response uses a part of the slice.
  const endMs = performance.now() + TURN_MS
  return () => performance.now() >= endMs
}

/** Whether work has to `pause`. The first call in a turn of the event loop begins the slice. */
export function isSliceOver(): boolean {
  if (sinceMs !== undefined) return performance.now() - sinceMs >= SLICE_MS

  sinceMs = performance.now()
  void setImmediate().then(() => {
    sinceMs = undefined
  })
  return false
}

function releaseNext(): void {
  if (isSliceOver()) return void setImmediate().then(releaseNext)

  queue.shift()?.()
  if (queue.length > 0) afterMicrotasks(releaseNext)
}

/** A tick that a microtask schedules runs after all microtasks, so the running step has ended by then. */
function afterMicrotasks(callback: () => void): void {
  void Promise.resolve().then(() => nextTick(callback))
}
