/** Takes one DAG from a sender that is not trusted. */
import { type Block, CidSet, findEmptyBlock, IDENTITY, isBlockOf, multihashKey, storedLinks } from '@pinset/dag'
import type { CID } from 'multiformats/cid'

/** A sender may repeat blocks, but not without end. */
const MAX_SKIPPED_BYTES = 256 << 20

/** The bytes of a block do not match its CID. */
export class WrongBlockError extends Error {}

/**
 * Yields each block of a DAG once, with a checked hash, and ends when the DAG is complete. Skips blocks that no earlier
 * block links to.
 *
 * @throws {WrongBlockError} when a block of the DAG does not match its CID.
 * @throws {Error} when `blocks` ends before the DAG is complete.
 */
export async function* linkedBlocks(root: CID, blocks: AsyncIterable<Block>): AsyncGenerator<Block> {
  const seen = new CidSet()
  /** The same bytes may be linked with several codecs. */
  const expected = new Map<string, CID[]>()
  const expect = (cids: readonly CID[]): void => {
    for (const cid of cids.filter((each) => seen.add(each))) {
      const key = multihashKey(cid.multihash)
      expected.set(key, [...(expected.get(key) ?? []), cid])
    }
  }

  expect(root.multihash.code === IDENTITY ? storedLinks(root, root.multihash.digest) : [root])
  let skippedBytes = 0
  for await (const { cid: sent, bytes } of blocks) {
    const key = multihashKey(sent.multihash)
    const cids = expected.get(key) ?? []
    expected.delete(key)
    skippedBytes = cids.length === 0 ? skippedBytes + sent.bytes.length + bytes.length : 0

    for (const cid of cids) {
      if (!isBlockOf(cid, bytes)) throw new WrongBlockError(`the block ${cid.toString()} does not match its hash`)
      expect(storedLinks(cid, bytes))
      yield { cid, bytes }
    }

    if (expected.size === 0 || skippedBytes > MAX_SKIPPED_BYTES) break
  }

  // A sender may leave out empty blocks.
  for (const cid of [...expected.values()].flat()) {
    const bytes = findEmptyBlock(cid)
    if (bytes === undefined) throw new Error(`the block ${cid.toString()} is missing`)
    yield { cid, bytes }
  }
}
