/**
 * Lets a reader have only the blocks of one DAG.
 *
 * A reader learns a CID from the block that links to it. So a cache of the links in recent blocks decides almost every request. For any other CID, the
 * DAG is searched.
 */
import type { CID } from 'multiformats/cid'

import { CidSet, multihashKey } from './cid-set.ts'
import { RAW } from './hashes.ts'
import { storedLinks } from './links.ts'

/** Resolves with bytes that have the hash of the CID, or with undefined for a block that is missing or damaged. */
type ReadBlock = (cid: CID) => Promise<Uint8Array | undefined>

const SEARCH_GROUP_BLOCKS = 32
/** A read keeps the links of this many ancestors in the cache. */
const MAX_ANCESTORS = 64

export interface DagMembersInit {
  /** The size of the cache. A link needs about 150 bytes. @default 131_072 */
  readonly maxLinks?: number
  /** A search gives up after this many blocks. @default 100_000 */
  readonly maxSearchedBlocks?: number
}

export class DagMembers {
  readonly #maxLinks: number
  readonly #maxSearchedBlocks: number
  /** For each known block of a DAG: a block that links to it. */
  readonly #parents = new Map<string, string>()
  /** The links of each block, the least recently used block first. */
  readonly #children = new Map<string, readonly string[]>()
  #links = 0

  constructor({ maxLinks = 131_072, maxSearchedBlocks = 100_000 }: DagMembersInit = {}) {
    this.#maxLinks = maxLinks
    this.#maxSearchedBlocks = maxSearchedBlocks
  }

  /** Returns a function that reads these CIDs. It resolves with undefined for a CID outside of the DAG, and `read` never gets such a CID. */
  async reader(root: CID, cids: readonly CID[], read: ReadBlock): Promise<ReadBlock> {
    const wanted = new Set(cids.map((cid) => keyOf(root, cid)))
    const unknown = new Set([...wanted].filter((key) => key !== keyOf(root, root) && !this.#parents.has(key)))
    for (const parent of new Set([...wanted].map((key) => this.#parents.get(key)))) this.#touch(parent)
    if (unknown.size > 0) await this.#search(root, unknown, read)
    return async (cid) => {
      const key = keyOf(root, cid)
      if (!wanted.has(key) || unknown.has(key)) return undefined
      const block = await read(cid)
      this.#remember(root, cid, linksOf(cid, block))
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
        const links = linksOf(cid, blocks[at])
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
    if (links.length === 0) return []
    const parent = keyOf(root, cid)
    const keys = this.#children.get(parent) ?? links.map((link) => keyOf(root, link))
    if (!this.#children.has(parent)) this.#links += keys.length
    this.#children.set(parent, keys)
    for (const key of keys) this.#parents.set(key, parent)
    this.#touch(parent)
    for (const [oldest, children] of this.#children) {
      if (this.#links <= this.#maxLinks) break
      this.#children.delete(oldest)
      this.#links -= children.length
      for (const key of children) if (this.#parents.get(key) === oldest) this.#parents.delete(key)
    }
    return keys
  }

  /** The ancestors count as used too, because the reader comes back to them for their other links. */
  #touch(block: string | undefined): void {
    for (let key = block, depth = 0; key !== undefined && depth < MAX_ANCESTORS; depth += 1) {
      const children = this.#children.get(key)
      if (children === undefined) return
      this.#children.delete(key)
      this.#children.set(key, children)
      key = this.#parents.get(key)
    }
  }
}

/** Both versions of a CID have the same key. */
function keyOf(root: CID, cid: CID): string {
  return `${root.code}/${multihashKey(root.multihash)}${cid.code}/${multihashKey(cid.multihash)}`
}

/** A block that cannot be read or decoded has no links. */
function linksOf(cid: CID, block: Uint8Array | undefined): readonly CID[] {
  try {
    return block === undefined ? [] : storedLinks(cid, block)
  } catch {
    return []
  }
}
