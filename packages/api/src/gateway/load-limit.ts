/**
 * Keeps many requests together from stalling the peer, or from using up its heap. The limits of a stream apply only to
 * one request.
 *
 * Decoded links need more than ten times the memory of their block, so even a large, harmless folder is expensive if a
 * thousand visitors list it.
 */
import { type GetBlock, isLeaf } from '@pinset/dag'
import { OverloadedError } from '@pinset/interface'
import { pause } from '@pinset/resources'
import { getHeapStatistics } from 'node:v8'

const MAX_HEAP_BYTES = Math.min(getHeapStatistics().heap_size_limit / 2, 1 << 30)
/** Every request may read this many bytes of blocks with links, so ordinary websites work while memory is short. */
const ALWAYS_ALLOWED_LINK_BYTES = 32 << 10
/** Such a block is quick to decode. */
const SMALL_BLOCK_BYTES = 8 << 10
/** A path can have thousands of small blocks. If all are cached, nothing else lets the event loop run. */
const MAX_BLOCKS_PER_STEP = 16

/**
 * Wraps the reads of one request. Lets the event loop run before the caller decodes a large block, and after several
 * small blocks.
 *
 * The result throws `OverloadedError` if the request reads more than a few links while the heap is larger than
 * `maxHeapBytes`.
 */
export function withLoadLimit(getBlock: GetBlock, maxHeapBytes = MAX_HEAP_BYTES): GetBlock {
  let blocks = 0
  let linkBytes = 0

  return async (cid) => {
    const block = await getBlock(cid)
    blocks += 1
    if (block.byteLength > SMALL_BLOCK_BYTES || blocks % MAX_BLOCKS_PER_STEP === 0) await pause()
    if (isLeaf(cid, block)) return block

    linkBytes += block.byteLength
    if (linkBytes > ALWAYS_ALLOWED_LINK_BYTES && getHeapStatistics().used_heap_size > maxHeapBytes) {
      throw new OverloadedError('this peer is short of memory; repeat the request later')
    }
    return block
  }
}
