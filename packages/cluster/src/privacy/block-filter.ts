/**
 * A Bloom filter of everything that may be private: all blocks that the IPFS nodes know, and changed private pins.
 *
 * The filter only counts while the lists of these nodes are valid, and the nodes accept no upload meanwhile. So this
 * peer asks for lists only during a stream of pins.
 */
import { BLOCK_LIST_LIMITS, type Logger, type PeerId, type Rpc } from '@pinset/interface'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { crc32 } from 'node:zlib'

import { LIST_BLOCKS } from '../rpc/methods.ts'

/** The members that have not `failed`, if their nodes together know all private blocks. Null: there is doubt. */
type ChooseMembers = (failed: readonly PeerId[], signal: AbortSignal) => Promise<readonly PeerId[] | null>

/** 4 MiB. A new CID is a false positive in 0.3 % of the cases with a million blocks, and in 20 % with ten million. */
const INDEX_BITS = 25
/** The filter is renewed once in each window that has this many lookups. */
const STREAM = { lookups: 4, windowMs: 150 }
/** The clock of a node may be a little faster. */
const VALID_MS = 0.9 * BLOCK_LIST_LIMITS.validMs
const PAGES_PER_ROUND = 16

export class BlockFilter {
  readonly worker: Worker
  readonly #rpc: Pick<Rpc, 'call'>
  readonly #chooseMembers: ChooseMembers
  readonly #bits = new Uint8Array(2 ** (INDEX_BITS - 3))
  readonly #positions = new Map<PeerId, string>()
  /**
   * When the last complete lists were asked for. `invalidate` replaces it, so a renewal that runs meanwhile changes the
   * old object.
   */
  #asked = { monotonicMs: -Infinity, unixMs: 0 }
  #window = { untilMs: 0, lookups: 0 }

  constructor(
    { rpc, logger }: { readonly rpc: Pick<Rpc, 'call'>; readonly logger: Logger },
    chooseMembers: ChooseMembers,
  ) {
    this.#chooseMembers = chooseMembers
    this.#rpc = rpc
    const init = { task: 'list the blocks of the members', logger, firstAfterMs: Infinity, retryMs: Infinity }
    this.worker = new Worker({ ...init, share: () => 0.5 }, async (signal) => {
      const asked = this.#asked
      const now = { monotonicMs: performance.now(), unixMs: Date.now() }
      if (await this.#renew([], signal)) Object.assign(asked, now)
      return Infinity
    })
  }

  /** Call this for each new pin. A stream of pins keeps the filter valid. */
  countLookup(): void {
    const nowMs = performance.now()
    if (nowMs >= this.#window.untilMs) this.#window = { untilMs: nowMs + STREAM.windowMs, lookups: 0 }
    this.#window.lookups += 1
    if (this.#window.lookups === STREAM.lookups) this.worker.wake()
  }

  /** True only if it is certain that no IPFS node knows the hash of this CID. */
  lacks({ multihash }: CID): boolean {
    const nowMs = performance.now()
    // The monotonic clock stops while the machine sleeps.
    const ageMs = Math.max(nowMs - this.#asked.monotonicMs, Date.now() - this.#asked.unixMs)
    return ageMs < VALID_MS && !toIndexes(crc32(multihash.bytes)).every((index) => this.#hasBit(index))
  }

  addPin({ multihash }: CID): void {
    this.#add(crc32(multihash.bytes))
  }

  /** Call this when `chooseMembers` may have another result. */
  invalidate(): void {
    this.#asked = { monotonicMs: -Infinity, unixMs: 0 }
  }

  /** @returns whether the filter has all private blocks now. */
  async #renew(failed: readonly PeerId[], signal: AbortSignal): Promise<boolean> {
    const members = await this.#chooseMembers(failed, signal)
    if (members === null) return false

    const areComplete = await Promise.all(
      members.map((peerId) => this.#addBlocks(peerId, signal).catch(() => undefined)),
    )
    signal.throwIfAborted()

    // A broken node must not slow down every pin. The other members may know enough.
    const newlyFailed = members.filter((_, at) => areComplete[at] === undefined)
    return newlyFailed.length > 0 ? await this.#renew([...failed, ...newlyFailed], signal) : areComplete.every(Boolean)
  }

  /** @returns whether the list of this member is complete. */
  async #addBlocks(peerId: PeerId, signal: AbortSignal): Promise<boolean> {
    for (let page = 0; page < PAGES_PER_ROUND; page += 1) {
      const list = await this.#rpc.call(peerId, LIST_BLOCKS, this.#positions.get(peerId) ?? '', { signal })
      for (const checksum of list.checksums) this.#add(checksum)
      this.#positions.set(peerId, list.position)
      if (list.checksums.length < BLOCK_LIST_LIMITS.maxBlocks) return list.isComplete
    }
    return false
  }

  #add(checksum: number): void {
    for (const index of toIndexes(checksum)) {
      this.#bits[index >>> 3] = (this.#bits[index >>> 3] ?? 0) | (1 << (index & 7))
    }
  }

  #hasBit(index: number): boolean {
    return ((this.#bits[index >>> 3] ?? 0) & (1 << (index & 7))) !== 0
  }
}

/** The two bits of a block. The factors are odd, and mix all bits of the checksum into the upper ones. */
function toIndexes(checksum: number): readonly number[] {
  return [
    Math.imul(checksum, 0x9e37_79b1) >>> (32 - INDEX_BITS),
    Math.imul(checksum, 0x85eb_ca6b) >>> (32 - INDEX_BITS),
  ]
}
