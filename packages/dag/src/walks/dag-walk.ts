/** Walks a DAG depth first, with a limited read-ahead. Every stream of files, listings or archives is such a walk. */
import { pause } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import type { GetBlock } from '../block-stream.ts'

/** Blocks that are read together need only one request. */
const BURST_BLOCKS = 16
/** For all walks of this process together. */
const READ_AHEAD_BYTES = 8 << 20
/** Each walk may read this much ahead, so paused readers cannot stall the others. */
const MIN_AHEAD_BYTES = 512 << 10
/** The least size that is assumed for a block that has not arrived. */
const USUAL_BLOCK_BYTES = 256 << 10
/** A small block may keep a larger buffer alive. */
const MIN_BLOCK_BYTES = 16 << 10
/** The heap for one link that waits. */
const LINK_BYTES = 400
/** Only the digest of an identity CID can be longer. */
const MAX_USUAL_DIGEST_BYTES = 128

let allAheadBytes = 0

/** A DAG needs more memory or work than one stream may use. */
export class DagLimitError extends Error {
  override readonly name = 'DagLimitError'
  readonly code = 'ERR_IPFS'
}

export interface DagWalkInit<Step> {
  /** True for a step that the walk leaves out. Once true for a step, it must stay true. */
  readonly skip?: (step: Step) => boolean
  /**
   * Limits the memory for links that wait, and for the blocks that contain them. This limits depth and width together.
   *
   * @default 64 MiB
   */
  readonly maxPendingBytes?: number
}

interface Pending<Step> {
  readonly step: Step
  readonly pendingBytes: number
  block?: Promise<Uint8Array>
  aheadBytes: number
}

/**
 * Reads nothing while the caller does not call `next`. Disposing of the walk gives its share of the read-ahead back.
 */
export class DagWalk<Step extends { readonly cid: CID }> implements Disposable {
  readonly #getBlock: GetBlock
  readonly #skip: (step: Step) => boolean
  readonly #maxPendingBytes: number
  /** The last element is the next step. */
  readonly #stack: Pending<Step>[] = []
  #pendingBytes = 0
  #aheadBytes = 0
  #lastBlockBytes = 0

  constructor(getBlock: GetBlock, { skip = () => false, maxPendingBytes = 64 << 20 }: DagWalkInit<Step> = {}) {
    this.#getBlock = getBlock
    this.#skip = skip
    this.#maxPendingBytes = maxPendingBytes
  }

  /**
   * Adds the links of the last block. They come next, in this order.
   *
   * @throws {DagLimitError} when the waiting links need more than `maxPendingBytes`.
   */
  add(steps: readonly Step[]): void {
    // A CID shares the memory of its block, so the block counts until its last link is visited.
    let blockBytes = this.#lastBlockBytes
    for (const step of steps.toReversed()) {
      const pendingBytes = LINK_BYTES + blockBytes
      this.#stack.push({ step, pendingBytes, aheadBytes: 0 })
      this.#pendingBytes += pendingBytes
      blockBytes = 0
      // A long CID counts until the end, because callers remember CIDs.
      this.#pendingBytes += Math.max(0, step.cid.multihash.digest.byteLength - MAX_USUAL_DIGEST_BYTES)
    }

    if (this.#pendingBytes > this.#maxPendingBytes) {
      throw new DagLimitError('the content is nested too deeply; `pinset get` can save it')
    }
  }

  /**
   * The next step and its block. Undefined at the end.
   *
   * @throws the error of `getBlock` for this block.
   */
  async next(): Promise<{ readonly step: Step; readonly block: Uint8Array } | undefined> {
    await pause()
    for (let next = this.#pop(); next !== undefined; next = this.#pop()) {
      if (this.#skip(next.step)) continue

      const reading = next.block ?? this.#getBlock(next.step.cid)
      this.#readAhead()
      const block = await reading
      this.#lastBlockBytes = block.byteLength
      return { step: next.step, block }
    }
    return undefined
  }

  [Symbol.dispose](): void {
    while (this.#pop() !== undefined);
  }

  #pop(): Pending<Step> | undefined {
    const next = this.#stack.pop()
    if (next === undefined) return undefined
    this.#pendingBytes -= next.pendingBytes
    this.#count(next, 0)
    return next
  }

  /** Blocks that were read ahead on higher levels count too, so the depth of a DAG does not add to the memory. */
  #readAhead(): void {
    const allowedBytes = Math.max(MIN_AHEAD_BYTES, READ_AHEAD_BYTES - (allAheadBytes - this.#aheadBytes))
    if (this.#aheadBytes >= allowedBytes) return

    const speculativeBytes = Math.max(this.#lastBlockBytes, USUAL_BLOCK_BYTES)
    const count = Math.min(BURST_BLOCKS, Math.ceil(allowedBytes / speculativeBytes))
    const window = this.#stack.slice(-count).toReversed()
    const isUnread = ({ step, block }: Pending<Step>): boolean => block === undefined && !this.#skip(step)
    if (!window.slice(0, Math.ceil(count / 2)).some(isUnread)) return

    for (const each of window.filter(isUnread)) {
      this.#count(each, speculativeBytes)
      each.block = this.#getBlock(each.step.cid)
      each.block.then(
        ({ byteLength }) => each.aheadBytes > 0 && this.#count(each, Math.max(byteLength, MIN_BLOCK_BYTES)),
        () => {}, // thrown by `next`
      )
    }
  }

  #count(pending: Pending<Step>, aheadBytes: number): void {
    this.#aheadBytes += aheadBytes - pending.aheadBytes
    allAheadBytes += aheadBytes - pending.aheadBytes
    pending.aheadBytes = aheadBytes
  }
}
