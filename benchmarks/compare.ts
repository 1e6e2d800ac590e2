/**
 * Compares this checkout with another built checkout. Each gets three new peers for each round, and they take turns.
 *
 *     npm run bench -- compare import --baseline OTHER     the time until all peers have a million pins, of content that nobody has
 *     npm run bench -- compare status --baseline OTHER     the CPU time of `pinset status` for 100,000 complete pins
 *
 * More options: `--pins N`, `--rounds N`, and `--absent` for the status of pins whose content nobody has.
 * CPU times are those of the command, the peers and their IPFS nodes together. Needs Linux.
 */
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { inlineCidOf, PINSET, TestCluster, type TestPeer, until } from '../test/end-to-end/harness.ts'
import { median } from './support/comparison.ts'
import { writeList } from './support/pin-list.ts'
import { cpuSecondsOf, memoryText, runCommand } from './support/usage.ts'
import { say } from './support/watched-cluster.ts'

const LONG_WAIT = { timeoutMs: 3_600_000, pauseMs: 250 }
const STATUS_RUNS = 5
/** After the last pin, the peers still write and compact their databases. */
const SETTLE_MS = 5_000

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    baseline: { type: 'string' },
    pins: { type: 'string' },
    rounds: { type: 'string', default: '1' },
    absent: { type: 'boolean', default: false },
  },
})
const [what] = positionals
if (what !== 'import' && what !== 'status') throw new Error('say what to compare: import or status')
const pins = Number(values.pins ?? (what === 'import' ? 1_000_000 : 100_000))
const releases = [{ name: 'this checkout', program: PINSET, seconds: [] as number[] }]
if (values.baseline !== undefined)
  releases.push({ name: 'baseline', program: resolve(values.baseline, 'packages/cli/bin/pinset.js'), seconds: [] })

for (let round = 0; round < Number(values.rounds); round++) {
  for (const { name, program, seconds } of round % 2 === 0 ? releases : releases.toReversed()) {
    say(`\n${name}, ${pins} pins\n`)
    await using cluster = new TestCluster()
    cluster.program = program
    for (const _ of [1, 2, 3]) await cluster.add()
    await cluster.allVoters(3)
    seconds.push(await (what === 'import' ? measureImport(cluster) : measureStatus(cluster)))
  }
}
const [ours = 0, theirs] = releases.map(({ seconds }) => median(seconds))
const beside = theirs === undefined ? '' : `, baseline ${theirs.toFixed(2)}, ratio ${(ours / theirs).toFixed(3)}`
say(`\n${what === 'import' ? 'seconds' : 'CPU seconds'}, median: ${ours.toFixed(2)}${beside}\n`)

/** @returns seconds */
async function measureImport(cluster: TestCluster): Promise<number> {
  const list = join(cluster.directory, 'pins.ndjson')
  await writeList(list, pins)
  const leader = await cluster.leader()
  const before = cluster.peers.map(cpuSecondsOf)
  const beginMs = performance.now()
  const command = await runCommand(leader, ['state', 'import', list])
  const { commitIndex } = await leader.cluster()
  for (const peer of cluster.peers)
    await until('the pins are applied', async () => (await peer.cluster()).appliedIndex >= commitIndex, LONG_WAIT)
  const seconds = (performance.now() - beginMs) / 1000
  const used = cluster.peers.map((peer, n) => cpuSecondsOf(peer).map((now, part) => now - (before[n]?.[part] ?? 0)))
  say(`  command: ${command.text}; ${command.lastNote}\n`)
  for (const [n, peer] of cluster.peers.entries())
    say(`  ${peer.name}: ${used[n]?.map((part) => part.toFixed(1)).join(' + ')} CPU s; ${memoryText(peer)}\n`)
  say(`  on all peers after ${seconds.toFixed(1)} s, ${sum([command.cpuSeconds, ...used.flat()]).toFixed(1)} CPU s\n`)
  return seconds
}

/** @returns CPU seconds */
async function measureStatus(cluster: TestCluster): Promise<number> {
  const list = join(cluster.directory, 'pins.ndjson')
  await writeList(list, pins, values.absent ? undefined : (n) => inlineCidOf(`the content of pin ${n}`.padEnd(32, '.')))
  await runCommand(cluster.peer(1), ['state', 'import', list])
  await cluster.agree()
  for (const peer of values.absent ? [] : cluster.peers)
    await until('the pins are complete', async () => (await pinnedOn(peer)) === pins, LONG_WAIT)
  await delay(SETTLE_MS)
  const totals = []
  for (let run = 0; run < STATUS_RUNS; run++) {
    const before = sum(cluster.peers.flatMap(cpuSecondsOf))
    const command = await runCommand(cluster.peer(1), ['status'])
    const ofPeers = sum(cluster.peers.flatMap(cpuSecondsOf)) - before
    say(`  command ${command.cpuSeconds.toFixed(2)} + peers ${ofPeers.toFixed(2)} CPU s; ${command.lastNote}\n`)
    totals.push(command.cpuSeconds + ofPeers)
  }
  return median(totals)
}

async function pinnedOn(peer: TestPeer): Promise<number> {
  const { pins: counts } = (await (await peer.fetch('/id')).json()) as { readonly pins: { readonly pinned?: number } }
  return counts.pinned ?? 0
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((all, each) => all + each, 0)
}
