import { type AddedEntry, MAX_CIDS_ASKED } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

/** The shortest time between two checks. A short upload needs no check. */
const CHECK_PAUSE_MS = 500
/** A Kubo needs one request for each CID. So the pause is at least this multiple of the last check's duration. */
const PAUSE_FACTOR = 10

/**
 * Holds back the entries of an upload until the IPFS node has their root blocks. Before that, the cluster would take
 * their CIDs for foreign content, and a pin or a read would send them to outsiders.
 */
export class PendingEntries {
  readonly #entries: AddedEntry[] = []
  #nextCheckMs = performance.now() + CHECK_PAUSE_MS

  add(entry: AddedEntry): void {
    this.#entries.push(entry)
  }

  /**
   * Removes and returns the entries before the first one that the node lacks. Checks at most twice a second, and
   * returns no entries in between.
   *
   * @param hasBlocks - for each CID: whether the node stores this block. An error counts as false.
   */
  async takeStored(hasBlocks: (cids: readonly CID[]) => Promise<readonly boolean[]>): Promise<readonly AddedEntry[]> {
    const startMs = performance.now()
    if (startMs < this.#nextCheckMs) return []

    let stored = 0
    while (stored < this.#entries.length) {
      const cids = this.#entries.slice(stored, stored + MAX_CIDS_ASKED).map(({ cid }) => cid)
      const found = await hasBlocks(cids).catch(() => [])
      const firstMissing = cids.findIndex((_, at) => found[at] !== true)

      stored += firstMissing === -1 ? cids.length : firstMissing
      if (firstMissing !== -1) break
    }

    const endMs = performance.now()
    this.#nextCheckMs = endMs + Math.max(CHECK_PAUSE_MS, PAUSE_FACTOR * (endMs - startMs))
    return this.#entries.splice(0, stored)
  }

  /** Removes and returns all entries. Call this when the node has the whole upload. */
  takeAll(): readonly AddedEntry[] {
    return this.#entries.splice(0)
  }
}
