import { cidOf } from '@pinset/dag'
import type { CID } from 'multiformats/cid'
import { describe, expect, it } from 'vitest'

import { BlockCache } from '../src/content/block-cache.ts'

const MIB = 1 << 20

function setUp() {
  const cache = new BlockCache()
  const node = { reads: 0 }
  const open = (bytes = 10) =>
    cache.reader(async () => {
      node.reads += 1
      return new Uint8Array(bytes)
    })
  const isCached = (cid: CID): Promise<boolean> =>
    cache
      .reader(() => Promise.reject(new Error('not cached')))(cid)
      .then(
        () => true,
        () => false,
      )
  return { cache, node, open, isCached }
}

const cids = (count: number, prefix = ''): CID[] =>
  Array.from({ length: count }, (_, at) => cidOf(Buffer.from(`${prefix}${at}`), 'raw', 'sha2-256', 1))
const [CID_A] = cids(1, 'a') as [CID]

describe('BlockCache', () => {
  it('reads a block from the node once for all readers, and again after it is cleared', async () => {
    const { cache, node, open } = setUp()
    await open()(CID_A)
    await open()(CID_A)
    expect(node.reads).toBe(1)
    cache.clear()
    await open()(CID_A)
    expect(node.reads).toBe(2)
  })

  it('keeps nothing of a read that is in flight while it is cleared, and nothing that this reader reads later', async () => {
    const { cache, open, isCached } = setUp()
    const getBlock = open()
    const inFlight = getBlock(CID_A)
    cache.clear()
    await inFlight
    await getBlock(CID_A)
    expect(await isCached(CID_A)).toBe(false)
  })

  it('holds at most 16 MiB', async () => {
    const { open, isCached } = setUp()
    for (const cid of cids(40)) await open(MIB / 2)(cid)
    expect((await Promise.all(cids(40).map(isCached))).filter(Boolean)).toHaveLength(31)
  })

  it('keeps small files during a large download', async () => {
    const { open, isCached } = setUp()
    await open()(CID_A)
    const download = open(MIB / 2)
    for (const cid of cids(40)) await download(cid)
    expect(await isCached(CID_A)).toBe(true)
  })
})
