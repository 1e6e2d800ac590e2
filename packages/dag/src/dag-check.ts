/**
 * Reads the stored blocks of a DAG again, and repairs the missing and damaged ones.
 *
 * It follows the links in the blocks, not those in an index. The store remembers the time of the check for each
 * complete sub-DAG. So an interrupted check resumes, and blocks that several pins share are read once.
 */
import { NEVER_CHECKED_MS } from '@pinset/interface'
import { splitList } from '@pinset/model'
import { release } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { setTimeout as sleep } from 'node:timers/promises'

import { CidSet, dagKey } from './cid-set.ts'

/** A complete DAG. */
export interface CheckedDag {
  /** A block counts once for each block that links to it. */
  readonly bytes: number
  /** Every block matched its hash at this time or later, in Unix milliseconds. */
  readonly checkedMs: number
}

/** The blocks of an IPFS node, and its memory of earlier checks. */
export interface CheckedStore {
  /**
   * The bytes of a block, with a checked hash. The check may `release` them. Undefined if the block is missing or
   * damaged.
   */
  read(cid: CID, parent: CID | undefined): Promise<Uint8Array | undefined>
  /** Gets a block from other nodes, and stores it. Undefined if none has sent it in time. */
  repair(cid: CID, timeoutMs: number): Promise<Uint8Array | undefined>
  links(cid: CID, bytes: Uint8Array): readonly CID[] | Promise<readonly CID[]>
  /** By `dagKey`: the blocks that checks of this store are reading, each with the end of its batch. */
  readonly reading: Map<string, Promise<void>>
  /** The last check of a DAG. Undefined if there was none, or if damage was found since. */
  recall(cid: CID): CheckedDag | undefined
  /** @returns for each DAG, false if the store has found new damage in it meanwhile. */
  remember(dags: readonly (CheckedDag & { readonly cid: CID; readonly hasLinks: boolean })[]): readonly boolean[]
}

export interface DagCheckInit {
  /** Skip the DAGs that were checked after this time, in Unix milliseconds. */
  readonly sinceMs: number
  /**
   * Also skip these DAGs, by `dagKey`. They keep the time of their last check, or `NEVER_CHECKED_MS`. So
   * the result never claims a check that did not happen.
   */
  readonly skipped?: ReadonlySet<string> | undefined
  /** How long to search for a damaged block. With 0, the check repairs nothing, and ends at the first lost block. */
  readonly repairTimeoutMs: number
  /** The blocks that are read at a time. */
  readonly batchBlocks: number
  /** @default no limit */
  readonly maxBytesPerSecond?: number | undefined
  /**
   * Give up after this many bytes or blocks. Then the DAG counts as incomplete.
   *
   * @default no limit
   */
  readonly budget?: { readonly bytes: number; readonly blocks: number } | undefined
  /** Called after each block, with the totals so far. */
  readonly onProgress?: ((progress: { readonly blocks: number; readonly bytes: number }) => void) | undefined
  readonly signal?: AbortSignal | undefined
}

/** A block that was read. Its totals do not include its links. */
interface ReadBlock extends CheckedDag {
  readonly cid: CID
  readonly links: readonly CID[]
}

/** After one block was not found, the next thousand should not take hours. */
const REPAIR_AFTER_LOSS_MS = 1_000
const MAX_LOST_LISTED = 1_000
const NOTHING: CheckedDag = { bytes: 0, checkedMs: Infinity }
const NEVER_CHECKED: CheckedDag = { bytes: 0, checkedMs: NEVER_CHECKED_MS }

/** One check. Call `run`, and then read the counts. */
export class DagCheck {
  /** Blocks that were read. */
  blocks = 0
  repaired = 0
  /** Up to 1 000 blocks that no other node has sent. The blocks below them are not checked. */
  readonly lost: CID[] = []
  readonly #store: CheckedStore
  readonly #init: DagCheckInit
  readonly #sinceMs: number
  /** Visited DAGs that are incomplete. The store remembers only complete ones. */
  readonly #incomplete = new CidSet()
  /** `DagCheckInit.skipped`, and the visited DAGs above them, whose time of check stays old. */
  readonly #skipped: Set<string>
  /**
   * Blocks that were read, but whose links were not followed yet. If another path leads to such a block, it is not read
   * again.
   */
  readonly #readAhead = new Map<string, ReadBlock>()
  readonly #startMs = performance.now()
  #bytes = 0
  #repairTimeoutMs: number

  constructor(store: CheckedStore, init: DagCheckInit) {
    this.#store = store
    this.#init = init
    this.#skipped = new Set(init.skipped)
    this.#sinceMs = Math.floor(Math.min(init.sinceMs, Date.now()))
    this.#repairTimeoutMs = init.repairTimeoutMs
  }

  /**
   * Checks and repairs these DAGs.
   *
   * @returns their total size and their oldest check, or undefined if a DAG is incomplete.
   * @throws when the signal aborts, or the store fails.
   */
  async run(roots: readonly CID[], parent?: CID): Promise<CheckedDag | undefined> {
    const { batchBlocks } = this.#init
    const seen = new CidSet()
    const distinct = roots.filter((cid) => seen.add(cid.toV1()))

    let sum: CheckedDag | undefined = NOTHING
    for (const batch of splitList(distinct, batchBlocks)) {
      if (this.#hasGivenUp) return undefined

      // Without this wait, concurrent checks of two versions would both read all shared blocks.
      for (let other = this.#findOtherRead(batch); other !== undefined; other = this.#findOtherRead(batch)) {
        await other
      }

      const due: CID[] = []
      for (const cid of batch) {
        const known = this.#recall(cid)
        if (known === undefined && !this.#incomplete.has(cid.toV1())) due.push(cid)
        else sum = add(sum, known)
      }
      sum = add(sum, await this.#checkBatch(due, parent))
    }
    return sum
  }

  #findOtherRead(cids: readonly CID[]): Promise<void> | undefined {
    const { reading } = this.#store
    if (reading.size === 0) return undefined
    return cids.map((cid) => reading.get(dagKey(cid))).find((read) => read !== undefined)
  }

  async #checkBatch(cids: readonly CID[], parent: CID | undefined): Promise<CheckedDag | undefined> {
    const { leaves, parents } = await this.#readBatch(cids, parent)
    await this.#throttle()

    let sum = leaves
    for (const block of parents) this.#readAhead.set(dagKey(block.cid), block)
    for (const block of parents) {
      // The walk below an earlier sibling may have followed the links of this block already.
      const isFollowed = !this.#readAhead.delete(dagKey(block.cid))
      sum = add(sum, isFollowed ? await this.run([block.cid], parent) : await this.#checkChildren(block))
    }
    return sum
  }

  /** Reads the blocks, and records the leaves. Their sum is undefined if any block is lost. */
  async #readBatch(
    cids: readonly CID[],
    parent: CID | undefined,
  ): Promise<{ readonly leaves: CheckedDag | undefined; readonly parents: readonly ReadBlock[] }> {
    const { reading } = this.#store
    const keys = cids.map(dagKey)
    const ended = Promise.withResolvers<void>()
    for (const key of keys) reading.set(key, ended.promise)

    try {
      const read = await Promise.all(
        cids.map(async (cid) => this.#readAhead.get(dagKey(cid)) ?? (await this.#read(cid, parent))),
      )
      const blocks = read.filter((block) => block !== undefined)
      const leaves = this.#record(blocks.filter(({ links }) => links.length === 0))
      return {
        leaves: blocks.length === read.length ? leaves : undefined,
        parents: blocks.filter(({ links }) => links.length > 0),
      }
    } finally {
      for (const key of keys) reading.delete(key)
      ended.resolve()
    }
  }

  async #checkChildren(block: ReadBlock): Promise<CheckedDag | undefined> {
    const dag = add(block, await this.run(block.links, block.cid))
    if (dag === undefined) {
      this.#incomplete.add(block.cid.toV1())
      return undefined
    }

    if (dag.checkedMs <= this.#sinceMs) this.#skipped.add(dagKey(block.cid))
    return this.#record([{ ...block, ...dag }])
  }

  /**
   * Records complete DAGs.
   *
   * @returns their sum.
   */
  #record(dags: readonly ReadBlock[]): CheckedDag | undefined {
    const areComplete = this.#store.remember(dags.map(({ links, ...dag }) => ({ ...dag, hasLinks: links.length > 0 })))
    for (const [at, { cid }] of dags.entries()) {
      if (areComplete[at] !== true) this.#incomplete.add(cid.toV1())
    }
    return areComplete.includes(false) ? undefined : dags.reduce<CheckedDag | undefined>(add, NOTHING)
  }

  /** The last check, if it is recent enough. A time in the future comes from a wrong clock, and does not count. */
  #recall(cid: CID): CheckedDag | undefined {
    const known = this.#store.recall(cid)
    if (this.#skipped.size > 0 && this.#skipped.has(dagKey(cid))) return known ?? NEVER_CHECKED
    return known && known.checkedMs > this.#sinceMs && known.checkedMs <= this.#nowMs() ? known : undefined
  }

  /** Later than `sinceMs`, so that this check does not read its own blocks again. */
  #nowMs(): number {
    return Math.max(Date.now(), this.#sinceMs + 1)
  }

  /** Undefined if the block is lost. */
  async #read(cid: CID, parent: CID | undefined): Promise<ReadBlock | undefined> {
    const checkedMs = this.#nowMs()
    this.#init.signal?.throwIfAborted()
    const bytes = (await this.#store.read(cid, parent)) ?? (await this.#repair(cid))
    this.blocks += 1
    if (bytes === undefined) return undefined

    this.#bytes += bytes.byteLength
    this.#init.onProgress?.({ blocks: this.blocks, bytes: this.#bytes })
    const block = { cid, bytes: bytes.byteLength, checkedMs, links: await this.#store.links(cid, bytes) }
    // Links share the memory of their block.
    if (block.links.length === 0) release(bytes)
    return block
  }

  async #repair(cid: CID): Promise<Uint8Array | undefined> {
    const bytes = this.#repairTimeoutMs === 0 ? undefined : await this.#store.repair(cid, this.#repairTimeoutMs)
    if (bytes !== undefined) {
      this.repaired += 1
    } else {
      this.#repairTimeoutMs = Math.min(this.#repairTimeoutMs, REPAIR_AFTER_LOSS_MS)
      this.#incomplete.add(cid.toV1())
      if (this.lost.length < MAX_LOST_LISTED) this.lost.push(cid)
    }
    return bytes
  }

  get #hasGivenUp(): boolean {
    const { budget, repairTimeoutMs } = this.#init
    if (repairTimeoutMs === 0 && this.lost.length > 0) return true
    return budget !== undefined && (this.#bytes > budget.bytes || this.blocks > budget.blocks)
  }

  async #throttle(): Promise<void> {
    const { maxBytesPerSecond = Infinity, signal } = this.#init
    const earlyMs = (this.#bytes / maxBytesPerSecond) * 1000 - (performance.now() - this.#startMs)
    if (earlyMs > 0) await sleep(earlyMs, undefined, { signal })
  }
}

function add(a: CheckedDag | undefined, b: CheckedDag | undefined): CheckedDag | undefined {
  if (a === undefined || b === undefined) return undefined
  return { bytes: Math.min(a.bytes + b.bytes, Number.MAX_SAFE_INTEGER), checkedMs: Math.min(a.checkedMs, b.checkedMs) }
}
