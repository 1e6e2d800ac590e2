import type { Connection, MessageStream, Stream, StreamMuxer } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { once } from 'node:events'
import { describe, expect, it, onTestFinished } from 'vitest'

import { createMuxer } from '../src/encrypter-and-muxer.ts'
import { createNode, type Node, type NodeInit } from '../src/index.ts'
import { stallingProxy } from './tcp-proxy.ts'

const PROTOCOL = '/count/1'

async function start(init: Partial<NodeInit> = {}): Promise<Node> {
  const node = await createNode({ listen: ['/ip4/127.0.0.1/tcp/0'], ...init })
  onTestFinished(() => node.stop())
  await node.start()
  return node
}

/** Resolves with the bytes of the next stream, when there are so many. */
async function receive(node: Node, bytes: number): Promise<{ readonly received: Promise<Buffer> }> {
  const { promise, resolve } = Promise.withResolvers<Buffer>()
  await node.handle(PROTOCOL, (stream) => {
    let all = Buffer.alloc(0)
    stream.addEventListener('message', ({ data }) => {
      all = Buffer.concat([all, data.subarray()])
      if (all.byteLength >= bytes) resolve(all)
    })
  })
  return { received: promise }
}

describe('createNode', () => {
  it('passes on a message that arrives together with the name of its protocol', async () => {
    const [server, client] = [await start(), await start()]
    const message = Buffer.from('an ordinary message '.repeat(1000))
    const { received } = await receive(server, message.byteLength)
    const { muxer } = (await client.dial(server.getMultiaddrs())) as Connection & { readonly muxer: StreamMuxer }
    const names = ['/multistream/1.0.0\n', `${PROTOCOL}\n`].map((name) => String.fromCodePoint(name.length) + name)
    const stream: Stream = await muxer.createStream()
    stream.send(Buffer.concat([Buffer.from(names.join('')), message]))
    expect((await received).equals(message)).toBe(true)
  })

  it('limits the negotiation of its own streams', async () => {
    const server = await createLibp2p({
      addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
      transports: [tcp()],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
    })
    onTestFinished(() => server.stop())
    const client = await start()
    await server.handle(`/${'long'.repeat(100)}`, () => {})
    await expect(client.dialProtocol(server.getMultiaddrs(), server.getProtocols())).rejects.toThrow(/too long/)
  })

  it('reports the first bytes of a long message, and aborts the connection when the rest does not arrive', async () => {
    let reports = 0
    const onData = (): void => {
      reports += 1
    }
    const [server, client] = [await start(), await start({ idleTimeoutMs: 1_000, onData })]
    await server.handle(PROTOCOL, (stream) =>
      stream.addEventListener('message', () => stream.send(new Uint8Array(200_000))),
    )
    const proxy = await stallingProxy(String(server.getMultiaddrs()[0]), 100_000)
    const stream = await client.dialProtocol(multiaddr(proxy.address), PROTOCOL)
    const before = reports
    stream.send(Buffer.from('hello'))
    await once(client, 'connection:close')
    expect(stream.readBufferLength).toBe(0)
    expect(reports).toBeGreaterThan(before)
  })

  it('aborts a stream that is longer than the limit of its protocol', async () => {
    const [server, client] = [await start({ maxStreamBytes: new Map([[PROTOCOL, 5]]) }), await start()]
    const { received } = await receive(server, 5)
    const stream = await client.dialProtocol(server.getMultiaddrs(), PROTOCOL)
    stream.send(Buffer.from('hello'))
    await received
    stream.send(Buffer.from('!'))
    await once(stream, 'close')
    expect(stream.status).toBe('reset')
  })

  it('closes a connection whose streams keep failing, but not one whose streams work', async () => {
    const [server, client] = [await start(), await start()]
    await server.handle(PROTOCOL, (stream) => stream.close())
    const connection = await client.dial(server.getMultiaddrs())
    const openStreams = async (protocol: string): Promise<void> => {
      for (let count = 0; count < 1_100; count += 10) {
        const open = async (): Promise<void> => await (await connection.newStream(protocol)).close()
        await Promise.allSettled(Array.from({ length: 10 }, open))
      }
    }

    await openStreams(PROTOCOL)
    expect(connection.status).toBe('open')

    await openStreams('/unknown/1')
    expect(connection.status).not.toBe('open')
  })

  it('limits the unsent bytes of a connection', async () => {
    const [server, client] = [await start(), await start()]
    const { maConn } = (await client.dial(server.getMultiaddrs())) as Connection & { readonly maConn: MessageStream }
    maConn.writableNeedsDrain = true

    maConn.send(new Uint8Array(16 << 20))
    expect(maConn.status).toBe('open')
    maConn.send(new Uint8Array(32 << 20))
    expect(maConn.status).toBe('aborted')
  })

  it.each(['with', 'without'])('reports a dial to an address %s a peer id', async (kind) => {
    const dialed: string[] = []
    const [server, client] = [await start(), await start({ onDialed: (address) => dialed.push(String(address)) })]
    const [address = ''] = (kind === 'with' ? server.getMultiaddrs() : server.services.network.addresses()).map(String)
    await client.dial(multiaddr(address))
    expect(dialed).toEqual([address])
  })
})

describe('createMuxer', () => {
  it('limits the frames that wait for a slow connection, and forgets those that were sent', async () => {
    const [connection] = multiaddrConnectionPair()
    const muxer = createMuxer().createStreamMuxer(connection)
    onTestFinished(() => muxer.abort(new Error('the test has ended')))
    const queueFrames = (count: number): void => {
      connection.writableNeedsDrain = true
      for (let at = 0; at < count && connection.status === 'open'; at += 1) connection.send(Uint8Array.of(0))
    }

    for (let round = 0; round < 3; round += 1) {
      queueFrames(10_000)
      connection.safeDispatchEvent('drain')
      await once(connection, 'idle')
    }
    expect(connection.status).toBe('open')

    queueFrames(20_000)
    expect(connection.status).toBe('aborted')
  })
})
