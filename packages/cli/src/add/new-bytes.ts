import { type Block, countUnpinnedBytes, multihashKey } from '@pinset/dag'

/** Remember this many blocks, so that the repeated blocks of a folder count once. */
const RECENT_BLOCKS = 32_768

type HasPinnedCopies = Parameters<typeof countUnpinnedBytes>[2]

/** Sums the room that each copy of an upload needs. A block that comes again soon counts once. */
export class NewBytes {
  bytes = 0
  readonly #copies: number
  #recent = new Set<string>()
  #older = new Set<string>()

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
    if (this.#recent.has(key) || this.#older.has(key)) return false

    if (this.#recent.size === RECENT_BLOCKS) {
      this.#older = this.#recent
      this.#recent = new Set()
    }
    this.#recent.add(key)
    return true
  }
}
