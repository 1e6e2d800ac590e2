/**
 * The CPU time of three peers and their IPFS nodes for each pin, from its request until it is `pinned` on all of them,
 * and they are quiet again.
 *
 * ```
 * npm run bench -- tracker
 * npm run bench -- tracker --baseline main      also measures a commit or a built checkout, like `compare`
 * npm run bench -- tracker --rows list,uploads --pins 500 --runs 1
 * npm run bench -- tracker --kubo --rows block --pins 400     each peer has a Kubo; also counts its calls
 * ```
 *
 * The rows are in the table below. `--pins` replaces their sizes. `--quick` uses tiny sizes. Needs Linux, and Kubo
 * for the row `outsider`.
 */
import { randomBytes, randomUUID } from 'node:crypto'
import { parseArgs } from 'node:util'

import { type CountedKubo, startCountedKubo } from '../test/support/kubo/counted-kubo.ts'
import { TestKubo } from '../test/support/kubo/test-kubo.ts'
import {
  cidOf,
  inlineCidOf,
  ipfsNodeOf,
  SpawnedCluster,
  type SpawnedPeer,
} from '../test/support/processes/spawned-cluster.ts'
import { count, figureText, median, select, spreadText, takeTurns } from './support/comparison.ts'
import { inParallel } from './support/content-systems.ts'
import { pin, pinList, storeBlocks, storeFolders, upload } from './support/http-content.ts'
import { countPinned, untilPinned } from './support/pin-systems.ts'
import { findPrograms, printTable, say, withCleanUp } from './support/script.ts'
import { cpuSecondsOfProcess, measureCost, untilQuiet } from './support/usage.ts'

const CALLERS = 256
const UPLOADERS = 16
const UPLOAD_BYTES = 1024
const FILES_IN_FOLDER = 3
const EARLIER_VERSIONS = 250
const MAX_SECONDS = 600

interface Row {
  readonly title: string
  readonly pins: number
}

interface Load extends Row {
  /** No peer can complete these pins. */
  readonly isAbsent?: true
  /** The pins of the warm-up. The default is a tenth. */
  readonly earlierPins?: number
  /** Returns the work that counts. The leader gets its requests. */
  readonly prepare: (
    pins: number,
    leader: SpawnedPeer,
    follower: SpawnedPeer,
    stack: AsyncDisposableStack,
  ) => Promise<() => Promise<void>>
}

/** They share a cluster, in this order. Absent pins come last, because the peers go on searching for them. */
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
  folder: {
    title: `a folder of ${FILES_IN_FOLDER} small files that another member has`,
    pins: 2000,
    async prepare(length, leader, follower) {
      const cids = await storeFolders(follower, length, FILES_IN_FOLDER)
      return () => inParallel(cids, CALLERS, (cid) => pin(leader, cid))
    },
  },
  'folder-list': {
    title: 'such a folder in a list',
    pins: 5000,
    async prepare(length, leader, follower) {
      const cids = await storeFolders(follower, length, FILES_IN_FOLDER)
      return () => pinList(leader, cids)
    },
  },
  outsider: {
    title: 'a small file from a Kubo that the pin names as its origin',
    pins: 1000,
    async prepare(length, leader, _follower, stack) {
      const outsider = stack.use(await TestKubo.start())
      const [url, origin] = [`${await outsider.url()}/api/v0/add?pin=false`, await outsider.address()]
      const cids: string[] = []
      await inParallel(createFiles(length), UPLOADERS, async (file) => cids.push(await upload(url, file)))
      return () => inParallel(cids, CALLERS, (cid) => pin(leader, cid, `&origins=${origin}`))
    },
  },
  uploads: {
    title: `a private upload of ${UPLOAD_BYTES} bytes, from ${UPLOADERS} clients`,
    pins: 2000,
    prepare: prepareUploads(() => ''),
  },
  'own-names': {
    title: 'such an upload, with a name for each client',
    pins: 320,
    earlierPins: EARLIER_VERSIONS,
    prepare: prepareUploads((client) => `?name=client-${client}`),
  },
  'one-name': {
    title: 'such an upload, with one name for all clients',
    pins: 320,
    earlierPins: EARLIER_VERSIONS,
    prepare: prepareUploads(() => '?name=shared'),
  },
  absent: {
    title: 'a pin in a list whose content nobody has',
    pins: 10_000,
    isAbsent: true,
    async prepare(length, leader) {
      const cids = Array.from({ length }, () => cidOf(randomUUID()))
      return () => pinList(leader, cids)
    },
  },
}
/** The start of its processes counts too. `--pins 1` shows this part. */
const JOIN: Row = { title: 'a second peer starts, and copies the blocks of the first', pins: 60_000 }

const { values } = parseArgs({
  options: {
    baseline: { type: 'string' },
    rows: { type: 'string' },
    pins: { type: 'string' },
    runs: { type: 'string' },
    kubo: { type: 'boolean', default: false },
    quick: { type: 'boolean', default: false },
  },
})
const runs = count('--runs', values.runs ?? (values.quick ? '1' : '3'), 100)
const rows = select<Row>('--rows', values.rows, { ...LOADS, join: JOIN })
const loads = Object.values(LOADS).filter((load) => rows.includes(load))
const kubos = new WeakMap<SpawnedPeer, CountedKubo>()

const programs = findPrograms(values.baseline)
const results = await takeTurns([...programs.keys()], runs, async (side) => {
  say(side)
  const program = programs.get(side) ?? ''
  const figures = new Map<Row, number>()

  if (loads.length > 0) {
    await withCleanUp(async (stack) => {
      const cluster = await startPeers(stack, program, 3)
      // The Kubo of a load must end with it, or the peers would ask it for the absent pins.
      for (const load of loads) figures.set(load, await withCleanUp((own) => measureLoad(own, cluster, load)))
    })
  }
  if (rows.includes(JOIN)) figures.set(JOIN, await withCleanUp((stack) => measureJoin(stack, program)))
  return figures
})
printTable([
  ['CPU µs for each pin', ...programs.keys(), programs.size > 1 ? 'ratio' : ''],
  ...rows.map((row) => {
    const figures = Array.from(programs.keys(), (side) => results(side).map((run) => run.get(row) ?? Number.NaN))
    const [baseline = 0, now] = figures.map(median)
    return [row.title, ...figures.map(spreadText), now === undefined ? '' : (now / baseline).toFixed(2)]
  }),
])

/** @returns µs for each pin. */
async function measureLoad(stack: AsyncDisposableStack, cluster: SpawnedCluster, load: Load): Promise<number> {
  const [leader, follower] = [await cluster.leader(), await cluster.follower()]
  const peers = [...new Set([leader, follower, ...cluster.peers])]
  const prepare = async (length: number): Promise<() => Promise<void>> => {
    const wanted = (await countPinned(leader)) + (load.isAbsent ? 0 : length)
    const work = await load.prepare(length, leader, follower, stack)
    return () => work().then(() => settle(peers, wanted))
  }

  // The first calls compile code and open connections.
  const pins = countPins(load)
  const warmUp = await prepare(Math.min(pins, load.earlierPins ?? Math.ceil(pins / 10)))
  await warmUp()

  const work = await prepare(pins)
  for (const peer of peers) kubos.get(peer)?.calls.clear()
  const { cpuParts } = await measureCost(peers.flatMap(listProcesses), work)
  return report(load, peers, cpuParts.slice(1))
}

/** @returns µs for each pin. */
async function measureJoin(stack: AsyncDisposableStack, program: string): Promise<number> {
  const pins = countPins(JOIN)
  const cluster = await startPeers(stack, program, 1)
  const first = cluster.peer(1)
  await pinList(first, await storeBlocks(first, pins))
  await settle([first], pins)

  kubos.get(first)?.calls.clear()
  const { cpuParts } = await measureCost(listProcesses(first), async () => {
    await addPeer(stack, cluster)
    await settle(cluster.peers, pins)
  })

  const ofSecond = listProcesses(cluster.peer(2)).map((pid) => cpuSecondsOfProcess(pid))
  return report(JOIN, cluster.peers, [...cpuParts.slice(1), ...ofSecond])
}

/**
 * Prints the share of each process.
 *
 * @returns µs for each pin.
 */
function report(row: Row, peers: readonly SpawnedPeer[], cpuSeconds: readonly number[]): number {
  const pins = countPins(row)
  const parts = cpuSeconds.map((part) => (part * 1e6) / pins)
  say(`  ${row.title}: µs of each peer and node, the leader first: ${parts.map(Math.round).join(' ')}`)

  for (const { calls } of peers.flatMap((peer) => kubos.get(peer) ?? [])) {
    const total = [...calls.values()].reduce((sum, each) => sum + each, 0)
    const texts = Array.from(calls, ([name, each]) => `${name} ${figureText(each / pins)}`)
    say(`    ${figureText(total / pins)} calls of Kubo for each pin: ${texts.join(', ')}`)
  }
  return parts.reduce((sum, part) => sum + part)
}

function countPins({ pins }: Row): number {
  return count('--pins', values.pins ?? `${values.quick ? 100 : pins}`, 100_000)
}

function prepareUploads(queryOf: (client: number) => string): Load['prepare'] {
  return async (length, leader) => {
    const files = createFiles(length).values()
    const send = async (client: number): Promise<void> => {
      for (const file of files) await upload(`${leader.runFile.api}/add${queryOf(client)}`, file)
    }
    return () =>
      inParallel(
        Array.from({ length: UPLOADERS }, (_, client) => client),
        UPLOADERS,
        send,
      )
  }
}

function createFiles(length: number): Blob[] {
  return Array.from({ length }, () => new Blob([randomBytes(UPLOAD_BYTES)]))
}

async function startPeers(stack: AsyncDisposableStack, program: string, peers: number): Promise<SpawnedCluster> {
  const cluster = stack.use(new SpawnedCluster())
  cluster.program = program
  while (cluster.peers.length < peers) await addPeer(stack, cluster)
  await cluster.allVoters(peers)
  return cluster
}

async function addPeer(stack: AsyncDisposableStack, cluster: SpawnedCluster): Promise<SpawnedPeer> {
  if (!values.kubo) return await cluster.add()

  const kubo = await startCountedKubo(stack)
  const join = cluster.peers.length === 0 ? [] : ['--join', (await cluster.peer(1).must('invite')).trim()]
  return await cluster.add([...join, '--ipfs', kubo.url], (peer) => kubos.set(peer, kubo))
}

/** Work that follows the status, such as writing the sizes, counts too. */
async function settle(peers: readonly SpawnedPeer[], pins: number): Promise<void> {
  await untilPinned(peers, pins, MAX_SECONDS)
  await untilQuiet(peers.flatMap(listProcesses), MAX_SECONDS)
}

function listProcesses(peer: SpawnedPeer): readonly number[] {
  return [peer.runFile.pid, kubos.get(peer)?.pid ?? ipfsNodeOf(peer)]
}
