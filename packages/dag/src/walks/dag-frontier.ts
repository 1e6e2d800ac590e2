import type { CID } from 'multiformats/cid'

import { CidSet } from '../cid-set.ts'

/**
 * The blocks that a walk still has to visit. Each block enters only once. The last block that has entered leaves first,
 * so the walk goes depth first, and few blocks wait. The caller reads the blocks:
 *
 * ```ts
 * const frontier = new DagFrontier(root)
 * for (const cid of frontier) frontier.add(storedLinks(cid, await getBlock(cid)))
 * ```
 */
export class DagFrontier implements Iterable<CID> {
  readonly #seen = new CidSet()
  readonly #stack: CID[] = []

  constructor(root: CID) {
    this.add([root])
  }

  /** The number of waiting blocks. */
  get size(): number {
    return this.#stack.length
  }

  /** @returns the number of links that were new. */
  add(links: readonly CID[]): number {
    const sizeBefore = this.size
    for (const link of links) {
      if (this.#seen.add(link)) this.#stack.push(link)
    }
    return this.size - sizeBefore
  }

  /**
   * Removes the next blocks together.
   *
   * @param count - at least 1.
   */
  take(count: number): readonly CID[] {
    return this.#stack.splice(-count)
  }

  /** Removes each block that it yields. Ends when no block waits. */
  *[Symbol.iterator](): Generator<CID> {
    for (let cid = this.#stack.pop(); cid !== undefined; cid = this.#stack.pop()) yield cid
  }
}
