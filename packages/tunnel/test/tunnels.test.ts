/** Tunnels between real transports. Plain TCP servers and clients stand for the IPFS nodes. */
import { createHook } from 'node:async_hooks'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'

import { isWindows } from '../../../test/support/tools.ts'
import { createSendWindowGroup } from '../../transport/src/network/send-window.ts'
import { ProtocolTraffic } from '../../transport/src/network/traffic.ts'
import { addressOf } from '../../transport/test/conformance/lab.ts'
import { createFirewall } from '../../transport/test/firewall.ts'
import { nodeEndpoints } from '../src/endpoints.ts'
import { Leg } from '../src/leg.ts'
import { createTicket, TUNNEL_PREFIX } from '../src/tickets.ts'
import { OPEN_TUNNEL } from '../src/tunnels.ts'
import { UploadLimit } from '../src/upload-limit.ts'
import { type PeerInit, TunnelLab, type TunnelPeer } from './tunnel-lab.ts'

const WAIT = { timeout: 15_000, interval: 10 }

describe('tunnels', () => {
  let lab: TunnelLab
  const servers: Server[] = []
  const sockets: Socket[] = []
  /** Connections to the cluster port. They carry frames. */
  const legs = new WeakSet<Socket>()

  beforeEach(() => {
    lab = new TunnelLab()
  })

  afterEach(async () => {
    await lab.close()
    for (const socket of sockets.splice(0)) socket.destroy()
    for (const server of servers.splice(0)) server.close()
  })

  function keep(socket: Socket): Socket {
    sockets.push(socket.on('error', () => {}))
    return socket
  }

  function dial(address: string): Socket {
    return keep(connect(Number(address.split('/')[4]), '127.0.0.1'))
  }

  function closed(socket: Socket): Promise<unknown> {
    return new Promise((resolve) => (socket.closed ? resolve(null) : socket.resume().once('close', resolve)))
  }

  async function expectClosed(socket: Socket): Promise<void> {
    await closed(socket)
    expect(socket.destroyed).toBe(true)
  }

  /** Gives the peer an IPFS node. By default, the node returns what it gets. */
  async function startNode(
    peer: TunnelPeer,
    serve = (socket: Socket): unknown => socket.pipe(socket),
  ): Promise<Server> {
    const server = createServer((socket) => void serve(keep(socket))).listen(0, '127.0.0.1')
    servers.push(server)
    await once(server, 'listening')
    const address = `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`
    peer.tunnels.setExit({ host: '127.0.0.1', addresses: async () => [address] })
    return server
  }

  /** Only `dialler` knows an address, like a peer behind a router. */
  async function connection(dialler: TunnelPeer, ...others: TunnelPeer[]): Promise<void> {
    dialler.transport.setPeers(others.map((other) => ({ peerId: other.id, addresses: [addressOf(other)] })))
    for (const other of others) {
      await vi.waitUntil(() => dialler.transport.route(other.id) && other.transport.route(dialler.id), WAIT)
    }
  }

  async function pair(init: PeerInit = {}): Promise<[TunnelPeer, TunnelPeer]> {
    const peers: [TunnelPeer, TunnelPeer] = [
      await lab.peer('home', { electionTimeoutMs: 5_000, ...init }),
      await lab.peer('server', { electionTimeoutMs: 5_000, ...init }),
    ]
    await connection(...peers)
    return peers
  }

  async function echoes(socket: Socket): Promise<boolean> {
    socket.write(legs.has(socket) ? '\0\0\0\x04ping' : 'ping')
    const response = new Promise<boolean>((resolve) =>
      socket.on('data', (data) => data.includes('ping') && resolve(true)),
    )
    return await Promise.race([response, closed(socket).then(() => false)])
  }

  async function enter(from: TunnelPeer, to: TunnelPeer): Promise<Socket> {
    return dial(await from.tunnels.entrance(to.id))
  }

  /**
   * Asks for a leg like a member, and leaves the connection to the test.
   *
   * @returns the first bytes of that connection.
   */
  async function ticketFor(caller: TunnelPeer, called: TunnelPeer, to = called): Promise<Buffer> {
    const ticket = createTicket()
    await caller.transport.call(called.id, OPEN_TUNNEL, { from: caller.id, to: to.id, ticket, callerConnects: true })
    return Buffer.concat([TUNNEL_PREFIX, ticket])
  }

  function present(peer: TunnelPeer, header: Uint8Array): Socket {
    const socket = dial(addressOf(peer))
    legs.add(socket)
    socket.write(header)
    return socket
  }

  it('are not logged as failed handshakes', async () => {
    const [home, server] = await pair()
    await startNode(server)

    expect(await echoes(await enter(home, server))).toBe(true)
    expect(server.logger.matching(/before encryption/)).toEqual([])
  })

  it('carry all bytes unchanged and in order, whichever side has opened the connection', async () => {
    const [home, server] = await pair()
    const bytes = randomBytes(12 << 20)
    const hashOf = (data: Buffer): string => createHash('sha256').update(data).digest('hex')
    for (const [from, to] of [
      [home, server],
      [server, home],
    ] as const) {
      const arrived = Promise.withResolvers<Buffer>()
      await startNode(to, (socket) => arrived.resolve(buffer(socket)))
      ;(await enter(from, to)).end(bytes)
      expect(hashOf(await arrived.promise)).toBe(hashOf(bytes))
    }
  })

  it.skipIf(isWindows)(
    'stop the sender while the receiving node hangs, do not delay calls meanwhile, and lose no byte',
    async () => {
      const [home, server] = await pair()
      const arrived = once(await startNode(server, () => {}), 'connection') as Promise<[Socket]>
      const sender = await enter(home, server)
      const bytes = randomBytes(64 << 20)
      sender.end(bytes)
      const [receiver] = await arrived
      const ping = { ...OPEN_TUNNEL, name: 'test.ping', request: OPEN_TUNNEL.response }
      server.transport.handle(ping, async () => null)
      // Each call takes several turns of the event loop, and each turn could forward megabytes.
      for (let call = 0; call < 100; call += 1) await home.transport.call(server.id, ping, null)

      expect(sender.writableLength).toBeGreaterThan(0)
      expect((await buffer(receiver)).equals(bytes)).toBe(true)
    },
  )

  it('need no DNS query, which could wait behind the queries for absent members', async () => {
    const [home, server] = [await lab.peer('home'), await lab.peer('server')]
    const named = addressOf(server).replace('/ip4/127.0.0.1/', '/dns4/localhost/')
    home.transport.setPeers([{ peerId: server.id, addresses: [named] }])
    await vi.waitUntil(() => home.transport.route(server.id) && server.transport.route(home.id), WAIT)
    await startNode(server)
    const entrance = await home.tunnels.entrance(server.id)

    const resources: string[] = []
    const hook = createHook({ init: (_id, type) => void resources.push(type) }).enable()
    onTestFinished(() => void hook.disable())

    expect(await echoes(dial(entrance))).toBe(true)
    expect(resources).toContain('TCPCONNECTWRAP')
    expect(resources).not.toContain('GETADDRINFOREQWRAP')
  })

  it('close with their connection, although their own connection is still open', async () => {
    const home = await lab.peer('home', { electionTimeoutMs: 5_000 })
    const server = await lab.peer('server', { electionTimeoutMs: 5_000 })
    const firewall = await createFirewall(addressOf(server), 'open')
    home.transport.setPeers([{ peerId: server.id, addresses: [firewall.address] }])
    await vi.waitUntil(() => home.transport.route(server.id) && server.transport.route(home.id), WAIT)
    const closeConnection = firewall.selectPresent()
    await startNode(server)
    const socket = await enter(home, server)
    expect(await echoes(socket)).toBe(true)

    closeConnection()
    await expectClosed(socket)
  })

  it('count their bytes as traffic', async () => {
    const [home, server] = await pair()
    const arrived = Promise.withResolvers<Buffer>()
    await startNode(server, (socket) => arrived.resolve(buffer(socket)))
    ;(await enter(home, server)).end(randomBytes(100_000))
    await arrived.promise
    expect(home.transport.traffic()['/pinset/tunnel/1']).toMatchObject({ sentBytes: 100_000, receivedBytes: 0 })
    expect(server.transport.traffic()['/pinset/tunnel/1']).toMatchObject({ sentBytes: 0, receivedBytes: 100_000 })
  })

  it('share the port with strangers whose IPv6 address has a zone', async () => {
    const [home, server] = await pair()
    await startNode(server)
    // The loopback interface has no connection-local address.
    const prototype = Socket.prototype as unknown as { _getpeername(): AddressInfo }
    const spy = vi
      .spyOn(prototype, '_getpeername')
      .mockReturnValue({ address: 'fe80::1%eth0', family: 'IPv6', port: 1 })
    await expectClosed(present(server, Buffer.concat([TUNNEL_PREFIX, createTicket()]))).finally(() => spy.mockRestore())
    expect(await echoes(await enter(home, server))).toBe(true)
  })

  it('pass a relay, which closes them when a member is removed', async () => {
    const [home, server] = await pair()
    const office = await lab.peer('office', { electionTimeoutMs: 5_000 })
    await connection(office, server)
    await startNode(office)
    const socket = present(server, await ticketFor(home, server, office))
    expect(await echoes(socket)).toBe(true)

    server.admission.members = new Set([home.id])
    server.transport.setPeers([])
    await expectClosed(socket)
    await expect(ticketFor(home, server, office)).rejects.toThrow('is not a member')
  })

  it('carry much data through a relay in both directions at once', async () => {
    const [home, server] = await pair()
    const office = await lab.peer('office', { electionTimeoutMs: 5_000 })
    await connection(office, server)
    await startNode(office)
    const socket = present(server, await ticketFor(home, server, office))
    const leg = new Leg(socket, {
      windowGroup: createSendWindowGroup(1000),
      limit: undefined,
      traffic: new ProtocolTraffic(),
    })
    const bytes = randomBytes(16 << 20)
    const received = new PassThrough()
    let count = 0
    socket.on('data', (frames: Buffer) =>
      leg.receive(frames, (data) => {
        received.write(data)
        count += data.length
        if (count === bytes.length) received.end()
        return true
      }),
    )
    leg.send(bytes, () => {})
    expect((await buffer(received)).equals(bytes)).toBe(true)
  })

  it('share the rate limit of their peer', async () => {
    const [home, server] = await pair({ limits: { upload: new UploadLimit(400_000) } })
    const arrived: Promise<Buffer>[] = []
    await startNode(server, (socket) => arrived.push(buffer(socket)))
    const bytes = randomBytes(120_000)
    const startMs = performance.now()
    for (let count = 0; count < 4; count += 1) (await enter(home, server)).end(bytes)
    await vi.waitUntil(() => arrived.length === 4, WAIT)

    expect((await Promise.all(arrived)).every((data) => data.equals(bytes))).toBe(true)
    // The first 80,000 bytes may be a burst.
    expect(performance.now() - startMs).toBeGreaterThan(990)
  })

  it('close if a member acknowledges bytes that were not sent', async () => {
    const [home, server] = await pair()
    await startNode(server)
    await expectClosed(present(server, Buffer.concat([await ticketFor(home, server), Buffer.alloc(4, 0xff)])))
  })

  it('of a removed member close at once, with its unused tickets and its entrance', async () => {
    const [home, server] = await pair()
    await Promise.all([startNode(home), startNode(server)])
    const entrance = await server.tunnels.entrance(home.id)
    const open = [await enter(home, server), dial(entrance)]
    for (const socket of open) expect(await echoes(socket)).toBe(true)
    const header = await ticketFor(home, server)

    server.admission.members = new Set()
    server.transport.setPeers([])
    await Promise.all(open.map(expectClosed))
    for (const socket of [present(server, header), await enter(home, server), dial(entrance)]) {
      expect(await echoes(socket)).toBe(false)
    }
  })

  it('admit one connection for each ticket, even if its first bytes arrive in parts', async () => {
    const [home, server] = await pair()
    await startNode(server)
    const header = await ticketFor(home, server)
    const socket = present(server, header.subarray(0, 5))
    expect(await echoes(present(server, Buffer.concat([TUNNEL_PREFIX, createTicket()])))).toBe(false)
    socket.write(header.subarray(5))

    expect(await echoes(socket)).toBe(true)
    expect(await echoes(present(server, header))).toBe(false)
  })

  it('do not admit a ticket after its time, and close the connection to the node', async () => {
    const [home, server] = await pair({ limits: { tunnelSetUpMs: 2_000 } })
    const arrived = once(await startNode(server), 'connection') as Promise<[Socket]>
    const header = await ticketFor(home, server)
    await expectClosed((await arrived)[0])

    expect(await echoes(present(server, header))).toBe(false)
  })

  it('close the connections of strangers who send nothing or too little', async () => {
    const server = await lab.peer('server', { limits: { handshakeMs: 100 } })
    for (const socket of [dial(addressOf(server)), present(server, TUNNEL_PREFIX)]) await expectClosed(socket)
  })

  it.skipIf(isWindows)('are not kept out by silent connections', async () => {
    const [home, server] = await pair({ limits: { pendingConnections: 4, handshakeMs: 600_000 } })
    await startNode(server)
    const silent = Array.from({ length: 12 }, () => present(server, TUNNEL_PREFIX).resume())
    await vi.waitUntil(() => silent.filter((socket) => socket.closed).length === 8, WAIT)

    expect(await echoes(await enter(home, server))).toBe(true)
  })

  it('are limited for each pair of members', async () => {
    const [home, server] = await pair({ limits: { tunnelsPerPair: 2 } })
    await startNode(server)
    const results = []
    for (let count = 0; count < 3; count += 1) results.push(await echoes(await enter(home, server)))

    expect(results).toEqual([true, true, false])
    await expect(ticketFor(home, server)).rejects.toThrow('2 tunnels')
  })

  it('close when they are idle, and when the IPFS node does not respond', async () => {
    const [home, server] = await pair({ limits: { tunnelIdleMs: 100, tunnelSetUpMs: 600_000 } })
    await startNode(server)
    await expectClosed(await enter(home, server))
    const hung = await lab.peer('hung', { limits: { tunnelSetUpMs: 100 } })
    hung.tunnels.setExit({
      host: '127.0.0.1',
      addresses: ({ signal }) =>
        new Promise((_, reject) => signal?.addEventListener('abort', () => reject(signal.reason))),
    })
    await connection(home, hung)
    await expect(ticketFor(home, hung)).rejects.toThrow('no connection within')
  })

  it('work again at the same entrance after a restart of the member', async () => {
    const [home, server] = await pair()
    await startNode(server)
    const entrance = await home.tunnels.entrance(server.id)
    const socket = dial(entrance)
    expect(await echoes(socket)).toBe(true)
    await server.transport.stop()
    await expectClosed(socket)

    await startNode(await lab.peer('server'))
    await vi.waitUntil(() => echoes(dial(entrance)), WAIT)
  })
})

describe('nodeEndpoints', () => {
  const told = ['/ip4/172.17.0.2/tcp/4001', '/ip4/127.0.0.1/tcp/4001/p2p/id', '/ip4/172.17.0.2/tcp/4002/ws']

  it.each([
    ['on this machine', told, '127.0.0.1', ['127.0.0.1', '172.17.0.2']],
    ['that filters loopback addresses', told.slice(0, 1), 'localhost', ['172.17.0.2', 'localhost']],
    ['on another host', told, 'kubo', ['kubo', '172.17.0.2']],
  ])('finds a node %s', (_, addresses, apiHost, hosts) => {
    expect(nodeEndpoints(addresses, apiHost)).toMatchObject(hosts.map((host) => ({ host, port: 4001 })))
  })
})
