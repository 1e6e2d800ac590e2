/**
 * The links of recently read blocks. A reader learns a CID from the block that links to it, so this cache knows most
 * CIDs that it will ask for.
 */
import type { CID } from 'multiformats/cid'

import { storedLinks } from './links.ts'

/** A read keeps the links of this many ancestors in the cache. */
const MAX_ANCESTORS = 64
/** No hash function has a longer digest, so no block has such a CID. */
const MAX_DIGEST_BYTES = 128

/** The caller chooses the keys of blocks. Each link has the value of the parent that was added last. */
export class LinkCache<Value> {
  readonly #maxLinks: number
  /** For each known block: a block that links to it. */
  readonly #parents = new Map<string, string>()
  /** The least recently used block is the first. */
  readonly #blocks = new Map<string, { readonly links: readonly string[]; readonly value: Value }>()
  #links = 0

  /** @param maxLinks - a link needs about 150 bytes. */
  constructor(maxLinks = 131_072) {
    this.#maxLinks = maxLinks
  }

  /** Returns the value of a block that links to this block, or undefined if the cache has no such block. */
  get(key: string): Value | undefined {
    const parent = this.#parents.get(key)
    if (parent === undefined) return undefined

    this.#touch(parent)
    return this.#blocks.get(parent)?.value
  }

  /**
   * Remembers a block with its links.
   *
   * @param findLinks - not called if the cache has the block.
   * @returns the keys of the links.
   */
  add(key: string, value: Value, findLinks: () => readonly string[]): readonly string[] {
    const links = this.#blocks.get(key)?.links ?? findLinks()
    if (links.length === 0) return links

    if (!this.#blocks.has(key)) this.#links += links.length
    this.#blocks.set(key, { links, value })
    for (const link of links) this.#parents.set(link, key)

    this.#touch(key)
    if (this.#links > this.#maxLinks) this.#evict()
    return links
  }

  #evict(): void {
    for (const [oldest, { links }] of this.#blocks) {
      if (this.#links <= this.#maxLinks) return
      this.#blocks.delete(oldest)
      this.#links -= links.length
      for (const link of links) {
        if (this.#parents.get(link) === oldest) this.#parents.delete(link)
      }
    }
  }

  /** The ancestors count as used too, because the reader comes back to them for their other links. */
  #touch(block: string): void {
    for (let key: string | undefined = block, depth = 0; key !== undefined && depth < MAX_ANCESTORS; depth += 1) {
      const entry = this.#blocks.get(key)
      if (entry === undefined) return
      this.#blocks.delete(key)
      this.#blocks.set(key, entry)
      key = this.#parents.get(key)
    }
  }
}

/** The links that a reader can follow. A block that cannot be read or decoded has none. */
export function readableLinks(cid: CID, block: Uint8Array | undefined): readonly CID[] {
  try {
    const links = block === undefined ? [] : storedLinks(cid, block)
    return links.filter(({ multihash }) => multihash.digest.byteLength <= MAX_DIGEST_BYTES)
  } catch {
    return []
  }
}
