import { describe, expect, it } from 'vitest'

import { cidOf, type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'
import { canMakeMachines, MachineCluster } from './machines.ts'
import { ip, nft } from './namespaces.ts'

/** Pins on one peer, and waits until all have applied the pin. */
async function expectWrite(cluster: MachineCluster, peer: SpawnedPeer, text: string): Promise<void> {
  const cid = cidOf(text)
  await until(`${peer.name} can write`, async () => (await peer.fetch(`/pins/${cid}`, { method: 'POST' })).ok)
  for (const each of cluster.peers) await until(`${each.name} has the pin`, async () => (await each.pins()).has(cid))
}

async function statusWith(peer: SpawnedPeer, ...texts: readonly string[]): Promise<void> {
  await until(`the status on ${peer.name} has "${texts.join('", "')}"`, async () => {
    const status = await peer.must('cluster', 'status')
    for (const text of texts) expect(status).toContain(text)
    return true
  })
}

/** @returns a function that tells whether the machine has sent multicast DNS since. */
function watchMulticast(namespace: string): () => boolean {
  nft(namespace, 'add chain inet faults mdns { type filter hook output priority 0; }')
  nft(namespace, 'add rule inet faults mdns udp dport 5353 counter')
  return () => !nft(namespace, 'list chain inet faults mdns').includes('packets 0')
}

describe.skipIf(!canMakeMachines())('connections between machines', () => {
  it('let a home join through a server while another home leads, and survive a restart of the server', async () => {
    await using cluster = new MachineCluster()
    const server = cluster.addMachine('server')
    const [nas, office] = ['nas', 'office'].map((name) =>
      cluster.addMachine(name, { behind: cluster.addRouter() }),
    ) as [SpawnedPeer, SpawnedPeer]
    await server.must('init')
    await server.start()
    const invitation = (await server.must('invite')).trim()
    await Promise.all([nas, office].map((peer) => peer.must('init', '--join', invitation)))
    await office.must('config', 'cluster.mdns', 'false')
    const [nasMulticasts, officeMulticasts] = [nas, office].map((peer) => watchMulticast(cluster.namespaceOf(peer)))
    await nas.start()
    await cluster.allVoters(2, [server, nas])
    await server.must('cluster', 'transfer', 'nas')
    await office.start()
    await cluster.allVoters(3)
    await expectWrite(cluster, office, 'through the server')

    const advice = 'open TCP port 9096 on nas or 9096 on office'
    for (const peer of [server, office]) {
      await statusWith(peer, 'nas and office is relayed by server', advice, '0 failures tolerated')
    }
    await until('the metrics of nas show the relay', async () =>
      /^pinset_member_connection\{member="office".*"relayed"\} 1$/mu.test(await (await nas.fetch('/metrics')).text()),
    )

    await server.stop()
    await statusWith(nas, 'nas and server is down: nobody listens at /ip4/10.77.0.1/tcp/9096')
    await server.start()
    await expectWrite(cluster, nas, 'after the restart')
    await expectWrite(cluster, office, 'after the restart, too')

    await until('nas searches its network', async () => nasMulticasts?.())
    expect(officeMulticasts?.()).toBe(false)

    await nas.must('config', 'cluster.announce', cluster.forwardPort(nas))
    await nas.stop()
    await nas.start()
    await statusWith(server, 'all connections are direct')
    await statusWith(office, '1 failure tolerated')
  })

  it('name the router and the port if an invitation has only the address of a home network', async () => {
    await using cluster = new MachineCluster()
    const nas = cluster.addMachine('nas', { behind: cluster.addRouter() })
    const server = cluster.addMachine('server')
    await nas.must('init')
    await nas.start()
    await server.must('init', '--join', (await nas.must('invite')).trim())
    await server.start()
    await until('the log has the advice', async () => server.log.includes('could not join'))
    expect(server.log).toContain('forward TCP port 9096 on the router there')
  })

  it('let a peer join through the VPN of a host with 15 bridges', async () => {
    await using cluster = new MachineCluster()
    const [host, guest] = [cluster.addMachine('host'), cluster.addMachine('guest')]
    const on = (peer: SpawnedPeer, command: string): void => ip('-n', cluster.namespaceOf(peer), ...command.split(' '))
    for (let at = 0; at < 15; at += 1) {
      on(host, `link add br${at} up type bridge`)
      on(host, `link add veth${at} up master br${at} type veth peer name inner${at}`)
      on(host, `link set inner${at} up`)
      on(host, `address add 172.${17 + at}.0.1/16 dev br${at}`)
    }
    on(host, `link add wg0 type veth peer name wg0 netns ${cluster.namespaceOf(guest)}`)
    for (const [at, peer] of [host, guest].entries()) {
      on(peer, `address add 10.99.0.${at + 1}/24 dev wg0`)
      on(peer, 'link set wg0 up')
    }
    // All other addresses of the host are silent.
    on(guest, `route add default via ${cluster.addressOf(host)}`)
    cluster.isolate(host)

    await host.must('init')
    await host.start()
    await guest.must('init', '--join', (await host.must('invite')).trim())
    await guest.start()

    await cluster.allVoters(2)
    expect(guest.log, 'no dial has reached its time limit').not.toContain('could not join')
  })

  it('come back without multicast DNS after the machines have swapped their addresses', async () => {
    await using cluster = await MachineCluster.of(3)
    const rotate = async (peers: readonly SpawnedPeer[]): Promise<void> => {
      await Promise.all(cluster.peers.map((peer) => peer.stop()))
      const addresses = peers.map((peer) => cluster.addressOf(peer))
      for (const [at, peer] of peers.entries()) cluster.setAddress(peer, addresses.at(at - 1) ?? '')
      await Promise.all(peers.map((peer) => peer.start()))
    }
    for (const peer of cluster.peers) await peer.must('config', 'cluster.mdns', 'false')

    await rotate(cluster.peers)
    for (const peer of cluster.peers) {
      await statusWith(peer, `/ip4/${cluster.addressOf(peer)}/tcp/9096/p2p/${peer.runFile.peerId}`)
    }
    await expectWrite(cluster, cluster.peer(1), 'swapped')

    // Each of the two knows the other only at its own address, and the third machine stays off.
    const pair = cluster.peers.slice(0, 2)
    await rotate(pair)
    await cluster.leader(pair)
  })

  it('come back after all addresses have changed, whether the peers run or not', async () => {
    await using cluster = await MachineCluster.of(3)
    const move = (subnet: string): void => {
      for (const [position, peer] of cluster.peers.entries()) {
        cluster.setAddress(peer, `${subnet}.${position + 1}`)
        // Multicast needs a route. The router itself is not needed.
        ip('-n', cluster.namespaceOf(peer), 'route', 'replace', 'default', 'via', `${subnet}.254`)
      }
    }
    await Promise.all(cluster.peers.map((peer) => peer.stop()))
    move('192.168.50')
    await Promise.all(cluster.peers.map((peer) => peer.start()))
    await expectWrite(cluster, cluster.peer(1), 'a new router')

    move('192.168.60')
    await expectWrite(cluster, cluster.peer(2), 'another new router')
    for (const peer of cluster.peers) await statusWith(cluster.peer(3), `/ip4/${cluster.addressOf(peer)}/tcp/9096`)
  })
})
