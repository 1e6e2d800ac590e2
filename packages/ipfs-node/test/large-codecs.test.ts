/** The codec of a CID may have 63 bits, and a number of JavaScript has 53. */
import { carHeader, carSection } from '@pinset/dag'
import { parseCid, pinStored } from '@pinset/model'
import { base32 } from 'multiformats/bases/base32'
import { CID } from 'multiformats/cid'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'

import { blockOf, leaf, parent, pinOf, readable, store } from '../../ipfs-connector/test/conformance/blocks.ts'
import { TestNodes } from './test-nodes.ts'

const CODEC = 2 ** 56
const nodes = new TestNodes()
afterEach(() => nodes.close())

describe('a codec above 2^53', () => {
  it('is refused in a text, because the node could not decode a call with the rounded CID', () => {
    const bytes = Uint8Array.of(1, ...Buffer.alloc(8, 0xff), 0x7f, ...leaf().cid.multihash.bytes)
    expect(() => parseCid(base32.encode(bytes))).toThrow(/too large/u)
  })

  it('fails only its own upload', async () => {
    const [{ ipfs }, before, beside] = [await nodes.start(), leaf(), leaf()]
    await store(ipfs, before)
    await Promise.all([
      expect(store(ipfs, blockOf(CODEC, leaf().bytes))).rejects.toThrow(/has a section that is not valid/u),
      store(ipfs, beside),
    ])
    expect(await readable(ipfs, before, beside)).toEqual([true, true])
  })

  it('does not hide the other blocks of its pack', async () => {
    const [directory, block] = [await nodes.directory(), leaf()]
    const sections = [blockOf(CODEC, leaf().bytes), block].flatMap((each) => carSection(each))
    mkdirSync(join(directory, 'blocks'))
    writeFileSync(join(directory, 'blocks', '1.car'), Buffer.concat([carHeader([]), ...sections]))
    const { ipfs } = await nodes.start({ directory })
    expect(await readable(ipfs, block)).toEqual([true])
  })

  it('in a link fails the pin, but not the garbage collection', async () => {
    const [node, top] = [await nodes.start(), parent(blockOf(CODEC, leaf().bytes))]
    await store(node.ipfs, top)
    expect(await node.collectGarbage()).toHaveLength(1)
    await store(node.ipfs, top)
    await expect(node.pin(top.cid)).rejects.toThrow(/links to a codec that is too large/u)
  })

  it('in a pin does not stop garbage collection or the list of public pins', async () => {
    const [node, block] = [await nodes.start(), leaf()]
    const cid = CID.createV1(CODEC, block.cid.multihash)
    await store(node.ipfs, block)
    await pinStored(node.ipfs, [{ ...pinOf({ cid }), keepsIncomplete: true }])
    await node.unpin(cid)
    await node.ipfs.apply({ access: { roots: [{ cid, state: 'unpinned', mode: 'recursive' }], part: 'changes' } })
    await node.ipfs.apply({ access: { roots: [], part: 'first' } })
    expect(await node.collectGarbage()).toHaveLength(1)
  })
})
