import * as dagPb from '@ipld/dag-pb'
import { UnixFS } from 'ipfs-unixfs'
import { CID } from 'multiformats/cid'
import { describe, expect, it } from 'vitest'

import { encodeNode } from '../src/encode.ts'

const LEAF = CID.parse('bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4')
/** The smallest and the largest number of each length in bits. */
const SIZES = Array.from({ length: 53 }, (_, bits) => [2 ** bits, 2 ** (bits + 1) - 1]).flat()

describe('a block of a large file', () => {
  it('tells the size of the file, whatever it is', () => {
    for (const bytes of SIZES) {
      const links = [{ name: new Uint8Array(), cid: LEAF, dagBytes: bytes }]
      const block = encodeNode({ type: 'file', links, fileBytes: bytes, blockSizes: [bytes] })
      const { Data = new Uint8Array(), Links } = dagPb.decode(block)
      const read = UnixFS.unmarshal(Data)
      expect({ file: read.fileSize(), parts: read.blockSizes, link: Links[0]?.Tsize }).toEqual({
        file: BigInt(bytes),
        parts: [BigInt(bytes)],
        link: bytes,
      })
    }
  })
})
