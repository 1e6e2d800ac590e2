/**
 * How long reads take with three machines, and after one of them has lost its cable.
 *
 * ```
 * npm run bench -- machine-off
 * npm run bench -- machine-off --pins 10000 --copies 2 --checkout ../older
 * ```
 *
 * `first`: a read that begins when the cable is pulled out. `one off`: the median of `--runs` reads, after `--wait`
 * seconds. `--copies` is the replication factor; the default is all peers. `--checkout` measures another built
 * checkout.
 *
 * Needs root, iproute2 and nftables. The machines are network namespaces.
 */
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { canMakeMachines, MachineCluster } from '../test/end-to-end/machines/machines.ts'
import { inlineCidOf, until } from '../test/support/processes/spawned-cluster.ts'
import { count } from './support/comparison.ts'

const { values } = parseArgs({
  options: {
    pins: { type: 'string', default: '1000' },
    copies: { type: 'string', default: '-1' },
    runs: { type: 'string', default: '9' },
    wait: { type: 'string', default: '15' },
    checkout: { type: 'string', default: join(import.meta.dirname, '..') },
  },
})
const runs = count('--runs', values.runs, 1000)
const cids = Array.from({ length: count('--pins', values.pins, 100_000) }, (_, at) => inlineCidOf(`pin ${at}`))

if (!canMakeMachines()) process.exit(1)
await using cluster = new MachineCluster()
cluster.program = resolve(values.checkout, 'packages/cli/bin/pinset.js')
for (let added = 0; added < 3; added += 1) await cluster.add()
await cluster.allVoters(3)
const peer = await cluster.leader()
const off = await cluster.follower()
const { api, pinningService = '' } = peer.runFile

for (let at = 0; at < cids.length; at += 50) {
  await Promise.all(
    cids.slice(at, at + 50).map((cid) => timeOf(`${api}/pins/${cid}?replication=${values.copies}`, 'POST')),
  )
}
await until('all pins are complete', async () => (await peer.fetch('/pins?filter=queued,pinning')).status === 204)

const READS = {
  'GET /pins/CID': `${api}/pins/${cids[0]}`,
  'GET /peers': `${api}/peers`,
  'Pinning Service: page': `${pinningService}/pins`,
}
const urls = Object.values(READS)
const before = await medians()
cluster.setCable(off, 'out')
const [first] = await Promise.all([
  Promise.all(urls.map((url) => timeOf(url))),
  delay(1000 * count('--wait', values.wait, 3600)),
])
const after = await medians()
say('ms', ['all three', 'first', 'one off'])
for (const [at, title] of Object.keys(READS).entries()) {
  say(
    title,
    [before, first, after].map((times) => times[at]?.toFixed(1) ?? ''),
  )
}

cluster.setCable(off, 'in')
const returnedMs = performance.now()
await until(
  'the machine is back',
  async () => !Object.values(await peer.statuses(cids[0] ?? '')).includes('cluster_error'),
)
process.stdout.write(
  `The machine has a status again ${Math.round(performance.now() - returnedMs)} ms after its return.\n`,
)

async function medians(): Promise<readonly number[]> {
  const found: number[] = []
  for (const url of urls) {
    const times: number[] = []
    while (times.length < runs) times.push(await timeOf(url))
    found.push(times.toSorted((a, b) => a - b)[Math.floor(runs / 2)] ?? Number.NaN)
  }
  return found
}

/** @returns milliseconds. */
async function timeOf(url: string, method = 'GET'): Promise<number> {
  const startMs = performance.now()
  const response = await peer.host.fetch(url, { method })
  if (!response.ok) throw new Error(`${url}: ${await response.text()}`)
  return performance.now() - startMs
}

function say(title: string, cells: readonly string[]): void {
  process.stdout.write(`${title.padEnd(24)}${cells.map((cell) => cell.padStart(12)).join('')}\n`)
}
