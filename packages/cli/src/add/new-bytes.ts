import { type Block, multihashKey } from '@pinset/dag'

/** Remember this many blocks, so that a block of a refused request does not count twice. */
const RECENT_BLOCKS = 32_768

/** Sums the blocks that the cluster has lacked, over all attempts. A block that comes again soon counts once. */
export class NewBytes {
  bytes = 0
  #recent = new Set<string>()
  #older = new Set<string>()

  add({ cid, bytes }: Block): void {
    const key = multihashKey(cid.multihash)
    if (this.#recent.has(key) || this.#older.has(key)) return

    this.bytes += bytes.byteLength
    this.#recent.add(key)
    if (this.#recent.size < RECENT_BLOCKS) return

    this.#older = this.#recent
    this.#recent = new Set()
  }
}
