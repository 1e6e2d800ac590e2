/**
 * The pins of this node.
 *
 * A pin is written only after all its blocks are synced. If blocks are lost later, the pin stays and keeps the other
 * blocks. Pinning it again fetches the lost blocks.
 */
import { blockLinks, CidSet, RAW, storedLinks } from '@pinset/dag'
import type { CID } from 'multiformats/cid'

import type { Bitswap } from '../bitswap/bitswap.ts'
import { Session } from '../bitswap/wants.ts'
import type { BlockStore, Transfer } from '../blockstore/block-store.ts'
import type { DagTransfer } from '../dag-transfer/dag-transfer.ts'
import { NodeError } from '../errors.ts'
import type { Gateways } from '../gateways/gateways.ts'
import { type Pin, PinTable } from './pin-table.ts'
import { walkDag } from './walk-dag.ts'

/** `Bitswap` lets only small blocks reach this limit. */
const FETCH_CONCURRENCY = 256
const MAX_NAME_BYTES = 255
const FOUND = new Error('a member has the block')

/** The blocks that a pin has fetched or found, and their bytes. */
export interface PinProgress {
  blocks: number
  bytes: number
  session?: Session
}

export interface PinOptions extends Omit<Pin, 'cid'> {
  readonly signal: AbortSignal
  /** Updated while the pin is fetched. */
  readonly progress?: PinProgress
}

/** All blocks of a pin. */
export interface Copy {
  /** A block counts once for each block that links to it. */
  readonly bytes: number
  /** The hashes of all blocks were checked at this time or later, in Unix milliseconds. */
  readonly checkedMs: number
}

export interface PinsComponents {
  readonly store: BlockStore
  readonly bitswap: Pick<Bitswap, 'get'>
  readonly dagTransfer?: Pick<DagTransfer, 'pull' | 'sparesUplinkOf'>
  readonly gateways?: Pick<Gateways, 'pull'>
}

interface Fetch {
  readonly transfer: Transfer
  readonly session: Session
  readonly signal: AbortSignal
  readonly progress: PinProgress
}

export class Pins {
  readonly table: PinTable
  readonly #components: PinsComponents
  readonly #onPin: (cid: CID) => void
  readonly #onUnpin: () => void

  constructor(components: PinsComponents, init: { readonly onPin: (cid: CID) => void; readonly onUnpin: () => void }) {
    this.table = new PinTable(components.store)
    this.#components = components
    this.#onPin = init.onPin
    this.#onUnpin = init.onUnpin
  }

  /** Undefined unless the store has all blocks that this pin would need. Reads no block. */
  copy({ cid, isRecursive }: Omit<Pin, 'name'>): Copy | undefined {
    const row = this.#components.store.index.find(cid)
    const isComplete = isRecursive ? row?.pending === 0 : row?.pack !== null && row?.isDamaged === 0
    return row && isComplete ? { bytes: isRecursive ? row.dagBytes : row.length, checkedMs: row.checkedMs } : undefined
  }

  /** Fetches missing and damaged blocks, then pins. An existing pin gets the new name. */
  async add(cid: CID, options: PinOptions): Promise<void> {
    const { isRecursive, name, signal, progress = { blocks: 0, bytes: 0 } } = options
    const pin = { cid, isRecursive, name }
    const { store } = this.#components
    checkName(name)
    const transfer = store.begin(cid)
    try {
      progress.session = new Session(cid)
      // A read or a failed sync may find new damage in the meantime.
      do {
        if (this.copy(pin) === undefined)
          await this.#fetch(pin, { transfer, session: progress.session, signal, progress })
        await store.sync()
        signal.throwIfAborted()
      } while (this.copy(pin) === undefined)
      if (!isRecursive && this.table.get(cid)?.isRecursive === true)
        throw new NodeError(`pin: ${cid.toString()} already pinned recursively`)
      this.table.put(pin)
      this.#onPin(cid)
    } catch (err) {
      // After a pin that does not fit, the caller measures the free space.
      if (!signal.aborted) await store.settled()
      throw err
    } finally {
      transfer.end()
    }
  }

  /**
   * Pins the CIDs whose blocks are all stored, in one transaction. Existing pins keep their names, and stay recursive.
   * With `wasComplete`, the first block is enough: this restores the pin of a damaged copy.
   *
   * @returns for each pin its copy, or undefined if blocks are missing.
   */
  async addPresent(pins: readonly (Pin & { readonly wasComplete?: boolean })[]): Promise<(Copy | undefined)[]> {
    const { store } = this.#components
    for (const { name } of pins) checkName(name)
    // Blocks that arrive during the sync are not durable yet.
    const werePresent = pins.map((pin) => this.copy(pin) !== undefined)
    if (werePresent.includes(true)) await store.sync()
    const copies = pins.map((pin, at) => (werePresent[at] === true ? this.copy(pin) : undefined))
    const present = pins.filter(
      ({ cid, wasComplete }, at) => copies[at] !== undefined || (wasComplete === true && store.size(cid) !== undefined),
    )
    store.db.transaction(() => {
      for (const pin of present) {
        const known = this.table.get(pin.cid)
        if (known?.isRecursive !== true) this.table.put({ ...pin, name: known?.name ?? pin.name })
      }
    })
    for (const { cid } of present) this.#onPin(cid)
    return copies
  }

  /** Pins a new version of a recursive pin, with its name. The old pin stays. */
  async update(from: CID, to: CID, signal: AbortSignal): Promise<void> {
    if (this.table.get(to)?.isRecursive === true) throw new NodeError(`'to' cid was already recursively pinned`)
    const old = this.table.get(from)
    if (old?.isRecursive !== true) throw new NodeError(`'from' cid was not recursively pinned already`)
    await this.add(to, { isRecursive: true, name: old.name, signal })
  }

  remove(cid: CID, isRecursive: boolean): void {
    const pin = this.table.get(cid)
    if (pin === undefined) throw new NodeError('not pinned or pinned indirectly')
    if (pin.isRecursive && !isRecursive) throw new NodeError(`${cid.toString()} is pinned recursively`)
    this.table.delete(cid)
    this.#onUnpin()
  }

  /** Blocks that are pinned only because a recursive pin links to them. Reads no faster than the consumer. */
  async *indirect(signal: AbortSignal): AsyncGenerator<CID> {
    const visited = new CidSet()
    for (const { cid: root, isRecursive } of this.table.list()) {
      const waiting = isRecursive && visited.add(root) ? [root] : []
      for (let cid = waiting.pop(); cid !== undefined; cid = waiting.pop()) {
        signal.throwIfAborted()
        if (this.table.get(cid) === undefined) yield cid
        if (cid.code === RAW) continue
        const bytes = await this.#components.store.get(cid)
        if (bytes === undefined) throw new NodeError(`pin ${root.toString()} lacks block ${cid.toString()}`)
        for (const link of blockLinks(cid, bytes)) if (visited.add(link)) waiting.push(link)
      }
    }
  }

  async #fetch({ cid: root, isRecursive }: Pin, fetch: Fetch): Promise<void> {
    const { store } = this.#components
    const visit = async (cid: CID): Promise<readonly CID[]> =>
      store.isComplete(cid) ? [] : storedLinks(cid, await this.#get(cid, fetch), fetch.session.smallBlocks)
    if (isRecursive) {
      await this.#pull(root, fetch)
      await walkDag({ root, visited: new CidSet(), concurrency: FETCH_CONCURRENCY, visit })
    } else await this.#get(root, fetch)
    await fetch.transfer.flush()
    if (isRecursive && !store.isComplete(root) && store.index.missing(root, 1).length === 0)
      store.db.discard(new Error(`${root.toString()} counts as incomplete, but no block is missing`))
  }

  /** Bitswap finds a node with the root. If only non-members have the root, the members are not asked. Then a gateway with the root sends the rest. */
  async #pull(root: CID, fetch: Fetch): Promise<void> {
    const { store, dagTransfer, gateways } = this.#components
    const { transfer, session, signal, progress } = fetch
    const onBlock = (bytes: number): void => count(progress, bytes)
    for (let next: CID | undefined = root; next !== undefined;) {
      await this.#findSource(next, fetch)
      await transfer.flush()
      if (store.isComplete(root)) break
      const { blocks } = progress
      const outcome = await dagTransfer?.pull(root, session.havers, { transfer, signal, onBlock })
      // A transfer that has worked continues when its source is back.
      next = outcome === 'interrupted' && progress.blocks > blocks ? store.index.missing(root, 1)[0] : undefined
    }
    await gateways?.pull(root, session.havers, { transfer, signal, onBlock })
  }

  /** Gets a block with Bitswap, unless the DAG transfer can bring it. So a single block also leaves its source once. */
  async #findSource(cid: CID, fetch: Fetch): Promise<void> {
    const { session, signal } = fetch
    const found = new AbortController()
    session.havers.clear()
    session.takeOver = (peer) => {
      if (this.#components.dagTransfer?.sparesUplinkOf(peer) === true) found.abort(FOUND)
      return found.signal.aborted
    }
    try {
      await this.#get(cid, { ...fetch, signal: AbortSignal.any([signal, found.signal]) })
    } catch (err) {
      if (!found.signal.aborted) throw err
    } finally {
      session.takeOver = undefined
    }
  }

  async #get(cid: CID, fetch: Fetch): Promise<Uint8Array> {
    // Bitswap stores the blocks that it fetches. A block that it finds here is put too: the index may know it only with
    // another codec, or the write of another transfer may still fail.
    let stored: Promise<void> | undefined
    const put: Transfer['put'] = (...block) => (stored ??= fetch.transfer.put(...block))
    const bytes = await this.#components.bitswap.get(cid, { ...fetch, transfer: { ...fetch.transfer, put } })
    await put(cid, bytes)
    count(fetch.progress, bytes.byteLength)
    return bytes
  }
}

function count(progress: PinProgress, bytes: number): void {
  progress.blocks += 1
  progress.bytes += bytes
}

function checkName(name: string): void {
  const bytes = Buffer.byteLength(name)
  if (bytes > MAX_NAME_BYTES) throw new NodeError(`pin name is ${bytes} bytes (max ${MAX_NAME_BYTES} bytes)`)
}
