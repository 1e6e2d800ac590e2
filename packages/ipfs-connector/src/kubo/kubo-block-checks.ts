/**
 * Finds the corrupt blocks among those of an upload. Kubo drops an arriving block if it has a file for it, so a corrupt
 * block has to be deleted first.
 */
import { type HasOptions, IpfsError } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import { type KuboBlocks, PARALLEL_CALLS } from './kubo-blocks.ts'
import type { KuboCopies } from './kubo-copies.ts'
import { SectionScanner } from './section-scanner.ts'

/** How long Kubo asks other nodes for a deleted block. The sender of an upload has the block anyway. */
const REPAIR_MS = { pin: 10_000, upload: 100 }

export class KuboBlockChecks {
  readonly #blocks: KuboBlocks
  readonly #copies: KuboCopies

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
    const unchecked = cids.filter((cid) => pin === undefined || !this.#copies.wasChecked(cid, sinceMs))
    const stored = await this.#blocks.withoutMissing(unchecked, signal)

    const lacking = new Set(unchecked)
    await pLimit(PARALLEL_CALLS).map(stored, async (cid) => {
      if (await this.#checkOne(cid, options)) lacking.delete(cid)
    })

    if (pin !== undefined && lacking.size > 0) await this.#copies.suspect(pin, { signal })
    return cids.map((cid) => !lacking.has(cid))
  }

  /**
   * Passes the sections of an upload on, once Kubo has no corrupt blocks in their place.
   *
   * @param sections - the length and the CID of a section are in one chunk.
   */
  async *beforeImport(sections: AsyncIterable<Uint8Array>, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const scanner = new SectionScanner()
    for await (const chunk of sections) {
      await this.check(scanner.scan(chunk), { signal })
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
