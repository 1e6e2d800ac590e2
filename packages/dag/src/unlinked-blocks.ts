/** Finds the blocks of CAR files that their roots do not link to. A pin does not keep such blocks. */
import { attempt, splitCid } from '@pinset/model'
import { varint } from 'multiformats'
import type { CID } from 'multiformats/cid'

import { dagKey } from './cid-set.ts'
import { IDENTITY, RAW } from './hashes.ts'
import { readableLinks } from './link-cache.ts'

/** The limit for the blocks and links of all uploads of this process together. Each needs about 100 bytes. */
const MAX_KEYS = 500_000
let usedKeys = 0

/** A number is missing if it is 0. */
export interface UnlinkedCounts {
  /** No root links to these blocks. */
  readonly droppedBlocks?: number
  /**
   * Nothing in the files shows that a root links to these blocks. The DAG continues in other blocks, or is too large
   * for the check.
   */
  readonly uncheckedBlocks?: number
}

export class UnlinkedBlocks implements Disposable {
  /** The links of each block. */
  #links: Map<string, readonly string[]> | 'too-many' = new Map()
  #keys = 0
  #blocks = 0

  /**
   * Passes the sections of a CAR file on, and notes their links.
   *
   * @param sections - from `splitCar`, which has checked their lengths.
   */
  async *read(sections: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of sections) {
      for (let at = 0; at < chunk.length;) {
        const [length, lengthBytes] = varint.decode(chunk, at)
        const start = at + lengthBytes
        at = start + length
        this.#add(chunk.subarray(start, at))
      }
      yield chunk
    }
  }

  /** Counts the blocks that these roots do not reach. Call this once, after the last section. */
  count(roots: readonly CID[]): UnlinkedCounts {
    const rest = this.#links
    if (rest === 'too-many') return { uncheckedBlocks: this.#blocks }

    const stored = roots.flatMap((cid) =>
      cid.multihash.code === IDENTITY ? readableLinks(cid, cid.multihash.digest) : cid,
    )
    const reached = new Set(stored.map(dagKey))
    let isWhole = true
    for (const key of reached) {
      for (const link of rest.get(key) ?? []) reached.add(link)
      if (!rest.delete(key)) isWhole = false
    }

    if (rest.size === 0) return {}
    return isWhole ? { droppedBlocks: rest.size } : { uncheckedBlocks: rest.size }
  }

  [Symbol.dispose](): void {
    usedKeys -= this.#keys
    this.#keys = 0
    this.#links = 'too-many'
  }

  #add(section: Uint8Array): void {
    this.#blocks += 1
    if (this.#links === 'too-many') return

    // The IPFS node refuses a section with a damaged CID.
    const cid = attempt(() => splitCid(section)[0])
    if (cid === undefined || cid.multihash.code === IDENTITY) return
    const links = cid.code === RAW ? [] : readableLinks(cid, section.subarray(cid.bytes.length))

    this.#keys += 1 + links.length
    usedKeys += 1 + links.length
    if (usedKeys > MAX_KEYS) this[Symbol.dispose]()
    else this.#links.set(dagKey(cid), links.map(dagKey))
  }
}
