import { type Block, countUnpinnedBytes, multihashKey } from '@pinset/dag'
import { LRUCache } from 'lru-cache'

/** Remember this many blocks, so that the repeated blocks of a folder count once. */
const RECENT_BLOCKS = 65_536

type HasPinnedCopies = Parameters<typeof countUnpinnedBytes>[2]

/** Sums the room that each copy of an upload needs. A block that comes again soon counts once. */
export class NewBytes {
  bytes = 0
  readonly #copies: number
  readonly #recent = new LRUCache<string, true>({ max: RECENT_BLOCKS })

  constructor(copies: number) {
    this.#copies = copies
  }

  async add(blocks: readonly Block[], hasPinnedCopies: HasPinnedCopies): Promise<void> {
    const fresh = blocks.filter((block) => this.#remember(block))
    const bytes = await countUnpinnedBytes(fresh, this.#copies, hasPinnedCopies)
    this.bytes += bytes
  }

  /** @returns false if the block has come before. */
  #remember({ cid }: Block): boolean {
    const key = multihashKey(cid.multihash)
    if (this.#recent.has(key)) return false

    this.#recent.set(key, true)
    return true
  }
}
