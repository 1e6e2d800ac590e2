/** Each call of the library, in each state of a node. */
import { type PinsetNode, recoverPinset, startPinset } from '@pinset/consensus'
import { silentLogger } from '@pinset/interface'
import {
  type ClusterNode,
  NoLeaderError,
  recoverReplica,
  type ReplicaNode,
  type StartOptions,
  startReplica,
} from '@pinset/replica'
import { openStorage } from '@pinset/storage'
import { diskError, MemoryDisk } from '@pinset/storage/testing'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { ACCOUNTS, bank, bankWithBonus, createCluster, type Deposit, LINEARIZABLE, ONE, POLL } from './accounts.ts'
import { createDirectory, createSecret, LOOPBACK } from './programs.ts'

const STATES = ['member', 'joining', 'removed', 'leftBehind', 'diverged', 'halted', 'stopped'] as const
type State = (typeof STATES)[number]

/** The name of the error in each of the `STATES`. */
// prettier-ignore
const RESULTS = {
  //           member      joining     removed     leftBehind  diverged    halted      stopped
  always:     ['ok',       'ok',       'ok',       'ok',       'ok',       'ok',       'ok'],
  read:       ['ok',       'Refused',  'Refused',  'Refused',  'Diverged', 'ok',       'Stopped'],
  freshRead:  ['ok',       'Refused',  'Refused',  'Refused',  'Diverged', 'Stopped',  'Stopped'],
  watch:      ['waits',    'Refused',  'Refused',  'Refused',  'Diverged', 'Stopped',  'Stopped'],
  backup:     ['ok',       'Refused',  'Refused',  'ok',       'Diverged', 'ok',       'Stopped'],
  ready:      ['ok',       'waits',    'Refused',  'Refused',  'Diverged', 'Stopped',  'Stopped'],
  write:      ['ok',       'NoLeader', 'Refused',  'NoLeader', 'Diverged', 'Stopped',  'Stopped'],
  membership: ['ok',       'NoLeader', 'Refused',  'NoLeader', 'ok',       'Stopped',  'Stopped'],
  addPeer:    ['ok',    'NotAdmitted', 'Refused',  'NoLeader', 'ok',       'Stopped',  'Stopped'],
  transfer:   ['ok',       'Refused',  'Refused',  'Refused',  'Refused',  'Stopped',  'Stopped'],
  repair:     ['ok',       'Refused',  'Refused',  'Refused',  'ok',       'Stopped',  'Stopped'],
  leaderTask: ['ok',       'ok',       'ok',       'ok',       'ok',       'ok',       'Stopped'],
}

interface Arguments {
  /** Waits for `addPeer`. */
  readonly newcomer: ClusterNode
  readonly backup: Uint8Array
  /** Soon ends a call that is expected to wait. */
  readonly signal: AbortSignal
}

/** By the name of the method, in the order of the calls. */
type Calls<Node> = Record<string, readonly [keyof typeof RESULTS, (node: Node, given: Arguments) => unknown]>

const COMMON_CALLS: Calls<ClusterNode> = {
  status: ['always', (node) => node.status()],
  members: ['always', (node) => node.members()],
  leader: ['always', (node) => node.leader()],
  whileLeading: ['leaderTask', (node) => node.whileLeading(async () => {})],
  ready: ['ready', (node, { signal }) => node.ready({ signal })],
  backup: ['backup', (node) => buffer(node.backup())],
  rollback: ['write', (node, { backup }) => node.rollback(backup)],
  transferLeadership: ['transfer', (node) => node.transferLeadership(node.peerId)],
  addPeer: ['addPeer', (node, { newcomer }) => node.addPeer(newcomer.addresses[0] ?? '', { vote: 'off' })],
  changeMember: ['membership', (node, { newcomer }) => node.changeMember(newcomer.peerId, { mayBeAway: true })],
  rmPeer: ['membership', (node, { newcomer }) => node.rmPeer(newcomer.peerId)],
  repair: ['repair', (node) => node.repair()],
  stop: ['always', (node) => node.stop()],
}

interface Library<Node> {
  start(options: StartOptions): Promise<Node>
  recover(options: StartOptions): Promise<unknown>
  write(node: Node): Promise<unknown>
  readonly calls: Calls<Node>
}

const REPLICA: Library<ReplicaNode<Deposit, number>> = {
  start: (options) => startReplica({ ...options, machine: bank }),
  recover: (options) => recoverReplica({ ...options, machine: bank }),
  write: (node) => node.propose(ONE),
  calls: {
    get: ['read', (node) => node.get(ACCOUNTS, ['ann'])],
    'get, linearizable': ['freshRead', (node) => node.get(ACCOUNTS, ['ann'], LINEARIZABLE)],
    range: ['read', (node) => node.range(ACCOUNTS)],
    all: ['read', (node) => node.all(ACCOUNTS)],
    watch: ['watch', (node, { signal }) => collect(node.watch({ signal }))],
    propose: ['write', (node) => node.propose(ONE)],
    ...COMMON_CALLS,
  },
}

const cid = 'bafkqaaa'
const PINSET: Library<PinsetNode> = {
  start: startPinset,
  recover: recoverPinset,
  write: (node) => node.logPin({ cid }),
  calls: {
    find: ['read', (node) => node.find([cid])],
    'find, linearizable': ['freshRead', (node) => node.find([cid], LINEARIZABLE)],
    pins: ['read', (node) => collect(node.pins())],
    watch: ['watch', (node, { signal }) => collect(node.watch({ signal }))],
    logPin: ['write', (node) => node.logPin({ cid })],
    logUnpin: ['write', (node) => node.logUnpin(cid)],
    ...COMMON_CALLS,
  },
}

const SETTINGS = { listen: LOOPBACK, secret: createSecret(), electionTimeoutMs: 300, logger: silentLogger }
/** For a node that will find no leader. */
const IMPATIENT = { limits: { leaderWaitMs: 100 } }

/** A node on a disk in memory. `restart` keeps its address. */
async function launch<Node extends ClusterNode>(library: Library<Node>, given: Partial<StartOptions> = {}) {
  const directory = createDirectory()
  const disk = new MemoryDisk({ location: directory })
  const options = { ...SETTINGS, mode: { kind: 'wait' }, directory, storage: () => disk.mount(), ...given } as const
  const start = async (more: Partial<StartOptions>): Promise<Node> => {
    const started = await library.start({ ...options, ...more })
    onTestFinished(() => started.stop())
    return started
  }

  const node = await start({})
  const listen = node.addresses.map((address) => address.replace(/\/p2p\/.*/u, ''))
  return { node, disk, options, restart: (more = {}) => start({ listen, ...more }) }
}

/** Returns a node in this state. */
async function reach<Node extends ClusterNode>(
  state: State,
  library: Library<Node>,
  first: Awaited<ReturnType<typeof launch<Node>>>,
): Promise<Node> {
  const { addresses } = first.node
  const join = async (vote: 'auto' | 'off') => {
    const joined = await launch(library, { mode: { kind: 'join', addresses, vote } })
    await joined.node.ready()
    return joined
  }

  switch (state) {
    case 'member':
      return first.node
    case 'joining':
      return (await launch(library, IMPATIENT)).node
    case 'removed': {
      const { node } = await join('off')
      await first.node.rmPeer(node.peerId)
      await vi.waitUntil(() => node.status().relation === 'removed', POLL)
      return node
    }
    case 'leftBehind': {
      const second = await join('auto')
      await vi.waitUntil(() => second.node.status().quorum.size === 2, POLL)
      await Promise.all([first.node.stop(), second.node.stop()])
      await library.recover(first.options)
      await first.restart()

      const node = await second.restart(IMPATIENT)
      await vi.waitUntil(() => node.status().isLeftBehind, POLL)
      return node
    }
    case 'diverged': {
      const second = await join('off')
      await second.node.stop()
      await changeDigest(second.disk)

      const node = await second.restart()
      await untilDiverged(node)
      return node
    }
    case 'halted':
      first.disk.intercept = () => {
        throw diskError('EIO')
      }
      await library.write(first.node).catch(() => {})
      return first.node
    case 'stopped':
      await first.node.stop()
      return first.node
  }
}

async function changeDigest(disk: MemoryDisk): Promise<void> {
  const storage = await openStorage(disk.mount())
  const meta = { ...storage.state.meta, digest: new Uint8Array(32).fill(1) }
  await storage.state.write({ puts: [], deletes: [], meta }, { sync: true })
  await storage.close()
}

async function untilDiverged(node: ClusterNode): Promise<void> {
  const own = () => node.members().find(({ peerId }) => peerId === node.peerId)
  await expect.poll(() => own()?.obstacle?.kind, POLL).toBe('diverged')
}

async function resultOf(call: () => unknown): Promise<string> {
  try {
    await call()
    return 'ok'
  } catch (error) {
    const { name } = error as Error
    return name === 'TimeoutError' ? 'waits' : name.replace(/Error$/u, '')
  }
}

function listMethods(object: object): string[] {
  const prototype = Object.getPrototypeOf(object) as object
  if (prototype === Object.prototype) return []
  return [...Object.getOwnPropertyNames(prototype), ...listMethods(prototype)].filter((name) => name !== 'constructor')
}

describe.each(Object.entries({ replica: REPLICA, pinset: PINSET }))('a node of a %s', (_, anyLibrary) => {
  const library = anyLibrary as unknown as Library<ClusterNode>

  it('has no method that is missing in the table', async () => {
    const { node } = await launch(library)
    expect(listMethods(node).filter((name) => !(name in library.calls))).toEqual([])
  })

  it.each(STATES)('responds as in the table in the state %s', { timeout: 90_000 }, async (state) => {
    const first = await launch(library, { mode: { kind: 'found' } })
    await library.write(first.node)
    const given = { backup: await buffer(first.node.backup()), newcomer: (await launch(library)).node }
    const node = await reach(state, library, first)

    const expected: Record<string, unknown> = {}
    const found: Record<string, unknown> = {}
    for (const [name, [row, call]] of Object.entries(library.calls)) {
      expected[name] = RESULTS[row][STATES.indexOf(state)]
      const signal = AbortSignal.timeout(expected[name] === 'waits' ? 50 : 5000)
      found[name] = await resultOf(() => call(node, { ...given, signal }))
    }
    expect(found).toEqual(expected)
  })
})

describe('a node that has no right to respond', { timeout: 60_000 }, () => {
  const patience = () => ({ signal: AbortSignal.timeout(30_000) })

  it('reports no missing row after a join with a wrong secret', async () => {
    const { addresses } = (await launch(REPLICA, { mode: { kind: 'found' } })).node
    const { node } = await launch(REPLICA, { secret: createSecret(), mode: { kind: 'join', addresses } })

    await expect(node.get(ACCOUNTS, ['ann'])).rejects.toHaveProperty('diagnosis.code', 'not-joined')
  })

  it('says that it was removed when it starts again to join', async () => {
    const { node: first } = await launch(REPLICA, { mode: { kind: 'found' } })
    const { node, restart } = await launch(REPLICA, { mode: { kind: 'join', addresses: first.addresses, vote: 'off' } })
    await node.ready()
    await first.rmPeer(node.peerId)
    await node.stop()

    await expect((await restart()).ready()).rejects.toHaveProperty('diagnosis.code', 'removed')
  })

  it('ends a running watch when it is removed', async () => {
    const start = createCluster()
    const [a, b] = [await start('a', bank), await start('b', bank)]
    const ended = collect(b.watch(patience())).catch((error: unknown) => error)

    await a.rmPeer(b.peerId)
    expect(await ended).toHaveProperty('diagnosis.code', 'removed')
  })

  it('ends its watches and leader tasks, and takes no write, when its state differs', async () => {
    const start = createCluster()
    const [right, wrong] = [bankWithBonus(() => 0), bankWithBonus(() => 1)]
    const [a, b] = [await start('a', right), await start('b', wrong)]
    await expect.poll(() => b.status().quorum.size, POLL).toBe(2)
    const ended = resultOf(() => collect(b.watch(patience())))
    const tasks: AbortSignal[] = []
    for (const node of [a, b]) node.whileLeading(async ({ signal }) => void tasks.push(signal))

    await a.propose({ ...ONE, amount: 5 })
    await Promise.all([a, b].map(untilDiverged))

    expect(await resultOf(() => b.propose({ ...ONE, amount: -6 }))).toBe('Diverged')
    expect(await ended).toBe('Diverged')
    expect(new Set(tasks.map(({ aborted }) => aborted))).toEqual(new Set([true]))
  })

  it.each(['auto', 'off'] as const)('ends only a watch that requires a leader, with vote %s', async (vote) => {
    const first = await launch(REPLICA, { mode: { kind: 'found' } })
    const { node } = await launch(REPLICA, { mode: { kind: 'join', addresses: first.node.addresses, vote } })
    await node.ready()
    await expect.poll(() => node.status().quorum.size, POLL).toBe(vote === 'auto' ? 2 : 1)
    const strict = collect(node.watch({ requireLeader: true, ...patience() })).catch((error: unknown) => error)
    const next = node.watch()[Symbol.asyncIterator]().next()

    await first.node.stop()
    expect(await strict).toBeInstanceOf(NoLeaderError)

    await (await first.restart()).propose(ONE)
    expect((await next).value).toMatchObject({ commands: [ONE] })
  })
})

/** A project with the default settings of TypeScript has no `Array.fromAsync`. */
async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = []
  for await (const item of items) all.push(item)
  return all
}
