import type { CID } from 'multiformats/cid'

import { blockKey } from './keys.ts'

/** Limits the work for one entry of a message. */
const MAX_CIDS_PER_BLOCK = 8

/**
 * The requests of one peer for blocks that this node does not have yet. A peer requests a CID, but a block arrives for
 * all CIDs with its hash.
 */
export class MissingRequests<Request extends { readonly cid: CID }> {
  readonly #maxRequests: number
  readonly #byBlock = new Map<string, readonly Request[]>()
  #count = 0

  constructor(maxRequests: number) {
    this.#maxRequests = maxRequests
  }

  /** Replaces an earlier request for the same CID. Drops the request if the limit is reached. */
  add(request: Request): void {
    this.delete(request.cid)
    if (this.#count >= this.#maxRequests) return

    const others = this.waitingFor(request.cid)
    if (others.length >= MAX_CIDS_PER_BLOCK) return
    this.#byBlock.set(blockKey(request.cid), [...others, request])
    this.#count += 1
  }

  delete(cid: CID): void {
    const before = this.waitingFor(cid)
    const after = before.filter((request) => !request.cid.equals(cid))
    if (after.length === before.length) return

    this.#count -= 1
    if (after.length === 0) this.#byBlock.delete(blockKey(cid))
    else this.#byBlock.set(blockKey(cid), after)
  }

  clear(): void {
    this.#byBlock.clear()
    this.#count = 0
  }

  /** The requests for the block of this CID, with any codec and version. */
  waitingFor(cid: CID): readonly Request[] {
    return this.#count === 0 ? [] : (this.#byBlock.get(blockKey(cid)) ?? [])
  }

  all(): readonly Request[] {
    return [...this.#byBlock.values()].flat()
  }
}
