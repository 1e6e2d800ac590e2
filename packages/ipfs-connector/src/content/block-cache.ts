/**
 * The checked blocks of recent reads, in the memory of the peer.
 *
 * The cache stores no access decisions: each request is authorised before it reads a block.
 */
import { type GetBlock, IDENTITY, multihashKey } from '@pinset/dag'
import { release } from '@pinset/resources'
import { LRUCache } from 'lru-cache'

const MAX_BYTES = 16 << 20
/** The heap for the key and the object of one block. */
const ENTRY_BYTES = 384
/** A reader adds at most this much, so a large download does not evict the files of a web site. */
const MAX_BYTES_PER_READER = 1 << 20
/** The IPFS node can delete unpinned blocks without telling the peer. */
const MAX_AGE_MS = 30_000

export class BlockCache {
  readonly #blocks = new LRUCache<string, Uint8Array>({
    maxSize: MAX_BYTES,
    sizeCalculation: ({ byteLength }) => byteLength + ENTRY_BYTES,
    ttl: MAX_AGE_MS,
    ttlResolution: 1000,
  })
  #generation = 0
  #purging: NodeJS.Timeout | undefined

  /** Forgets all blocks. Readers that exist already add no more blocks. */
  clear(): void {
    this.#generation += 1
    this.#blocks.clear()
  }

  /** Puts the cache in front of the reads of one request. */
  reader(getBlock: GetBlock): GetBlock {
    const generation = this.#generation
    let addedBytes = 0
    return async (cid) => {
      if (cid.multihash.code === IDENTITY) return cid.multihash.digest

      const key = multihashKey(cid.multihash)
      const cached = this.#blocks.get(key)
      if (cached !== undefined) return cached

      const block = await getBlock(cid)
      addedBytes += block.byteLength + ENTRY_BYTES
      if (generation !== this.#generation || addedBytes > MAX_BYTES_PER_READER) return block

      // The block may be a view of a larger buffer, which the cache must not keep alive.
      const copy = Buffer.allocUnsafeSlow(block.byteLength)
      copy.set(block)
      release(block)
      this.#blocks.set(key, copy)
      // Without new blocks, nothing else would remove the old ones.
      this.#purging = this.#purging?.refresh() ?? setTimeout(() => this.#blocks.clear(), MAX_AGE_MS).unref()
      return copy
    }
  }
}
