import type { CID } from 'multiformats/cid'
import { describe, expect, it } from 'vitest'

import { cidOf, codecOf, sumStoredBytes } from '../src/index.ts'

describe('sumStoredBytes', { timeout: 60_000 }, () => {
  it.each([
    { folders: 2, isStored: true, isCutOff: false },
    { folders: 12, isStored: true, isCutOff: true },
    { folders: 12, isStored: false, isCutOff: false },
  ])('says whether its limit hides stored parts: %o', async ({ folders, isStored, isCutOff }) => {
    const file = cidOf(Buffer.from('file'), 'raw', 'sha2-256', 1)
    const blocks = new Map<string, Uint8Array>()
    const putFolder = (links: readonly CID[]): CID => {
      const Links = links.map((Hash) => ({ Hash, Tsize: 4 }))
      const bytes = codecOf('dag-pb').encode({ Data: Uint8Array.of(blocks.size), Links })
      const cid = cidOf(bytes, 'dag-pb', 'sha2-256', 1)
      blocks.set(cid.toString(), bytes)
      return cid
    }
    const root = putFolder(Array.from({ length: folders }, () => putFolder(Array<CID>(20_000).fill(file))))
    const node = {
      has: async (cids: readonly CID[]) => cids.map((cid) => isStored && cid.equals(file)),
      read: async (cid: CID) => blocks.get(cid.toString()),
    }

    expect(await sumStoredBytes(node, root)).toEqual({ bytes: isStored ? 4 : 0, isCutOff })
  })
})
