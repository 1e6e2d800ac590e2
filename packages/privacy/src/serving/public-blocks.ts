/**
 * Finds the public pin above a block if the IPFS node cannot: Kubo has no index for this, and the built-in node indexes
 * only its stored blocks.
 *
 * It knows the links of the blocks that the gateway has served, so a client can fetch a DAG block by block. With Kubo,
 * a limited walk of the public pins adds the links for clients that begin inside of a pin. A result only says that the
 * pin contains the block. The caller checks that the pin is still public.
 */
import type { ExtensionHost } from '@pinset/consensus/internal'
import { dagKey, LinkCache, RAW, readableLinks } from '@pinset/dag'
import {
  type Consensus,
  INTERNAL_OWNER,
  type IpfsContent,
  type Pin,
  type PinRecord,
  type PinsetView,
} from '@pinset/interface'
import { findRequests, visibilityOf } from '@pinset/model'
import { pause, waitBriefly } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { readDenylist } from '../deny/deny-table.ts'
import type { PublicModes } from './public-modes.ts'

export interface PublicBlocksComponents {
  readonly consensus: Pick<Consensus & ExtensionHost, 'all' | 'find' | 'state'>
  readonly content: Pick<IpfsContent, 'open'>
  readonly modes: Pick<PublicModes, 'find'>
}

export interface WalkLimits {
  /** In a larger pinset, only changed pins are walked, because the walk would find only a small part of all. */
  readonly maxPins: number
  readonly maxBlocks: number
  readonly maxBytes: number
  readonly maxLinks: number
}

const LIMITS: WalkLimits = { maxPins: 10_000, maxBlocks: 4096, maxBytes: 64 << 20, maxLinks: 65_536 }
/** The pause after a walk is about a hundred times its CPU time. */
const PAUSE_MS = { least: 1000, perPin: 2, perBlock: 50, perMiB: 500, perLink: 0.5 }
/** Requests wait only during this first part of a walk. */
const WAIT_MS = 2000
const MAX_CHANGED_PINS = 256

export class PublicBlocks {
  readonly #components: PublicBlocksComponents
  readonly #limits: WalkLimits
  #pins = new LinkCache<CID>()
  /** The newest public pins that have changed since the last walk began. */
  readonly #changed: CID[] = []
  /** Another walk may find more than the last one. */
  #isOutdated = true
  /** The last walk has stayed within its limits. */
  #wasWhole = false
  /** When the next walk may begin, as in `performance.now()`. */
  #nextWalkMs = 0
  readonly #stopped = new AbortController()
  #walk: Promise<void> | null = null
  #waiting: Promise<unknown> | undefined

  constructor(components: PublicBlocksComponents, limits: Partial<WalkLimits> = {}) {
    this.#components = components
    this.#limits = { ...LIMITS, ...limits }
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new Error('the peer is stopping'))
    await this.#walk
  }

  /** While this is true, an unknown block may still turn out to be public. */
  get isWalking(): boolean {
    return this.#walk !== null
  }

  /** Whether the last walk has read all blocks of the present public pins. */
  get isComplete(): boolean {
    return this.#wasWhole && !this.#isOutdated && !this.isWalking
  }

  /**
   * A recursive pin that contains this CID, and was public. The codec must match, because the same bytes may have other
   * links under another codec.
   */
  pinsAbove(cid: CID): readonly CID[] {
    const pin = this.#pins.get(dagKey(cid))
    return pin === undefined ? [] : [pin]
  }

  /** Remembers the links of a checked block of a recursive public pin. */
  add(pin: CID, cid: CID, block: Uint8Array): void {
    if (cid.code !== RAW) this.#pins.add(dagKey(cid), pin, () => readableLinks(cid, block).map(dagKey))
  }

  /** Call this when the public pins may have changed. It starts no walk. */
  outdate(): void {
    this.#isOutdated = true
  }

  /** Call this when the deny rules have changed. A known link may come from a denied block. */
  forget(): void {
    this.#pins = new LinkCache()
  }

  /**
   * Call this for a new or changed pin. Strangers cannot change pins, so its walk does not wait for the end of the
   * pause.
   */
  addPin(pin: Pin): void {
    if (!isWalked(pin)) return

    this.outdate()
    this.#changed.push(pin.cid)
    if (this.#changed.length > MAX_CHANGED_PINS) this.#changed.shift()
  }

  /**
   * Starts a walk if one is due. Resolves when it has ended, or after two seconds. The walk does not depend on the CID
   * that a visitor wants.
   */
  async refresh(): Promise<void> {
    const { signal } = this.#stopped
    await this.#waiting

    const isDue = this.#isOutdated && performance.now() >= this.#nextWalkMs
    const mayWalk = !this.isWalking && !signal.aborted
    if (mayWalk && (isDue || this.#changed.length > 0)) this.#beginWalk(isDue ? 'all' : 'changed', signal)
    await this.#waiting
  }

  #beginWalk(scope: WalkScope, signal: AbortSignal): void {
    if (scope === 'all') this.#isOutdated = false

    const work = { pins: 0, blocks: 0, bytes: 0, links: 0 }
    this.#walk = this.#walkPins(scope, work, signal)
      .catch(() => this.outdate())
      .finally(() => {
        if (scope === 'all') this.#nextWalkMs = performance.now() + pauseAfter(work)
        this.#walk = null
      })
    this.#waiting = waitBriefly(this.#walk, WAIT_MS)
  }

  async #walkPins(scope: WalkScope, work: Work, signal: AbortSignal): Promise<void> {
    const { consensus, modes } = this.#components
    const roots: CID[] = []
    const addRoot = async (record: PinRecord | undefined): Promise<void> => {
      if (record !== undefined && (await modes.find(record, { signal })) === 'recursive') roots.push(record.pin.cid)
    }

    this.#wasWhole = false
    const { records } = await consensus.find(this.#changed.splice(0).toReversed(), { signal })
    for (const record of records) await addRoot(record)

    let internal: CID[] = []
    let hasAllPins = false
    if (scope === 'all') {
      await using view = await consensus.state({ signal })
      internal = await findInternalRoots(view, signal)
      hasAllPins = view.count <= this.#limits.maxPins
      for await (const record of hasAllPins ? view.pins({ signal }) : []) {
        work.pins += 1
        await addRoot(record)
        await pause()
      }
    }

    await this.#walkBlocks(internal, work, signal)
    this.#wasWhole = (await this.#walkBlocks(roots, work, signal)) && hasAllPins
  }

  /**
   * Reads stored blocks one at a time, breadth first, so that one large pin does not use up the limits.
   *
   * @returns whether it has read all.
   */
  async #walkBlocks(roots: readonly CID[], work: Work, signal: AbortSignal): Promise<boolean> {
    const { consensus, content } = this.#components
    const { maxBlocks, maxBytes, maxLinks } = this.#limits
    const pins = this.#pins
    const queue = new Map<string, { readonly pin: CID; readonly cid: CID }>()
    const enqueue = (pin: CID, cid: CID): void => {
      if (cid.code !== RAW && queue.size < maxBlocks && !queue.has(dagKey(cid))) queue.set(dagKey(cid), { pin, cid })
    }
    for (const root of roots) enqueue(root, root)

    for (const [key, { pin, cid }] of queue) {
      if (work.bytes >= maxBytes || work.links >= maxLinks) return false
      await pause()
      if (readDenylist(consensus).denies(cid)) continue

      using reader = await content.open(pin, { offline: true, signal })
      const block = await reader.getBlock(cid).catch(() => undefined)
      // A missing block may arrive later, so the walk must run again.
      if (block === undefined) this.outdate()

      const links = readableLinks(cid, block)
      pins.add(key, pin, () => links.map(dagKey))
      for (const link of links) enqueue(pin, link)
      work.blocks += 1
      work.bytes += block?.byteLength ?? 0
      work.links += links.length
    }
    return queue.size < maxBlocks
  }
}

function isWalked(pin: Pin): boolean {
  return pin.mode === 'recursive' && visibilityOf(pin) === 'public'
}

/** Which public pins a walk reads. */
type WalkScope = 'all' | 'changed'

type Work = Record<'pins' | 'blocks' | 'bytes' | 'links', number>

function pauseAfter({ pins, blocks, bytes, links }: Work): number {
  const { least, perPin, perBlock, perMiB, perLink } = PAUSE_MS
  return Math.max(least, pins * perPin + blocks * perBlock + (bytes / 2 ** 20) * perMiB + links * perLink)
}

/**
 * The newest version of each internal name. Visitors request its blocks without reading the root. Only a walk finds
 * these blocks, so it begins with them.
 */
async function findInternalRoots(view: PinsetView, signal: AbortSignal): Promise<CID[]> {
  const all = await Array.fromAsync(view.requests({ by: 'owner', owner: INTERNAL_OWNER }, { signal }))
  const newest = new Map(all.toReversed().map((request) => [request.name, request]))

  const found = await findRequests(view, [...newest.values()])
  return found.flatMap(({ record: { pin } }) => (isWalked(pin) ? pin.cid : []))
}
