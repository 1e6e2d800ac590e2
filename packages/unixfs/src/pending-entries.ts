import { type AddedEntry, MAX_CIDS_ASKED } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

/** The shortest time between two checks. A short upload needs no check. */
const CHECK_PAUSE_MS = 500

/**
 * Holds back the entries of an upload until the IPFS node has their blocks. Before that, the cluster would take their
 * CIDs for foreign content, and a pin of such a CID would be public.
 */
export class PendingEntries {
  readonly #entries: AddedEntry[] = []
  #checkedMs = performance.now()

  add(entry: AddedEntry): void {
    this.#entries.push(entry)
  }

  /**
   * Removes and returns the entries before the first one that the node lacks. Checks at most twice a second, and
   * returns no entries in between.
   *
   * @param hasBlocks - for each CID: whether the node stores this block. Its errors pass through.
   */
  async takeStored(hasBlocks: (cids: readonly CID[]) => Promise<readonly boolean[]>): Promise<readonly AddedEntry[]> {
    if (performance.now() - this.#checkedMs < CHECK_PAUSE_MS) return []

    let stored = 0
    while (stored < this.#entries.length) {
      const cids = this.#entries.slice(stored, stored + MAX_CIDS_ASKED).map(({ cid }) => cid)
      const found = await hasBlocks(cids)
      const firstMissing = cids.findIndex((_, at) => found[at] !== true)

      stored += firstMissing === -1 ? cids.length : firstMissing
      if (firstMissing !== -1) break
    }

    this.#checkedMs = performance.now()
    return this.#entries.splice(0, stored)
  }

  /** Call this when the node has the whole upload. */
  takeAll(): readonly AddedEntry[] {
    return this.#entries.splice(0)
  }
}
