/**
 * Finds the corrupt blocks among those of an upload. Kubo drops an arriving block if it has a file for it, so a corrupt
 * block has to be deleted first.
 */
import { multihashKey } from '@pinset/dag'
import { type HasOptions, IpfsError } from '@pinset/interface'
import { splitCid } from '@pinset/model'
import { LRUCache } from 'lru-cache'
import { varint } from 'multiformats'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import { type KuboBlocks, PARALLEL_CALLS } from './kubo-blocks.ts'
import type { KuboCopies } from './kubo-copies.ts'

/** How long Kubo asks other nodes for a deleted block. The sender of an upload has the block anyway. */
const REPAIR_MS = { pin: 10_000, upload: 100 }

export class KuboBlockChecks {
  readonly #blocks: KuboBlocks
  readonly #copies: KuboCopies
  /** A check has just found that Kubo lacks these blocks. So they need no second call when they arrive. */
  readonly #absent = new LRUCache<string, true>({ max: 10_000, ttl: 60_000 })

  constructor(blocks: KuboBlocks, copies: KuboCopies) {
    this.#blocks = blocks
    this.#copies = copies
  }

  /**
   * See `HasOptions.checkedWithinMs`.
   *
   * @throws {IpfsError} when a corrupt block stays, or a block of `pin` was deleted and has not come back.
   */
  async check(cids: readonly CID[], options: HasOptions): Promise<readonly boolean[]> {
    const { checkedWithinMs = 0, pin, signal } = options
    const sinceMs = Date.now() - checkedWithinMs
    // Without a pin, garbage collection may have deleted a block since its check.
    const areSound = await pLimit(PARALLEL_CALLS).map(
      cids,
      (cid) => (pin !== undefined && this.#copies.wasChecked(cid, sinceMs)) || this.#checkOne(cid, options),
    )

    const lacking = cids.filter((_, at) => areSound[at] !== true)
    if (pin === undefined) {
      for (const { multihash } of lacking) this.#absent.set(multihashKey(multihash), true)
    } else if (lacking.length > 0) {
      await this.#copies.suspect(pin, { signal })
    }
    return areSound
  }

  /**
   * Passes the sections of an upload on, once Kubo has no corrupt blocks in their place.
   *
   * @param sections - the length and the CID of a section are in one chunk.
   */
  async *beforeImport(sections: AsyncIterable<Uint8Array>, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    let at = 0
    for await (const chunk of sections) {
      const cids: CID[] = []
      while (at < chunk.length) {
        const [length, lengthBytes] = varint.decode(chunk, at)
        const [cid] = splitCid(chunk.subarray(at + lengthBytes))
        if (this.#absent.get(multihashKey(cid.multihash)) === undefined) cids.push(cid)
        this.#absent.delete(multihashKey(cid.multihash))
        at += lengthBytes + length
      }
      at -= chunk.length

      await pLimit(PARALLEL_CALLS).map(cids, (cid) => this.#checkOne(cid, { signal }))
      yield chunk
    }
  }

  async #checkOne(cid: CID, { pin, signal }: HasOptions): Promise<boolean> {
    const block = await this.#blocks.read(cid, signal)
    if (block !== 'corrupt') return block !== 'missing'

    this.#copies.foundCorrupt(cid)
    const timeoutMs = pin === undefined ? REPAIR_MS.upload : REPAIR_MS.pin
    if ((await this.#blocks.repair(cid, block, { timeoutMs, signal })) !== undefined) return true
    if (pin === undefined && (await this.#blocks.read(cid, signal)) === 'missing') return false

    if (pin !== undefined) await this.#copies.suspect(pin, { signal })
    throw new IpfsError(`Kubo cannot replace its damaged block ${cid.toString()}. Check its disk, and try again.`)
  }
}
