import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, expect, it } from 'vitest'

import { generatePrivateKey } from '../src/index.ts'
import { withoutPeerId } from '../src/multiaddrs.ts'
import { addressOf, type LabPeer } from './conformance/lab.ts'
import { method, toFailure, until } from './fakes.ts'
import { createFirewall } from './firewall.ts'
import { startMachine } from './machine.ts'

const ping = method<null, string>('test.ping', { policy: 'open', timeoutMs: 9_000 })

async function startPeer(): Promise<LabPeer> {
  const peer = await startMachine(await generatePrivateKey())
  peer.transport.handle(ping, async () => peer.id)
  return peer
}

const placeOf = (peer: LabPeer): string => withoutPeerId(addressOf(peer))

describe('dialing', () => {
  it.each([2, 3])('connects %i members that have swapped their addresses', async (count) => {
    const peers = await Promise.all(Array.from({ length: count }, startPeer))
    const records = peers.map(({ id }, at) => ({ peerId: id, addresses: [placeOf(peers.at(at - 1) as LabPeer)] }))

    for (const [at, { transport }] of peers.entries()) {
      transport.setPeers(records.toSpliced(at, 1), records[at]?.addresses)
    }

    await until('all connections are direct', () =>
      peers.every((from) => peers.every((to) => from === to || from.transport.route(to.id)?.kind === 'direct')),
    )
    for (const { id } of peers) expect(await peers[0]?.transport.call(id, ping, null)).toBe(id)
  })

  it('connects two of them directly, also if the third has reached both first', async () => {
    const [a, b, c] = [await startPeer(), await startPeer(), await startPeer()]
    for (const peer of [a, b]) await c.transport.callAddress(addressOf(peer), ping, null)

    const recordOf = ({ id }: LabPeer, former: LabPeer) => ({ peerId: id, addresses: [placeOf(former)] })
    a.transport.setPeers([recordOf(b, a), recordOf(c, b)], [placeOf(c)])
    b.transport.setPeers([recordOf(a, c), recordOf(c, b)], [placeOf(a)])

    await until('the connection is direct', () => a.transport.route(b.id)?.kind === 'direct')
    expect(await a.transport.call(b.id, ping, null)).toBe(b.id)
  })

  it('lets a new peer find members that have swapped their addresses since the invitation', async () => {
    const [joiner, a, b] = [await startPeer(), await startPeer(), await startPeer()]

    await toFailure(joiner.transport.callAddress(`${placeOf(b)}/p2p/${a.id}`, ping, null))

    expect(await joiner.transport.callAddress(`${placeOf(a)}/p2p/${b.id}`, ping, null)).toBe(b.id)
  })

  it('does not wait for the time limit of a silent address', async () => {
    const [a, b] = [await startPeer(), await startPeer()]
    const silent = await createFirewall(addressOf(b), 'silent')

    expect(await a.transport.callAddress([silent.address, addressOf(b)], ping, null)).toBe(b.id)
  })

  it('says that the port of an HTTP server is not the port of a peer', async () => {
    const [a, b] = [await startPeer(), await startPeer()]
    await using server = createServer()
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const address = `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`

    for (const given of [address, `${address}/p2p/${b.id}`]) {
      const { message } = await toFailure(a.transport.callAddress(given, ping, null))
      expect(message).toContain('HTTP API')
    }
  })
})
