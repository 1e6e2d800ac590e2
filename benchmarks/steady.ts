/**
 * Three machines in steady use, with all work that follows a pin. A _real_ pin is a block of 1 KiB that only the
 * leader's machine has. It is done when all three machines have verified it.
 *
 * ```
 * npm run bench -- steady
 * npm run bench -- steady --only cost,copy --seconds 20
 * npm run bench -- steady --baseline main     measure an older commit or a built checkout in the place of this one
 * npm run bench -- steady --alone             leave out IPFS Cluster and etcd
 * ```
 *
 * The parts are `cost`, `copy`, `rate`, `identity` and `idle`. Each has new clusters, and only one runs at a time.
 * CPU time and written bytes are sums over all peers and IPFS nodes. `--quick` uses tiny sizes. Needs Linux, etcd, and
 * IPFS Cluster with Kubo.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { SpawnedCluster, until } from '../test/support/processes/spawned-cluster.ts'
import { findBaseline } from './support/baseline.ts'
import { type Comparison, count, figureText, record, spreadText } from './support/comparison.ts'
import { EtcdCluster } from './support/etcd.ts'
import { ipfsClusterVersion, startIpfsCluster } from './support/ipfs-cluster.ts'
import { LoadProcess } from './support/load-process.ts'
import { PinLoad } from './support/pin-load.ts'
import { etcdSystem, ipfsClusterSystem, pinsetSystem, type PinSystem } from './support/pin-systems.ts'
import { say } from './support/script.ts'
import { measureCost, writtenBytesOf } from './support/usage.ts'

type Other = Exclude<Comparison['other'], 'Kubo'>
type Figure = Omit<Comparison, 'other' | 'ours' | 'theirs'> & { readonly value: number }
type Measure = (system: PinSystem, name: 'Pinset' | Other) => Promise<readonly Figure[]>

const CALLERS = 256
/** The blocks are stored before the clock runs. A load that uses them up ends early, and its rate is still right. */
const MOST_REAL_PER_SECOND = { Pinset: 2500, other: 250 }
/** Sizes and database commits follow the last copy within this time. */
const LATER_WORK_MS = 5_000

const PARTS: Readonly<Record<string, () => Promise<void>>> = {
  cost: () => compare('IPFS Cluster', measureCostOfPin),
  copy: printThirdCopy,
  rate: () => compare('IPFS Cluster', (system, name) => measureRate(system, 'real', name)),
  identity: () => compare('etcd', (system, name) => measureRate(system, 'identity', name)),
  idle: () => compare('IPFS Cluster', measureIdle),
}

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: Object.keys(PARTS).join() },
    seconds: { type: 'string' },
    baseline: { type: 'string' },
    alone: { type: 'boolean', default: false },
    quick: { type: 'boolean', default: false },
  },
})
const secondsOr = (usual: number): number => count('--seconds', values.seconds ?? String(values.quick ? 1 : usual), 300)
const parts = values.only.split(',').map((name) => {
  const part = PARTS[name]
  if (part === undefined) throw new Error(`--only takes some of: ${Object.keys(PARTS).join()}`)
  return part
})
const program = values.baseline === undefined ? undefined : findBaseline(values.baseline)

await using resources = new AsyncDisposableStack()
const generator = resources.adopt(new LoadProcess('generator.ts'), (load) => load.stop())
for (const part of parts) await part()

async function compare(other: Other, measure: Measure): Promise<void> {
  const isMissing = other === 'IPFS Cluster' && ipfsClusterVersion() === null
  if (isMissing) say('IPFS Cluster is left out, because ipfs-cluster-service is not on the PATH')

  const ours = await measureSystem('Pinset', measure)
  const theirs = values.alone || isMissing ? [] : await measureSystem(other, measure)

  for (const [at, { value, ...figure }] of ours.entries()) {
    const otherValue = theirs[at]?.value
    if (otherValue === undefined) say(`${figure.title}: Pinset ${figureText(value)} ${figure.unit}`)
    else record({ ...figure, other, ours: [value], theirs: [otherValue] })
  }
}

async function measureSystem(name: 'Pinset' | Other, measure: Measure): Promise<readonly Figure[]> {
  await using stack = new AsyncDisposableStack()
  switch (name) {
    case 'Pinset':
      return await measure(pinsetSystem(await startPinset(stack)), name)
    case 'etcd':
      return await measure(etcdSystem(stack.use(await EtcdCluster.start())), name)
    case 'IPFS Cluster':
      return await measure(ipfsClusterSystem(await startIpfsCluster(stack)), name)
  }
}

async function startPinset(stack: AsyncDisposableStack): Promise<SpawnedCluster> {
  const cluster = stack.use(new SpawnedCluster())
  cluster.program = program ?? cluster.program
  while (cluster.peers.length < 3) await cluster.add()
  await cluster.allVoters(3)
  return cluster
}

async function measureCostOfPin(system: PinSystem): Promise<readonly Figure[]> {
  const perSecond = 10
  const pins = perSecond * secondsOr(60)
  const load = new PinLoad(system, generator)
  await load.store(2 * pins)

  const finish = async (): Promise<void> => {
    await load.untilPinned()
    await delay(values.quick ? 0 : LATER_WORK_MS)
  }
  // A warm-up, in which the nodes connect and V8 compiles the code.
  await load.stream({ pins, perSecond: 5 * perSecond }).then(finish)

  const pids = await listPids(system)
  const bytesBefore = writtenBytesOf(pids)
  const { cpuSeconds } = await measureCost(pids, () => load.stream({ pins, perSecond }).then(finish))
  const bytes = writtenBytesOf(pids) - bytesBefore

  const common = { better: 'lower', conditions: `${perSecond} real pins/s` } as const
  return [
    { ...common, title: 'CPU for one real pin', unit: 'ms', value: (1000 * cpuSeconds) / pins },
    { ...common, title: 'Disk writes for one real pin', unit: 'kB', value: bytes / 1000 / pins },
  ]
}

/** Watches one pin each second. It asks only the IPFS nodes, because a request for a status makes a tracker work. */
async function printThirdCopy(): Promise<void> {
  const perSecond = 200
  const pins = perSecond * secondsOr(30)
  await using stack = new AsyncDisposableStack()
  const cluster = await startPinset(stack)
  const load = new PinLoad(pinsetSystem(cluster), generator)
  await load.store(pins)

  const waits: number[] = []
  await load.stream({ pins, perSecond }, async (cid, number, sentMs) => {
    if (number % perSecond !== perSecond / 2) return

    for (const { client } of cluster.peers) {
      await until('a copy arrives', async () => (await client.has([cid]))[0], { timeoutMs: 600_000, pauseMs: 200 })
    }
    waits.push((performance.now() - sentMs) / 1000)
  })

  await load.untilPinned()
  say(`Third copy at ${perSecond} real pins/s: Pinset ${spreadText(waits)} s after the request`)
}

async function measureRate(system: PinSystem, content: 'real' | 'identity', name: string): Promise<readonly Figure[]> {
  const isReal = content === 'real'
  const seconds = secondsOr(isReal ? 120 : 60)
  const mostPerSecond = MOST_REAL_PER_SECOND[name === 'Pinset' ? name : 'other']
  const load = new PinLoad(system, generator)
  if (isReal) await load.store(seconds * mostPerSecond)

  const written = await load.write(content, { callers: CALLERS, seconds, ...(isReal && { mostPerSecond }) })
  await load.untilPinned()
  const laterSeconds = system.api === 'etcd' ? 0 : (performance.now() - written.endMs) / 1000
  say(`  ${name}: ${figureText(written.perSecond)} responses/s, and all pinned ${figureText(laterSeconds)} s later`)

  const title = `${isReal ? 'Real pins' : 'Identity CIDs'}, until verified on three`
  const value = written.responded / (written.responded / written.perSecond + laterSeconds)
  return [{ title, unit: 'pins/s', better: 'higher', conditions: `${CALLERS} clients for ${seconds} s`, value }]
}

async function measureIdle(system: PinSystem, name: string): Promise<readonly Figure[]> {
  const pids = await listPids(system)
  const durationMs = 1000 * secondsOr(60)
  const measure = async (title: string): Promise<Figure> => {
    await delay(durationMs)
    const { cpuSeconds, seconds } = await measureCost(pids, () => delay(durationMs))
    return { title, unit: 'cores', better: 'lower', conditions: 'three machines', value: cpuSeconds / seconds }
  }

  const empty = await measure('Idle CPU without pins')
  if (name !== 'Pinset') return [empty]

  const requests = values.quick ? 1000 : 100_000
  await new PinLoad(system, generator).write('absent', { callers: CALLERS, requests })
  return [empty, await measure(`Idle CPU with ${figureText(requests)} absent pins`)]
}

async function listPids(system: PinSystem): Promise<readonly number[]> {
  return (await system.machines()).flatMap(({ pids }) => pids)
}
