import { afterEach, describe, expect, it } from 'vitest'

import { packedBlocks, rot } from '../../../test/pack-files.ts'
import { bytesOf, must } from '../../kubo-rpc/test/samples.ts'
import { type FormFile, type TestNode, TestNodes } from './test-nodes.ts'

const nodes = new TestNodes()
afterEach(() => nodes.close())

/** Makes `node` a member for `other`, and connects them. */
async function admit(other: TestNode, node: TestNode): Promise<void> {
  await other.lines(`swarm/peering/add?arg=${encodeURIComponent(await node.address())}`)
  await other.connect(node)
}

/** Counts the bytes that a node receives, by the protocol of the stream. */
function receivedBy({ running }: TestNode): (protocol: RegExp) => number {
  const streams = new Map<{ readonly protocol: string }, number>()
  for (const connection of must(running).libp2p.getConnections()) {
    const watch = (stream: (typeof connection.streams)[number]): void =>
      stream.addEventListener('message', ({ data }) => streams.set(stream, (streams.get(stream) ?? 0) + data.length))
    const newStream = connection.newStream.bind(connection)
    connection.newStream = async (...args) => {
      const stream = await newStream(...args)
      watch(stream)
      return stream
    }
  }
  return (protocol) =>
    [...streams].reduce((sum, [stream, bytes]) => sum + (protocol.test(stream.protocol) ? bytes : 0), 0)
}

const tree = (changed: number): FormFile[] =>
  Array.from({ length: 60 }, (_, n) => ({
    path: `top/only/${n % 6}/${n}`,
    content: bytesOf(n === 0 ? 3_000_000 : 5_000, n === 7 ? changed : n),
  }))
const add = async (node: TestNode, files: readonly FormFile[]): Promise<string> =>
  (await node.one<{ Hash: string }>('add?cid-version=1', { files })).Hash
const cidsOf = (node: TestNode): string[] =>
  packedBlocks(node.directory)
    .flatMap(({ cid, isSound }) => (isSound ? cid.toString() : []))
    .sort()

describe('the transfer of a DAG', () => {
  it('brings all blocks of a member on one stream, and for a new version only the new blocks', async () => {
    const [node, source] = [await nodes.start(), await nodes.start()]
    await admit(node, source)
    await admit(source, node)
    const received = receivedBy(node)
    await node.one(`pin/add?arg=${await add(source, tree(100))}`)
    expect(cidsOf(node)).toEqual(cidsOf(source))
    const first = received(/pinset/u)
    expect(first).toBeGreaterThan(3_295_000)

    await node.one(`pin/add?arg=${await add(source, tree(101))}`)
    expect(cidsOf(node)).toEqual(cidsOf(source))
    expect(received(/pinset/u) - first).toBeLessThan(10_000)
  })

  it('gives nothing to a non-member, which uses Bitswap instead', async () => {
    const [node, source] = [await nodes.start(), await nodes.start()]
    await admit(node, source)
    const received = receivedBy(node)
    await node.one(`pin/add?arg=${await add(source, tree(100))}`)
    expect(cidsOf(node)).toEqual(cidsOf(source))
    expect(received(/pinset/u)).toBe(0)
  })

  it('makes a whole copy from two damaged ones, and stores no damaged block', async () => {
    const [node, ...sources] = [await nodes.start(), await nodes.start(), await nodes.start()] as const
    let cid = ''
    let all: string[] = []
    for (const [at, source] of sources.entries()) {
      cid = await add(source, tree(100))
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
    await node.one(`pin/add?arg=${await add(source, tree(100))}`, { signal: AbortSignal.timeout(10_000) })
    expect(cidsOf(node)).toEqual(cidsOf(source))
  })
})
