/** The CPU time and the memory of real `pinset` processes, of any release. Needs Linux. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'

import { ipfsNodeOf, type SpawnedPeer } from '../../test/support/processes/spawned-cluster.ts'
import { say } from './script.ts'

/** Linux counts CPU time in hundredths of a second. */
const TICKS_PER_SECOND = 100
/** A quiet cluster still uses this part of a core. */
const QUIET_CORES = 0.25
/** The peers of a baseline may put their work off for up to four seconds. */
const QUIET_SECONDS = 5

export interface CommandUsage {
  readonly seconds: number
  readonly cpuSeconds: number
  /** The times and the peak of the memory, for people. */
  readonly text: string
  /** The last line on standard error. */
  readonly lastNote: string
}

/** Runs `pinset` with this peer, and drops its output. */
export async function runCommand(
  { program, directory }: Pick<SpawnedPeer, 'program' | 'directory'>,
  args: readonly string[],
): Promise<CommandUsage> {
  const beginMs = performance.now()
  const preload = ['--import', new URL('watched-command.ts', import.meta.url).href]
  const child = spawn(process.execPath, [...preload, program, ...args, '--data', directory], {
    stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
  })
  const [notes, usage] = await Promise.all([
    text(child.stderr as Readable),
    text(child.stdio[3] as Readable),
    once(child, 'close'),
  ])
  if (child.exitCode !== 0) throw new Error(`pinset ${args.join(' ')} has failed: ${notes}`)
  const seconds = (performance.now() - beginMs) / 1000
  const { cpuSeconds, peakMebibytes } = JSON.parse(usage) as { cpuSeconds: number; peakMebibytes: number }
  return {
    seconds,
    cpuSeconds,
    text: `${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} CPU s, ${peakMebibytes.toFixed(0)} MiB`,
    lastNote: notes.trim().split('\n').at(-1) ?? '',
  }
}

/** The CPU time of a peer and of its built-in IPFS node, since their start. */
export function cpuSecondsOf(peer: SpawnedPeer): readonly [ofPeer: number, ofNode: number] {
  return [cpuSecondsOfProcess(peer.runFile.pid), cpuSecondsOfProcess(ipfsNodeOf(peer))]
}

/** The memory of a peer and of its built-in IPFS node. The system can drop mapped files at any time. */
export function memoryText(peer: SpawnedPeer): string {
  const processes = Object.entries({ peer: peer.runFile.pid, node: ipfsNodeOf(peer) })
  const texts = processes.map(([name, pid]) => {
    const mebibytes = (field: MemoryField): string => mebibytesOf([pid], field).toFixed(0)
    return `${name} ${mebibytes('RssAnon')} MiB (with mapped files ${mebibytes('VmRSS')}, peak ${mebibytes('VmHWM')})`
  })
  return texts.join(', ')
}

/**
 * Resident memory without mapped files, with them, the peak with them, and the mapped files alone. See
 * proc_pid_status(5).
 */
type MemoryField = 'RssAnon' | 'VmRSS' | 'VmHWM' | 'RssFile'

/** The sum for these processes. */
export function mebibytesOf(pids: readonly number[], field: MemoryField): number {
  const line = new RegExp(`^${field}:\\s+(\\d+)`, 'mu')
  return pids.reduce((sum, pid) => sum + Number(line.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024, 0)
}

/** The memory of the processes of one machine. They map the same program, so it counts once. */
export function machineMebibytes(pids: readonly number[], field: 'VmRSS' | 'VmHWM'): number {
  const mapped = Math.max(...pids.map((pid) => mebibytesOf([pid], 'RssFile')))
  return mebibytesOf(pids, field) - mebibytesOf(pids, 'RssFile') + mapped
}

/** The bytes that these processes have caused to be written to disks. See proc_pid_io(5). */
export function writtenBytesOf(pids: readonly number[]): number {
  const read = (pid: number): number =>
    Number(/^write_bytes: (\d+)/mu.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1])
  return pids.reduce((sum, pid) => sum + read(pid), 0)
}

export interface Cost {
  readonly seconds: number
  /** Of the commands and the given processes together. */
  readonly cpuSeconds: number
  /** Of the commands, then of each process. */
  readonly cpuParts: readonly number[]
}

/** The time that `work` takes, and the CPU time of these processes and of the commands that end meanwhile. */
export async function measureCost(pids: readonly number[], work: () => Promise<unknown>): Promise<Cost> {
  // No step pays for what an earlier step has left unwritten.
  execFileSync('sync', ['--file-system', tmpdir()])
  const read = (): number[] => [
    cpuSecondsOfProcess(process.pid, 'children'),
    ...pids.map((pid) => cpuSecondsOfProcess(pid)),
  ]
  const before = read()
  const beginMs = performance.now()
  await work()
  const seconds = (performance.now() - beginMs) / 1000
  const cpuParts = read().map((after, at) => after - (before[at] ?? 0))
  return { seconds, cpuSeconds: cpuParts.reduce((sum, part) => sum + part), cpuParts }
}

/** Waits until these processes have used little CPU time for some seconds, but at most `maxSeconds`. */
export async function untilQuiet(pids: readonly number[], maxSeconds: number): Promise<void> {
  for (let second = 0, quietSeconds = 0; second < maxSeconds; second += 1) {
    const { cpuSeconds } = await measureCost(pids, () => delay(1000))
    quietSeconds = cpuSeconds < QUIET_CORES ? quietSeconds + 1 : 0
    if (quietSeconds === QUIET_SECONDS) return
  }
  say(`  the machines are still busy after ${maxSeconds} s`)
}

/** utime and stime, or cutime and cstime of the children that have ended. See proc_pid_stat(5). */
export function cpuSecondsOfProcess(pid: number, whose: 'own' | 'children' = 'own'): number {
  const [user, system] = readFileSync(`/proc/${pid}/stat`, 'utf8')
    .replace(/^.*\) /su, '')
    .split(' ')
    .slice(whose === 'own' ? 11 : 13)
  return (Number(user) + Number(system)) / TICKS_PER_SECOND
}
