/** The sockets between a peer and its built-in node. The conformance suite of the connector tests what the calls do. */
import { type AddEntry, IpfsError, type Lease, NoSpaceError, StoppedError } from '@pinset/interface'
import { FrameSocket } from '@pinset/ipfs-connector'
import { pinStored, unpinAll } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, Socket } from 'node:net'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'

import { socketIn } from '../../../test/support/tools.ts'
import { leaf, pinOf, readable, store } from '../../ipfs-connector/test/conformance/blocks.ts'
import { bytesOf, carOf, collect, file, MISSING, must, streamOf } from '../../ipfs-connector/test/samples.ts'
import { connectTo, type TestNode, TestNodes, until } from './test-nodes.ts'

const nodes = new TestNodes()
afterEach(async () => {
  vi.restoreAllMocks()
  await nodes.close()
})

function frame(text: string, header = Buffer.byteLength(text)): Buffer {
  const bytes = Buffer.from(`    ${text}`)
  bytes.writeUint32BE(header)
  return bytes
}

const MALFORMED = Object.entries({
  'no JSON': frame('{'),
  'no id': frame('null'),
  'an unknown kind': frame('{"id":0,"kind":"other"}'),
  'a wrong CID': frame('{"id":1,"kind":"call","name":"has","request":{"cids":[{"$cid":""}]}}'),
  'too many bytes': frame('', 1 << 30),
  'unexpected data': frame('data', 2 ** 31 + 4),
})

const storedBlocks = ({ running }: TestNode): number => must(running).store.index.usage().blocks

/**
 * A server in place of the node.
 *
 * @returns its path.
 */
async function listen(onConnection: (socket: Socket) => void): Promise<string> {
  const path = socketIn(await nodes.directory())
  const server = createServer((socket) => onConnection(socket.on('error', () => {})))
  onTestFinished(() => void server.close())
  await once(server.listen(path), 'listening')
  return path
}

describe('frames', () => {
  it.each(MALFORMED)('the node answers a frame with %s with an error, and goes on', async (_, bytes) => {
    const node = await nodes.start()
    const cid = await node.add('kept')
    const socket = new FrameSocket((onread) => {
      const connected = connect({ path: node.api, onread })
      connected.write(bytes)
      return connected
    })
    onTestFinished(() => socket.close(null))
    expect(await socket.next()).toEqual({
      kind: 'error',
      id: 0,
      error: expect.any(IpfsError) as unknown,
    })
    expect(await node.pinned()).toEqual([cid])
  })

  it.each(MALFORMED)('a call fails after a frame with %s, and the next one connects again', async (_, bytes) => {
    const node = await nodes.start()
    let connections = 0
    const ipfs = connectTo(
      await listen((socket) => {
        connections += 1
        if (connections === 1) socket.write(bytes)
        else socket.pipe(connect(node.api).on('error', () => {})).pipe(socket)
      }),
    )
    onTestFinished(() => ipfs.stop())
    await expect(ipfs.id()).rejects.toMatchObject({
      code: 'ERR_IPFS',
      message: expect.stringContaining('malformed') as string,
    })
    expect(await ipfs.id()).toEqual(await node.ipfs.id())
  })

  it('an unknown call and a wrong request fail alone', async () => {
    const { api: path } = await nodes.start()
    const socket = new FrameSocket((onread) => connect({ path, onread }))
    onTestFinished(() => socket.close(null))
    for (const [at, name] of ['constructor', 'has', 'id'].entries()) {
      socket.send({ kind: 'call', id: at + 1, name: name as 'id', request: {} })
    }
    const responses = [await socket.next(), await socket.next(), await socket.next()]
    expect(responses).toMatchObject([1, 2, 3].map((id) => ({ id, kind: id === 3 ? 'result' : 'error' })))
  })

  it('may arrive in pieces of one byte', async () => {
    const node = await nodes.start()
    const trickle = async (from: Socket, to: Socket): Promise<void> => {
      for await (const chunk of from as AsyncIterable<Buffer>) {
        for (const byte of chunk) await new Promise((resolve) => to.write(Buffer.of(byte), () => setImmediate(resolve)))
      }
    }
    const ipfs = connectTo(
      await listen((socket) => {
        const other = connect(node.api).on('error', () => {})
        Promise.race([trickle(socket, other), trickle(other, socket)]).catch(() => {})
      }),
    )
    onTestFinished(() => ipfs.stop())
    const blocks = [leaf(), leaf(0), leaf()]
    await store(ipfs, ...blocks)
    expect(await readable(ipfs, ...blocks)).toEqual([true, true, true])
  })
})

describe('calls', () => {
  it('share one write in a turn, and take effect in their order', async () => {
    const { ipfs } = await nodes.start()
    const [first, second] = [leaf(), leaf()]
    await store(ipfs, first, second)
    await ipfs.id()
    const writev = vi.spyOn(Socket.prototype as Required<Socket>, '_writev')
    await Promise.all([
      pinStored(ipfs, [pinOf(first)]),
      unpinAll(ipfs, [first.cid, second.cid]),
      pinStored(ipfs, [pinOf(second)]),
    ])
    expect(writev.mock.calls[0]?.[0]).toHaveLength(3)
    expect(await ipfs.findPins([first.cid, second.cid])).toMatchObject([undefined, { isOwn: true }])
  })

  it('end when the node is silent, or the connector stops', async () => {
    const ipfs = connectTo(await listen(() => {}), { responseTimeoutMs: 20, stallMs: 20 })
    let given = 0
    async function* endless(): AsyncGenerator<Uint8Array> {
      for (; ; given += 1) yield randomBytes(1 << 20)
    }
    await expect(ipfs.id()).rejects.toThrow(/got no answer/u)
    await expect(collect(ipfs.blocks([MISSING]))).rejects.toThrow(/got no answer/u)
    await expect(collect(ipfs.add(streamOf([{ path: 'f', content: endless() }])))).rejects.toThrow(/got no answer/u)
    expect(given).toBeLessThan(16)
    await Promise.all([expect(ipfs.id()).rejects.toThrow(StoppedError), ipfs.stop()])
    await expect(ipfs.id()).rejects.toThrow(StoppedError)
  })

  it('let an upload wait for a long garbage collection', async () => {
    const node = await nodes.start({ maxBytes: 1_000_000 })
    const { garbage } = must(node.running)
    const upload = (stallMs: number): Promise<unknown> => {
      const ipfs = connectTo(node.api, { stallMs })
      onTestFinished(() => ipfs.stop())
      return collect(ipfs.add(streamOf([{ path: 'f', content: streamOf([randomBytes(600_000)]) }])))
    }
    await upload(60_000)

    // This collection goes on only when its caller reads.
    const collection = garbage.collect({ signal: new AbortController().signal })
    expect((await collection.next()).done).toBe(false)
    const uploading = upload(1500).catch((error: unknown) => error)
    // A silent node shows that enough time has passed.
    await expect(connectTo(await listen(() => {}), { responseTimeoutMs: 3000 }).id()).rejects.toThrow(/no answer/u)

    await collect(collection)
    expect(await uploading).toMatchObject([{ path: 'f' }])
  })

  it('make siblings members, and give the node only their tunnels and their direct addresses', async () => {
    const [node, builtIn, kubo] = await Promise.all([nodes.start({ isPrivate: true }), nodes.start(), nodes.start()])
    const { access, peering } = must(node.running)
    const add = vi.spyOn(peering, 'add')
    const tunnel = '/ip4/127.0.0.1/tcp/1'
    const siblings = [
      { ...(await builtIn.ipfs.id()), tunnel },
      { ...(await kubo.ipfs.id()), tunnel, directAddresses: (await kubo.ipfs.id()).addresses },
    ]
    await node.ipfs.setSiblings(siblings)
    expect(add.mock.calls.map(([, addresses]) => addresses.length)).toEqual([1, 2])
    await node.ipfs.setSiblings(siblings.slice(1))
    expect(siblings.map(({ id }) => [access.isMember(id), peering.has(id)])).toEqual([
      [false, false],
      [true, true],
    ])
  })

  it('refuse a CID with a hash that is easy to forge', async () => {
    const node = await nodes.start()
    const { multihash } = CID.parse(await node.add('short'))
    const short = CID.createV1(0x55, createDigest(0x12, multihash.digest.subarray(0, 4)))
    await expect(node.pin(short)).rejects.toThrow(/hash of 4 bytes, which is not safe/u)
  })

  it('tell the size of the blocks after a restart', async () => {
    const first = await nodes.start()
    await first.add(bytesOf(1_000_000, 1))
    const { storage } = await first.ipfs.state()
    await first.running?.close()
    await nodes.start({ directory: first.directory })
    expect((await first.ipfs.state()).storage?.usedBytes).toBe(storage?.usedBytes)
  })
})

describe('blocks', () => {
  it('use one connection for many uploads and reads', async () => {
    const node = await nodes.start()
    let connections = 0
    const ipfs = connectTo(
      await listen((socket) => {
        connections += 1
        socket.pipe(connect(node.api).on('error', () => {})).pipe(socket)
      }),
    )
    onTestFinished(() => ipfs.stop())
    for (let at = 0; at < 20; at += 1) {
      const { cid } = must((await collect(ipfs.add(streamOf([file('file', `upload ${at}`)])))).at(0))
      await collect(ipfs.blocks([cid]))
    }
    expect(connections, 'one for calls, and one for blocks').toBe(2)
  })

  it('are read only as fast as the caller takes them, and a slow reader delays nobody', async () => {
    const node = await nodes.start()
    const block = leaf(1 << 20)
    await store(node.ipfs, block)
    const reads = vi.spyOn(must(node.running).store, 'readUnchecked')
    const cids = Array.from({ length: 64 }, () => block.cid)
    const paused = node.ipfs.blocks(cids)[Symbol.asyncIterator]()
    await paused.next()
    for await (const _ of node.ipfs.blocks(cids));
    expect(reads.mock.calls.length - cids.length).toBeLessThanOrEqual(16)
    await paused.return(undefined)
  })

  it('end with the reason of their signal, also if it has a code', async () => {
    const { ipfs } = await nodes.start()
    const [abort, reason] = [new AbortController(), Object.assign(new Error('too late'), { code: 'ERR_OF_THE_CALLER' })]
    setImmediate(() => abort.abort(reason))
    await expect(collect(ipfs.blocks([MISSING], { signal: abort.signal }))).rejects.toBe(reason)
  })

  it('of an upload that does not fit get a typed error, and the next upload works', async () => {
    const { ipfs } = await nodes.start({ maxBytes: 2_000_000 })
    await expect(collect(ipfs.add(streamOf([file('large', bytesOf(20_000_000, 1))])))).rejects.toThrow(NoSpaceError)
    expect(await collect(ipfs.add(streamOf([file('small', 'small')])))).toHaveLength(1)
  })

  it('of a finished upload stay when a later change of the index fails', async () => {
    const [node, block] = [await nodes.start(), leaf()]
    const car = file('a.car', carOf([block], [block]))
    await collect(node.ipfs.add(streamOf([car]), { format: 'car', onLease: () => {} }))
    const { db } = must(node.running).store
    expect(() => db.batch(() => db.run('INSERT INTO packs (id) VALUES (1)'))).toThrow(/NOT NULL/u)
    expect(await node.ipfs.has([block.cid])).toEqual([true])
  })

  it('of an upload that breaks off become garbage', async () => {
    const node = await nodes.start()
    async function* entries(): AsyncGenerator<AddEntry> {
      yield file('first', bytesOf(4_000_000, 1))
      await until(() => storedBlocks(node) >= 2)
      throw new Error('the client has left')
    }
    await expect(collect(node.ipfs.add(entries()))).rejects.toThrow('the client has left')
    await until(async () => (await node.collectGarbage(), storedBlocks(node) === 0))
  })

  it('of an upload become garbage if the peer gives up during the last sync', async () => {
    const [node, block] = [await nodes.start(), leaf()]
    await node.ipfs.id() // This connection stays, so the node does not end all leases.
    const socket = new FrameSocket((onread) => connect({ path: node.api, onread }))
    const { store: blocks } = must(node.running)
    const synced = Promise.withResolvers<void>()
    vi.spyOn(blocks, 'sync').mockImplementationOnce(async () => {
      socket.close(new Error('the disk is too slow'))
      const closeInNode = vi.spyOn(FrameSocket.prototype, 'close')
      await until(() => closeInNode.mock.contexts.some((each) => each !== socket))
      synced.resolve(blocks.sync())
      await synced.promise
    })
    socket.send({ kind: 'call', id: 1, name: 'importBlocks', request: { lease: 'a' } })
    await socket.write(carOf([], [block]))
    socket.send({ kind: 'roots', id: 1, roots: [block.cid] })
    await synced.promise
    expect(storedBlocks(node)).toBe(1)
    await until(async () => (await node.collectGarbage(), storedBlocks(node) === 0))
  })

  it('are not reported as stored after the peer has allowed their deletion', async () => {
    const [node, block] = [await nodes.start(), leaf()]
    await store(node.ipfs, block)
    const socket = new FrameSocket((onread) => connect({ path: node.api, onread }))
    onTestFinished(() => socket.close(null))
    const receive = async (id: number): Promise<unknown> => {
      const message = await socket.next()
      return !Buffer.isBuffer(message) && message.id === id && message.kind !== 'progress' ? message : await receive(id)
    }

    socket.send({ kind: 'call', id: 1, name: 'collectGarbage', request: {} })
    expect(await receive(1)).toMatchObject({ kind: 'find-wanted' })

    // A busy node gets both messages with one read.
    socket.send({ kind: 'wanted', id: 1, modes: [] })
    socket.send({ kind: 'call', id: 2, name: 'has', request: { cids: [block.cid] } })
    expect(await receive(2)).toMatchObject({ result: [false] })
    expect(storedBlocks(node)).toBe(0)
  })

  it('end many leases with one call', async () => {
    const node = await nodes.start()
    const leases: Lease[] = []
    for (const block of [leaf(), leaf(), leaf()]) {
      const car = file('a.car', carOf([block], [block]))
      await collect(node.ipfs.add(streamOf([car]), { format: 'car', onLease: (lease) => leases.push(lease) }))
    }
    const send = vi.spyOn(FrameSocket.prototype, 'send')

    await Promise.all(leases.slice(1).map((lease) => lease.release()))

    expect(send.mock.calls.filter(([message]) => message.kind === 'call')).toHaveLength(1)
    expect(await node.collectGarbage()).toHaveLength(2)

    await must(leases[0]).release()
    expect(await node.collectGarbage()).toHaveLength(1)
  })

  it('keep their lease until the peer disconnects', async () => {
    const [node, block] = [await nodes.start(), leaf()]
    const leases: Lease[] = []
    const car = file('a.car', carOf([block], [block]))
    await collect(node.ipfs.add(streamOf([car]), { format: 'car', onLease: (lease) => leases.push(lease) }))
    expect(await node.collectGarbage()).toEqual([])
    await node.ipfs.stop()
    await until(async () => {
      await collect(must(node.running).garbage.collect({ signal: new AbortController().signal }))
      return storedBlocks(node) === 0
    })
  })
})
