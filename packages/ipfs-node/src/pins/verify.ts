/**
 * Reads the blocks of a pin again, checks their hashes, and fetches missing and damaged blocks from other nodes.
 *
 * It follows the links in the blocks, not those in the index. It records the time of the check for each complete
 * sub-DAG. So an interrupted check resumes, and blocks that several pins share are read once.
 */
import { CidSet, multihashKey, storedLinks } from '@pinset/dag'
import type { CID } from 'multiformats/cid'
import { setTimeout as delay } from 'node:timers/promises'

import type { Bitswap } from '../bitswap/bitswap.ts'
import { Session } from '../bitswap/wants.ts'
import type { BlockStore, Transfer } from '../blockstore/block-store.ts'
import type { Pin } from './pin-table.ts'

export interface VerifyOptions {
  readonly signal: AbortSignal
  /** Skip the DAGs that were checked after this time, in Unix milliseconds. */
  readonly sinceMs: number
  /** @default no limit */
  readonly maxBytesPerSecond?: number | undefined
  /** How long to look for a damaged block. @default 30000 */
  readonly fetchMs?: number | undefined
  /** Called for each block. `lost`: no other node has the block, so the blocks below it are not checked. */
  readonly onBlock: (cid: CID, state: 'sound' | 'repaired' | 'lost', bytes: number) => void
}

interface ReadBlock {
  readonly cid: CID
  readonly links: readonly CID[]
  readonly checkedMs: number
}

const BATCH_BLOCKS = 32
const FETCH_MS = 30_000
/** After one block was not found, the next thousand should not take hours. */
const FETCH_AFTER_LOSS_MS = 1_000

export class Verification {
  readonly #store: BlockStore
  readonly #bitswap: Pick<Bitswap, 'get'>
  readonly #options: VerifyOptions
  #session = new Session()
  /** Visited DAGs that are incomplete. The index has the time of a check only for complete DAGs. */
  readonly #incomplete = new CidSet()
  /** Blocks that were read, but whose links were not followed yet. If another path leads to such a block, it is not read again. */
  readonly #readAhead = new Map<string, ReadBlock>()
  readonly #startMs = performance.now()
  #bytes = 0
  #fetchMs: number

  constructor(
    components: { readonly store: BlockStore; readonly bitswap: Pick<Bitswap, 'get'> },
    options: VerifyOptions,
  ) {
    this.#store = components.store
    this.#bitswap = components.bitswap
    this.#options = options
    this.#fetchMs = options.fetchMs ?? FETCH_MS
  }

  async run({ cid, isRecursive }: Omit<Pin, 'owner'>): Promise<void> {
    this.#session = new Session(cid)
    const transfer = this.#store.begin(cid)
    try {
      await (isRecursive ? this.#checkDags([cid], undefined, transfer) : this.#checkBlock(cid, undefined, transfer))
      await this.#store.sync()
    } finally {
      transfer.end()
    }
  }

  async #checkDags(roots: readonly CID[], parent: CID | undefined, transfer: Transfer): Promise<void> {
    const seen = new CidSet()
    const distinct = roots.filter((cid) => seen.add(cid.toV1()))
    for (let at = 0; at < distinct.length; at += BATCH_BLOCKS) {
      const cids = distinct.slice(at, at + BATCH_BLOCKS).filter((cid) => this.#isDue(cid))
      const blocks = await Promise.all(
        cids.map(async (cid) => this.#readAhead.get(keyOf(cid)) ?? (await this.#read(cid, parent, transfer))),
      )
      await this.#throttle()
      this.#record(blocks.filter(({ links }) => links.length === 0))
      const parents = blocks.filter(({ links }) => links.length > 0)
      for (const block of parents) this.#readAhead.set(keyOf(block.cid), block)
      for (const block of parents) {
        // The walk below an earlier sibling may have followed the links of this block already.
        if (!this.#readAhead.delete(keyOf(block.cid))) continue
        await this.#checkDags(block.links, block.cid, transfer)
        this.#record([block])
      }
    }
  }

  async #read(cid: CID, parent: CID | undefined, transfer: Transfer): Promise<ReadBlock> {
    const checkedMs = Math.max(Date.now(), this.#options.sinceMs + 1)
    const bytes = await this.#checkBlock(cid, parent, transfer)
    return { cid, links: bytes === undefined ? [] : storedLinks(cid, bytes), checkedMs }
  }

  /** Records the DAGs of these blocks as visited: complete DAGs in the index, the others in `#incomplete`. */
  #record(blocks: readonly ReadBlock[]): void {
    const { db, index } = this.#store
    db.transaction(() => {
      for (const { cid, checkedMs } of blocks) if (!index.setChecked(cid, checkedMs)) this.#incomplete.add(cid.toV1())
    })
  }

  /** A time in the future comes from a clock that was wrong. */
  #isDue(cid: CID): boolean {
    const row = this.#store.index.find(cid)
    if (row?.pending !== 0) return !this.#incomplete.has(cid.toV1())
    const { sinceMs } = this.#options
    return row.checkedMs <= sinceMs || row.checkedMs > Math.max(Date.now(), sinceMs + 1)
  }

  /** Undefined if the block is lost. */
  async #checkBlock(cid: CID, parent: CID | undefined, transfer: Transfer): Promise<Uint8Array | undefined> {
    const store = this.#store
    const { signal, onBlock } = this.#options
    signal.throwIfAborted()
    const stored = await store.get(cid)
    if (stored === undefined && parent !== undefined && store.isComplete(parent) && !store.isComplete(cid))
      store.db.discard(new Error(`the index lacks a link of ${parent.toString()}`))
    const bytes = stored ?? (await this.#fetch(cid, transfer))
    if (stored === undefined) await transfer.flush()
    this.#bytes += stored?.byteLength ?? 0
    onBlock(cid, stored ? 'sound' : bytes ? 'repaired' : 'lost', bytes?.byteLength ?? 0)
    return bytes
  }

  async #fetch(cid: CID, transfer: Transfer): Promise<Uint8Array | undefined> {
    const timeout = AbortSignal.timeout(this.#fetchMs)
    const signal = AbortSignal.any([this.#options.signal, timeout])
    try {
      return await this.#bitswap.get(cid, { transfer, session: this.#session, signal })
    } catch (err) {
      if (!timeout.aborted) throw err
      this.#fetchMs = Math.min(this.#fetchMs, FETCH_AFTER_LOSS_MS)
      return undefined
    }
  }

  async #throttle(): Promise<void> {
    const { maxBytesPerSecond = Infinity, signal } = this.#options
    const earlyMs = (this.#bytes / maxBytesPerSecond) * 1000 - (performance.now() - this.#startMs)
    if (earlyMs > 0) await delay(earlyMs, undefined, { signal })
  }
}

/** CIDv0 and CIDv1 of a block have the same key. */
function keyOf({ code, multihash }: CID): string {
  return `${code}/${multihashKey(multihash)}`
}
