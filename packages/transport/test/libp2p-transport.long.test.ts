import { InvalidRequestError, PeerUnreachableError } from '@pinset/interface'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { helloFrame } from '../src/codec/hello-codec.ts'
import { createTransport, DEFAULT_LIMITS, generatePrivateKey, generateSecret, peerAt } from '../src/index.ts'
import { findOtherPeers, listenFailure } from '../src/network/dial-failure.ts'
import { createLibp2pNetwork } from '../src/network/libp2p-network.ts'
import type { Connection, Network, Protocol } from '../src/network/network.ts'
import { addressOf, introduce, Lab } from './conformance/lab.ts'
import type { LabPeer } from './conformance/lab.ts'
import { raftSuite } from './conformance/raft-suite.ts'
import { rpcSuite } from './conformance/rpc-suite.ts'
import { snapshotSuite } from './conformance/snapshot-suite.ts'
import { FakeAdmission, FakeLogger, toFailure, heartbeat, method, until } from './fakes.ts'
import { createLibp2pAdapter } from './libp2p-adapter.ts'

const LOOPBACK = '/ip4/127.0.0.1/tcp/0'
const ping = method<null, string>('test.ping', { policy: 'open', timeoutMs: 15_000 })

describe('the libp2p transport on a private network', () => {
  const secret = generateSecret()
  raftSuite(() => createLibp2pAdapter(secret))
  snapshotSuite(() => createLibp2pAdapter(secret))
  rpcSuite(() => createLibp2pAdapter(secret))
})

describe('the libp2p transport', () => {
  const secrets = [generateSecret()]
  const labs: Lab[] = []
  const createLab = (secret = generateSecret()): Lab => {
    const lab = new Lab(createLibp2pAdapter(secret))
    labs.push(lab)
    return lab
  }
  let lab: Lab
  beforeEach(() => {
    lab = createLab(secrets[0])
  })
  afterEach(async () => {
    await Promise.all(labs.splice(0).map((each) => each.close()))
  })

  it('a peer with another secret is told so on both sides', async () => {
    const limits = { dialTimeoutMs: 5_000 }
    const [a, b] = [await createLab().peer('a', { limits }), await createLab().peer('b', { limits })]
    const failure = await toFailure(a.transport.callAddress(addressOf(b), ping, null))
    expect(failure).toBeInstanceOf(PeerUnreachableError)
    expect(failure.message).toMatch(/has another secret/)
    await until('the other side has said so', () => b.logger.matching(/broken off before encryption/).length > 0)
  })

  it('accepts the old and the new secret while the secret is changed', async () => {
    const [old, next] = [generateSecret(), generateSecret()]
    const hub = await createLab(old).peer('hub')
    hub.transport.handle(ping, async () => 'pong')
    const callWith = async (secret: Uint8Array, name: string): Promise<string> => {
      const { transport } = await createLab(secret).peer(name)
      return await transport.callAddress(addressOf(hub), ping, null)
    }
    hub.transport.setSecrets([next, old])
    expect(await callWith(old, 'a')).toBe('pong')
    expect(await callWith(next, 'b')).toBe('pong')
    hub.transport.setSecrets([next])
    expect((await toFailure(callWith(old, 'c'))).message).toContain('has another secret')
    expect(await callWith(next, 'd')).toBe('pong')
  })

  it('callAddress() names the peer that is found at the address instead', async () => {
    const [a, b, c] = [await lab.peer('a'), await lab.peer('b'), await lab.peer('c')]
    const address = addressOf(b).replace(b.id, c.id)
    const failure = await toFailure(a.transport.callAddress(address, ping, null))
    expect(failure).toBeInstanceOf(PeerUnreachableError)
    expect(failure.message).toContain(`is ${b.id}, not ${c.id}`)
  })

  it('callAddress() dials an address that was not tried yet, although the peer is connected', async () => {
    const [a, b] = [await lab.peer('a'), await lab.peer('b')]
    b.transport.handle(ping, async () => 'pong')
    for (let count = 0; count < 2; count += 1) {
      expect(await a.transport.callAddress(addressOf(b), ping, null)).toBe('pong')
    }
    expect(b.logger.lines.filter(({ message }) => message === 'A connection was opened')).toHaveLength(1)
    const wrong = addressOf(b).replace(/tcp\/\d+/, 'tcp/1')
    expect((await toFailure(a.transport.callAddress(wrong, ping, null))).message).toContain('nobody listens')
    expect(await a.transport.call(b.id, ping, null)).toBe('pong')
  })

  it('says for each address of a peer what was found there', async () => {
    const [a, b, c] = [await lab.peer('a'), await lab.peer('b'), await lab.peer('c')]
    const atB = addressOf(b).replace(/\/p2p\/.*/, '')
    const atC = addressOf(c).replace(/\/p2p\/.*/, '')
    await c.transport.stop()
    a.transport.setPeers([{ peerId: c.id, addresses: [atB, atC] }])
    const failure = await toFailure(a.transport.call(c.id, ping, null))
    expect(failure.message).toContain(`the peer at ${atB} is ${b.id}, not ${c.id}`)
    expect(failure.message).toContain(`nobody listens at ${atC}`)
  })

  it.each(['peer id', 'identity key'])('finds the other peer in an error of noise that says "%s"', (words) => {
    const cause = new Error(`Payload identity key bob does not match expected remote ${words} alice`)
    expect(findOtherPeers(new Error('the dial has failed', { cause }))).toEqual(['bob'])
  })

  it('peerAt() says that a program closes the connection, although the address has no peer id', async () => {
    await using server = createServer((socket) => socket.once('data', () => socket.resetAndDestroy()))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const address = `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`
    await expect(peerAt(address, generateSecret())).rejects.toThrow('closed the connection at once')
  })

  it('does not dial itself when another peer gives an address that is its own', async () => {
    const [a, b] = [await lab.peer('a'), await lab.peer('b')]
    const own = addressOf(a).replace(/\/p2p\/.*/, '')
    const failure = await toFailure(a.transport.callAddress(`${own}/p2p/${b.id}`, ping, null))
    expect(failure.message).toContain(`${own} is an address of this peer itself`)
    expect(a.logger.matching(/cannot be reached/), 'the caller knows').toEqual([])
    b.transport.handle(ping, async () => 'pong')
    a.transport.setPeers([{ peerId: b.id, addresses: [own, addressOf(b)] }])
    expect(await a.transport.call(b.id, ping, null)).toBe('pong')
    expect(a.logger.matching(/before encryption/)).toEqual([])
  })

  it('reaches a peer that connects from its side while a dial to it hangs', async () => {
    const [a, b] = [await lab.peer('a'), await lab.peer('b')]
    b.transport.handle(ping, async () => 'pong')
    const silent = createServer()
    await once(silent.listen(0, '127.0.0.1'), 'listening')
    const { port } = silent.address() as AddressInfo
    a.transport.setPeers([{ peerId: b.id, addresses: [`/ip4/127.0.0.1/tcp/${port}`] }])
    const [socket] = (await once(silent, 'connection')) as [Socket]
    const response = a.transport.call(b.id, ping, null)
    await toFailure(b.transport.callAddress(addressOf(a), method('test.none', { policy: 'open' }), null))
    socket.destroy()
    expect(await response).toBe('pong')
    expect(a.logger.matching(/cannot be reached/)).toEqual([])
    silent.close()
  })

  it('a dial that fails again and again is said once', async () => {
    const [a, b] = [await lab.peer('a'), await lab.peer('b')]
    const address = addressOf(b)
    await b.transport.stop()
    a.transport.setPeers([{ peerId: b.id, addresses: [address] }])
    await until('it is said', () => a.logger.matching(/nobody listens/).length > 0)
    for (let round = 0; round < 20; round++) {
      a.transport.send(heartbeat(a.id, b.id, round))
      await toFailure(a.transport.call(b.id, ping, null))
    }
    expect(a.logger.matching(/nobody listens/)).toHaveLength(1)
    expect(a.logger.matching(/be reached again/)).toHaveLength(0)
    await lab.peer('b')
    await until('it is reached', () => a.logger.matching(/be reached again/).length > 0)
    expect(a.logger.matching(/be reached again/)).toEqual(['A peer can be reached again'])
  })

  it('start() says which address is in use, and stop() can follow', async () => {
    const a = await lab.peer('a')
    const listen = [addressOf(a).replace(/\/p2p\/.*/, '')]
    const second = await createTransport(
      { logger: new FakeLogger() },
      { privateKey: await generatePrivateKey(), secrets, listen, electionTimeoutMs: 200 },
    )
    const failure = await toFailure(second.start(new FakeAdmission()))
    expect(failure).toBeInstanceOf(InvalidRequestError)
    expect(failure.message).toMatch(/cannot listen on \/ip4\/127\.0\.0\.1\/tcp\/\d+: the port is in use/)
    await second.stop()
  })

  it('createTransport() refuses addresses and secrets that are none', async () => {
    const create = async (init: {
      listen?: readonly string[]
      announce?: readonly string[]
      secrets?: readonly Uint8Array[]
    }): Promise<unknown> =>
      await createTransport(
        { logger: new FakeLogger() },
        { privateKey: await generatePrivateKey(), secrets, listen: [LOOPBACK], electionTimeoutMs: 200, ...init },
      )
    expect(await toFailure(create({ listen: ['127.0.0.1:9096'] }))).toBeInstanceOf(InvalidRequestError)
    expect(await toFailure(create({ announce: ['/ip4/1.2.3'] }))).toBeInstanceOf(InvalidRequestError)
    expect(await toFailure(create({ secrets: [Uint8Array.of(1, 2, 3)] }))).toBeInstanceOf(InvalidRequestError)
  })

  it('start() says what to change when it cannot listen on an address', async () => {
    const transport = await createTransport(
      { logger: new FakeLogger() },
      {
        privateKey: await generatePrivateKey(),
        secrets,
        listen: ['/ip4/203.0.113.1/tcp/0'],
        electionTimeoutMs: 200,
      },
    )
    const failure = await toFailure(transport.start(new FakeAdmission()))
    expect(failure.message).toBe(
      'cannot listen on /ip4/203.0.113.1/tcp/0: this machine does not have this address; use 0.0.0.0 for all its addresses',
    )
    await transport.stop()
    const port80 = listenFailure(
      new Error('\n  /ip4/0.0.0.0/tcp/80: listen EACCES: permission denied 0.0.0.0:80\n'),
      undefined,
    )
    expect(port80.message).toMatch(/^cannot listen on \/ip4\/0\.0\.0\.0\/tcp\/80: .* \[port-forbidden\]$/)
  })

  it('listenAddresses() are those announced, when there are any', async () => {
    const transport = await createTransport(
      { logger: new FakeLogger() },
      {
        privateKey: await generatePrivateKey(),
        secrets,
        listen: [LOOPBACK],
        announce: ['/dns4/peer.example/tcp/9096'],
        electionTimeoutMs: 200,
      },
    )
    await transport.start(new FakeAdmission())
    expect(transport.listenAddresses()).toEqual([`/dns4/peer.example/tcp/9096/p2p/${transport.peerId}`])
    await transport.stop()
  })

  it('twelve peers that dial one at once all get in', async () => {
    const hub = await lab.peer('hub')
    hub.transport.handle(ping, async () => 'pong')
    const peers = await Promise.all(Array.from({ length: 12 }, (_, position) => lab.peer(`peer-${position}`)))
    const responses = await Promise.all(peers.map((peer) => peer.transport.callAddress(addressOf(hub), ping, null)))
    expect(responses).toEqual(Array.from({ length: 12 }, () => 'pong'))
  })

  it('two peers that dial each other at once end up with one connection, and lose no message', async () => {
    const [a, b] = [
      await lab.peer('a', { limits: { spareConnectionMs: 100 } }),
      await lab.peer('b', { limits: { spareConnectionMs: 100 } }),
    ]
    introduce(a, b)
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      for (let round = 0; round < 200; round++) from.transport.send(heartbeat(from.id, to.id, round))
    }
    const count = (peer: typeof a, what: string): number =>
      peer.logger.lines.filter(({ message }) => message === `A connection was ${what}`).length
    const open = (peer: typeof a): number => count(peer, 'opened') - count(peer, 'closed')
    await until('all messages are there', () => a.handler.messages.length === 200 && b.handler.messages.length === 200)
    await until('one connection is left', () => open(a) === 1 && open(b) === 1)
    expect(a.handler.messages.map((message) => (message.kind === 'heartbeat' ? message.readRound : -1))).toEqual(
      Array.from({ length: 200 }, (_, round) => round),
    )
  })

  it('a member gets in while more strangers than may keep connections on which nothing happens', async () => {
    const hub = await lab.peer('hub', { limits: { nonMemberConnections: 4 } })
    const member = await lab.peer('member')
    hub.admission.members = new Set([member.id])
    const nonMembers: Network[] = []
    const idle = {
      onConnection: () => undefined,
      onConnectionClosed: () => undefined,
      onStream: () => undefined,
      onSocket: () => undefined,
    }
    try {
      for (let position = 0; position < 8; position++) {
        const init = {
          privateKey: await generatePrivateKey(),
          secrets,
          listen: [],
          announce: [],
          limits: DEFAULT_LIMITS,
        }
        const nonMember = await createLibp2pNetwork(init, new FakeLogger())
        nonMembers.push(nonMember)
        await nonMember.start(idle)
        await nonMember.dial(hub.id, [addressOf(hub)], AbortSignal.timeout(5_000)).catch(() => undefined)
      }
      hub.transport.handle(ping, async () => 'pong')
      expect(await member.transport.callAddress(addressOf(hub), ping, null)).toBe('pong')
      expect(hub.logger.matching(/connections of peers that are not members/)).toHaveLength(1)
    } finally {
      await Promise.all(nonMembers.map((nonMember) => nonMember.stop()))
    }
  })

  it('a peer gets in while somebody without the secret keeps more silent connections than are allowed', async () => {
    const hub = await lab.peer('hub', { limits: { pendingConnections: 4 } })
    hub.transport.handle(ping, async () => 'pong')
    const [, port = ''] = /\/tcp\/(\d+)/.exec(addressOf(hub)) ?? []
    const silent = Array.from({ length: 8 }, () => connect(Number(port), '127.0.0.1').on('error', () => undefined))
    try {
      await Promise.all(silent.map((socket) => once(socket, 'connect')))
      const peer = await lab.peer('peer')
      expect(await peer.transport.callAddress(addressOf(hub), ping, null)).toBe('pong')
    } finally {
      for (const socket of silent) socket.destroy()
    }
  })

  describe('a stranger on the network', () => {
    let network: Network
    beforeEach(async () => {
      network = await createLibp2pNetwork(
        {
          privateKey: await generatePrivateKey(),
          secrets,
          listen: [LOOPBACK],
          announce: [],
          limits: DEFAULT_LIMITS,
        },
        new FakeLogger(),
      )
      await network.start({
        onConnection: () => undefined,
        onConnectionClosed: () => undefined,
        onStream: () => undefined,
        onSocket: () => undefined,
      })
    })
    afterEach(async () => {
      await network.stop()
    })

    it.each(['raft', 'snapshot', 'rpc'] as const satisfies Protocol[])(
      'that sends anything on a %s stream has it reset, and harms nobody',
      async (protocol) => {
        const [a, b] = await lab.pair()
        b.transport.handle(ping, async () => 'pong')
        const connection = await network.dial(b.id, [addressOf(b)], AbortSignal.timeout(5_000))
        const contents = [
          Uint8Array.of(0),
          Uint8Array.of(3, 255, 255, 255),
          new Uint8Array(70_000).fill(255),
          new Uint8Array(5_000).fill(1),
        ]
        for (const bytes of contents) {
          const stream = await connection.openStream(protocol, AbortSignal.timeout(5_000))
          const closed = Promise.withResolvers<void>()
          stream.attach({
            onData: () => undefined,
            onDrain: () => undefined,
            onEnd: () => closed.resolve(),
            onClose: () => closed.resolve(),
          })
          stream.send(bytes)
          await closed.promise
        }
        expect(await a.transport.call(b.id, ping, null)).toBe('pong')
        expect(b.handler.messages).toEqual([])
      },
    )

    const connectionTo = (hub: LabPeer): Promise<Connection> =>
      network.dial(hub.id, [addressOf(hub)], AbortSignal.timeout(5_000))
    const openedTo = async (
      connection: Connection,
      protocol: Protocol,
      bytes: Uint8Array,
    ): Promise<Promise<Error | null>> => {
      const stream = await connection.openStream(protocol, AbortSignal.timeout(5_000))
      const closed = Promise.withResolvers<Error | null>()
      const [onData, onDrain, onEnd] = [() => undefined, () => undefined, () => undefined]
      stream.attach({ onData, onDrain, onEnd, onClose: (reason) => closed.resolve(reason) })
      stream.send(bytes)
      return closed.promise
    }

    it.each(['raft', 'snapshot', 'rpc'] as const satisfies Protocol[])(
      'that announces a first frame of 64 KiB on a %s stream has it reset at once',
      async (protocol) => {
        const hub = await lab.peer('hub', { limits: { handshakeMs: 60_000 } })
        const closed = openedTo(await connectionTo(hub), protocol, Uint8Array.of(0x80, 0x80, 4, 1, 2, 3))
        expect(await closed).toBeInstanceOf(Error)
      },
    )

    it.each(['raft', 'snapshot', 'rpc'] as const satisfies Protocol[])(
      'that is refused and does not end its %s stream has it reset after a while',
      async (protocol) => {
        const hub = await lab.peer('hub', { limits: { handshakeMs: 200 } })
        const identity = { clusterId: 'cluster-1', epoch: 1, storageId: 'storage' }
        const hello = helloFrame.encode({
          ...identity,
          protocolVersion: 99,
          release: '9.9.9',
          processId: 'p1',
          pacesFrames: null,
        })
        const closed = openedTo(await connectionTo(hub), protocol, Uint8Array.of(hello.byteLength, ...hello))
        expect(await closed).toBeInstanceOf(Error)
        expect(hub.logger.matching(/is too old to talk to/)).toHaveLength(1)
      },
    )

    it('that breaks off snapshot streams again and again is spoken of once', async () => {
      const hub = await lab.peer('hub')
      const connection = await connectionTo(hub)
      for (let round = 0; round < 5; round++) await openedTo(connection, 'snapshot', Uint8Array.of(3, 255, 255, 255))
      expect(hub.logger.matching(/snapshot/)).toHaveLength(1)
    })
  })

  it('leaves nothing behind that keeps a process alive: start() and stop() in both orders', async () => {
    const script = fileURLToPath(new URL('./fixtures/start-and-stop.ts', import.meta.url))
    const child = spawn(process.execPath, ['-C', 'pinset-source', script], { stdio: ['ignore', 'pipe', 'inherit'] })
    let output = ''
    child.stdout.on('data', (chunk: Buffer) => {
      output += chunk.toString()
    })
    const [code] = (await once(child, 'close')) as [number | null]
    expect({ code, output }).toEqual({ code: 0, output: 'stopped\n' })
  })
})
