/**
 * Writes, reads and memory of three peers, beside three members of etcd.
 *
 *     npm run bench -- writes
 *     npm run bench -- writes --callers 16 --pins 100000 --seconds 5 --runs 5
 *     npm run bench -- writes --with-nodes      the peers have IPFS nodes, which search in vain for the content of each pin
 *
 * Each run has a new cluster, and the other system does not run meanwhile. It first stores `--pins` entries, which also lets JavaScript
 * get compiled. Requests are made before the clock runs. `--quick` uses tiny sizes. Needs Linux and etcd.
 */
import { parseArgs } from 'node:util'

import { ipfsNodeOf, PinsetCluster, TestCluster, type TestPeer } from '../test/end-to-end/harness.ts'
import { alternate, type Comparison, count, figureText, pick, record } from './support/comparison.ts'
import { EtcdCluster } from './support/etcd.ts'
import { LoadProcess, type Measured, type Work } from './support/load-process.ts'
import { KNOWN } from './support/pins.ts'
import { mebibytesOf } from './support/usage.ts'

/** More than either system answers. A run ends early if it uses up its requests, and its figures are still right. */
const MOST_PER_SECOND = 20_000
const MAX_FILL_SECONDS = 600

const { values } = parseArgs({
  options: {
    callers: { type: 'string', default: '256' },
    pins: { type: 'string' },
    seconds: { type: 'string' },
    runs: { type: 'string' },
    'with-nodes': { type: 'boolean', default: false },
    quick: { type: 'boolean', default: false },
  },
})
const callers = count('--callers', values.callers, 1000)
const pins = Math.max(KNOWN, count('--pins', values.pins ?? (values.quick ? '2000' : '50000'), 1_000_000))
const seconds = count('--seconds', values.seconds ?? (values.quick ? '1' : '3'), 60)
const runs = count('--runs', values.runs ?? (values.quick ? '1' : '3'), 100)

/** A cluster of three machines. Requests go to its leader. */
interface System {
  readonly write: Work
  readonly read: Work
  /** The processes on the machine of the leader. */
  readonly leader: readonly number[]
  readonly all: readonly number[]
}

interface Run {
  readonly mebibytes: number
  readonly oneWriter: Measured
  readonly writers: Measured
  readonly readers: Measured
}

await using resources = new AsyncDisposableStack()
const generator = resources.adopt(new LoadProcess('generator.ts'), (load) => load.stop())
const results = await alternate(runs, async (side) => {
  await using stack = new AsyncDisposableStack()
  process.stdout.write(side === 'ours' ? 'Pinset\n' : 'etcd\n')
  return await measureRun(await (side === 'ours' ? startPinset(stack) : startEtcd(stack)))
})
const many = `${callers} clients`
const rows: readonly [title: string, unit: string, Comparison['better'], conditions: string, (run: Run) => number][] = [
  ['Writes', 'writes/s', 'higher', many, (run) => run.writers.perSecond],
  ['Write latency, one client', 'ms', 'lower', 'median', (run) => run.oneWriter.p50Ms],
  ['Write latency under load', 'ms', 'lower', `99th percentile, ${many}`, (run) => run.writers.p99Ms],
  ['Linearizable reads', 'reads/s', 'higher', many, (run) => run.readers.perSecond],
  [
    'Memory of the leader',
    'MiB',
    'lower',
    `after ${figureText(pins)} writes, without mapped files`,
    (run) => run.mebibytes,
  ],
]
for (const [title, unit, better, conditions, figureOf] of rows)
  record({ title, other: 'etcd', unit, better, conditions, ...pick(results, figureOf) })

async function measureRun({ write, read, leader, all }: System): Promise<Run> {
  let nextPin = 0
  const measure = async (
    work: Work,
    callers: number,
    seconds: number,
    requests = MOST_PER_SECOND * seconds,
  ): Promise<Measured> => {
    const measured = await generator.measure(
      { work, callers, seconds, requests, first: work === read ? 0 : nextPin },
      all,
    )
    nextPin += requests
    if (measured.errors > 0) throw new Error(`${measured.errors} requests have failed: ${measured.firstError}`)
    const [perSecond, p50, p99, cpu] = [
      measured.perSecond,
      measured.p50Ms,
      measured.p99Ms,
      measured.cpuMicroseconds,
    ].map(figureText)
    process.stdout.write(
      `  ${work.kind} × ${callers}: ${perSecond}/s, p50 ${p50} ms, p99 ${p99} ms, ${cpu} µs of CPU each\n`,
    )
    return measured
  }
  await measure(write, callers, MAX_FILL_SECONDS, pins)
  const mebibytes = mebibytesOf(leader, 'RssAnon')
  const writers = await measure(write, callers, seconds)
  // Each kind of load gets a second to warm up.
  await measure(write, 1, 1)
  const oneWriter = await measure(write, 1, seconds)
  await measure(read, callers, 1)
  return { mebibytes, writers, oneWriter, readers: await measure(read, callers, seconds) }
}

async function startPinset(stack: AsyncDisposableStack): Promise<System> {
  const cluster = stack.use(await (values['with-nodes'] ? TestCluster : PinsetCluster).of(3))
  const pidsOf = (peer: TestPeer): number[] => [peer.runFile.pid, ...(values['with-nodes'] ? [ipfsNodeOf(peer)] : [])]
  const leader = await cluster.leader()
  const port = Number(new URL(leader.runFile.api).port)
  return {
    write: { kind: 'pin', port },
    read: { kind: 'read', port, linearizable: true },
    leader: pidsOf(leader),
    all: cluster.peers.flatMap(pidsOf),
  }
}

async function startEtcd(stack: AsyncDisposableStack): Promise<System> {
  const cluster = stack.use(await EtcdCluster.start())
  const { port, pid } = await cluster.leader()
  return {
    write: { kind: 'etcd put', port },
    read: { kind: 'etcd read', port, linearizable: true },
    leader: [pid],
    all: cluster.members.map((member) => member.pid),
  }
}
