/**
 * Pins, reads and memory of three peers with their IPFS nodes, beside three members of etcd. If `ipfs-cluster-service`
 * is on the PATH, also beside three peers of IPFS Cluster with their Kubos.
 *
 * ```
 * npm run bench -- writes
 * npm run bench -- writes --callers 16 --seconds 5 --runs 5
 * npm run bench -- writes --burst 100000 --beside etcd    a larger burst, and only one other system
 * ```
 *
 * Each run has a new cluster, and the other systems do not run meanwhile. It begins with `--pins` identity CIDs. Then
 * Pinset and etcd get a burst of `--burst` more, for which IPFS Cluster would need minutes. Each load begins when the
 * nodes have pinned everything, and Pinset and etcd get a warm-up of the same kind right before it: V8 needs about
 * 20,000 requests to compile the code of a peer. At the end, each machine must list every acknowledged pin. Requests
 * are made before the clock runs. `--quick` uses tiny sizes. Needs Linux and etcd; IPFS Cluster needs Kubo.
 */
import { parseArgs } from 'node:util'

import { SpawnedCluster } from '../test/support/processes/spawned-cluster.ts'
import { type Comparison, count, figureText, record, spreadText, takeTurns } from './support/comparison.ts'
import { EtcdCluster } from './support/etcd.ts'
import { ipfsClusterVersion, startIpfsCluster } from './support/ipfs-cluster.ts'
import { LoadProcess, type Measured } from './support/load-process.ts'
import { type Load, PinLoad } from './support/pin-load.ts'
import { etcdSystem, ipfsClusterSystem, pinsetSystem, type PinSystem } from './support/pin-systems.ts'
import { KNOWN } from './support/pins.ts'
import { mebibytesOf } from './support/usage.ts'

const OTHERS = ['etcd', 'IPFS Cluster'] as const
type Other = (typeof OTHERS)[number]

const START: Readonly<Record<'Pinset' | Other, (stack: AsyncDisposableStack) => Promise<PinSystem>>> = {
  Pinset: async (stack) => pinsetSystem(stack.use(await SpawnedCluster.of(3))),
  etcd: async (stack) => etcdSystem(stack.use(await EtcdCluster.start())),
  'IPFS Cluster': async (stack) => ipfsClusterSystem(await startIpfsCluster(stack)),
}

const { values } = parseArgs({
  options: {
    callers: { type: 'string', default: '256' },
    pins: { type: 'string' },
    burst: { type: 'string' },
    seconds: { type: 'string' },
    runs: { type: 'string' },
    beside: { type: 'string' },
    quick: { type: 'boolean', default: false },
  },
})
const callers = count('--callers', values.callers, 1000)
const pins = Math.max(KNOWN, count('--pins', values.pins ?? (values.quick ? '1000' : '2000'), 1_000_000))
const burstPins = count('--burst', values.burst ?? (values.quick ? '1000' : '40000'), 1_000_000)
const seconds = count('--seconds', values.seconds ?? (values.quick ? '1' : '2'), 60)
const runs = count('--runs', values.runs ?? (values.quick ? '1' : '2'), 100)
const installed = OTHERS.filter((name) => name === 'etcd' || ipfsClusterVersion() !== null)
if (installed.length < OTHERS.length) say('IPFS Cluster is left out, because ipfs-cluster-service is not on the PATH')
const others = installed.filter((name) => name === (values.beside ?? name))
if (others.length === 0) throw new Error(`--beside must be one of: ${installed.join(', ')}`)

interface Run {
  /** From the first request of the burst until all nodes have pinned it. */
  readonly pinnedSeconds: number
  readonly mebibytes: number
  /** At the end of the burst. Like the reads, it is not measured for IPFS Cluster. */
  readonly burstMebibytes: number
  /** From the last response of the burst until all nodes have pinned it. */
  readonly burstPinnedSeconds: number
  readonly oneClient: Measured
  readonly identity: Measured
  readonly follower: Measured
  readonly absent: Measured
  /** IPFS Cluster has no linearizable reads. */
  readonly readsPerSecond: number
}

type Row = readonly [title: string, unit: string, conditions: string, figure: (run: Run) => number, only?: Other]

const many = `${callers} clients`
const first = `${figureText(pins)} identity CIDs`
const burst = `${figureText(burstPins)} identity CIDs`
const rows: readonly Row[] = [
  ['Pins of identity CIDs', 'pins/s', many, (run) => run.identity.perSecond],
  ['Pins of absent CIDs', 'pins/s', many, (run) => run.absent.perSecond],
  ['Pins through a follower', 'pins/s', `identity CIDs, ${many}`, (run) => run.follower.perSecond],
  ['Pin latency, one client', 'ms', 'identity CIDs, median', (run) => run.oneClient.p50Ms],
  ['Pin latency under load', 'ms', `identity CIDs, 99th percentile, ${many}`, (run) => run.identity.p99Ms],
  ['Until all nodes have pinned', 's', `${first}, from the first request`, (run) => run.pinnedSeconds, 'IPFS Cluster'],
  ['Linearizable reads', 'reads/s', many, (run) => run.readsPerSecond, 'etcd'],
  [
    "Memory of the leader's machine",
    'MiB',
    `at the end of ${burst}, without mapped files`,
    (run) => run.burstMebibytes,
    'etcd',
  ],
  [
    "Memory of the leader's machine",
    'MiB',
    `at the end of ${first}, without mapped files`,
    (run) => run.mebibytes,
    'IPFS Cluster',
  ],
]

await using resources = new AsyncDisposableStack()
const generator = resources.adopt(new LoadProcess('generator.ts'), (load) => load.stop())
const results = await takeTurns(['Pinset', ...others] as const, runs, async (name) => {
  await using stack = new AsyncDisposableStack()
  say(name)
  return await measureRun(await START[name](stack), name !== 'IPFS Cluster')
})
for (const other of others) {
  for (const [title, unit, conditions, figure, only = other] of rows) {
    if (only !== other) continue
    const better: Comparison['better'] = unit.endsWith('/s') ? 'higher' : 'lower'
    const [ours, theirs] = [results('Pinset').map(figure), results(other).map(figure)]
    record({ title, other, unit, better, conditions, ours, theirs })
  }
}
const waits = spreadText(results('Pinset').map((run) => run.burstPinnedSeconds))
say(`After the burst of ${burst}, all are pinned on three peers of Pinset within ${waits} s`)

/** @param doesAll - also measure the burst and the reads. */
async function measureRun(system: PinSystem, doesAll: boolean): Promise<Run> {
  const load = new PinLoad(system, generator)
  /** @returns the seconds that the nodes still needed. */
  const finish = async (): Promise<number> => {
    const beginMs = performance.now()
    await load.untilPinned()
    const waited = (performance.now() - beginMs) / 1000
    if (system.api !== 'etcd') say(`    pinned on all nodes ${waited.toFixed(1)} s later`)
    return waited
  }
  const measureMemory = async (): Promise<number> => mebibytesOf((await system.machines())[0]?.pids ?? [], 'RssAnon')
  const { perSecond } = print(`first ${pins}`, await load.write('identity', { callers, requests: pins }))
  const mebibytes = await measureMemory()
  const pinnedSeconds = pins / perSecond + (await finish())
  if (doesAll) print(`burst of ${burstPins}`, await load.write('identity', { callers, requests: burstPins }))
  const burstMebibytes = await measureMemory()
  const burstPinnedSeconds = await finish()
  const measureWarm = async (title: string, who: Omit<Load, 'seconds'>, warmUp: number): Promise<Measured> => {
    if (doesAll) print(`${title}, warm-up`, await load.write('identity', { ...who, requests: Math.ceil(warmUp) }))
    const measured = print(title, await load.write('identity', { ...who, seconds }))
    await finish()
    return measured
  }
  const oneClient = await measureWarm('one client', { callers: 1 }, burstPins / 40)
  const identity = await measureWarm('identity CIDs', { callers }, burstPins / 4)
  const follower = await measureWarm('through a follower', { callers, via: 'follower' }, burstPins / 2)
  let readsPerSecond = Number.NaN
  if (doesAll) {
    await load.read({ callers, requests: 2 * KNOWN })
    readsPerSecond = print('reads', await load.read({ callers, seconds })).perSecond
  }
  // Absent CIDs are last, because the nodes never stop searching for them.
  if (doesAll) {
    print('absent CIDs, warm-up', await load.write('absent', { callers, requests: Math.ceil(burstPins / 4) }))
  }
  const absent = print('absent CIDs', await load.write('absent', { callers, seconds }))
  say(`  each machine lists all ${await load.check()} acknowledged pins`)
  return {
    pinnedSeconds,
    mebibytes,
    burstMebibytes,
    burstPinnedSeconds,
    oneClient,
    identity,
    follower,
    absent,
    readsPerSecond,
  }
}

function print(title: string, measured: Measured): Measured {
  const [perSecond, p50, p99, cpu] = [measured.perSecond, measured.p50Ms, measured.p99Ms, measured.cpuMicroseconds].map(
    figureText,
  )
  say(`  ${title}: ${perSecond}/s, p50 ${p50} ms, p99 ${p99} ms, ${cpu} µs of CPU each`)
  return measured
}

function say(line: string): void {
  process.stdout.write(`${line}\n`)
}
