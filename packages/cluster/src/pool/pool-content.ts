/** Reads sharded content. Blocks from other members go past the IPFS node of this peer, so it stores none of them. */
import { createBlockReader, DagMembers, type GetBlock, writeBlockStream } from '@pinset/dag'
import {
  type AbortOptions,
  type BlocksOptions,
  type BulkRpc,
  type Consensus,
  type DagReader,
  type HasOptions,
  InvalidRequestError,
  type IpfsContent,
  IpfsError,
  NotStoredError,
  type OpenOptions,
  type PeerId,
  type Rpc,
} from '@pinset/interface'
import { bothVersionsOf, isShard } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { setMaxListeners } from 'node:events'
import { setImmediate } from 'node:timers/promises'

import { CHECK_BLOCKS, HAS_BLOCKS, HAS_DAGS, MAX_CIDS_PER_REQUEST, splitList } from '../rpc/methods.ts'
import { READ } from './calls.ts'

export interface PoolContentComponents {
  readonly consensus: Pick<Consensus, 'find' | 'hasShards' | 'status'>
  readonly ipfs: Pick<IpfsContent, 'blocks' | 'has' | 'open'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly bulk: Pick<BulkRpc, 'download'>
}

/** Another member. Both functions join the calls of one turn of the event loop. */
interface Source {
  /** Rejects unless the member has the block. */
  readonly find: (cid: CID) => Promise<Source>
  readonly getBlock: GetBlock
}

const ABSENT = new Error('this member does not have the block')
const CLOSED = new Error('the reader is closed')
/** A disposed reader lets its last responses end, so that their connections can be used again. */
const CLOSE_MS = 100
/** Each single read has a shorter time limit. */
const MAX_WAIT_MS = 600_000

/** Reads content like the IPFS node of this peer, but also finds the blocks of shards on other members. */
export class PoolContent implements Omit<IpfsContent, 'resolve'> {
  readonly #components: PoolContentComponents
  readonly #members = new DagMembers()

  constructor(components: PoolContentComponents) {
    this.#components = components
  }

  async open(root: CID, options: OpenOptions = {}): Promise<DagReader> {
    const { consensus, ipfs } = this.#components
    const mayBeSpread =
      options.onlyMembers === true || (consensus.hasShards() && (await this.#mayBeSharded(root, options)))
    if (options.offline === true || !mayBeSpread) return await ipfs.open(root, options)

    const [stored, online] = await Promise.all([this.openStored(root, options), ipfs.open(root, options)])
    return {
      getBlock: (cid) => stored.getBlock(cid).catch(() => online.getBlock(cid)),
      [Symbol.dispose]() {
        stored[Symbol.dispose]()
        online[Symbol.dispose]()
      },
    }
  }

  /** Reads only what running members store. For any other block, the reader throws a `NotStoredError` at once. */
  async openStored(root: CID, { signal: outer }: AbortOptions = {}): Promise<DagReader> {
    const own = await this.#components.ipfs.open(root, { offline: true, signal: outer })
    const closed = new AbortController()
    let fromOthers: GetBlock | undefined

    return {
      getBlock: (cid) =>
        own.getBlock(cid).catch(() => {
          fromOthers ??= this.#readFromOthers(outer ? AbortSignal.any([outer, closed.signal]) : closed.signal)
          return fromOthers(cid)
        }),
      [Symbol.dispose]() {
        own[Symbol.dispose]()
        setTimeout(() => closed.abort(CLOSED), CLOSE_MS).unref()
      },
    }
  }

  async *blocks(cids: readonly CID[], options: BlocksOptions = {}): AsyncGenerator<Uint8Array> {
    const { consensus, ipfs } = this.#components
    const { pin = cids[0], within, waitMs, signal } = options
    if (pin === undefined || !consensus.hasShards() || !(await this.#mayBeSharded(pin, options))) {
      return yield* ipfs.blocks(cids, options)
    }

    using reader = await this.open(pin, { waitMs, signal })
    const read = (cid: CID): Promise<Uint8Array | undefined> =>
      reader
        .getBlock(cid)
        .catch((err: unknown) => (err instanceof IpfsError ? undefined : Promise.reject(err as Error)))
    const allowed = within === undefined ? read : await this.#members.reader(within, cids, read)
    yield* writeBlockStream(cids, allowed, { waitMs: MAX_WAIT_MS, signal })
  }

  async has(cids: readonly CID[], options: HasOptions = {}): Promise<readonly boolean[]> {
    const { consensus, ipfs, rpc } = this.#components
    const { blocks = false, members = false, checkedWithinMs, peer, pin, signal } = options
    if (peer !== undefined && !consensus.status().members.some(({ peerId }) => peerId === peer)) {
      throw new InvalidRequestError(`${peer} is not a member; \`pinset peers ls\` lists the members`)
    }

    const here = peer === undefined ? await ipfs.has(cids, options) : []
    if (peer === undefined && !members) return here

    const lacking = new Set(cids.filter((_, at) => here[at] !== true))
    const pages = splitList([...lacking])
    // An upload does not wait for a slow member. It sends the block instead.
    const check = peer === undefined ? { ...CHECK_BLOCKS, timeoutMs: HAS_BLOCKS.timeoutMs } : CHECK_BLOCKS
    const ask = async (peerId: PeerId): Promise<void> => {
      for (const page of pages) {
        const found = await (checkedWithinMs !== undefined
          ? rpc.call(peerId, check, { cids: page, checkedWithinMs: Math.max(0, checkedWithinMs), pin }, { signal })
          : rpc.call(peerId, blocks ? HAS_BLOCKS : HAS_DAGS, page, { signal }))
        for (const cid of page.filter((_, at) => found[at])) lacking.delete(cid)
      }
    }

    if (peer !== undefined) await ask(peer)
    else await Promise.allSettled(this.listOthers().map(ask))
    signal?.throwIfAborted()
    return cids.map((cid) => !lacking.has(cid))
  }

  /** The other members that can respond now. */
  listOthers(): readonly PeerId[] {
    const { members, peerId: self } = this.#components.consensus.status()
    return members.flatMap(({ peerId, reachable }) => (reachable && peerId !== self ? peerId : []))
  }

  /** A CID without a pin may be inside of a sharded pin. Other clusters ask for single shards. */
  async #mayBeSharded(root: CID, { signal }: AbortOptions): Promise<boolean> {
    const { records } = await this.#components.consensus.find(bothVersionsOf(root), { signal })
    return records.every((record) => record === undefined || record.pin.shards !== undefined || isShard(record))
  }

  /** Neighbouring blocks are usually on the same member, so the last source gets each read first. */
  #readFromOthers(signal: AbortSignal): GetBlock {
    setMaxListeners(0, signal)
    const sources = this.listOthers().map((peerId) => this.#createSource(peerId, signal))
    let last: Source | undefined

    return async (cid) => {
      const untried = new Set(sources)
      const findNext = (): Promise<Source | undefined> =>
        Promise.any(Array.from(untried, ({ find }) => find(cid))).catch(() => undefined)

      for (let source = last ?? (await findNext()); source !== undefined; source = await findNext()) {
        untried.delete(source)
        const block = await source.getBlock(cid).catch(() => undefined)
        last = block && source
        if (block !== undefined) return block
      }

      signal.throwIfAborted()
      throw new NotStoredError(`no running peer stores block ${cid.toString()}`)
    }
  }

  #createSource(peerId: PeerId, signal: AbortSignal): Source {
    const { bulk, rpc } = this.#components
    let batch: { readonly cids: CID[]; readonly found: Promise<readonly boolean[]> } | undefined
    const askSoon = async (cids: readonly CID[]): Promise<readonly boolean[]> => {
      await setImmediate()
      batch = undefined
      return await rpc.call(peerId, HAS_BLOCKS, cids, { signal })
    }

    const source: Source = {
      async find(cid) {
        if (batch === undefined || batch.cids.length === MAX_CIDS_PER_REQUEST) {
          const cids: CID[] = []
          batch = { cids, found: askSoon(cids) }
        }

        const at = batch.cids.push(cid.toV1()) - 1
        if ((await batch.found)[at] !== true) throw ABSENT
        return source
      },
      getBlock: createBlockReader({
        request: (cids) => bulk.download(peerId, READ, { cids, unchecked: false }, { signal }),
        requestUnchecked: (cids) => bulk.download(peerId, READ, { cids, unchecked: true }, { signal }),
        unreadable: () => ABSENT,
        broken: () => ABSENT,
      }),
    }
    return source
  }
}
