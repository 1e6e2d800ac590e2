/**
 * The CPU time that a write costs the leader in clusters of real peers.
 *
 * ```
 * npm run bench -- fleet                                 3, 9 and 20 peers; needs about 5 GB of memory
 * npm run bench -- fleet --peers 3,6 --rounds 1 --seconds 1
 * ```
 *
 * The peers are at three sites. At each size, the benchmark first checks that at most five peers vote, and that all
 * peers get the bytes of a file. All peers share this machine, so the CPU time says more than the writes per second.
 */
import { MAX_VOTERS } from '@pinset/interface'
import { randomBytes } from 'node:crypto'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { cpus, loadavg } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { SpawnedCluster, type SpawnedPeer, until } from '../test/support/processes/spawned-cluster.ts'
import { at } from './support/callers.ts'
import { cpuSeconds, LoadProcess, type Measured } from './support/load-process.ts'
import { say } from './support/watched-cluster.ts'

const CALLERS = [1, 64]
const WAIT = { timeoutMs: 120_000, pauseMs: 200 }
/** More than a leader takes. */
const MOST_PER_SECOND = 20_000

const { values } = parseArgs({
  options: {
    peers: { type: 'string', default: '3,9,20' },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '3' },
  },
})
const sizes = values.peers.split(',').map(Number)
const [rounds, seconds] = [Number(values.rounds), Number(values.seconds)]
if (![...sizes, rounds, seconds].every((number) => Number.isInteger(number) && number > 0)) {
  process.stderr.write('bench: --peers, --rounds and --seconds take whole numbers above 0\n')
  process.exit(1)
}

await using resources = new AsyncDisposableStack()
for (const name of ['SIGINT', 'SIGTERM'] as const) {
  process.once(name, () => void resources.disposeAsync().finally(() => process.exit(130)))
}
const generator = resources.adopt(new LoadProcess('generator.ts'), (load) => load.stop())
let nextPin = 0

say(`node ${process.version}, ${cpus().length} × ${cpus()[0]?.model.trim() ?? 'unknown processor'}, `)
say(`load of the machine before: ${loadavg()[0]?.toFixed(1)}\n`)
for (const size of sizes) {
  // A new cluster each time, so that no size has the pins of another.
  await using own = new AsyncDisposableStack()
  const cluster = resources.use(own).use(new SpawnedCluster())
  await form(cluster, size)
  await checkContent(cluster)
  await measureLeader(await cluster.leader())
}
say('\nMedians of all rounds. CPU µs: CPU time of the leader for one pin over HTTP, without its IPFS node.\n')

async function form(cluster: SpawnedCluster, size: number): Promise<void> {
  while (cluster.peers.length < size) await cluster.add(undefined, (peer) => configure(peer, cluster.peers.length))
  const voters = Math.min(size, MAX_VOTERS)
  const isFormed = async (): Promise<boolean> => {
    const { members } = await cluster.peer(1).cluster()
    return members.length === size && members.filter(({ suffrage }) => suffrage === 'voter').length === voters
  }
  await until(`${voters} of ${size} peers vote`, isFormed, WAIT)
  await cluster.agree()
  say(`\n${size} peers, ${voters} voters\n`)
}

/** No node has the content of the measured pins, so the pin tracker tries only one at a time. */
function configure({ directory }: SpawnedPeer, number: number): void {
  const path = join(directory, 'config.json')
  const config = JSON.parse(readFileSync(path, 'utf8')) as { readonly ipfs?: object }
  const ipfs = { ...config.ipfs, concurrentPins: 1 }
  writeFileSync(path, JSON.stringify({ ...config, ipfs, tags: { site: `site-${number % 3}` } }))
}

/** Each peer must have the bytes in its own packs. A read through its API could get them from another peer. */
async function checkContent(cluster: SpawnedCluster): Promise<void> {
  const bytes = randomBytes(100_000)
  const path = cluster.directoryOf('file')
  writeFileSync(path, bytes)
  const copies = String(cluster.peers.length)
  await cluster.peer(1).must('add', path, '--replication', copies, '--wait')
  for (const { name, directory } of cluster.peers) {
    const packs = (): string[] => globSync(join(directory, 'ipfs/blocks/**/*.car'))
    await until(`${name} stores the file`, async () => packs().some((pack) => readFileSync(pack).includes(bytes)), WAIT)
  }
  say(`  a file with ${copies} allocated copies is on the disks of all peers\n`)
}

async function measureLeader({ runFile: { api, pid } }: SpawnedPeer): Promise<void> {
  const work = { kind: 'pin', port: Number(new URL(api).port) } as const
  const measure = async (callers: number): Promise<Measured> => {
    const requests = MOST_PER_SECOND * seconds
    nextPin += requests
    return await generator.measure({ work, callers, seconds, requests, first: nextPin }, [pid])
  }
  const before = cpuSeconds([pid])
  await delay(seconds * 1000)
  say(`  without writes, the leader uses ${(((cpuSeconds([pid]) - before) * 100) / seconds).toFixed(1)} % of a core\n`)
  say('  callers    per s   p50 ms   CPU µs   errors\n')
  for (const callers of CALLERS) {
    await measure(callers) // JavaScript is slow until it is compiled.
    const results: Measured[] = []
    while (results.length < rounds) results.push(await measure(callers))
    const median = (name: 'perSecond' | 'p50Ms' | 'cpuMicroseconds'): number =>
      at(
        results.map((result) => result[name]).toSorted((a, b) => a - b),
        0.5,
      )
    const errors = results.reduce((sum, result) => sum + result.errors, 0)
    const cells = [
      callers,
      median('perSecond').toFixed(0),
      median('p50Ms').toFixed(1),
      median('cpuMicroseconds').toFixed(0),
      errors,
    ]
    say(`${cells.map((cell) => String(cell).padStart(9)).join('')}\n`)
    if (errors > 0) say(`  ${results.find(({ firstError }) => firstError !== '')?.firstError.slice(0, 200) ?? ''}\n`)
  }
}
