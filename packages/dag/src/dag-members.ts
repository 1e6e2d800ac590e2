/**
 * Lets a reader have only the blocks of one DAG.
 *
 * A cache of the links in recent blocks decides almost every request. For any other CID, the DAG is searched.
 */
import type { CID } from 'multiformats/cid'

import { CidSet, dagKey } from './cid-set.ts'
import { RAW } from './hashes.ts'
import { LinkCache, readableLinks } from './link-cache.ts'

/** Resolves with bytes that have the hash of the CID, or with undefined for a block that is missing or damaged. */
type ReadBlock = (cid: CID) => Promise<Uint8Array | undefined>

const SEARCH_GROUP_BLOCKS = 32

export interface DagMembersInit {
  /**
   * The size of the cache. A link needs about 150 bytes.
   *
   * @default 131_072
   */
  readonly maxLinks?: number
  /**
   * A search gives up after this many blocks.
   *
   * @default 100_000
   */
  readonly maxSearchedBlocks?: number
}

/** Knows which blocks belong to which root. Many readers can share one instance. */
export class DagMembers {
  readonly #maxSearchedBlocks: number
  readonly #links: LinkCache<true>

  constructor({ maxLinks, maxSearchedBlocks = 100_000 }: DagMembersInit = {}) {
    this.#links = new LinkCache(maxLinks)
    this.#maxSearchedBlocks = maxSearchedBlocks
  }

  /**
   * Returns a function that reads these CIDs. It resolves with undefined for a CID outside of the DAG, and `read` never
   * gets such a CID.
   */
  async reader(root: CID, cids: readonly CID[], read: ReadBlock): Promise<ReadBlock> {
    const wanted = new Set(cids.map((cid) => keyOf(root, cid)))
    const unknown = new Set(
      [...wanted].filter((key) => key !== keyOf(root, root) && this.#links.get(key) === undefined),
    )
    if (unknown.size > 0) await this.#search(root, unknown, read)

    return async (cid) => {
      const key = keyOf(root, cid)
      if (!wanted.has(key) || unknown.has(key)) return undefined

      const block = await read(cid)
      this.#remember(root, cid, readableLinks(cid, block))
      return block
    }
  }

  /** Removes from `unknown` what it finds. */
  async #search(root: CID, unknown: Set<string>, read: ReadBlock): Promise<void> {
    const seen = new CidSet()
    const stack = [root]
    for (let count = 1; stack.length > 0 && unknown.size > 0;) {
      const group = stack.splice(-SEARCH_GROUP_BLOCKS)
      const blocks = await Promise.all(group.map((cid) => read(cid)))
      for (const [at, cid] of group.entries()) {
        const links = readableLinks(cid, blocks[at])
        for (const key of this.#remember(root, cid, links)) unknown.delete(key)
        for (const link of links) {
          if (link.code === RAW || count >= this.#maxSearchedBlocks || !seen.add(link)) continue
          stack.push(link)
          count += 1
        }
      }
    }
  }

  /** @returns the keys of the links. */
  #remember(root: CID, cid: CID, links: readonly CID[]): readonly string[] {
    return this.#links.add(keyOf(root, cid), true, () => links.map((link) => keyOf(root, link)))
  }
}

/** Both versions of a CID have the same key. */
function keyOf(root: CID, cid: CID): string {
  return dagKey(root) + dagKey(cid)
}
