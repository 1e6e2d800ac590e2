import { CommitOutcomeUnknownError, InvalidRequestError, LockedError, silentLogger } from '@pinset/interface'
import { createNode } from '@pinset/libp2p'
import { LevelEnvironment } from '@pinset/storage'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

import { reportedMode } from '../../../../test/support/tools.ts'
import { type StartNetwork, startReplica, type StartSettings, type StateMachine, type Table } from '../../src/index.ts'
import { Replica, startNode } from '../../src/internal.ts'
import type { TunedTable } from '../../src/state/tuning.ts'

const sums: Table<number> = { name: 'sums', encode: (sum) => Uint8Array.of(sum), decode: ([sum = 0]) => sum }
const machineWith = (table: Table<number>): StateMachine<number, number> => ({
  tables: [table],
  encode: (summand) => Uint8Array.of(summand),
  decode: ([summand = 0]) => summand,
  apply(summand, { rows }) {
    const sum = (rows.get(table, 'sum') ?? 0) + summand
    rows.set(table, 'sum', sum)
    return sum
  },
})
const machine = machineWith(sums)
type Settings = Partial<StartSettings & { machine: typeof machine }>
const ANY_PORT = { listen: ['/ip4/127.0.0.1/tcp/0'] }

/** The directory does not exist yet. */
async function newDirectory(): Promise<string> {
  const parent = await mkdtemp(join(tmpdir(), 'pinset-replica-'))
  onTestFinished(() => rm(parent, { recursive: true }))
  return join(parent, 'node')
}

async function start(directory: string, settings: Settings = {}, network: StartNetwork = ANY_PORT) {
  const usual = { secret: 'ab'.repeat(32), mode: { kind: 'found' }, logger: silentLogger } as const
  const node = await startReplica({ ...usual, machine, ...settings, ...network, directory })
  onTestFinished(() => node.stop())
  return node
}

async function ownNode(options = ANY_PORT) {
  const node = await createNode(options)
  onTestFinished(() => node.stop())
  await node.start()
  return node
}

describe('startReplica()', () => {
  it('keeps the key, the cluster and the state across a restart', async () => {
    const directory = await newDirectory()
    const first = await start(directory)
    await first.propose(2)
    const { clusterId } = first.status()
    await first.stop()

    const second = await start(directory)
    expect([second.peerId, second.status().clusterId]).toEqual([first.peerId, clusterId])
    expect((await second.propose(3)).outcome).toBe(5)
    expect((await stat(join(directory, 'replica.json'))).mode & 0o777).toBe(reportedMode(0o600))
  })

  it('builds a new or changed index, and deletes the old keys', async () => {
    const directory = await newDirectory()
    const first = await start(directory)
    await first.propose(2)
    await first.stop()

    const keysWith = async (table: TunedTable<number>): Promise<number[]> => {
      const changed = { ...machine, tables: [table] }
      const node = await startNode(
        { directory, listen: ['/ip4/127.0.0.1/tcp/0'], secret: 'ab'.repeat(32), mode: { kind: 'found' } },
        { machine: changed, create: (components, init) => new Replica({ ...components, machine: changed }, init) },
      )
      const view = await node.replica.view()
      const keys = await Array.fromAsync(view.indexKeys({ index: 'sum' }))
      await view.close()
      await node.stop()
      return Array.from(Buffer.concat(keys.flat()))
    }
    expect(await keysWith({ ...sums, indexKeys: (sum) => [{ index: 'sum', key: Uint8Array.of(sum) }] })).toEqual([2])
    expect(await keysWith({ ...sums, indexKeys: (sum) => [{ index: 'sum', key: Uint8Array.of(-sum) }] })).toEqual([254])
    expect(await keysWith(sums)).toEqual([])
  })

  it('builds no index after it has joined an empty cluster', async () => {
    const [directory, first] = await Promise.all([newDirectory(), newDirectory().then(start)])
    const messages: string[] = []
    const logger = { ...silentLogger, info: (message: string) => void messages.push(message), child: () => logger }
    const second = await start(directory, { mode: { kind: 'wait' } })
    await first.addPeer(second.addresses[0] ?? '')
    await second.ready()
    await second.stop()

    await start(directory, { mode: { kind: 'wait' }, logger })
    expect(messages.join()).not.toContain('builds the indexes')
  })

  it('computes the state again if building a new index finds damage', async () => {
    const directory = await newDirectory()
    const first = await start(directory)
    await first.propose(2)
    await first.stop()

    const store = await new LevelEnvironment(directory).open('consensus/state-1', { create: false })
    const rows = (await Array.fromAsync(store.range({}))).flat().filter(({ key }) => Buffer.from(key).includes('sums'))
    expect(rows).toHaveLength(1)
    await store.batch(
      rows.map(({ key }) => ({ kind: 'put', key, value: Buffer.from('not a row') })),
      { sync: true },
    )
    await store.close()

    const table: TunedTable<number> = { ...sums, indexKeys: (sum) => [{ index: 'sum', key: Uint8Array.of(sum) }] }
    const second = await start(directory, { machine: machineWith(table) })
    expect((await second.propose(3)).outcome).toBe(5)
  })

  it('refuses the directory of a newer release, and changes nothing in it', async () => {
    const directory = await newDirectory()
    const newer = await start(directory, { machine: { ...machine, version: 2, versionOf: () => 2 } })
    await newer.stop()
    const listFiles = async (): Promise<unknown> => {
      const names = await readdir(directory, { recursive: true })
      return await Promise.all(names.map(async (name) => [name, (await stat(join(directory, name))).ctimeMs]))
    }

    const before = await listFiles()
    await expect(start(directory)).rejects.toThrow('a newer release')
    expect(await listFiles()).toEqual(before)
  })

  it('applies the command that has halted a node when the corrected program starts', async () => {
    const directory = await newDirectory()
    const apply: typeof machine.apply = (summand, context) => {
      const sum = machine.apply(summand, context)
      if (summand === 13) throw new Error('unlucky')
      return sum
    }
    const broken = await start(directory, { machine: { ...machine, apply } })
    await broken.propose(1)
    await expect(broken.propose(13)).rejects.toThrow(CommitOutcomeUnknownError)
    expect(broken.status().haltedReason).toContain('unlucky')
    await broken.stop()

    const corrected = await start(directory, { machine: { ...machine, version: 2, versionOf: () => 2 } })
    await corrected.ready()
    expect((await corrected.propose(1)).outcome).toBe(15)
  })

  it('joins by address, or waits to be added', async () => {
    const founder = await start(await newDirectory())
    const joining = await start(await newDirectory(), { mode: { kind: 'join', addresses: founder.addresses } })
    await joining.ready()
    const waiting = await start(await newDirectory(), { mode: { kind: 'wait' } })
    expect(waiting.status().relation).toBe('joining')
    await joining.addPeer(waiting.addresses[0] ?? '')
    await waiting.ready()

    await joining.propose(1)
    expect((await waiting.propose(1)).outcome).toBe(2)
  })

  it('says why it cannot join with another secret', async () => {
    const founder = await start(await newDirectory())
    const warned = Promise.withResolvers<unknown>()
    await start(await newDirectory(), {
      secret: 'cd'.repeat(32),
      mode: { kind: 'join', addresses: founder.addresses },
      logger: { ...silentLogger, warn: (_message, fields) => warned.resolve(fields?.['err']) },
    })
    expect(String(await warned.promise)).toContain('secret')
    expect(founder.members()).toHaveLength(1)
  })

  it('joins again with a new database after it has lost the old one', async () => {
    const directory = await newDirectory()
    const founder = await start(directory)
    const mode = { kind: 'join', addresses: founder.addresses } as const
    const others = [await start(await newDirectory(), { mode }), await start(await newDirectory(), { mode })]
    await expect
      .poll(async () => JSON.parse(await readFile(join(directory, 'cluster.json'), 'utf8')), { timeout: 15_000 })
      .toMatchObject({ canRejoin: true })
    await founder.propose(7)
    await founder.stop()
    await rm(join(directory, 'consensus'), { recursive: true })

    const again = await start(directory)
    await again.ready()
    expect(again.status().clusterId).toBe(others[0]?.status().clusterId)
    expect((await again.propose(1)).outcome).toBe(8)
  }, 60_000)

  it('refuses another secret for its cluster', async () => {
    const directory = await newDirectory()
    await (await start(directory)).stop()
    await expect(start(directory, { secret: 'cd'.repeat(32) })).rejects.toThrow('has another secret')
    expect((await (await start(directory)).propose(1)).outcome).toBe(1)
  })

  it('lets a node of a program join that has many addresses, also of other transports', async () => {
    const many = { listen: Array.from({ length: 20 }, () => '/ip4/127.0.0.1/tcp/0') }
    const founder = await start(await newDirectory(), {}, { libp2p: await ownNode(many) })
    const addresses = [`/ip4/127.0.0.1/udp/1/quic-v1/p2p/${founder.peerId}`, founder.addresses[0] ?? '']
    const libp2p = await ownNode(many)
    const joining = await start(await newDirectory(), { mode: { kind: 'join', addresses } }, { libp2p })
    await joining.ready()
    expect((await joining.propose(4)).outcome).toBe(4)
  })

  it('refuses a directory that is in use', async () => {
    const directory = await newDirectory()
    const running = await start(directory)
    await expect(start(directory)).rejects.toThrow(LockedError)
    expect((await running.propose(1)).outcome).toBe(1)
  })

  it('releases the directory if it cannot listen', async () => {
    const server = createServer().listen(0, '127.0.0.1')
    onTestFinished(() => void server.close())
    await once(server, 'listening')
    const listen = [`/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`]
    const directory = await newDirectory()
    await expect(start(directory, {}, { listen })).rejects.toThrow(/in use/u)
    expect((await (await start(directory)).propose(1)).outcome).toBe(1)
  })

  it.each<[Partial<StartSettings>, RegExp]>([
    [{ secret: 'password' }, /64 hex digits/u],
    [{ mode: { kind: 'join', addresses: [] } }, /at least one member/u],
    [{ mode: { kind: 'join', addresses: ['/ip4/127.0.0.1'] } }, /needs \/tcp and a port/u],
  ])('refuses %j before it writes anything', async (settings, message) => {
    const directory = await newDirectory()
    await expect(start(directory, settings)).rejects.toThrow(message)
    expect(existsSync(directory)).toBe(false)
  })

  it('makes no new key for an old database', async () => {
    const directory = await newDirectory()
    await (await start(directory)).stop()
    await writeFile(join(directory, 'replica.json'), '{"peerId"')
    await expect(start(directory)).rejects.toThrow(/replica\.json is damaged/u)
    await rm(join(directory, 'replica.json'))
    await expect(start(directory)).rejects.toThrow(/has a database, but no replica\.json/u)
  })

  it('uses the libp2p node of a program, and refuses another node for the same directory', async () => {
    const [one, other] = [await ownNode(), await ownNode()]
    const directory = await newDirectory()
    const founder = await start(directory, {}, { libp2p: one })
    const mode = { kind: 'join', addresses: founder.addresses } as const
    const joining = await start(await newDirectory(), { mode }, { libp2p: other })
    await joining.ready()
    expect((await joining.propose(4)).outcome).toBe(4)
    await founder.stop()

    expect([founder.peerId, one.status]).toEqual([one.peerId.toString(), 'started'])
    await expect(start(directory, {}, { libp2p: other })).rejects.toThrow(/the same private key/u)
    await expect(start(directory)).rejects.toThrow(InvalidRequestError)
  })
})
