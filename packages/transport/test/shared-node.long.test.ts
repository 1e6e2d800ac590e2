import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { InvalidRequestError, PeerUnreachableError, silentLogger } from '@pinset/interface'
import { createLibp2p } from 'libp2p'
import { once } from 'node:events'
import { describe, expect, it, onTestFinished } from 'vitest'

import { createTransport, generateSecret } from '../src/index.ts'
import { protocolsOf } from '../src/network/group.ts'
import { addressOf, introduce, Lab, type LabPeer, type PeerInit, type TransportAdapter } from './conformance/lab.ts'
import { raftSuite } from './conformance/raft-suite.ts'
import { rpcSuite } from './conformance/rpc-suite.ts'
import { snapshotSuite } from './conformance/snapshot-suite.ts'
import { FakeAdmission, heartbeat, method, toFailure, until } from './fakes.ts'

const SECRET = generateSecret()
const { auth: AUTH_PROTOCOL, ...PROTOCOLS } = protocolsOf('default')
const ECHO = '/program/echo/1'
const ping = method<null, string>('test.ping', { policy: 'open', timeoutMs: 15_000 })

/** The node of a program, which has a protocol of its own. */
async function startNode(): Promise<Libp2p> {
  const node = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
  })
  onTestFinished(() => node.stop())
  await node.handle(ECHO, (stream) => stream.addEventListener('message', ({ data }) => stream.send(data)))
  return node
}

/** A node outlives its transports. */
function createAdapter(secret = SECRET, nodes = new Map<string, Libp2p>()): TransportAdapter {
  return {
    async create({ name, logger, ...init }) {
      const libp2p = nodes.get(name) ?? (await startNode())
      nodes.set(name, libp2p)
      return await createTransport({ logger }, { ...init, libp2p, secrets: [secret] })
    },
  }
}

async function startPeer(node: Libp2p, secret = SECRET, init: PeerInit = {}): Promise<LabPeer> {
  const lab = new Lab(createAdapter(secret, new Map([['peer', node]])))
  onTestFinished(() => lab.close())
  const peer = await lab.peer('peer', init)
  peer.transport.handle(ping, async () => 'pong')
  return peer
}

async function exchange(stream: Stream, bytes: Uint8Array): Promise<Buffer> {
  const response = once(stream, 'message')
  stream.send(bytes)
  const [{ data }] = (await response) as [{ data: Uint8Array }]
  return Buffer.from(data.subarray())
}

/** The reset may arrive before the stream is returned. */
async function expectRefusal(connection: Connection, protocol: string): Promise<void> {
  const stream = await connection.newStream(protocol).catch(() => null)
  await until('the stream is reset', () => stream === null || stream.status === 'reset')
}

function ownProtocols(node: Libp2p): readonly string[] {
  const streams = node.getConnections().flatMap((connection) => connection.streams)
  return [...node.getProtocols(), ...streams.map(({ protocol }) => protocol)].filter((id) => id.startsWith('/pinset/'))
}

describe('the transport on the node of a program', () => {
  raftSuite(createAdapter)
  snapshotSuite(createAdapter)
  rpcSuite(createAdapter)
})

describe('the transport on the node of a program', () => {
  it('shares a connection with the program, and leaves it and its streams open when it stops', async () => {
    const [one, other] = [await startNode(), await startNode()]
    const stream = await one.dialProtocol(other.getMultiaddrs(), ECHO)
    const [a, b] = [await startPeer(one), await startPeer(other)]
    introduce(a, b)
    a.transport.send(heartbeat(a.id, b.id, 1))
    await until('the message is there', () => b.handler.messages.length === 1)
    expect(a.id).toBe(one.peerId.toString())
    expect(one.getConnections()).toHaveLength(1)

    b.handler.closed.length = 0
    await a.transport.stop()
    await until('the other side knows it', () => b.handler.closed.includes(a.id))
    expect(ownProtocols(one)).toEqual([])
    expect(String(await exchange(stream, Buffer.from('hello')))).toBe('hello')
  })

  it('reports a closed connection when the other node stops', async () => {
    const other = await startNode()
    const [a, b] = [await startPeer(await startNode()), await startPeer(other)]
    await a.transport.callAddress(addressOf(b), ping, null)
    await other.stop()
    await until('it is reported', () => a.handler.closed.includes(b.id))
    expect(a.transport.route(b.id)).toBeNull()
  })

  it('aborts the streams of a stranger, who can still use the protocols of the program', async () => {
    const [node, stranger] = [await startNode(), await startNode()]
    const { transport } = await startPeer(node)
    const connection = await stranger.dial(node.getMultiaddrs())
    for (const protocol of Object.values(PROTOCOLS)) await expectRefusal(connection, protocol)
    expect(transport.route(stranger.peerId.toString() as LabPeer['id'])).toBeNull()
    expect(String(await exchange(await connection.newStream(ECHO), Buffer.from('hello')))).toBe('hello')
  })

  it('gives a stranger no proof, also not for the proof that it got from a member', async () => {
    const [node, stranger] = [await startNode(), await startNode()]
    const [a] = [await startPeer(await startNode()), await startPeer(node)]
    const request = Promise.withResolvers<Uint8Array>()
    await stranger.handle(AUTH_PROTOCOL, (stream) =>
      stream.addEventListener('message', ({ data }) => {
        request.resolve(data.slice())
        stream.send(data)
      }),
    )
    const failure = await toFailure(a.transport.callAddress(String(stranger.getMultiaddrs()[0]), ping, null))
    expect(failure.message).toContain('another secret')

    const connection = await stranger.dial(node.getMultiaddrs())
    const emptyFrame = Buffer.of(0)
    expect(await exchange(await connection.newStream(AUTH_PROTOCOL), await request.promise)).toEqual(emptyFrame)
    await expectRefusal(connection, PROTOCOLS.rpc)
  })

  it('ends the stream of a stranger who sends no proof', async () => {
    const [node, stranger] = [await startNode(), await startNode()]
    await startPeer(node, SECRET, { limits: { handshakeMs: 50 } })
    await expectRefusal(await stranger.dial(node.getMultiaddrs()), AUTH_PROTOCOL)
  })

  it('refuses another secret, and accepts both secrets while the secret is changed', async () => {
    const next = generateSecret()
    const [a, b] = [await startPeer(await startNode()), await startPeer(await startNode(), next)]
    const failure = await toFailure(a.transport.callAddress(addressOf(b), ping, null))
    expect(failure).toBeInstanceOf(PeerUnreachableError)
    expect(failure.message).toContain('another secret')
    a.transport.setSecrets([SECRET, next])
    expect(await a.transport.callAddress(addressOf(b), ping, null)).toBe('pong')
  })

  it('tags a peer while it is in use, so that libp2p keeps its connection', async () => {
    const [one, other] = [await startNode(), await startNode()]
    const [a, b] = [await startPeer(one), await startPeer(other)]
    const isTagged = async (): Promise<boolean> => (await one.peerStore.get(other.peerId)).tags.has('pinset/default')
    await a.transport.callAddress(addressOf(b), ping, null)
    await expect.poll(isTagged, { timeout: 10_000 }).toBe(true)
    await b.transport.stop()
    await expect.poll(isTagged, { timeout: 10_000 }).toBe(false)
  })

  it('refuses a stopped node, and a node that has a transport', async () => {
    const [stopped, used] = [await startNode(), await startNode()]
    await stopped.stop()
    await startPeer(used)
    for (const libp2p of [stopped, used]) {
      const transport = await createTransport(
        { logger: silentLogger },
        { libp2p, secrets: [SECRET], electionTimeoutMs: 200 },
      )
      await expect(transport.start(new FakeAdmission())).rejects.toBeInstanceOf(InvalidRequestError)
      await transport.stop()
    }
    expect(used.getProtocols()).toContain(AUTH_PROTOCOL)
  })
})
