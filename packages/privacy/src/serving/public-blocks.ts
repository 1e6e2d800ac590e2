/**
 * Finds the public pin above a block if the IPFS node cannot: Kubo has no index for this, and the built-in node indexes
 * only its stored blocks.
 *
 * It caches the links of the blocks that the gateway has served, so a client can fetch a DAG block by block from its
 * root. A result only says that the pin contains the block. The caller checks that the pin is still public.
 */
import type { ExtensionHost } from '@pinset/consensus/internal'
import { dagKey, LinkCache, RAW, readableLinks } from '@pinset/dag'
import { type Consensus, INTERNAL_OWNER, type IpfsContent, type PinChange } from '@pinset/interface'
import { findRequests, visibilityOf } from '@pinset/model'
import { pause, waitBriefly } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { readDenylist } from '../deny/deny-table.ts'

interface PublicBlocksComponents {
  readonly consensus: Pick<Consensus & ExtensionHost, 'all' | 'state'>
  readonly content: Pick<IpfsContent, 'open'>
}

const WALK_LIMITS = { maxPins: 256, maxReads: 4096, maxBlocks: 131_072 }
/** Strangers can trigger the retry of a walk. So the pause before it is about a hundred times its CPU time. */
const RETRY_PAUSE_MS = { least: 1000, perRead: 50, perBlock: 0.5 }
/** Requests wait only during this first part of a walk. */
const WAIT_MS = 2000

export class PublicBlocks {
  readonly #components: PublicBlocksComponents
  readonly #stopped: AbortSignal
  #served = new LinkCache<CID>()
  /** The pin above each block of the internal pins, by `dagKey`. */
  #internal = new Map<string, CID>()
  /** The result of the previous walk, while a new walk fills `#internal`. */
  #earlier: ReadonlyMap<string, CID> | undefined
  /** When the next walk is due, as in `performance.now()`. */
  #nextWalkMs = 0
  #walk: Promise<void> | undefined
  #waiting: Promise<unknown> | undefined

  constructor(components: PublicBlocksComponents, stopped: AbortSignal) {
    this.#components = components
    this.#stopped = stopped
  }

  /** Undefined unless a walk runs. Until it ends, an unknown block may still turn out to be public. */
  get walk(): Promise<void> | undefined {
    return this.#walk
  }

  /**
   * The recursive pins that contain this CID, and were public. The codec must match, because the same bytes may have
   * other links under another codec.
   */
  pinsAbove(cid: CID): readonly CID[] {
    const key = dagKey(cid)
    return [this.#served.get(key), this.#internal.get(key), this.#earlier?.get(key)].filter((pin) => pin !== undefined)
  }

  /** Remembers the links of a checked block of a recursive public pin. */
  add(pin: CID, cid: CID, block: Uint8Array): void {
    if (cid.code !== RAW) this.#served.add(dagKey(cid), pin, () => readableLinks(cid, block).map(dagKey))
  }

  /** Call this when the internal pins may have changed. It starts no walk. */
  outdate(): void {
    this.#nextWalkMs = 0
  }

  /** Call this when the deny rules have changed. A known link may come from a denied block. */
  forget(): void {
    this.#served = new LinkCache()
    this.#internal = new Map()
    this.#earlier = undefined
    this.outdate()
  }

  /**
   * Reads the links of the internal pins, if they have changed. Visitors request the blocks of these pins without
   * reading their roots. Resolves when the walk has ended, or after two seconds.
   */
  async walkInternalPins(): Promise<void> {
    // A running walk may have begun before the change.
    await this.#waiting

    if (this.#walk === undefined && !this.#stopped.aborted && performance.now() >= this.#nextWalkMs) {
      this.#nextWalkMs = Infinity
      this.#earlier = this.#internal
      this.#internal = new Map()
      this.#walk = this.#readLinks(this.#internal).finally(() => {
        this.#walk = undefined
        this.#earlier = undefined
      })
      this.#waiting = waitBriefly(this.#walk, WAIT_MS)
    }
    await this.#waiting
  }

  /** Reads stored blocks one at a time, breadth first. Never rejects. */
  async #readLinks(found: Map<string, CID>): Promise<void> {
    const { consensus, content } = this.#components
    const roots = await this.#findInternalPins().catch(() => undefined)
    const queue = (roots ?? []).map((pin) => ({ pin, cid: pin }))
    let isComplete = roots !== undefined

    for (const { pin, cid } of queue) {
      if (found.size >= WALK_LIMITS.maxBlocks || this.#stopped.aborted) break
      await pause()
      if (readDenylist(consensus).denies(cid)) continue

      try {
        using reader = await content.open(pin, { offline: true, signal: this.#stopped })
        for (const link of readableLinks(cid, await reader.getBlock(cid))) {
          if (found.has(dagKey(link))) continue
          found.set(dagKey(link), pin)
          if (link.code !== RAW && queue.length < WALK_LIMITS.maxReads) queue.push({ pin, cid: link })
        }
      } catch {
        // The block may arrive later.
        isComplete = false
      }
    }
    if (isComplete) return

    const { least, perRead, perBlock } = RETRY_PAUSE_MS
    const pauseMs = Math.max(least, queue.length * perRead + found.size * perBlock)
    this.#nextWalkMs = Math.min(this.#nextWalkMs, performance.now() + pauseMs)
  }

  /** The newest version of each name comes first, so a shared block belongs to the version that stays longest. */
  async #findInternalPins(): Promise<readonly CID[]> {
    const signal = this.#stopped
    await using view = await this.#components.consensus.state({ signal })
    const all = await Array.fromAsync(view.requests({ by: 'owner', owner: INTERNAL_OWNER }, { signal }))
    all.sort((a, b) => b.createdMs - a.createdMs)
    const newest = new Map(all.toReversed().map((request) => [request.name, request]))

    const found = await findRequests(view, [...new Set([...newest.values(), ...all])].slice(0, WALK_LIMITS.maxPins))
    return found.flatMap(({ record: { pin } }) => (visibilityOf(pin) === 'public' ? pin.cid : []))
  }
}

/** Whether a pin of the cluster itself has changed. A report counts only if it changes the visibility. */
export function changesInternalPin({ before, record, isReport }: PinChange): boolean {
  if (isReport === true && before && record && visibilityOf(before.pin) === visibilityOf(record.pin)) return false
  return (record ?? before)?.requests.some(({ owner }) => owner === INTERNAL_OWNER) === true
}
