/**
 * The pins of this node, and the garbage collection of unpinned blocks.
 *
 * - A pin is written only after all its blocks are on disk and their hashes are checked.
 * - If a pinned block is missing or damaged, it is fetched again. If no node has it, nothing is deleted, because the blocks below it are unknown.
 * - If a pin is removed while it gets a new name, it stays removed, because its blocks may already be deleted.
 */
import { blockLinks, CidSet } from '@pinset/dag'
import { CID } from 'multiformats/cid'
import type { MultihashDigest } from 'multiformats/hashes/interface'
import pLimit from 'p-limit'

import type { Bitswap } from '../bitswap/bitswap.ts'
import { Session } from '../bitswap/wants.ts'
import type { BlockStore } from '../blockstore/block-store.ts'
import { RAW } from '../blockstore/codecs.ts'
import { NodeError } from '../errors.ts'
import type { Pin, PinTable } from './pin-table.ts'
import { walkDag } from './walk-dag.ts'

/** `Bitswap` lets only small blocks reach this limit. */
const FETCH_CONCURRENCY = 256
const READ_CONCURRENCY = 16
const MAX_NAME_BYTES = 255
const FETCH_AGAIN_MS = 30_000

export interface PinProgress {
  blocks: number
  bytes: number
  session?: Session
}

export interface PinOptions {
  readonly isRecursive: boolean
  readonly name: string
  readonly signal: AbortSignal
  /** Updated while the pin is fetched. */
  readonly progress?: PinProgress
}

export class Pins {
  readonly #table: PinTable
  readonly #store: BlockStore
  readonly #bitswap: Pick<Bitswap, 'get'>
  readonly #onPin: (cid: CID) => void
  readonly #onUnpin: () => void
  /** Changes that depend on the content of the table run one at a time. */
  readonly #oneAtATime = pLimit(1)

  constructor(
    components: {
      readonly table: PinTable
      readonly store: BlockStore
      readonly bitswap: Pick<Bitswap, 'get'>
    },
    init: { readonly onPin: (cid: CID) => void; readonly onUnpin: () => void },
  ) {
    this.#table = components.table
    this.#store = components.store
    this.#bitswap = components.bitswap
    this.#onPin = init.onPin
    this.#onUnpin = init.onUnpin
  }

  /** Fetches missing blocks, then pins. An existing pin gets the new name. */
  async add(cid: CID, options: PinOptions): Promise<void> {
    const { isRecursive, name, signal } = options
    const nameBytes = Buffer.byteLength(name)
    if (nameBytes > MAX_NAME_BYTES) throw new NodeError(`pin name is ${nameBytes} bytes (max ${MAX_NAME_BYTES} bytes)`)
    if (await this.#rename({ cid, isRecursive, name })) return
    const progress: PinProgress = options.progress ?? { blocks: 0, bytes: 0 }
    await this.#fetch(cid, {
      signal,
      progress,
      visit: async (next, get) => {
        const bytes = await get(next)
        progress.blocks += 1
        progress.bytes += bytes.byteLength
        return isRecursive ? blockLinks(next, bytes, progress.session?.smallBlocks) : []
      },
      write: () => this.#table.put({ cid, isRecursive, name }),
    })
  }

  /** Pins a new version of a recursive pin, and keeps the old pin. Reads only blocks that differ. The new pin gets the name of the old one. */
  async update(from: CID, to: CID, signal: AbortSignal): Promise<void> {
    if ((await this.#table.get(to))?.isRecursive === true)
      throw new NodeError(`'to' cid was already recursively pinned`)
    const old = async (): Promise<Pin> => {
      const pin = await this.#table.get(from)
      if (pin?.isRecursive !== true) throw new NodeError(`'from' cid was not recursively pinned already`)
      return pin
    }
    await old()
    /** New blocks, and the old blocks in their places. */
    const replaced = new Map([[to.toString(), from]])
    await this.#fetch(to, {
      signal,
      visit: async (next, get) => {
        const links = blockLinks(next, await get(next))
        const before = replaced.get(next.toString())
        if (before === undefined || links.length === 0) return links
        const oldLinks = blockLinks(before, await get(before))
        const gone = without(oldLinks, links)
        const added = without(links, oldLinks)
        for (const [at, link] of added.entries()) if (gone[at] !== undefined) replaced.set(link.toString(), gone[at])
        return added
      },
      // The old pin has protected the other blocks from garbage collection, so it must still be there.
      write: () => this.#oneAtATime(async () => this.#table.put({ ...(await old()), cid: to })),
    })
  }

  /** Fetches missing blocks. Pins the root when all of them are on disk. */
  async #fetch(
    root: CID,
    {
      signal,
      progress,
      visit,
      write,
    }: Pick<PinOptions, 'signal' | 'progress'> & {
      /** Resolves with the blocks to visit next. */
      readonly visit: (cid: CID, get: (cid: CID) => Promise<Uint8Array>) => Promise<readonly CID[]>
      readonly write: () => Promise<void>
    },
  ): Promise<void> {
    const transfer = this.#store.begin()
    try {
      const session = new Session()
      if (progress !== undefined) progress.session = session
      const get = (cid: CID): Promise<Uint8Array> => this.#bitswap.get(cid, { transfer, session, signal })
      await walkDag({
        root,
        visited: new CidSet(),
        concurrency: FETCH_CONCURRENCY,
        visit: (cid) => visit(cid, get),
      })
      await transfer.settle()
      signal.throwIfAborted()
      await write()
      this.#onPin(root)
    } finally {
      transfer.end()
    }
  }

  /** Pins a DAG that a transfer has just written, before the transfer ends. */
  async addWritten(cid: CID, name: string): Promise<void> {
    await this.#table.put({ cid, isRecursive: true, name })
    this.#onPin(cid)
  }

  async remove(cid: CID, isRecursive: boolean): Promise<void> {
    await this.#oneAtATime(async () => {
      const pin = await this.#table.get(cid)
      if (pin === undefined) throw new NodeError('not pinned or pinned indirectly')
      if (pin.isRecursive && !isRecursive) throw new NodeError(`${cid.toString()} is pinned recursively`)
      await this.#table.delete(cid)
    })
    this.#onUnpin()
  }

  /** False if the pin does not exist. */
  async #rename(pin: Pin): Promise<boolean> {
    return await this.#oneAtATime(async () => {
      const known = await this.#table.get(pin.cid)
      if (known?.isRecursive === true && !pin.isRecursive)
        throw new NodeError(`pin: ${pin.cid.toString()} already pinned recursively`)
      if (known?.isRecursive !== pin.isRecursive) return false
      await this.#table.put(pin)
      return true
    })
  }

  async get(cid: CID): Promise<Pin | undefined> {
    return await this.#table.get(cid)
  }

  list(): AsyncGenerator<Pin> {
    return this.#table.list()
  }

  /** Blocks that are pinned only because a recursive pin links to them. Reads no faster than the consumer. */
  async *indirect(signal: AbortSignal): AsyncGenerator<CID> {
    const visited = new CidSet()
    for await (const { cid: root, isRecursive } of this.#table.list()) {
      const waiting = isRecursive && visited.add(root) ? [root] : []
      for (let cid = waiting.pop(); cid !== undefined; cid = waiting.pop()) {
        if ((await this.#table.get(cid)) === undefined) yield cid
        for (const link of await this.#localLinks(root, cid, signal)) if (visited.add(link)) waiting.push(link)
      }
    }
  }

  /** A recursive pin that links to the block, directly or indirectly. */
  async pinAbove(target: CID, signal: AbortSignal): Promise<CID | undefined> {
    const visited = new CidSet()
    for await (const { cid: root, isRecursive } of this.#table.list()) {
      if (!isRecursive) continue
      let isFound = false
      const visit = async (cid: CID): Promise<readonly CID[]> => {
        isFound ||= cid.equals(target)
        return isFound ? [] : await this.#localLinks(root, cid, signal)
      }
      await walkDag({ root, visited, concurrency: READ_CONCURRENCY, visit })
      if (isFound) return root
    }
    return undefined
  }

  /** Deletes the blocks that neither a pin nor a running transfer needs. */
  collectGarbage(signal: AbortSignal): AsyncGenerator<MultihashDigest> {
    return this.#store.collectGarbage(async () => {
      const pinned = new CidSet()
      for await (const { cid: root, isRecursive } of this.#table.list()) {
        // Add the root as a raw block, so that a recursive pin above it still visits the blocks below.
        if (!isRecursive) pinned.add(CID.createV1(RAW, root.multihash))
        else
          await walkDag({
            root,
            visited: pinned,
            concurrency: READ_CONCURRENCY,
            visit: (cid) => this.#localLinks(root, cid, signal),
          })
      }
      return pinned
    })
  }

  /**
   * Reads the blocks of pins again, and fetches missing and damaged blocks from other nodes.
   *
   * @param only - pins to check. Empty: all pins.
   * @param options.fetchMs - how long to look for each block.
   * @param report - called for each block. `lost`: no other node has the block, so the blocks below it are not checked.
   */
  async verify(
    only: readonly CID[],
    { signal, fetchMs }: { readonly signal: AbortSignal; readonly fetchMs: number | undefined },
    report: (cid: CID, state: 'sound' | 'repaired' | 'lost') => void,
  ): Promise<void> {
    const visited = new CidSet()
    const pins = only.length === 0 ? this.#table.list() : await Promise.all(only.map((cid) => this.#table.get(cid)))
    for await (const pin of pins) {
      if (pin === undefined) continue
      const { cid: root, isRecursive } = pin
      const visit = async (cid: CID): Promise<readonly CID[]> => {
        signal.throwIfAborted()
        const present = await this.#store.get(cid).catch(() => undefined)
        const bytes = present ?? (await this.#fetchAgain(root, cid, signal, fetchMs).catch(() => undefined))
        signal.throwIfAborted()
        report(cid, bytes === undefined ? 'lost' : present === undefined ? 'repaired' : 'sound')
        return isRecursive && bytes !== undefined ? blockLinks(cid, bytes) : []
      }
      if (isRecursive) await walkDag({ root, visited, concurrency: READ_CONCURRENCY, visit })
      else if (visited.add(CID.createV1(RAW, root.multihash))) await visit(root)
    }
  }

  async #localLinks(root: CID, cid: CID, signal: AbortSignal): Promise<readonly CID[]> {
    signal.throwIfAborted()
    if (cid.code === RAW) return []
    return blockLinks(cid, (await this.#store.get(cid)) ?? (await this.#fetchAgain(root, cid, signal)))
  }

  async #fetchAgain(root: CID, cid: CID, signal: AbortSignal, limitMs = FETCH_AGAIN_MS): Promise<Uint8Array> {
    const transfer = this.#store.begin()
    const limited = AbortSignal.any([signal, AbortSignal.timeout(limitMs)])
    try {
      const bytes = await this.#bitswap.get(cid, { transfer, session: new Session(), signal: limited })
      await transfer.settle()
      return bytes
    } catch (cause) {
      signal.throwIfAborted()
      throw new NodeError(
        `pin ${root.toString()} lacks block ${cid.toString()}, which was on disk before, and no other node has it; add the content again, or unpin it`,
        { cause },
      )
    } finally {
      transfer.end()
    }
  }
}

function without(links: readonly CID[], others: readonly CID[]): readonly CID[] {
  const known = new Set(others.map(String))
  return links.filter((link) => !known.has(link.toString()))
}
