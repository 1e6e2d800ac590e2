/** Settings of V8's garbage collector for a process that runs a peer. */
import { shrinkWhenIdle } from '@pinset/dag'
import { executionAsyncResource } from 'node:async_hooks'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'

const CHECK_MS = 500
/** If the old generation grows by this much between two checks, the young generation is too small for the work. */
const MANY_SURVIVORS_BYTES = 2 << 20
/** Both halves together. */
const MAX_YOUNG_BYTES = 32 << 20

const keptTicks: object[] = []

/**
 * Keeps one object of `process.nextTick`, and with it their hidden class. If a full collection finds none, each later tick takes four times as long,
 * and Node.js needs several for each HTTP request. Call this before the modules are loaded.
 */
export function keepTicksFast(): void {
  process.nextTick(() => keptTicks.push(executionAsyncResource()))
}

/**
 * Keeps the young generation at its present size of 8 MB, except while many objects outlive it, as in an import of pins. By default it grows to
 * 128 MB in any peer. It shrinks again when the peer is idle.
 *
 * Call this after the modules are loaded: after a change of the flags, Node.js compiles its own modules again.
 */
export function tuneHeap(): void {
  // More threads for a small generation only cost CPU time: 15 % of an import.
  setFlagsFromString('--no-parallel-scavenge')
  // Requests that wait for their commit survive a collection. V8 would then put all later requests into the old generation, 4 KB for each.
  setFlagsFromString('--no-allocation-site-pretenuring')
  // Collect garbage when the old generation has doubled, as Go does. By default it grows to four times its live data.
  setFlagsFromString('--heap-growing-percent=100')
  setFlagsFromString('--semi-space-growth-factor=1')
  shrinkWhenIdle()
  let oldBytes = Infinity
  let isGrowing = false
  setInterval(() => {
    const spaces = new Map(getHeapSpaceStatistics().map((space) => [space.space_name, space]))
    const before = oldBytes
    oldBytes = spaces.get('old_space')?.space_used_size ?? 0
    const youngBytes = spaces.get('new_space')?.space_size ?? Infinity
    const mayGrow = oldBytes - before > MANY_SURVIVORS_BYTES && youngBytes <= MAX_YOUNG_BYTES / 2
    if (mayGrow !== isGrowing) setFlagsFromString(`--semi-space-growth-factor=${mayGrow ? 2 : 1}`)
    isGrowing = mayGrow
  }, CHECK_MS).unref()
}
