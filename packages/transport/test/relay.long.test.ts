import { mdns } from '@libp2p/mdns'
import type { PeerId } from '@pinset/interface'
import { createHash, randomBytes } from 'node:crypto'
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest'

import { createTransport, DEFAULT_LIMITS, generatePrivateKey, generateSecret } from '../src/index.ts'
import { createLibp2pNetwork } from '../src/network/libp2p-network.ts'
import type { Connection } from '../src/network/network.ts'
import { addressOf, Lab, type LabPeer } from './conformance/lab.ts'
import { FakeAdmission, FakeLogger, FakeSink, heartbeat, installSnapshot, method, toFailure, until } from './fakes.ts'
import { createFirewall, type Firewall } from './firewall.ts'
import { createLibp2pAdapter } from './libp2p-adapter.ts'

const ping = method<null, string>('test.ping')
const secret = generateSecret()
const limits = { relayAfterMs: 40, dialBackoffMaxMs: 200, relayedBackoffMaxMs: 200, spareConnectionMs: 100 }

let lab: Lab
/** By peer. All others dial it there. */
let firewalls: Map<PeerId, Firewall>
beforeEach(() => {
  lab = new Lab(createLibp2pAdapter(secret))
  firewalls = new Map()
})
afterEach(() => lab.close())

async function start(name: string, mode: Firewall['mode'], more = {}): Promise<LabPeer & { firewall: Firewall }> {
  const peer = await lab.peer(name, { limits: { ...limits, ...more } })
  peer.transport.handle(ping, async () => name)
  const firewall = firewalls.get(peer.id) ?? (await createFirewall(addressOf(peer), mode))
  firewalls.set(peer.id, firewall)
  return { ...peer, firewall }
}

function introduce(...peers: readonly LabPeer[]): void {
  const all = peers.map(({ id }) => ({ peerId: id, addresses: [firewalls.get(id)?.address ?? ''] }))
  for (const { transport } of peers) transport.setPeers(all)
}

/** Waits until both peers use this relay, or a direct connection. */
async function routed(a: LabPeer, b: LabPeer, relay: LabPeer | 'direct'): Promise<void> {
  const isRight = (from: LabPeer, to: LabPeer): boolean => {
    const route = from.transport.route(to.id)
    const isHeard = from.transport.sinceHeardMs(to.id) !== null
    return (
      isHeard && (relay === 'direct' ? route?.kind === 'direct' : route?.kind === 'relayed' && route.relay === relay.id)
    )
  }
  await until('both have the route', () => isRight(a, b) && isRight(b, a), 15_000)
}

async function twoHomes(mode: Firewall['mode'] = 'closed') {
  const [server, nas, office] = [await start('server', 'open'), await start('nas', mode), await start('office', mode)]
  introduce(server, nas, office)
  await routed(nas, office, server)
  return { server, nas, office }
}

describe('two members that reach only a third one', () => {
  it('exchange Raft messages, calls and a large snapshot through it, while their direct dials hang', async () => {
    const { server, nas, office } = await twoHomes('silent')
    for (let round = 0; round < 100; round++) nas.transport.send(heartbeat(nas.id, office.id, round))
    await until('all have arrived', () => office.handler.messages.length === 100)
    expect(await office.transport.call(nas.id, ping, null)).toBe('nas')

    const chunks = Array.from({ length: 12 }, () => randomBytes(512 * 1024))
    const sink = new FakeSink()
    office.handler.respond = async () => ({ kind: 'accepted', resumeAfter: new Uint8Array(0), sink })
    await nas.transport.sendSnapshot(installSnapshot(nas.id, office.id), () => ReadableStream.from(chunks))
    const hashOf = (parts: readonly Uint8Array[]): string =>
      createHash('sha256').update(Buffer.concat(parts)).digest('hex')
    expect(hashOf(sink.chunks)).toBe(hashOf(chunks))
    expect(server.handler.messages).toEqual([])

    await until('the server knows', () => server.transport.connectionReports().get(nas.id)?.[0]?.relay === server.id)
    expect(nas.transport.connectionReports().get(server.id)).toEqual([])
    for (const { logger } of [server, nas, office]) expect(logger.matching(/before encryption/)).toEqual([])
  })

  it('are connected again after the relay has restarted', async () => {
    const { server, nas, office } = await twoHomes()
    await server.transport.stop()
    await until('the connection is down', () => nas.transport.route(office.id) === null)
    const again = await start('server', 'open')
    introduce(again, nas, office)
    await routed(nas, office, again)
    expect(await nas.transport.call(office.id, ping, null)).toBe('office')
  })

  it('move to another relay when theirs stops', async () => {
    const { server, nas, office } = await twoHomes()
    const second = await start('second', 'open')
    introduce(server, second, nas, office)
    await server.transport.stop()
    await routed(nas, office, second)
    expect(await nas.transport.call(office.id, ping, null)).toBe('office')
  })

  it('move to a direct connection when a port opens, and back when that connection dies', async () => {
    const [server, nas, office] = [
      await start('server', 'open'),
      await start('nas', 'closed'),
      await start('office', 'closed', { silentConnectionMs: 0 }),
    ]
    introduce(server, nas, office)
    await routed(nas, office, server)
    const changes: PeerId[] = []
    nas.transport.onRouteChange((peer) => changes.push(peer))
    nas.firewall.mode = 'open'
    await routed(nas, office, 'direct')
    expect(changes).toContain(office.id)
    const isClosed = ({ message, fields }: FakeLogger['lines'][number]): boolean =>
      message === 'A connection was closed' && String(fields?.['address']).includes('p2p-circuit')
    await until('the circuit is closed', () => nas.logger.lines.some(isClosed))

    nas.firewall.mode = 'closed'
    nas.firewall.dropPresent()
    await routed(nas, office, server)
    expect(await nas.transport.call(office.id, ping, null)).toBe('office')
  })

  it('lose their circuit when the relay learns that one of them was removed', async () => {
    const { server, nas, office } = await twoHomes()
    server.admission.members = new Set([nas.id])
    introduce(server, nas)
    nas.transport.setPeers([server, office].map(({ id }) => ({ peerId: id, addresses: [] })))
    await until('the connection is down', () => nas.transport.route(office.id) === null)
    expect(nas.transport.route(server.id)?.kind).toBe('direct')
  })
})

describe('a relay', () => {
  it('connects only members with members', async () => {
    const { server, nas } = await twoHomes()
    const init = {
      privateKey: await generatePrivateKey(),
      secrets: [secret],
      listen: [],
      announce: [],
      limits: DEFAULT_LIMITS,
    }
    const other = await createLibp2pNetwork(init, new FakeLogger())
    onTestFinished(() => other.stop())
    let toServer: Connection | null = null
    const members = { isMember: () => true, connection: () => toServer }
    await other.start({
      onConnection: () => {},
      onConnectionClosed: () => {},
      onStream: () => {},
      onSocket: () => {},
      members,
    })
    const signal = AbortSignal.timeout(15_000)
    toServer = await other.dial(server.id, [addressOf(server)], signal)
    const dial = async (): Promise<unknown> => (await other.dialRelayed(nas.id, server.id, signal)).relay

    server.admission.members = new Set([nas.id])
    await expect(dial(), 'the source is not a member').rejects.toThrow(/reset|closed|end/i)
    server.admission.members = new Set([other.localPeer])
    await expect(dial(), 'the target is not a member').rejects.toThrow('PERMISSION_DENIED')
    server.admission.members = null
    nas.admission.members = new Set([server.id])
    await expect(dial(), 'the target does not know the source').rejects.toThrow('CONNECTION_FAILED')
    nas.admission.members = null
    expect(await dial()).toBe(server.id)
  })

  it('is not asked for a member that it does not reach either', async () => {
    const { server, nas, office } = await twoHomes()
    await office.transport.stop()
    await until('the server says so', () => nas.transport.connectionReports().get(server.id)?.length === 1)
    const attempts = (): number => nas.logger.lines.filter(({ message }) => message.includes('could not relay')).length
    const afterDials = async (count: number): Promise<number> => {
      const goal = office.firewall.dials + count
      await until('it was dialled', () => office.firewall.dials >= goal)
      return attempts()
    }
    expect(await afterDials(2)).toBe(await afterDials(6))
  })
})

describe('multicast DNS', () => {
  it('stays off on a peer that listens only on loopback', async () => {
    const init = {
      secrets: [secret],
      listen: ['/ip4/127.0.0.1/tcp/0'],
      announce: [],
      limits: DEFAULT_LIMITS,
      mdns,
    }
    const network = await createLibp2pNetwork({ ...init, privateKey: await generatePrivateKey() }, new FakeLogger())
    onTestFinished(() => network.stop())
    await network.start({
      onConnection: () => {},
      onConnectionClosed: () => {},
      onStream: () => {},
      onSocket: () => {},
    })
    expect(network.discover({ clusterId: 'cluster-1', intervalMs: 1_000, onFound: () => {} })).toBeNull()
  })
})

describe('direct dials', () => {
  it('do not wait for a silent address, and begin at the last good address, also after a restart', async () => {
    const nas = await start('nas', 'open')
    const silent = await createFirewall(addressOf(nas), 'silent')
    const privateKey = await generatePrivateKey()
    let lastGood: ReadonlyMap<PeerId, string> = new Map()
    const callOnce = async (addresses: readonly string[]): Promise<string> => {
      const addressBook = {
        lastGood,
        save: (next: typeof lastGood) => {
          lastGood = next
        },
      }
      // Longer than the test may take.
      const init = { listen: [], electionTimeoutMs: 200, limits: { dialTimeoutMs: 60_000 }, addressBook }
      const transport = await createTransport({ logger: new FakeLogger() }, { ...init, privateKey, secrets: [secret] })
      await transport.start(new FakeAdmission())
      transport.setPeers([{ peerId: nas.id, addresses }])
      const response = await transport.call(nas.id, { ...ping, timeoutMs: 15_000 }, null)
      await transport.stop()
      return response
    }
    const wrong = [silent.address]
    expect(await callOnce([...wrong, addressOf(nas)])).toBe('nas')
    expect([...lastGood]).toEqual([[nas.id, addressOf(nas).replace(/\/p2p\/.*/, '')]])
    expect(await callOnce(wrong)).toBe('nas')
  })

  it('try a new address at once, while the dial of the old one hangs', async () => {
    const [nas, office] = [await start('nas', 'silent'), await start('office', 'closed', { dialTimeoutMs: 60_000 })]
    introduce(nas, office)
    await until('the dial hangs', () => nas.firewall.dials > 0)
    office.transport.setPeers([
      { peerId: nas.id, addresses: [addressOf(nas).replace('/ip4/127.0.0.1', '/dns4/localhost')] },
    ])
    await routed(nas, office, 'direct')
    expect(await office.transport.call(nas.id, ping, null)).toBe('nas')
  })

  it('replace a dead connection although calls keep waiting on it', async () => {
    const [a, b] = [await start('a', 'open'), await start('b', 'open')]
    // The smaller id has opened the dead connection, so it prefers that one.
    const [smaller, larger] = a.id < b.id ? [a, b] : [b, a]
    smaller.firewall.mode = 'closed'
    introduce(a, b)
    await routed(a, b, 'direct')
    expect(await smaller.transport.call(larger.id, ping, null)).toBeTypeOf('string')
    larger.firewall.dropPresent()
    larger.firewall.mode = 'closed'
    const waiting = toFailure(smaller.transport.call(larger.id, { ...ping, timeoutMs: 60_000 }, null))
    await larger.transport.stop()
    smaller.firewall.mode = 'open'
    introduce(smaller, await start(larger === a ? 'a' : 'b', 'closed'))
    await until(
      'the new connection is in use',
      () => {
        const route = smaller.transport.route(larger.id)
        return route?.kind === 'direct' && !route.openedBySelf
      },
      15_000,
    )
    expect(await smaller.transport.call(larger.id, ping, null)).toBeTypeOf('string')
    await smaller.transport.stop()
    await waiting
  })
})
