/** Copies content from a source, within the quota of the follow. A pin that fails stops no other. */
import { MAX_CIDS_ASKED, messageOf, type Pin, QuotaExceededError } from '@pinset/interface'
import { attempt, cidKey, inBatches } from '@pinset/model'
import { copyContent, type Destination, type Source } from '@pinset/sources'
import { decodeNode } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import { OVER_BYTES, type Poll } from './poll.ts'

/** A recorded pin without a verified copy. If it has a size, the quota counts it already. */
export type LackingPin = Pick<Pin, 'cid' | 'mode' | 'bytes'>

interface BlockSource extends Pick<Source, 'title' | 'getBlock'> {
  /** Rejects if the whole source has failed. */
  readonly probe: () => Promise<unknown>
}

/** @throws {SourceError} when the source is down, or refuses the token. */
export async function copyPins(
  poll: Poll,
  { title, getBlock, probe }: BlockSource,
  pins: readonly LackingPin[],
): Promise<void> {
  if (getBlock === undefined || pins.length === 0) return
  const { peer, signal } = poll

  const { bytes, maxBytes } = await poll.usage()
  const meter = new QuotaMeter(pins, (maxBytes ?? Infinity) - bytes)
  const source = { title, getBlock: async (cid: CID, pin: CID) => await meter.read(cid, pin, getBlock) }
  const destination: Destination = {
    retry: (cids, options) => peer.cluster.retry(cids, { ...options, signal }),
    has: (cids) => peer.cluster.content.has(cids, { signal }),
    store: (car) => poll.store(car),
  }

  /** Pins are copied together. After an error, each is copied alone, to find the pin that has caused it. */
  async function copy(some: readonly LackingPin[]): Promise<void> {
    try {
      const { failures } = await copyContent(source, some, destination)
      for (const [cid, reason] of failures) poll.skip(cid, reason)
    } catch (error) {
      await probe()
      for (const pin of some) {
        if (some.length === 1) poll.skip(pin.cid, messageOf(error))
        else await copy([pin])
      }
    }
  }

  for await (const batch of inBatches(pins, MAX_CIDS_ASKED)) await copy(batch)
}

/**
 * A pin reserves the size that its root declares, so a pin that is too large costs only one block. The root may lie, so
 * the bytes that arrive count too.
 */
class QuotaMeter {
  /** The pins that the quota does not count yet, by `cidKey`. */
  readonly #accounts = new Map<string, { readonly isRecursive: boolean; reserved: number; arrived: number }>()
  #freeBytes: number

  constructor(pins: readonly LackingPin[], freeBytes: number) {
    this.#freeBytes = freeBytes
    for (const { cid, mode, bytes } of pins) {
      if (bytes !== undefined) continue
      this.#accounts.set(cidKey(cid), { isRecursive: mode === 'recursive', reserved: 0, arrived: 0 })
    }
  }

  /** @throws {QuotaExceededError} when the pin does not fit. */
  async read(cid: CID, pin: CID, getBlock: NonNullable<Source['getBlock']>): Promise<Uint8Array> {
    const account = this.#accounts.get(cidKey(pin))
    if (account === undefined) return await getBlock(cid, pin)
    if (account.arrived > account.reserved) throw new QuotaExceededError(OVER_BYTES)

    const block = await getBlock(cid, pin)
    const isRoot = cid.equals(pin)
    account.arrived = (isRoot ? 0 : account.arrived) + block.length
    const declared = isRoot && account.isRecursive ? attempt(() => decodeNode(cid, block).dagBytes) : undefined

    const needed = Math.max(declared ?? 0, account.arrived, account.reserved) - account.reserved
    if (needed > this.#freeBytes) throw new QuotaExceededError(OVER_BYTES)
    account.reserved += needed
    this.#freeBytes -= needed
    return block
  }
}
