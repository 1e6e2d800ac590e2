import { BLOCK_LIST_LIMITS, type BlockList } from '@pinset/interface'
import { unpinAll } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { crc32 } from 'node:zlib'
import { afterEach, describe, expect, it } from 'vitest'

import { leaf } from '../../ipfs-connector/test/conformance/blocks.ts'
import { must } from '../../ipfs-connector/test/samples.ts'
import { type TestNode, TestNodes } from './test-nodes.ts'

const nodes = new TestNodes()
afterEach(() => nodes.close())

const checksum = (cid: CID | string): number => crc32(CID.parse(String(cid)).multihash.bytes)
const list = ({ ipfs }: TestNode, after?: BlockList): Promise<BlockList> =>
  ipfs.access.listBlocks(after?.position ?? '')

describe('the list of blocks', () => {
  it('has each new block, also if the block before it was deleted, and each removed private pin', async () => {
    const node = await nodes.start({ isPrivate: true })
    const garbage = await node.add('garbage')
    const first = await list(node)
    expect(first.checksums).toEqual([checksum(garbage)])
    await unpinAll(node.ipfs, [CID.parse(garbage)])
    await node.ipfs.collectGarbage()
    expect(must(node.running).store.index.usage().blocks).toBe(0)
    const [secret, removed] = [await node.add('secret'), leaf().cid]
    await node.ipfs.access.setRoots([{ cid: removed, state: 'unpinned', mode: 'recursive' }], 'first')
    expect((await list(node, first)).checksums).toEqual([secret, removed].map(checksum))
  })

  it('begins again with the position of another process', async () => {
    const [node, other] = [await nodes.start(), await nodes.start()]
    const [secret] = [await node.add('secret'), await other.add('other')]
    expect((await list(node, await list(other))).checksums).toEqual([checksum(secret)])
  })

  it('is not complete during an upload', async () => {
    const node = await nodes.start()
    using _ = await must(node.running).blockLists.admitBlocks()
    expect(await list(node)).toMatchObject({ isComplete: false })
  })

  it.each(['an upload', 'a read from another node'])('makes %s wait while it is valid', async (way) => {
    const [node, holder] = [await nodes.start(), await nodes.start()]
    const cid = await holder.add('secret')
    await node.connect(holder)
    const askedMs = performance.now()
    expect(await list(node)).toMatchObject({ checksums: [], isComplete: true })
    await (way === 'an upload' ? node.add('secret') : node.block(cid))
    expect(performance.now() - askedMs).toBeGreaterThan(0.95 * BLOCK_LIST_LIMITS.validMs)
    expect(await list(node), 'the next one need not wait').toMatchObject({ isComplete: false })
  })
})
