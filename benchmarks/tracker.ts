/**
 * The CPU time of three peers and their IPFS nodes for each pin, from its request until it is `pinned` on all of them,
 * and they are quiet again.
 *
 * ```
 * npm run bench -- tracker
 * npm run bench -- tracker --baseline main      also measures a commit or a built checkout, like `compare`
 * npm run bench -- tracker --rows list,uploads --pins 500 --runs 1
 * ```
 *
 * The rows are in the table below. `--pins` replaces their sizes. `--quick` uses tiny sizes. Needs Linux.
 */
import { randomBytes, randomUUID } from 'node:crypto'
import { parseArgs } from 'node:util'

import { inlineCidOf, type TestCluster, type TestPeer } from '../test/end-to-end/harness.ts'
import { count, median, spreadText, takeTurns } from './support/comparison.ts'
import { inParallel, startCluster } from './support/content-systems.ts'
import { pin, pinList, storeBlocks, upload } from './support/http-content.ts'
import { countPinned, pinsetSystem, untilPinned } from './support/pin-systems.ts'
import { findPrograms, printTable, say, withCleanUp } from './support/script.ts'
import { measureCost, untilQuiet } from './support/usage.ts'

const CALLERS = 256
const UPLOADERS = 16
const UPLOAD_BYTES = 1024
const MAX_SECONDS = 600

interface Load {
  readonly title: string
  readonly pins: number
  /** Returns the work that counts. The leader gets its requests. */
  readonly prepare: (pins: number, leader: TestPeer, follower: TestPeer) => Promise<() => Promise<void>>
}

const LOADS: Readonly<Record<string, Load>> = {
  identity: {
    title: 'an identity CID',
    pins: 4000,
    async prepare(length, leader) {
      const cids = Array.from({ length }, () => inlineCidOf(randomUUID()))
      return () => inParallel(cids, CALLERS, (cid) => pin(leader, cid))
    },
  },
  block: {
    title: 'one small block that another member has',
    pins: 4000,
    async prepare(length, leader, follower) {
      const cids = await storeBlocks(follower, length)
      return () => inParallel(cids, CALLERS, (cid) => pin(leader, cid))
    },
  },
  list: {
    title: 'such a block in a list',
    pins: 10_000,
    async prepare(length, leader, follower) {
      const cids = await storeBlocks(follower, length)
      return () => pinList(leader, cids)
    },
  },
  uploads: {
    title: `a private upload of ${UPLOAD_BYTES} bytes, from ${UPLOADERS} clients`,
    pins: 2000,
    async prepare(length, leader) {
      const files = Array.from({ length }, () => new Blob([randomBytes(UPLOAD_BYTES)]))
      return () => inParallel(files, UPLOADERS, (file) => upload(`${leader.runFile.api}/add`, file))
    },
  },
}

const { values } = parseArgs({
  options: {
    baseline: { type: 'string' },
    rows: { type: 'string' },
    pins: { type: 'string' },
    runs: { type: 'string' },
    quick: { type: 'boolean', default: false },
  },
})
const runs = count('--runs', values.runs ?? (values.quick ? '1' : '3'), 100)
const loads = (values.rows?.split(',') ?? Object.keys(LOADS)).map((row): Load => {
  const load = LOADS[row]
  if (load === undefined) throw new Error(`--rows takes some of these: ${Object.keys(LOADS).join(',')}`)
  return { ...load, pins: count('--pins', values.pins ?? `${values.quick ? 100 : load.pins}`, 100_000) }
})

const programs = findPrograms(values.baseline)
const results = await takeTurns([...programs.keys()], runs, (side) =>
  withCleanUp(async (stack) => {
    say(side)
    const cluster = await startCluster(stack, programs.get(side) ?? '')
    await warmUp(cluster)

    const figures = new Map<Load, number>()
    for (const load of loads) figures.set(load, await measure(cluster, load))
    return figures
  }),
)
printTable([
  ['CPU µs for each pin', ...programs.keys(), programs.size > 1 ? 'ratio' : ''],
  ...loads.map((load) => {
    const figures = Array.from(programs.keys(), (side) => results(side).map((run) => run.get(load) ?? Number.NaN))
    const [baseline = 0, now] = figures.map(median)
    return [load.title, ...figures.map(spreadText), now === undefined ? '' : (now / baseline).toFixed(2)]
  }),
])

/** The first calls compile code and open connections. */
async function warmUp(cluster: TestCluster): Promise<void> {
  const [leader, follower] = [await cluster.leader(), await cluster.follower()]
  let wanted = 0
  for (const { pins, prepare } of loads) {
    const work = await prepare(Math.ceil(pins / 10), leader, follower)
    await work()
    wanted += Math.ceil(pins / 10)
  }

  await settle(cluster, wanted, await listProcesses(cluster))
}

/** @returns µs for each pin. */
async function measure(cluster: TestCluster, { title, pins, prepare }: Load): Promise<number> {
  const leader = await cluster.leader()
  const wanted = (await countPinned(leader)) + pins
  const pids = await listProcesses(cluster)
  const work = await prepare(pins, leader, await cluster.follower())

  const { cpuSeconds, cpuParts } = await measureCost(pids, async () => {
    await work()
    await settle(cluster, wanted, pids)
  })

  const parts = cpuParts.slice(1).map((part) => Math.round((part * 1e6) / pins))
  say(`  ${title}: µs of each peer and node, the leader first: ${parts.join(' ')}`)
  return (cpuSeconds * 1e6) / pins
}

/** Work that follows the status, such as writing the sizes, counts too. */
async function settle({ peers }: TestCluster, pins: number, pids: readonly number[]): Promise<void> {
  await untilPinned(peers, pins, MAX_SECONDS)
  await untilQuiet(pids, MAX_SECONDS)
}

async function listProcesses(cluster: TestCluster): Promise<readonly number[]> {
  return (await pinsetSystem(cluster).machines()).flatMap((machine) => machine.pids)
}
