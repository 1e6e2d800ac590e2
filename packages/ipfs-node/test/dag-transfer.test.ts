import type { Connection } from '@libp2p/interface'
import type { Socket } from 'node:net'
import { afterEach, describe, expect, it } from 'vitest'

import { packedBlocks, rot } from '../../../test/pack-files.ts'
import { bytesOf, must } from '../../ipfs-connector/test/samples.ts'
import { type FormFile, type TestNode, TestNodes } from './test-nodes.ts'

const nodes = new TestNodes()
afterEach(() => nodes.close())

/** Makes `node` a member for `other`, and connects them. */
async function admit(other: TestNode, node: TestNode): Promise<void> {
  await other.lines(`swarm/peering/add?arg=${encodeURIComponent(await node.address())}`)
  await other.connect(node)
}

/** Counts the bytes that a node receives, by the protocol of the stream. */
function receivedBy({ running }: TestNode, onBytes = (): void => {}): (protocol: RegExp) => number {
  const { libp2p } = must(running)
  const streams = new Map<{ readonly protocol: string }, number>()
  const watch = (connection: Connection): void => {
    const newStream = connection.newStream.bind(connection)
    connection.newStream = async (...args) => {
      const stream = await newStream(...args)
      stream.addEventListener('message', ({ data }) => {
        streams.set(stream, (streams.get(stream) ?? 0) + data.length)
        queueMicrotask(onBytes)
      })
      return stream
    }
  }
  for (const connection of libp2p.getConnections()) watch(connection)
  libp2p.addEventListener('connection:open', ({ detail }) => watch(detail))
  return (protocol) =>
    [...streams].reduce((sum, [stream, bytes]) => sum + (protocol.test(stream.protocol) ? bytes : 0), 0)
}

const tree = (changed: number): FormFile[] =>
  Array.from({ length: 60 }, (_, n) => ({
    path: `top/only/${n % 6}/${n}`,
    content: bytesOf(n === 0 ? 3_000_000 : 5_000, n === 7 ? changed : n),
  }))
const cidsOf = (node: TestNode): string[] =>
  packedBlocks(node.directory)
    .flatMap(({ cid, isSound }) => (isSound ? cid.toString() : []))
    .sort()

/** Starts nodes that are all members, and connected unless `isApart` says otherwise. */
async function members(count: number, isApart = (_a: number, _b: number) => false): Promise<TestNode[]> {
  const all = await Promise.all(Array.from({ length: count }, () => nodes.start()))
  for (const [a, node] of all.entries())
    for (const [b, other] of all.entries()) if (a !== b && !isApart(a, b)) await admit(node, other)
  return all
}

/** Counts the encrypted bytes that a node sends on all its connections. */
function sentBy({ running }: TestNode): () => number {
  let bytes = 0
  for (const connection of must(running).libp2p.getConnections()) {
    const { maConn } = connection as unknown as { maConn: { socket: Socket } }
    const write = maConn.socket.write.bind(maConn.socket)
    maConn.socket.write = (data: Uint8Array) => ((bytes += data.byteLength), write(data))
  }
  return () => bytes
}

const pinAll = (receivers: readonly TestNode[], cids: readonly string[]): Promise<unknown> =>
  Promise.all(cids.flatMap((cid) => receivers.map((node) => node.one(`pin/add?arg=${cid}`))))

describe('the source of new content', () => {
  it.each([
    ['a large file', [3_000_000]],
    ['a single block', [200_000]],
    ['many small pins', Array.from({ length: 30 }, () => 30_000)],
  ])('sends %s about once for two copies', async (_name, sizes) => {
    const [source, ...receivers] = (await members(3)) as [TestNode, ...TestNode[]]
    const cids = await Promise.all(sizes.map((size, n) => source.add(bytesOf(size, n))))
    const sent = sentBy(source)
    await pinAll(receivers, cids)
    for (const node of receivers) expect(cidsOf(node)).toEqual(cidsOf(source))
    expect(sent() / sizes.reduce((sum, size) => sum + size)).toBeLessThan(1.3)
  })

  it.each(['cannot be reached', 'has deleted them', 'has a damaged one', 'closes each stream'])(
    'sends blocks again if the first receiver %s',
    async (fault) => {
      const isApart = (a: number, b: number): boolean => fault === 'cannot be reached' && a + b === 3
      const [source, first, second] = (await members(3, isApart)) as [TestNode, TestNode, TestNode]
      const cid = await source.addFiles(tree(100))
      await first.one(`pin/add?arg=${cid}`)
      const { libp2p } = must(first.running)
      if (fault === 'has deleted them') for (const call of [`pin/rm?arg=${cid}`, 'repo/gc']) await first.lines(call)
      if (fault === 'has a damaged one') rot(must(packedBlocks(first.directory)[20]))
      if (fault === 'closes each stream')
        await libp2p.handle('/pinset/dag/1.0.0', (stream) => stream.abort(new Error('no')), { force: true })
      await second.one(`pin/add?arg=${cid}`)
      expect(cidsOf(second)).toEqual(cidsOf(source))
    },
  )
})

describe('the transfer of a DAG', () => {
  it('brings all blocks of a member on one stream, and for a new version only the new blocks', async () => {
    const [node, source] = [await nodes.start(), await nodes.start()]
    await admit(node, source)
    await admit(source, node)
    const received = receivedBy(node)
    await node.one(`pin/add?arg=${await source.addFiles(tree(100))}`)
    expect(cidsOf(node)).toEqual(cidsOf(source))
    const first = received(/pinset/u)
    expect(first).toBeGreaterThan(3_295_000)

    await node.one(`pin/add?arg=${await source.addFiles(tree(101))}`)
    expect(cidsOf(node)).toEqual(cidsOf(source))
    expect(received(/pinset/u) - first).toBeLessThan(10_000)
  })

  it('continues on a stream when the source is back after a lost connection', async () => {
    const [node, source] = (await members(2)) as [TestNode, TestNode]
    const cid = await source.addFiles(tree(100))
    const [first, ...others] = must(node.running).libp2p.getConnections()
    const received = receivedBy(node, () => {
      if (received(/pinset/u) > 1_500_000) for (const each of [first, ...others]) each?.abort(new Error('lost'))
    })
    await node.one(`pin/add?arg=${cid}`)
    expect(cidsOf(node)).toEqual(cidsOf(source))
    expect(first?.status).not.toBe('open')
    expect(received(/pinset/u)).toBeGreaterThan(2_900_000)
  })

  it('gives nothing to a non-member, which uses Bitswap instead', async () => {
    const [node, source] = [await nodes.start(), await nodes.start()]
    await admit(node, source)
    const received = receivedBy(node)
    await node.one(`pin/add?arg=${await source.addFiles(tree(100))}`)
    expect(cidsOf(node)).toEqual(cidsOf(source))
    expect(received(/pinset/u)).toBe(0)
  })

  it('makes a whole copy from two damaged ones, and stores no damaged block', async () => {
    const [node, ...sources] = [await nodes.start(), await nodes.start(), await nodes.start()] as const
    let cid = ''
    let all: string[] = []
    for (const [at, source] of sources.entries()) {
      cid = await source.addFiles(tree(100))
      all = cidsOf(source)
      rot(must(packedBlocks(source.directory)[at]))
      await admit(node, source)
      await admit(source, node)
    }
    await node.one(`pin/add?arg=${cid}`)
    expect(cidsOf(node)).toEqual(all)
    expect(packedBlocks(node.directory)).toHaveLength(all.length)
  })

  it('gives up a member that connects again and again, and sends nothing', async () => {
    const [node, source] = [await nodes.start(), await nodes.start()]
    await admit(node, source)
    const { libp2p } = must(source.running)
    const address = must(node.running).libp2p.getMultiaddrs()
    await libp2p.unhandle('/pinset/dag/1.0.0')
    await libp2p.handle('/pinset/dag/1.0.0', async () => void (await libp2p.dial(address, { force: true })))
    await node.one(`pin/add?arg=${await source.addFiles(tree(100))}`, { signal: AbortSignal.timeout(10_000) })
    expect(cidsOf(node)).toEqual(cidsOf(source))
  })
})
