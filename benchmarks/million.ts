/**
 * Three peers with a million pins. Each pin is a block of 36 bytes that only the first peer has.
 *
 * ```
 * npm run bench -- million
 * npm run bench -- million --pins 100000
 * ```
 *
 * The steps are the import, a restart, and a fourth peer. Each step lasts until the copies are verified, and prints the
 * CPU time, the memory and the disk space. Needs Linux.
 */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

import { ipfsNodeOf, PINSET, type SpawnedCluster, type SpawnedPeer } from '../test/support/processes/spawned-cluster.ts'
import { count, figureText } from './support/comparison.ts'
import { startCluster } from './support/content-systems.ts'
import { storeBlocks } from './support/http-content.ts'
import { writeList } from './support/pin-list.ts'
import { untilPinned } from './support/pin-systems.ts'
import { printTable, say, secondsSince, withCleanUp } from './support/script.ts'
import { cpuSecondsOfProcess, machineMebibytes, mebibytesOf, runCommand, untilQuiet } from './support/usage.ts'

const BLOCKS_IN_UPLOAD = 10_000
const MAX_COPY_SECONDS = 4 * 3600
const MAX_QUIET_SECONDS = 300

/** The bytes that a machine uses. The memory is without mapped files. */
interface Footprint {
  readonly memory: number
  readonly disk: number
}

const { values } = parseArgs({ options: { pins: { type: 'string', default: '1000000' } } })
await measure(count('--pins', values.pins, 100_000_000))

async function measure(pins: number): Promise<void> {
  await withCleanUp(async (stack, directory) => {
    const cluster = await startCluster(stack, PINSET)
    const [first, third] = [cluster.peer(1), cluster.peer(3)]
    await untilQuiet(cluster.peers.flatMap(processesOf), MAX_QUIET_SECONDS)
    const empty = readFootprint(third)

    const step = async (work: (beginMs: number) => Promise<void>): Promise<void> => {
      const before = new Map(cluster.peers.flatMap(processesOf).map((pid) => [pid, cpuSecondsOfProcess(pid)]))
      say('')
      await work(performance.now())
      await untilQuiet(cluster.peers.flatMap(processesOf), MAX_QUIET_SECONDS)
      printMachines(cluster, pins, empty, before)
    }

    const list = join(directory, 'pins.ndjson')
    await storeContent(first, pins, list)

    await step(async (beginMs) => {
      say(`pinset state import: ${(await runCommand(first, ['state', 'import', list])).text}`)
      await untilPinned(cluster.peers, pins, MAX_COPY_SECONDS)
      say(`${pins} pins are verified on three peers after ${secondsSince(beginMs)}`)
    })

    await step(async () => {
      await third.stop()
      const beginMs = performance.now()
      await third.start()
      say(`Restart of ${third.name}: ready after ${secondsSince(beginMs)}`)
      await untilPinned([third], pins, MAX_COPY_SECONDS)
      say(`It reports all copies after ${secondsSince(beginMs)}`)
    })

    say(`\npinset status: ${(await runCommand(third, ['status'])).text}`)

    await step(async (beginMs) => {
      await untilPinned([await cluster.add()], pins, MAX_COPY_SECONDS)
      say(`A fourth peer has verified all copies after ${secondsSince(beginMs)}`)
    })
  })
}

/** Stores the blocks without pins, and writes the list of their CIDs. */
async function storeContent(peer: SpawnedPeer, pins: number, list: string): Promise<void> {
  const beginMs = performance.now()
  const cids: string[] = []
  while (cids.length < pins) cids.push(...(await storeBlocks(peer, Math.min(BLOCKS_IN_UPLOAD, pins - cids.length))))
  say(`${peer.name} has stored ${pins} blocks: ${secondsSince(beginMs)}`)

  await writeList(list, pins, (number) => cids[number] ?? '')
}

/**
 * @param empty - a machine without pins. The bytes for each pin leave this part out.
 * @param cpuBefore - the CPU seconds of each process before the step.
 */
function printMachines(
  { peers }: SpawnedCluster,
  pins: number,
  empty: Footprint,
  cpuBefore: ReadonlyMap<number, number>,
): void {
  const lines = peers.map((peer) => {
    const pids = processesOf(peer)
    const cpuSeconds = pids.map((pid) => cpuSecondsOfProcess(pid) - (cpuBefore.get(pid) ?? 0))
    const used = readFootprint(peer)
    const sizes = (part: keyof Footprint): number[] => [used[part] / 2 ** 20, (used[part] - empty[part]) / pins]
    const figures = [...sizes('memory'), machineMebibytes(pids, 'VmHWM'), ...sizes('disk')]
    return [peer.name, cpuSeconds.map(figureText).join(' + '), ...figures.map(figureText)]
  })

  printTable([
    ['until quiet', 'CPU s, peer + node', 'memory, MiB', 'B/pin', 'peak with mapped files', 'disk, MiB', 'B/pin'],
    ...lines,
  ])
}

function readFootprint(peer: SpawnedPeer): Footprint {
  const [disk] = execFileSync('du', ['-s', '--block-size=1', peer.directory], { encoding: 'utf8' }).split('\t')
  return { memory: mebibytesOf(processesOf(peer), 'RssAnon') * 2 ** 20, disk: Number(disk) }
}

function processesOf(peer: SpawnedPeer): readonly number[] {
  return [peer.runFile.pid, ipfsNodeOf(peer)]
}
