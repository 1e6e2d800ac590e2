import type { Stream } from '@libp2p/interface'
import { byteStream } from '@libp2p/utils'
import { CorruptError, NotAdmittedError, silentLogger } from '@pinset/interface'
import { KEY_IDENTITY_BYTES, multiaddrToEndpoint } from '@pinset/libp2p'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import * as tls from 'node:tls'
import { describe, expect, it, onTestFinished } from 'vitest'

import { packedBlocks } from '../../../test/support/pack-files.ts'
import { hasTools } from '../../../test/support/tools.ts'
import { bytesOf, must } from '../../ipfs-connector/test/samples.ts'
import { BlockChannel } from '../src/dag-transfer/block-channel.ts'
import { PROTOCOL } from '../src/dag-transfer/messages.ts'
import type { IpfsNode } from '../src/node.ts'
import { joinNodes, nodeAddress, nodeId, openTestNode, putBlocks, rawBlock, toPin } from './open-nodes.ts'
import { createCertificate, listen } from './test-servers.ts'

const block = rawBlock(bytesOf(100_000, 1))
/** A frame with an empty request, which gets an empty manifest. */
const EMPTY_FRAME = Buffer.alloc(8)

interface Pair {
  readonly client: IpfsNode
  readonly server: IpfsNode
  /** Resolves with the error of the first warning of each node. */
  readonly warning: { readonly client: Promise<unknown>; readonly server: Promise<unknown> }
}

async function openPair(): Promise<Pair> {
  const open = async (): Promise<[IpfsNode, Promise<unknown>]> => {
    const { promise, resolve } = Promise.withResolvers()
    return [await openTestNode({}, { ...silentLogger, warn: (_text, fields) => resolve(fields?.['err']) }), promise]
  }
  const [[client, ofClient], [server, ofServer]] = await Promise.all([open(), open()])
  await joinNodes([client, server])
  await putBlocks(server, [block])
  return { client, server, warning: { client: ofClient, server: ofServer } }
}

async function getTicket({ client, server }: Pair): Promise<{ ticket: Uint8Array; key: Uint8Array }> {
  const stream = await client.libp2p.dialProtocol(server.libp2p.peerId, PROTOCOL)
  const bytes = (await byteStream(stream).read({ bytes: KEY_IDENTITY_BYTES + 32 })).subarray()
  return { ticket: bytes.subarray(0, KEY_IDENTITY_BYTES), key: bytes.subarray(KEY_IDENTITY_BYTES) }
}

/** @throws when the handshake fails. */
async function dial({ server }: Pair, ticket: Uint8Array, key?: Uint8Array, session?: Buffer): Promise<tls.TLSSocket> {
  const { host, port } = must(multiaddrToEndpoint(nodeAddress(server)))
  const identity = Buffer.from(ticket).toString('hex')
  const pskCallback = (): tls.PSKCallbackNegotation | null => (key ? { psk: key, identity } : null)
  const secured = tls.connect({ host, port, session, pskCallback, rejectUnauthorized: false }).on('error', () => {})
  await once(secured, 'secureConnect')
  return secured
}

const closed = (socket: Socket): Promise<unknown> => new Promise((resolve) => socket.resume().once('close', resolve))

async function expectToFetch({ client, server }: Pair): Promise<void> {
  const options = { signal: AbortSignal.timeout(15_000), holderNodes: [nodeId(server)] }
  expect(await client.pins.addMany([toPin(block)], options)).toMatchObject([{ bytes: block.bytes.length }])
  expect(packedBlocks(client.directory).map(({ isSound }) => isSound)).toEqual([true])
}

describe('the server of a channel', () => {
  it('refuses a wrong key, and goes on', async () => {
    const pair = await openPair()
    const { ticket } = await getTicket(pair)
    await expect(dial(pair, ticket)).rejects.toThrow(/alert/u)
    await expect(dial(pair, ticket, randomBytes(32))).rejects.toThrow(/alert/u)
    expect(await pair.warning.server).toBeInstanceOf(NotAdmittedError)
    await expectToFetch(pair)
  })

  it('accepts a ticket, a key and a session only once', async () => {
    const pair = await openPair()
    const { ticket, key } = await getTicket(pair)
    const socket = await dial(pair, ticket, key)
    const [session] = (await once(socket.resume(), 'session')) as [Buffer]
    await expect(dial(pair, ticket, key)).rejects.toMatchObject({ code: 'ECONNRESET' })
    await expect(dial(pair, (await getTicket(pair)).ticket, key)).rejects.toThrow(/alert/u)
    await expect(dial(pair, (await getTicket(pair)).ticket, undefined, session)).rejects.toThrow(/alert/u)
  })

  it('closes the channels and ends the tickets of a removed member', async () => {
    const pair = await openPair()
    const [used, unused] = [await getTicket(pair), await getTicket(pair)]
    const socket = await dial(pair, used.ticket, used.key)
    // More requests than the server takes at once.
    socket.write(Buffer.concat(Array.from({ length: 5000 }, () => EMPTY_FRAME)))
    let bytes = 0
    socket.on('data', ({ length }: Buffer) => {
      bytes += length
    })
    await expect.poll(() => bytes, { timeout: 15_000 }).toBe(5000 * EMPTY_FRAME.length)
    pair.server.access.setMembers([])
    await closed(socket)
    await expect(dial(pair, unused.ticket, unused.key)).rejects.toMatchObject({ code: 'ECONNRESET' })
  })

  it.each([
    ['is too large', 'ffffffff00000000'],
    ['has no request', '0000000100000000ff'],
  ])('refuses a frame that %s, and goes on', async (_name, frame) => {
    const pair = await openPair()
    const { ticket, key } = await getTicket(pair)
    const socket = await dial(pair, ticket, key)
    socket.write(Buffer.from(frame, 'hex'))
    await closed(socket)
    expect(await pair.warning.server).toBeInstanceOf(CorruptError)
    await expectToFetch(pair)
  })
})

describe('the client of a channel', () => {
  /** Changes the bytes that the server sends on the streams of its channels. */
  function changeSecrets({ server }: Pair, change: (bytes: Buffer) => void): void {
    server.libp2p.use(PROTOCOL, (stream: Stream, connection, next) => {
      const send = stream.send.bind(stream)
      stream.send = (bytes) => (change(bytes as Buffer), send(bytes))
      next(stream, connection)
    })
  }

  it('refuses a server with another key, and uses Bitswap', async () => {
    const pair = await openPair()
    changeSecrets(pair, (bytes) => bytes.fill(0, KEY_IDENTITY_BYTES))
    await expectToFetch(pair)
    expect(await pair.warning.client).toBeInstanceOf(NotAdmittedError)
  })

  it.skipIf(!hasTools('openssl'))('refuses a server with a trusted certificate instead of the key', async () => {
    const { client, server } = await openPair()
    const [pem, before] = [createCertificate(), tls.getCACertificates()]
    tls.setDefaultCACertificates([pem])
    onTestFinished(() => tls.setDefaultCACertificates(before))
    const port = await listen(tls.createServer({ key: pem, cert: pem }))
    const channel = new BlockChannel(await client.libp2p.dialProtocol(server.libp2p.peerId, PROTOCOL))
    const dialling = channel.dial(must(multiaddrToEndpoint(`/dns4/localhost/tcp/${port}`)))
    await expect(dialling).rejects.toMatchObject({
      code: 'ERR_NOT_ADMITTED',
      cause: { code: 'DEPTH_ZERO_SELF_SIGNED_CERT' },
    })
  })

  it('stores no wrong bytes of a member', async () => {
    const pair = await openPair()
    const { disk } = pair.server.store
    const read = disk.read.bind(disk)
    let wrongBlocks = 0
    // Only the channel gives a buffer.
    disk.read = async (location, into) => {
      if (into === undefined) return await read(location)
      wrongBlocks += 1
      return into.fill(1)
    }
    await expectToFetch(pair)
    expect(wrongBlocks).toBeGreaterThan(0)
  })
})
