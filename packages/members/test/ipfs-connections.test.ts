import { type Alert, MAX_NEIGHBOURS_LISTED, type PeerId, silentLogger } from '@pinset/interface'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import type { PeerResponse } from '../src/calls/methods.ts'
import { IpfsConnections } from '../src/ipfs/ipfs-connections.ts'
import { toResponse } from './support/samples.ts'

const ROUND_MS = 10_000

function running(id: string, ...ipfsDisconnected: string[]): PeerResponse {
  const addresses = [`/ip4/192.0.2.1/udp/9/quic-v1/p2p/${id}`, `/ip4/192.0.2.1/tcp/4002/p2p/${id}`]
  const kind = id === 'kubo' && { directAddresses: addresses }
  return toResponse({
    addresses: ['/dns4/office/tcp/19096'],
    ipfs: { id, addresses, ...kind },
    ipfsDisconnected: ipfsDisconnected as PeerId[],
  })
}

describe('IpfsConnections', () => {
  let neighbours: readonly string[] | Error
  let connections: IpfsConnections
  let alerts: Alert[]

  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['performance'] })
    neighbours = []
    alerts = []
    const ipfs = {
      id: async () => ({ id: 'nas', addresses: ['/ip4/192.0.2.2/tcp/4001/p2p/nas'] }),
      neighbours: async () => (neighbours instanceof Error ? Promise.reject(neighbours) : neighbours),
    }
    const dialer = { listenAddresses: () => ['/ip4/192.0.2.2/tcp/9096'] }
    connections = new IpfsConnections({ ipfs, dialer, logger: silentLogger }, { peerId: 'nas' as PeerId, name: 'nas' })
    connections.onAlert((alert) => alerts.push(alert))
  })

  afterEach(() => void vi.useRealTimers())

  async function check(rounds: number, replies: Record<string, PeerResponse | null>): Promise<void> {
    const responses = Object.entries(replies).flatMap(([name, response]) =>
      response === null ? [] : { ...response, peerId: name as PeerId, name },
    )
    for (let round = 0; round < rounds; round += 1) {
      await connections.check(responses, new AbortController().signal)
      vi.advanceTimersByTime(ROUND_MS)
    }
  }

  it('names both machines and their ports once, after a grace period, until the nodes connect', async () => {
    await check(2, { office: running('office') })
    expect(connections.all).toEqual([])
    await check(3, { office: running('office') })
    const message = expect.stringMatching(
      /of nas and office cannot connect.*port 9096 of nas or TCP port 19096 of office$/,
    )
    expect(connections.own).toEqual([{ peerIds: ['nas', 'office'], message }])
    expect(alerts).toMatchObject([{ peerId: 'office', message }])
    neighbours = ['office']
    await check(1, { office: running('office') })
    expect(connections.all).toEqual([])
  })

  it('names the swarm key and the ports of the IPFS nodes if one is a Kubo', async () => {
    await check(3, { office: running('kubo') })
    expect(alerts[0]?.message).toMatch(/swarm key.*port 4001 of nas or TCP port 4002 of office/)
  })

  it.each([
    ['a member that is down', null, []],
    ['a member whose IPFS node is down', toResponse({ ipfs: null }), []],
    ['its own IPFS node that is down', running('office'), new Error('no response')],
    ['a member that uses the same Kubo', running('nas'), []],
    ['a list of neighbours that is cut off', running('office'), Array<string>(MAX_NEIGHBOURS_LISTED).fill('other')],
  ])('does not report %s, and gives a new grace period afterwards', async (_, office, own) => {
    await check(2, { office: running('office') })
    neighbours = own
    await check(5, { office })
    neighbours = []
    await check(2, { office: running('office') })
    expect(alerts).toEqual([])
  })

  it('reports what two other members have found, while both run', async () => {
    neighbours = ['home', 'office']
    await check(1, { home: running('home', 'office'), office: running('office', 'home') })
    expect(connections.all).toMatchObject([{ peerIds: ['home', 'office'] }])
    expect(connections.own).toEqual([])
    await check(1, { home: running('home', 'office'), office: null })
    expect(connections.all).toEqual([])
  })
})
