/**
 * The networks on which people run Pinset. In each, every peer leads once and adds a file, and every peer must get it
 * into its own store.
 */
import { describe, expect, it } from 'vitest'

import { hasKubo } from '../../support/kubo/test-kubo.ts'
import { ipfsNodeOf, type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'
import { Layout } from './layout.ts'
import { canMakeMachines } from './machines.ts'

/** libp2p takes the IPv4 networks for documentation for private ones. No packet leaves the network of the test. */
const PUBLIC_NETWORK = '11.77.0'

function addServer(layout: Layout, name: string): SpawnedPeer {
  const peer = layout.addMachine(name)
  layout.firewall(peer, { open: [9096] })
  return peer
}

function addHome(layout: Layout, name: string): SpawnedPeer {
  return layout.addMachine(name, { behind: layout.addRouter() })
}

async function expectCopiesWithEachLeader(layout: Layout): Promise<void> {
  for (const peer of layout.peers) {
    await layout.lead(peer)
    await layout.copied(await layout.addFile(peer))
  }
}

describe.skipIf(!canMakeMachines())('content reaches every peer', () => {
  it('on servers that have only public addresses', async () => {
    await using layout = new Layout()
    for (const [at, name] of ['oak', 'elm'].entries()) {
      layout.setAddress(layout.addMachine(name), `${PUBLIC_NETWORK}.${at + 1}`)
    }
    await layout.form()
    await expectCopiesWithEachLeader(layout)
    // Port 4001 is open here, but built-in nodes use only tunnels.
    for (const peer of layout.peers) expect(layout.connectionsOf(peer)).not.toMatch(/11\.77\.0\.\d:4001/u)
  })

  it('in two homes, of which one forwards a port', async () => {
    await using layout = new Layout()
    const nas = addHome(layout, 'nas')
    addHome(layout, 'office')
    layout.configure(nas, { PINSET_CLUSTER_ANNOUNCE: layout.forwardPort(nas, 19_096), PINSET_IPFS_LISTEN: 'off' })
    await layout.form()
    await expectCopiesWithEachLeader(layout)
  })

  it('with only port 9096 open, also after a crash of an IPFS node and of a peer', async () => {
    await using layout = new Layout()
    const [oak, elm] = [addServer(layout, 'oak'), addServer(layout, 'elm')]
    await layout.form()
    await expectCopiesWithEachLeader(layout)

    process.kill(ipfsNodeOf(elm), 'SIGKILL')
    await layout.copied(await layout.addFile(oak))
    // Only the peer: its node must end by itself, or the next node cannot start.
    process.kill(oak.runFile.pid, 'SIGKILL')
    await until('oak has ended', async () => !oak.isReady)
    await layout.start(oak)
    await layout.leader()
    await layout.copied(await layout.addFile(elm))
  })

  it('in two homes and on a server, also if the server only relays it, and after its restart', async () => {
    await using layout = new Layout()
    const [server, nas, office] = [addServer(layout, 'server'), addHome(layout, 'nas'), addHome(layout, 'office')]
    await layout.form()
    await expectCopiesWithEachLeader(layout)

    await server.stop()
    await layout.start(server)
    await layout.lead(office)
    const file = await until('the homes have their connection again', () =>
      layout.addFile(nas, '--replication', '2', '--allocations', 'nas,office'),
    )
    await layout.copied(file, [office])
    expect(await layout.has(server, file)).toBe(false)
  })

  it('with one peer behind a router, and two that it can reach', async () => {
    await using layout = new Layout()
    for (const name of ['oak', 'elm']) addServer(layout, name)
    addHome(layout, 'nas')
    await layout.form()
    await expectCopiesWithEachLeader(layout)
  })

  it('within 30 s after a running peer has got a new address', async () => {
    await using layout = new Layout()
    const [oak] = [addServer(layout, 'oak'), addServer(layout, 'elm')]
    await layout.form()
    await layout.copied(await layout.addFile(oak))

    layout.setAddress(oak, '10.77.0.50')
    const startMs = performance.now()
    await layout.copied(await until('a write succeeds', () => layout.addFile(oak)))
    expect(performance.now() - startMs).toBeLessThan(30_000)
    await expectCopiesWithEachLeader(layout)
  })

  it('on a private IPv6 network', async () => {
    await using layout = new Layout()
    for (const [at, name] of ['oak', 'elm'].entries()) {
      const peer = addServer(layout, name)
      layout.setAddress(peer, `fd77::${at + 1}`)
      layout.configure(peer, { PINSET_CLUSTER_LISTEN: '/ip6/::/tcp/9096' })
    }
    await layout.form()
    await expectCopiesWithEachLeader(layout)
  })

  it('with DNS names, also after both names have moved', async () => {
    await using layout = new Layout()
    const peers = [addServer(layout, 'oak'), addServer(layout, 'elm')]
    const publish = (): void =>
      layout.setNames(Object.fromEntries(peers.map((peer) => [`${peer.name}.example`, layout.addressOf(peer)])))
    for (const peer of peers) layout.configure(peer, { PINSET_CLUSTER_ANNOUNCE: `/dns4/${peer.name}.example/tcp/9096` })
    publish()
    await layout.form()

    for (const peer of peers) await peer.stop()
    for (const [at, peer] of peers.entries()) layout.setAddress(peer, `10.77.0.${50 + at}`)
    publish()
    await Promise.all(peers.map((peer) => layout.start(peer)))
    await expectCopiesWithEachLeader(layout)
  })

  it.skipIf(!hasKubo)('with Kubos that share a swarm key: in a home, and on a second host of a server', async () => {
    await using layout = new Layout()
    const [server, nas] = [addServer(layout, 'server'), addHome(layout, 'nas')]
    await Promise.all([layout.startKubo(server, { isApart: true }), layout.startKubo(nas)])
    await layout.form()
    await expectCopiesWithEachLeader(layout)
  })

  it.skipIf(!hasKubo)('with Kubos that filter loopback addresses, through their own ports', async () => {
    await using layout = new Layout()
    const peers = [layout.addMachine('oak'), layout.addMachine('elm')]
    await Promise.all(peers.map((peer) => layout.startKubo(peer, { filters: ['/ip4/127.0.0.0/ipcidr/8'] })))
    await layout.form()
    await expectCopiesWithEachLeader(layout)
  })
})
