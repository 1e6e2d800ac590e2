import * as dagPb from '@ipld/dag-pb'
import { CID } from 'multiformats/cid'
import { sha256 } from 'multiformats/hashes/sha2'
import { describe, expect, it } from 'vitest'

import { DagMembers } from '../src/index.ts'

/** Two trees with five links in each inner block, and the CIDs that were read. */
async function createStore() {
  const blocks = new Map<string, Uint8Array>()
  const reads: string[] = []
  const tree = async (name: string, depth: number): Promise<CID> => {
    const names = depth === 0 ? [] : ['a', 'b', 'c', 'd', 'e']
    const Links = await Promise.all(names.map(async (Name) => ({ Name, Hash: await tree(name + Name, depth - 1) })))
    const bytes = dagPb.encode({ Data: Buffer.from(name), Links })
    const cid = CID.createV0(await sha256.digest(bytes))
    blocks.set(cid.toV1().toString(), bytes)
    return cid
  }
  const read = async (cid: CID): Promise<Uint8Array | undefined> => {
    reads.push(cid.toV1().toString())
    return blocks.get(cid.toV1().toString())
  }
  const linksOf = (cid: CID): CID[] =>
    dagPb.decode(blocks.get(cid.toV1().toString()) as Uint8Array).Links.map(({ Hash }) => Hash.toV1())
  const leafOf = (cid: CID): CID => linksOf(cid).slice(0, 1).map(leafOf)[0] ?? cid
  const has = async (members: DagMembers, root: CID, cid: CID): Promise<boolean> =>
    (await (await members.reader(root, [cid], read))(cid)) !== undefined
  return { own: await tree('own', 3), other: await tree('other', 3), reads, linksOf, leafOf, has }
}

describe('DagMembers', () => {
  it('reads each block once for a reader that follows the links, also if the DAG is larger than the cache', async () => {
    const { own, reads, linksOf, has } = await createStore()
    const members = new DagMembers({ maxLinks: 20 })
    const visit = async (cid: CID): Promise<void> => {
      expect(await has(members, own, cid)).toBe(true)
      for (const link of linksOf(cid)) await visit(link)
    }
    await visit(own.toV1())
    expect(reads).toHaveLength(1 + 5 + 25 + 125)
  })

  it('finds a block whose parent was not read, unless the search is too long', async () => {
    const { own, leafOf, has } = await createStore()
    expect(await has(new DagMembers(), own, leafOf(own))).toBe(true)
    expect(await has(new DagMembers({ maxSearchedBlocks: 3 }), own, leafOf(own))).toBe(false)
  })

  it('never reads a block of another DAG, also after somebody else has read it', async () => {
    const { own, other, reads, leafOf, has } = await createStore()
    const members = new DagMembers()
    const foreign = [other, leafOf(other)]
    for (const cid of foreign) expect(await has(members, other, cid)).toBe(true)
    reads.length = 0
    for (const cid of foreign) {
      expect(await has(members, own, cid)).toBe(false)
      expect(reads).not.toContain(cid.toV1().toString())
    }
  })
})
