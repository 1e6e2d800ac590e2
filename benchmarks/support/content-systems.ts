/** Three machines that keep content: Pinset and plain Kubo nodes behind one interface. */
import { setTimeout as delay } from 'node:timers/promises'

import { TestKubo } from '../../test/support/kubo/test-kubo.ts'
import { ipfsNodeOf, SpawnedCluster, type SpawnedPeer } from '../../test/support/processes/spawned-cluster.ts'
import { upload } from './http-content.ts'
import { countPinned, untilPinned } from './pin-systems.ts'

/** Without this pause and a full mesh, one of the new Kubo nodes often fetched only a few blocks per second. */
const KUBO_SETTLE_MS = 2_000
/** A stalled copy is a failed run, not a slow one. */
const MAX_COPY_SECONDS = 1800

/** The first machine gets all requests. A method that adds content resolves when all machines have it. */
export interface ContentSystem {
  /** The processes of each machine. */
  readonly machines: readonly (readonly number[])[]
  /** The URLs of the gateway and of Kubo's RPC API. */
  readonly gateway: string
  readonly rpc: string
  /**
   * With the command line.
   *
   * @returns the CID.
   */
  add(path: string): Promise<string>
  importCar(path: string, root: string): Promise<unknown>
  get(cid: string, target: string): Promise<unknown>
  /** Sends each file in a multipart request of its own. */
  upload(api: 'rest' | 'rpc', files: readonly Blob[], callers: number): Promise<void>
}

/** Starts three voters of this program. */
export async function startCluster(stack: AsyncDisposableStack, program: string): Promise<SpawnedCluster> {
  const cluster = stack.use(new SpawnedCluster())
  cluster.program = program
  while (cluster.peers.length < 3) await cluster.add()
  await cluster.allVoters(3)
  return cluster
}

export async function startPinset(stack: AsyncDisposableStack, program: string): Promise<ContentSystem> {
  const { peers } = await startCluster(stack, program)
  return peersToSystem(peers, peers.map(ipfsNodeOf))
}

/** Three peers of this checkout, each with a Kubo instead of the built-in node. */
export async function startPinsetWithKubos(stack: AsyncDisposableStack): Promise<ContentSystem> {
  const kubos: TestKubo[] = []
  while (kubos.length < 3) kubos.push(stack.use(await TestKubo.start()))

  const cluster = stack.use(new SpawnedCluster())
  for (const kubo of kubos) {
    const [first] = cluster.peers
    const join = first === undefined ? [] : ['--join', (await first.must('invite')).trim()]
    await cluster.add([...join, '--ipfs', await kubo.url()])
  }
  await cluster.allVoters(3)

  return peersToSystem(
    cluster.peers,
    kubos.map(({ pid = 0 }) => pid),
  )
}

/** @param nodePids - the process of the IPFS node of each peer. */
function peersToSystem(peers: readonly SpawnedPeer[], nodePids: readonly number[]): ContentSystem {
  const [first] = peers
  if (first === undefined) throw new Error('the cluster has no peer')
  const { api, ipfsProxy = '' } = first.runFile
  const add = async (...args: readonly string[]): Promise<string> =>
    (await first.must('add', '--quieter', '--wait', '--replication', '3', ...args)).trim()
  return {
    machines: peers.map((peer, at) => [peer.runFile.pid, nodePids[at] ?? 0]),
    gateway: api,
    rpc: ipfsProxy,
    add,
    importCar: (path) => add('--format', 'car', path),
    get: (cid, target) => first.must('get', cid, '--output', target),
    async upload(kind, files, callers) {
      const wanted = (await countPinned(first)) + files.length
      const url = kind === 'rest' ? `${api}/add` : `${ipfsProxy}/api/v0/add`
      await inParallel(files, callers, (file) => upload(url, file))
      await untilPinned(peers, wanted, MAX_COPY_SECONDS)
    },
  }
}

/** The first node adds, and then the other two pin. */
export async function startKubos(stack: AsyncDisposableStack): Promise<ContentSystem> {
  const first = stack.use(await TestKubo.start())
  const others = [stack.use(await TestKubo.start()), stack.use(await TestKubo.start())] as const
  await delay(KUBO_SETTLE_MS)
  for (const other of others) await other.call(`swarm/connect?arg=${await first.address()}`)
  await others[0].call(`swarm/connect?arg=${await others[1].address()}`)
  const rpc = await first.url()
  const copy = async (cid: string): Promise<string> => {
    await Promise.all(others.map((other) => other.run('pin', 'add', `--timeout=${MAX_COPY_SECONDS}s`, cid)))
    return cid
  }
  return {
    machines: [first, ...others].map(({ pid = 0 }) => [pid]),
    gateway: await first.gateway(),
    rpc,
    add: async (path) => await copy((await first.run('add', '--recursive', '--quieter', path)).trim()),
    importCar: (path, root) => first.run('dag', 'import', path).then(() => copy(root)),
    get: (cid, target) => first.run('get', '--progress=false', cid, '--output', target),
    upload: (_api, files, callers) =>
      inParallel(files, callers, async (file) => {
        const cid = await upload(`${rpc}/api/v0/add`, file)
        await Promise.all(others.map((other) => other.call(`pin/add?arg=${cid}`)))
      }),
  }
}

export async function inParallel<Item>(
  items: readonly Item[],
  callers: number,
  work: (item: Item) => Promise<unknown>,
): Promise<void> {
  const queue = items.values()
  const call = async (): Promise<void> => {
    for (const item of queue) await work(item)
  }
  await Promise.all(Array.from({ length: callers }, call))
}
