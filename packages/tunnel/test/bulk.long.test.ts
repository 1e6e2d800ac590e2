/** Calls that carry content, between real transports. */
import {
  IncompleteDagError,
  InvalidRequestError,
  IpfsError,
  NoSpaceError,
  NotAdmittedError,
  PeerUnreachableError,
  StoppedError,
} from '@pinset/interface'
import { connectWithKey, KEY_IDENTITY_BYTES } from '@pinset/libp2p'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'

import { addressOf } from '../../transport/test/conformance/lab.ts'
import { method } from '../../transport/test/fakes.ts'
import { createFirewall } from '../../transport/test/firewall.ts'
import { CREATE_KEY } from '../src/bulk/secure-tunnels.ts'
import { type PeerInit, TunnelLab, type TunnelPeer } from './tunnel-lab.ts'

const WAIT = { timeout: 20_000, interval: 10 }
const declare = <Req, Res>(name: string) => ({ ...method<Req, Res>(name), timeoutMs: 60_000 })
const HASH = declare<string, string>('test.hash')
const READ = declare<number, null>('test.read')
const CUSTOM = declare<null, null>('test.custom')
const content = randomBytes(6 << 20)
const hashOf = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex')
const never = (): Promise<never> => new Promise(() => {})

/** Reuses its chunk. */
async function* chunksOf(bytes: number, atEnd?: () => Promise<unknown>): AsyncGenerator<Uint8Array> {
  const chunk = Buffer.alloc(100_000)
  for (let at = 0; at < bytes; at += chunk.length) yield chunk.subarray(0, content.copy(chunk, 0, at, bytes))
  await atEnd?.()
}

function createEndlessSource() {
  const state = { bytes: 0, isClosed: false }
  async function* generate(): AsyncGenerator<Uint8Array> {
    try {
      for (; ; state.bytes += 1 << 20) yield content.subarray(0, 1 << 20)
    } finally {
      state.isClosed = true
    }
  }
  return { state, chunks: generate() }
}

describe('bulk calls', { timeout: 60_000 }, () => {
  let lab: TunnelLab
  beforeEach(() => {
    lab = new TunnelLab()
  })
  afterEach(() => lab.close())

  async function start(name: string, init: PeerInit = {}) {
    const peer = await lab.peer(name, { electionTimeoutMs: 5_000, ...init })
    const { bulk } = peer
    bulk.handleUpload(HASH, async (text, chunks, { from }) => `${from} ${text} ${hashOf(await buffer(chunks))}`)
    bulk.handleDownload(READ, (bytes) => chunksOf(bytes))
    return peer
  }

  async function pair(init: PeerInit = {}) {
    const [home, server] = [await start('home', init), await start('server', init)]
    const firewall = await createFirewall(addressOf(server), 'open')
    home.transport.setPeers([{ peerId: server.id, addresses: [firewall.address] }])
    server.transport.setPeers([{ peerId: home.id, addresses: [] }])
    await vi.waitUntil(() => home.transport.route(server.id) && server.transport.route(home.id), WAIT)
    return { home, server, firewall }
  }

  async function expectTransfers(from: TunnelPeer, to: TunnelPeer, bytes: number, text = ''): Promise<void> {
    const { bulk } = from
    const hash = hashOf(content.subarray(0, bytes))
    expect(await bulk.upload(to.id, HASH, text, chunksOf(bytes))).toBe(`${from.id} ${text} ${hash}`)
    expect(hashOf(await buffer(bulk.download(to.id, READ, bytes)))).toBe(hash)
  }

  /** Starts an upload and a download whose receivers do not read. */
  async function stall(from: TunnelPeer, to: TunnelPeer, options = {}) {
    const [up, down] = [createEndlessSource(), createEndlessSource()]
    const signals: AbortSignal[] = []
    to.bulk.handleUpload(CUSTOM, (_, __, { signal }) => (signals.push(signal), never()))
    to.bulk.handleDownload(CUSTOM, (_, { signal }) => (signals.push(signal), down.chunks))

    const uploaded = from.bulk.upload(to.id, CUSTOM, null, up.chunks, options).catch((err: unknown) => err)
    const download = from.bulk.download(to.id, CUSTOM, null, options)
    await download[Symbol.asyncIterator]().next()
    const sources = [up.state, down.state]
    await vi.waitUntil(() => signals.length === 2 && sources.every(({ bytes }) => bytes >= 2 << 20), WAIT)

    async function expectEnd(errorClass: new (message: string) => Error): Promise<void> {
      expect(await uploaded).toBeInstanceOf(errorClass)
      await vi.waitUntil(() => signals.every(({ aborted }) => aborted), WAIT)
      await vi.waitUntil(() => sources.every(({ isClosed }) => isClosed), WAIT)
      await expect(buffer(download)).rejects.toThrow(errorClass)
    }
    return { sources, expectEnd }
  }

  it('carry the bytes, a long request and the caller, in both directions', async () => {
    const { home, server } = await pair()
    for (const bytes of [0, content.length]) {
      await expectTransfers(home, server, bytes, 'x'.repeat(100_000))
      await expectTransfers(server, home, bytes)
    }
  })

  it('pass a relay, and end with it', async () => {
    const [home, office, relay] = [await start('home'), await start('office'), await start('relay')]
    const peers = [home, office, relay]
    const all = peers.map((peer) => ({ peerId: peer.id, addresses: peer === relay ? [addressOf(peer)] : [] }))
    for (const { transport } of peers) transport.setPeers(all)
    await vi.waitFor(() => expectTransfers(home, office, content.length), WAIT)
    expect(relay.transport.traffic()['/pinset/tunnel/1']?.sentBytes).toBeGreaterThan(2 * content.length)

    const { expectEnd } = await stall(home, office)
    await relay.transport.stop()
    await expectEnd(PeerUnreachableError)
  })

  it('stop the senders of stalled readers, while other calls use the same connections', async () => {
    const { home, server, firewall } = await pair()
    const { sources } = await stall(home, server)
    const { dials } = firewall
    await Promise.all(Array.from({ length: 50 }, () => expectTransfers(home, server, 1_000)))
    await expectTransfers(home, server, content.length)

    expect(firewall.dials).toBe(dials)
    for (const { bytes } of sources) expect(bytes).toBeLessThan(5 << 20)
  })

  it('give the error of a handler to the caller, while the upload pauses or flows', async () => {
    const { home, server } = await pair()
    let error = new Error()
    server.bulk.handleDownload(CUSTOM, () => chunksOf(300_000, () => Promise.reject(error)))
    server.bulk.handleUpload(CUSTOM, async (_, chunks) => {
      await chunks[Symbol.asyncIterator]().next()
      throw error
    })

    for (const Class of [NoSpaceError, IncompleteDagError, InvalidRequestError, IpfsError]) {
      error = new Class('größer\nthan the disk')
      for (const chunks of [chunksOf(10, never), createEndlessSource().chunks]) {
        await expect(home.bulk.upload(server.id, CUSTOM, null, chunks)).rejects.toThrow(error)
      }
      await expect(buffer(home.bulk.download(server.id, CUSTOM, null))).rejects.toThrow(error)
    }
  })

  it('fail on both sides when the source of an upload fails', async () => {
    const { home, server } = await pair()
    const started = Promise.withResolvers<{ read: Promise<unknown> }>()
    server.bulk.handleUpload(CUSTOM, (_, chunks) => {
      started.resolve({ read: buffer(chunks).catch((err: unknown) => err) })
      return never()
    })
    const source = chunksOf(10, () => started.promise.then(() => Promise.reject(new RangeError())))

    await expect(home.bulk.upload(server.id, CUSTOM, null, source)).rejects.toThrow(RangeError)
    expect(await (await started.promise).read).toBeInstanceOf(PeerUnreachableError)
  })

  it('end when the caller aborts', async () => {
    const { home, server } = await pair()
    const controller = new AbortController()
    const { expectEnd } = await stall(home, server, { signal: controller.signal })
    controller.abort(new RangeError())
    await expectEnd(RangeError)
    await expectTransfers(home, server, 10)
  })

  it('keep their connection when many readers leave early', async () => {
    const { home, server } = await pair()
    let ended = 0
    server.bulk.handleDownload(CUSTOM, (_, { signal }) => {
      signal.addEventListener('abort', () => ended++)
      return chunksOf(10, never)
    })
    const leave = async (): Promise<void> => {
      for await (const chunk of home.bulk.download(server.id, CUSTOM, null)) {
        if (chunk.length > 0) break
      }
    }
    for (let round = 0; round < 30; round++) await Promise.all(Array.from({ length: 50 }, leave))
    await vi.waitFor(() => expect(ended).toBe(1_500), WAIT)
  })

  it('end when the transport stops', async () => {
    const { home, server } = await pair()
    const { expectEnd } = await stall(home, server)
    await home.transport.stop()
    await expectEnd(StoppedError)
  })

  it.each(['home', 'server'] as const)('end when %s stops while bytes flow', async (name) => {
    const peers = await pair()
    const { home, server } = peers
    const [up, down] = [createEndlessSource(), createEndlessSource()]
    const drain = async (chunks: AsyncIterable<Uint8Array>): Promise<null> => {
      for await (const _ of chunks);
      return null
    }
    server.bulk.handleUpload(CUSTOM, (_, chunks) => drain(chunks))
    server.bulk.handleDownload(CUSTOM, () => down.chunks)
    const results = Promise.allSettled([
      home.bulk.upload(server.id, CUSTOM, null, up.chunks),
      drain(home.bulk.download(server.id, CUSTOM, null)),
    ])
    await vi.waitUntil(() => up.state.bytes > 16 << 20 && down.state.bytes > 16 << 20, WAIT)

    await peers[name].transport.stop()
    await vi.waitUntil(() => up.state.isClosed && down.state.isClosed, WAIT)
    expect(await results).toMatchObject([{ status: 'rejected' }, { status: 'rejected' }])
  })

  it('end when the member falls silent', async () => {
    const { home, server, firewall } = await pair({ electionTimeoutMs: 500 })
    const { expectEnd } = await stall(home, server)
    firewall.mode = 'closed'
    firewall.dropPresent()
    await expectEnd(PeerUnreachableError)
  })

  it('end when the member is removed, and are refused afterwards', async () => {
    const { home, server } = await pair()
    const { expectEnd } = await stall(home, server)
    server.admission.members = new Set()
    await expect(expectTransfers(home, server, 10)).rejects.toThrow(NotAdmittedError)
    server.transport.setPeers([])
    await expectEnd(PeerUnreachableError)
    await expect(expectTransfers(home, server, 10)).rejects.toThrow(NotAdmittedError)
  })

  it('refuse a wrong key, a used key, and the key of another member', async () => {
    const { home, server } = await pair()
    const keyOf = (peer: TunnelPeer) => peer.transport.call(server.id, CREATE_KEY, null)
    const accepts = async (key: Uint8Array): Promise<boolean> => {
      const { socket } = await home.tunnels.connectToPeer(server.id)
      const secured = await connectWithKey({ socket }, key, AbortSignal.timeout(WAIT.timeout)).catch(() => undefined)
      return secured !== undefined && (await secured.some(() => true).catch(() => false))
    }

    const key = await keyOf(home)
    expect([await accepts(key), await accepts(key)]).toEqual([true, false])
    expect(await accepts((await keyOf(home)).fill(0, KEY_IDENTITY_BYTES))).toBe(false)
    expect(await accepts(await keyOf(server))).toBe(false)
  })

  it('fail for an unknown method, and when the handler does not respond in time', async () => {
    const { home, server } = await pair()
    await expect(home.bulk.upload(server.id, CUSTOM, null, chunksOf(10))).rejects.toThrow('does not know')

    const short = { ...CUSTOM, timeoutMs: 20 }
    server.bulk.handleUpload(short, never)
    server.bulk.handleDownload(short, () => chunksOf(10, never))
    await expect(home.bulk.upload(server.id, short, null, chunksOf(10))).rejects.toThrow('did not answer')
    await expect(buffer(home.bulk.download(server.id, short, null))).rejects.toThrow('did not answer')
  })

  it('outlast an idle tunnel of the IPFS nodes, and do not count as one', async () => {
    const { home, server, firewall } = await pair({ limits: { tunnelIdleMs: 4_000, tunnelsPerPair: 2 } })
    const closed: string[] = []
    home.tunnels.onClose((member) => closed.push(member))
    const node = createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1')
    onTestFinished(() => void node.close())
    await once(node, 'listening')
    const address = `/ip4/127.0.0.1/tcp/${(node.address() as AddressInfo).port}`
    server.tunnels.setExit({ host: '127.0.0.1', addresses: async () => [address] })
    const port = Number((await home.tunnels.entrance(server.id)).split('/')[4])

    await expectTransfers(home, server, 10)
    const pause = async (): Promise<void> => {
      const socket: Socket = connect(port, '127.0.0.1').on('error', () => {})
      await vi.waitUntil(() => socket.closed && closed.length > 0, WAIT)
    }
    await home.bulk.upload(server.id, HASH, '', chunksOf(10, pause))

    // The connection for downloads has closed in the meantime.
    const { dials } = firewall
    await buffer(home.bulk.download(server.id, READ, 10))
    expect(firewall.dials).toBeGreaterThan(dials)
    await home.transport.stop()
    expect(closed).toEqual([server.id])
  })
})
