/**
 * Keeps the pins of unknown size within the quota of a follow. A pin reserves the size that its root declares, so a pin
 * that is too large costs only one block. The root may lie, so the bytes that arrive count too.
 *
 * A copy skips stored blocks. So the count goes on in the next poll, until the pin has a size or is removed.
 */
import { CidSet, isBlockOf } from '@pinset/dag'
import { MAX_CIDS_ASKED, type OwnerUsage, type Pin, QuotaExceededError } from '@pinset/interface'
import { attempt, cidKey, inBatches } from '@pinset/model'
import type { Source } from '@pinset/sources'
import { decodeNode } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import type { PeerParts } from '../feature.ts'

export const OVER_PINS = 'it does not fit into the quota of the follow; raise its --max-pins'
export const OVER_BYTES = 'it does not fit into the quota of the follow; raise its --max-bytes'

/** Up to this number of unfinished pins do not count against the quota, as in `QuotaGuard`. */
const MAX_EXEMPT = 3

interface MeteredPoll {
  readonly peer: Pick<PeerParts, 'consensus'>
  readonly signal: AbortSignal
  usage(): Promise<OwnerUsage>
}

interface Account {
  readonly cid: CID
  /** The accepted bytes of all polls. */
  arrived: number
  /** A resumed copy reads the blocks above the missing ones again. They count only once. */
  counted: CidSet
  /** The pin has at least this size: `arrived`, and a block that did not fit. */
  minBytes: number
  /** The share of the free quota in this poll. */
  reserved: number
}

export class QuotaMeter {
  /** By `cidKey`. */
  readonly #accounts = new Map<string, Account>()
  /** The modes of this poll's pins that the quota does not count yet, by `cidKey`. */
  readonly #modes = new Map<string, Pin['mode']>()
  #freeBytes = 0

  /** Call this once in each poll, before `read`. */
  async begin(poll: MeteredPoll, pins: readonly Pick<Pin, 'cid' | 'mode' | 'bytes'>[]): Promise<void> {
    this.#modes.clear()
    for (const { cid, mode, bytes } of pins) {
      if (bytes === undefined) this.#modes.set(cidKey(cid), mode)
    }

    await this.#prune(poll)
    const { bytes, maxBytes } = await poll.usage()
    this.#freeBytes = (maxBytes ?? Infinity) - bytes

    const largestFirst = [...this.#accounts.values()].sort((a, b) => b.arrived - a.arrived)
    for (const [at, account] of largestFirst.entries()) {
      account.reserved = at < MAX_EXEMPT ? 0 : account.arrived
      this.#freeBytes -= account.reserved
    }
  }

  /**
   * Returns the block `cid` of a pin from the source, and counts its bytes.
   *
   * @throws {QuotaExceededError} when the pin does not fit.
   */
  async read(cid: CID, pin: CID, getBlock: NonNullable<Source['getBlock']>): Promise<Uint8Array> {
    const key = cidKey(pin)
    const mode = this.#modes.get(key)
    if (mode === undefined || this.#freeBytes === Infinity) return await getBlock(cid, pin)

    const account = this.#accounts.get(key) ?? { cid: pin, arrived: 0, counted: new CidSet(), minBytes: 0, reserved: 0 }
    this.#accounts.set(key, account)
    this.#reserve(account, account.minBytes)

    const block = await getBlock(cid, pin)
    // The copy refuses wrong bytes. They must not count in place of the right ones.
    if (!isBlockOf(cid, block)) return block

    const declared = cid.equals(pin) && mode === 'recursive' ? attempt(() => decodeNode(cid, block).dagBytes) : 0
    const arrived = account.arrived + (account.counted.has(cid) ? 0 : block.length)
    account.minBytes = Math.max(account.minBytes, arrived)
    this.#reserve(account, Math.max(declared ?? 0, arrived))

    account.arrived = arrived
    account.counted.add(cid)
    return block
  }

  /** Frees the memory for the blocks of a complete pin. Its bytes still count. */
  finish(pin: CID): void {
    const account = this.#accounts.get(cidKey(pin))
    if (account !== undefined) account.counted = new CidSet()
  }

  #reserve(account: Account, bytes: number): void {
    const needed = Math.max(0, bytes - account.reserved)
    if (needed > this.#freeBytes) throw new QuotaExceededError(OVER_BYTES)

    account.reserved += needed
    this.#freeBytes -= needed
  }

  /** Forgets the pins that are removed or have a size. */
  async #prune({ peer, signal }: MeteredPoll): Promise<void> {
    const all = [...this.#accounts.values()].map(({ cid }) => cid)
    for await (const cids of inBatches(all, MAX_CIDS_ASKED)) {
      const { records } = await peer.consensus.find(cids, { signal })
      for (const [at, cid] of cids.entries()) {
        const pin = records[at]?.pin
        if (pin === undefined || pin.bytes !== undefined) this.#accounts.delete(cidKey(cid))
      }
    }
  }
}
