/** The node dials with each transport. The other node is plain libp2p, and uses the connection to open streams. */
import { quic } from '@chainsafe/libp2p-quic'
import type { Connection } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { tls } from '@libp2p/tls'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { type Components, createNode, type Node, type NodeInit } from '@pinset/libp2p'
import { createLibp2p, type Libp2p, type Libp2pOptions } from 'libp2p'
import { once } from 'node:events'
import { type AddressInfo, connect } from 'node:net'
import { pipeline } from 'node:stream'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createWebSocketStream, WebSocketServer } from 'ws'

import { isWine } from '../../../test/support/tools.ts'
import { outboundTls, outboundTransports } from '../src/outbound/outbound.ts'

const PROTOCOL = '/test/1.0.0'
const unknown = (count: number): string[] => Array.from({ length: count }, (_, at) => `/unknown/${at}`)

/**
 * Forwards WebSockets to a TCP address.
 *
 * @returns its own address.
 */
async function startWebSocketProxy(address: string): Promise<string> {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  onTestFinished(() => server.close())
  server.on('connection', (socket) => {
    const stream = createWebSocketStream(socket)
    pipeline(stream, connect(Number(address.split('/')[4]), '127.0.0.1'), stream, () => {})
  })
  await once(server, 'listening')
  return address.replace(/\/tcp\/\d+/, `/tcp/${(server.address() as AddressInfo).port}/ws`)
}

// Under Wine, the QUIC library cannot open its socket.
describe.each([...(isWine ? [] : ['QUIC']), 'WebSockets', 'TLS'])('a connection with %s', (kind) => {
  async function start(): Promise<{ node: Node; local: Connection; remote: Connection; heard: () => number }> {
    const other = await createLibp2p({
      addresses: { listen: [kind === 'QUIC' ? '/ip4/127.0.0.1/udp/0/quic-v1' : '/ip4/127.0.0.1/tcp/0'] },
      transports: [kind === 'QUIC' ? quic() : tcp()],
      connectionEncrypters: [kind === 'TLS' ? tls() : noise()],
      streamMuxers: [yamux()],
      connectionMonitor: { enabled: false },
    })
    onTestFinished(() => other.stop())
    let heard = 0
    const maxStreamBytes = new Map([[PROTOCOL, 1000]])
    const node = await createNode({
      listen: [],
      outboundTransports: outboundTransports({ maxStreamBytes }),
      services: { outboundTls },
      maxStreamBytes,
      onData: () => {
        heard += 1
      },
    })
    onTestFinished(() => node.stop())
    await node.handle(PROTOCOL, (stream) => stream.addEventListener('message', () => {}))
    await node.start()
    const address = String(other.getMultiaddrs()[0])
    const opened = once(other, 'connection:open') as Promise<[CustomEvent<Connection>]>
    const local = await node.dial(multiaddr(kind === 'WebSockets' ? await startWebSocketProxy(address) : address))
    return { node, local, remote: (await opened)[0].detail, heard: () => heard }
  }

  it('resets a stream that offers too many protocols', async () => {
    const { remote } = await start()
    await expect(remote.newStream([...unknown(30), PROTOCOL])).rejects.toBeInstanceOf(Error)
    expect((await remote.newStream([...unknown(3), PROTOCOL])).protocol).toBe(PROTOCOL)
  })

  it('reports received bytes, and aborts a stream that is too long', async () => {
    const { local, remote, heard } = await start()
    const stream = await remote.newStream(PROTOCOL)
    await vi.waitUntil(() => local.streams[0]?.protocol === PROTOCOL, 10_000)
    const [received] = local.streams
    const before = heard()
    stream.send(new Uint8Array(2000))
    await vi.waitUntil(() => received?.status === 'aborted', 10_000)
    expect(heard()).toBeGreaterThan(before)
  })

  it('ends at the other node when this node aborts it, and opens no port', async () => {
    const { node, local, remote } = await start()
    await remote.newStream(PROTOCOL)
    const closed = once(remote, 'close')
    local.abort(new Error('the test aborts it'))
    await closed
    expect(node.getMultiaddrs()).toEqual([])
  })
})

describe('TLS', () => {
  async function start(
    services: NodeInit['services'] & {},
    connectionEncrypters: Libp2pOptions['connectionEncrypters'] & {},
  ): Promise<{ node: Node; other: Libp2p }> {
    const listen = ['/ip4/127.0.0.1/tcp/0']
    const node = await createNode({ listen, services })
    onTestFinished(() => node.stop())
    await node.start()

    const other = await createLibp2p({
      addresses: { listen },
      transports: [tcp()],
      connectionEncrypters,
      streamMuxers: [yamux()],
    })
    onTestFinished(() => other.stop())
    return { node, other }
  }

  it('is offered for dials only', async () => {
    const { node, other } = await start({ outboundTls }, [tls()])

    await expect(other.dial(node.getMultiaddrs())).rejects.toThrow(/protocol/i)
    expect((await node.dial(other.getMultiaddrs())).encryption).toBe('/tls/1.0.0')
  })

  it('is left out with a warning if its patch does not fit', async () => {
    const warnings: string[] = []
    const collect = ({ message }: Error): void => void warnings.push(message)
    process.on('warning', collect)
    onTestFinished(() => void process.off('warning', collect))

    const change = ({ upgrader }: Components): object => ({
      isChanged: Reflect.set(upgrader, '_encryptOutbound', undefined),
    })
    const { node, other } = await start({ change, outboundTls }, [tls(), noise()])

    expect((await other.dial(node.getMultiaddrs())).encryption).toBe('/noise')
    expect(warnings.join()).toContain('cannot dial with /tls')
  })
})
