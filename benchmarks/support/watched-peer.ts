/**
 * A peer that measures the delay of its event loop: `node watched-peer.ts DIRECTORY`. After each message, it sends the
 * values since the last message.
 */
import { silentLogger } from '@pinset/interface'
import { startPeer } from '@pinset/peer'
import { readFileSync } from 'node:fs'
import { monitorEventLoopDelay } from 'node:perf_hooks'

import { tunePeerHeap } from '../../packages/resources/src/heap.ts'
import { at } from './callers.ts'

export interface Figures {
  readonly cpuSeconds: number
  /** Delay of the event loop, in milliseconds. It contains the time during which other processes had the cores. */
  readonly delayP999: number
  /** CPU time of the main thread between two turns of the event loop, in milliseconds. */
  readonly turnP999: number
  /** Since the start of the process. */
  readonly peakMebibytes: number
}

tunePeerHeap()
const delay = monitorEventLoopDelay({ resolution: 1 })
const peer = await startPeer({ directory: process.argv[2] ?? '', logger: silentLogger })
let usage = process.cpuUsage()
delay.enable()
let turns: number[] = []
let { user, system } = process.threadCpuUsage()
setInterval(() => {
  const now = process.threadCpuUsage()
  turns.push((now.user + now.system - user - system) / 1000)
  ;({ user, system } = now)
}, 1)

process.on('message', () => {
  const used = process.cpuUsage(usage)
  const peak = /^VmHWM:\s+(\d+)/mu.exec(readFileSync('/proc/self/status', 'utf8'))?.[1]
  const figures: Figures = {
    cpuSeconds: (used.user + used.system) / 1e6,
    delayP999: delay.percentile(99.9) / 1e6,
    turnP999: at(
      turns.toSorted((a, b) => a - b),
      0.999,
    ),
    peakMebibytes: Number(peak) / 1024,
  }
  usage = process.cpuUsage()
  delay.reset()
  turns = []
  process.send?.(figures)
})
process.once('SIGTERM', () => void peer.stop().finally(() => process.exit()))
process.send?.(peer.api)
