import { type Block, cidOf, RAW } from '@pinset/dag'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { Readable } from 'node:stream'
import { describe, expect, it } from 'vitest'

import { linkedBlocks, WrongBlockError } from '../src/index.ts'

function node(name: string, ...links: readonly Block[]): Block {
  const bytes = Buffer.from(JSON.stringify([name, ...links.map(({ cid }) => ({ '/': cid.toString() }))]))
  return { cid: cidOf(bytes, 'dag-json', 'sha2-256', 1), bytes }
}

const leaf = node('leaf')
const middle = node('middle', leaf)
const root = node('root', middle, leaf)
const read = (cid: CID, blocks: readonly Block[]): Promise<string[]> =>
  Array.fromAsync(linkedBlocks(cid, Readable.from(blocks)), (block) => block.cid.toString())
const texts = (...blocks: readonly Block[]): string[] => blocks.map(({ cid }) => cid.toString())

describe('linkedBlocks()', () => {
  it('skips foreign, early and repeated blocks', async () => {
    expect(await read(root.cid, [leaf, root, node('foreign'), middle, middle, leaf])).toEqual(texts(root, middle, leaf))
  })

  it('takes the codec from the link, and not from the sender', async () => {
    const asRaw = { ...middle, cid: CID.createV1(RAW, middle.cid.multihash) }
    expect(await read(middle.cid, [asRaw, leaf])).toEqual(texts(middle, leaf))
  })

  it('follows the links in an identity CID', async () => {
    expect(await read(CID.createV1(middle.cid.code, identity.digest(middle.bytes)), [leaf])).toEqual(texts(leaf))
  })

  it('refuses a block that does not match its hash', async () => {
    await expect(read(middle.cid, [middle, { ...node('other'), cid: leaf.cid }])).rejects.toThrow(WrongBlockError)
  })

  it('names a missing block', async () => {
    await expect(read(root.cid, [root, middle])).rejects.toThrow(`${leaf.cid.toString()} is missing`)
  })

  it('gives up after many useless bytes', async () => {
    const bytes = new Uint8Array(1 << 20)
    const useless = Array.from({ length: 300 }, () => ({ cid: root.cid, bytes }))
    await expect(read(leaf.cid, [...useless, leaf])).rejects.toThrow('is missing')
  })
})
