import type { CID } from 'multiformats/cid'

import type { Block } from './car.ts'

/**
 * The room that some blocks of an upload need for each of their copies, on average. A stored block without a pin counts
 * in full, because its space is a part of the room. A block with one of two pinned copies counts half.
 *
 * @param hasPinnedCopies - for each CID: whether pins keep at least this many copies. See `HasOptions.pinnedCopies`.
 * @returns bytes.
 */
export async function countUnpinnedBytes(
  blocks: readonly Block[],
  copies: number,
  hasPinnedCopies: (cids: readonly CID[], copies: number) => Promise<readonly boolean[]>,
): Promise<number> {
  let lacking = blocks
  let bytes = 0
  for (let copy = copies; copy > 0 && lacking.length > 0; copy -= 1) {
    const arePinned = await hasPinnedCopies(
      lacking.map(({ cid }) => cid),
      copy,
    )
    lacking = lacking.filter((_, at) => arePinned[at] !== true)
    bytes += lacking.reduce((sum, block) => sum + block.bytes.byteLength, 0)
  }
  return Math.ceil(bytes / copies)
}
