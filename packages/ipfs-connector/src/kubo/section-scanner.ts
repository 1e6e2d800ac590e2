import { splitCid } from '@pinset/model'
import { varint } from 'multiformats'
import type { CID } from 'multiformats/cid'

/** Finds the CIDs in a stream of CAR sections. The length and the CID of a section must be in one chunk. */
export class SectionScanner {
  /** Where the first section of the next chunk begins. This may be after the end of that chunk. */
  offset = 0

  /** The CIDs of the sections that begin in this chunk. */
  scan(chunk: Uint8Array): CID[] {
    const cids: CID[] = []
    while (this.offset < chunk.length) {
      const [length, lengthBytes] = varint.decode(chunk, this.offset)
      const [cid] = splitCid(chunk.subarray(this.offset + lengthBytes))
      cids.push(cid)
      this.offset += lengthBytes + length
    }

    this.offset -= chunk.length
    return cids
  }
}
