/**
 * One peer with 10 million pins: the import, its memory, a restart, and a full list. The pins are of content that
 * nobody has.
 *
 * ```
 * npm run bench -- one-peer
 * npm run bench -- one-peer --all    also `pinset ls`, an export, and garbage collection after a kill; this takes hours
 * npm run bench -- one-peer --pins 100000 --program OTHER/packages/cli/bin/pinset.js
 * ```
 *
 * Needs Linux, and 1 GB of disk for each million pins.
 */
import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

import { PINSET, SpawnedCluster, until } from '../test/support/processes/spawned-cluster.ts'
import { count } from './support/comparison.ts'
import { writeList } from './support/pin-list.ts'
import { cidOfNumber } from './support/pins.ts'
import { say, secondsSince } from './support/script.ts'
import { cpuSecondsOf, memoryText, runCommand } from './support/usage.ts'

const { values } = parseArgs({
  options: {
    pins: { type: 'string', default: '10000000' },
    program: { type: 'string', default: PINSET },
    all: { type: 'boolean', default: false },
  },
})
const pins = count('--pins', values.pins, 100_000_000)

await using cluster = new SpawnedCluster()
cluster.program = values.program
const peer = await cluster.add()
const list = join(cluster.directory, 'pins.ndjson')
await writeList(list, pins)
await run('state', 'import', list)
rmSync(list)
say(`  on disk: ${execFileSync('du', ['-sm', peer.directory], { encoding: 'utf8' }).split('\t')[0]} MiB`)
await run('status')
await run('status', `photo-${pins - 1}.jpg`)
await restart('stop')
await run('pin', 'ls', '--json')
if (values.all) {
  await run('ls')
  await run('state', 'export', '--pins-only', join(cluster.directory, 'export.ndjson'))
  await restart('kill')
}

async function run(...args: readonly string[]): Promise<void> {
  const before = cpuSecondsOf(peer)
  const { text, lastNote } = await runCommand(peer, args).catch((error: Error) => {
    // The other steps still run, because the import may have taken hours.
    process.exitCode = 1
    return { text: 'failed', lastNote: error.message.slice(0, 500) }
  })
  say(`\npinset ${args.filter((word) => !word.includes('/')).join(' ')}: ${text}`)
  if (lastNote !== '') say(`  ${lastNote}`)
  printPeer(before)
}

async function restart(end: 'stop' | 'kill'): Promise<void> {
  const cid = cidOfNumber(end === 'stop' ? pins : pins + 1).toString()
  await peer[end]()
  const beginMs = performance.now()
  await peer.start()
  say(`\nStart after a ${end}: ready after ${secondsSince(beginMs)}`)
  await peer.must('pin', 'add', cid, '--no-status')
  say(`  a new pin is recorded after ${secondsSince(beginMs)}`)
  if (end === 'stop') return printPeer([0, 0])
  // Garbage collection waits for the comparison of the whole pinset with the IPFS node.
  const isCompared = async (): Promise<boolean> => (await peer.cli('ipfs', 'gc')).code === 0
  await until('the pinset is compared', isCompared, { timeoutMs: 7_200_000, pauseMs: 1000 })
  say(`  garbage collection has run after ${secondsSince(beginMs)}`)
  printPeer([0, 0])
}

function printPeer(before: readonly number[]): void {
  const used = cpuSecondsOf(peer).map((now, part) => (now - (before[part] ?? 0)).toFixed(1))
  say(`  ${used.join(' + ')} CPU s; ${memoryText(peer)}`)
}
