import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const CHECK_MS = 5000
/** An idle peer uses about 3 % of a core. */
const MAX_IDLE_CPU_SHARE = 0.08
/** By then, the block cache is empty. */
const IDLE_CHECKS = 8
const MIN_GROWTH_BYTES = 8 << 20
/** The collection stops the thread for about 2 ms for each MiB, which must stay far below an election timeout. V8 shrinks a larger heap by itself, later. */
const MAX_HEAP_BYTES = 96 << 20

/** Gives memory back to the system: whenever this process has grown and was idle for 40 s, it runs one garbage collection that also shrinks the heap. */
export function shrinkWhenIdle(): void {
  let collect: NodeJS.GCFunction | undefined
  let usage = process.cpuUsage()
  let idleChecks = 0
  let shrunkBytes = 0
  setInterval(() => {
    const { user, system } = process.cpuUsage(usage)
    usage = process.cpuUsage()
    idleChecks = (user + system) / 1000 < MAX_IDLE_CPU_SHARE * CHECK_MS ? idleChecks + 1 : 0
    const hasGrown = process.memoryUsage.rss() > shrunkBytes + MIN_GROWTH_BYTES
    if (idleChecks < IDLE_CHECKS || !hasGrown || getHeapStatistics().used_heap_size > MAX_HEAP_BYTES) return
    if (collect === undefined) setFlagsFromString('--expose-gc')
    collect ??= runInNewContext('gc') as NodeJS.GCFunction
    collect({ type: 'major', execution: 'sync', flavor: 'last-resort' })
    idleChecks = 0
    shrunkBytes = process.memoryUsage.rss()
  }, CHECK_MS).unref()
}
