/** Reads content from an IPFS node, block by block. Each block is hashed once before it is used. */
import { createBlockReader, DagMembers, type GetBlock, multihashKey, writeBlockStream } from '@pinset/dag'
import {
  type BlocksOptions,
  type DagReader,
  IpfsError,
  messageOf,
  NotFoundError,
  NotStoredError,
  type OpenOptions,
  type ResolveOptions,
  SourceError,
} from '@pinset/interface'
import { parseCid } from '@pinset/model'
import { type GatewayAddress, GatewayClient, parseGateway } from '@pinset/sources'
import { readNode, walkPath } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'
import { setMaxListeners } from 'node:events'
import { raceSignal } from 'race-signal'

import { type ConnectorInit, DEFAULTS } from '../connector-init.ts'
import { NOT_FOUND } from '../errors.ts'
import { BlockCache } from './block-cache.ts'

export interface SourceOptions extends Omit<BlocksOptions, 'within'>, Pick<OpenOptions, 'onlyMembers'> {
  readonly waitMs: number
  readonly offline: boolean
  readonly idleTimeoutMs: number
  /** Called for a damaged block that the node cannot fetch again by itself. */
  readonly onDamaged?: ((cid: CID) => void) | undefined
}

/** Gets a block stream from the node. */
export type BlockSource = (cids: readonly CID[], options: SourceOptions) => AsyncIterable<Uint8Array>

type ReadOptions = BlocksOptions & OpenOptions & Pick<SourceOptions, 'onDamaged'>

/** How long the node may look for a block of a path after the gateways have failed. */
const FALLBACK_MS = 5_000
const UNREADABLE = new Error('the node has not sent the block')

/** The base of both adapters. */
export abstract class NodeContent {
  /** Sends only blocks that match their hashes, and records damage. */
  protected abstract readonly readChecked: BlockSource
  /** Sends stored blocks as they are. A reader hashes them, and asks `readChecked` for a block that does not match. */
  protected readonly readUnchecked?: BlockSource
  protected readonly limits: typeof DEFAULTS
  protected readonly gateways = new GatewayClient()
  readonly #cache = new BlockCache()
  readonly #members = new DagMembers()

  constructor(init: ConnectorInit) {
    this.limits = { ...DEFAULTS, ...init, maxBytes: init.maxBytes ?? Infinity }
  }

  /** Empties the block cache. Call this when content is removed from the pinset, or fewer people may read it. */
  forgetBlocks(): void {
    this.#cache.clear()
  }

  /** See `IpfsContent.blocks`. */
  async *blocks(cids: readonly CID[], options: BlocksOptions = {}): AsyncGenerator<Uint8Array> {
    const sourceOptions = this.#sourceOptions(options)
    const source = (options.unchecked === true ? this.readUnchecked : undefined) ?? this.readChecked
    if (options.within === undefined) return yield* source(cids, sourceOptions)

    const getBlock = this.#createReader(options, () => UNREADABLE)
    const read = (cid: CID): Promise<Uint8Array | undefined> =>
      getBlock(cid).catch((err: unknown) => (err === UNREADABLE ? undefined : Promise.reject(err as Error)))
    yield* writeBlockStream(cids, await this.#members.reader(options.within, cids, read), sourceOptions)
  }

  /**
   * Returns a reader, which the caller must dispose of. Most readers find all their blocks in the cache, so the
   * connection to the node is prepared only at the first miss.
   */
  async open(root: CID, options: OpenOptions = {}): Promise<DagReader> {
    options.signal?.throwIfAborted()
    let node: DagReader | undefined
    let isDisposed = false
    const gateways = options.origins?.flatMap((origin) => parseGateway(origin) ?? []) ?? []
    const read: GetBlock = (cid) => {
      node ??= this.#readFromNode(root, options)
      return gateways.length === 0 ? node.getBlock(cid) : this.#readFromGateways(cid, gateways, node, options)
    }
    const getBlock =
      options.onlyOrigins === true
        ? (cid: CID) => this.#readFromGateways(cid, gateways, undefined, options)
        : this.#cache.reader(read)

    return {
      getBlock(cid) {
        if (options.signal?.aborted === true) return Promise.reject(options.signal.reason as Error)
        return isDisposed ? Promise.reject(new Error('the reader is closed')) : getBlock(cid)
      },
      [Symbol.dispose]() {
        isDisposed = true
        node?.[Symbol.dispose]()
      },
    }
  }

  /**
   * Returns the CID at the end of a path. Each block comes from the first gateway that sends it, or else from the node.
   *
   * @throws {NotFoundError} when the path does not lead to a block.
   * @throws {SourceError} when neither the gateways nor the node send a block.
   */
  protected async walk([root = '', ...names]: readonly string[], options: ResolveOptions = {}): Promise<CID> {
    const { origins = [], allowsPrivate = false, signal = new AbortController().signal } = options
    using reader = await this.open(parseCid(root), { signal })
    const gateways = origins.flatMap((origin) => parseGateway(origin) ?? [])
    const failures: string[] = []

    const getBlock: GetBlock = async (cid) => {
      for (const gateway of gateways.slice(failures.length)) {
        const result = await this.gateways.block({ ...gateway, allowsPrivate }, cid, signal).catch(messageOf)
        if (typeof result !== 'string') return result
        failures.push(result)
      }
      signal.throwIfAborted()
      return await raceSignal(reader.getBlock(cid), AbortSignal.timeout(FALLBACK_MS)).catch((cause: unknown) => {
        throw new SourceError(`${failures.join('; ')}; check the URL, or name another gateway`, { cause })
      })
    }

    const { kind, cid, cids } = await walkPath(gateways.length > 0 ? getBlock : reader.getBlock, parseCid(root), names)
    if (kind === 'block') return cid

    const path = ['/ipfs', root, ...names].join('/')
    if (kind === 'field') throw new NotFoundError(`${path} is a value inside of a block, which has no CID of its own`)
    const name = JSON.stringify(names[cids.length - 1])
    throw new NotFoundError(`there is nothing at this path: no file or folder is named ${name}`)
  }

  async #readFromGateways(
    cid: CID,
    gateways: readonly GatewayAddress[],
    node: DagReader | undefined,
    { signal = new AbortController().signal }: OpenOptions,
  ): Promise<Uint8Array> {
    for (const gateway of gateways) {
      const block = await this.gateways.block(gateway, cid, signal).catch(() => undefined)
      if (block !== undefined) return block
    }
    if (node === undefined) throw new SourceError(`no gateway sends block ${cid.toString()}`)
    return await node.getBlock(cid)
  }

  /** Disposing of the reader ends the requests that read ahead. */
  #readFromNode(
    root: CID,
    { offline = false, onlyMembers, waitMs = this.limits.stallMs, signal: outer }: OpenOptions,
  ): DagReader {
    const controller = new AbortController()
    setMaxListeners(0, controller.signal)
    const abort = (): void => controller.abort(outer?.reason ?? null)
    outer?.addEventListener('abort', abort)

    const damaged = new Set<string>()
    const onDamaged = ({ multihash }: CID): void => void damaged.add(multihashKey(multihash))
    const unreadable = (cid: CID): Error => {
      const block = cid.toString()
      if (damaged.has(multihashKey(cid.multihash))) {
        return new IpfsError(
          `Block ${block} is damaged in the IPFS node of this peer. Use another peer, and check the disk of this peer.`,
        )
      }
      if (offline) return new NotStoredError(`this peer does not store block ${block}; ask a peer that has a copy`)
      return new IpfsError(`Block ${block} did not arrive in ${waitMs / 1000} s. ${NOT_FOUND}`)
    }

    return {
      getBlock: this.#createReader(
        { pin: root, offline, onlyMembers, waitMs, onDamaged, signal: controller.signal },
        unreadable,
      ),
      [Symbol.dispose]() {
        outer?.removeEventListener('abort', abort)
        // The last response may be about to end, and then its connection can be used again.
        setTimeout(abort, 100).unref()
      },
    }
  }

  #createReader(options: ReadOptions, unreadable: (cid: CID) => Error): GetBlock {
    const { readChecked: checked, readUnchecked: unchecked } = this
    const sourceOptions = this.#sourceOptions(options)
    return createBlockReader({
      request: (cids) => checked(cids, sourceOptions),
      requestUnchecked: unchecked && ((cids) => unchecked(cids, sourceOptions)),
      isChecked: true,
      unreadable,
      broken: () => new IpfsError('The blocks from the IPFS node broke off. The log of the IPFS node may say why.'),
    })
  }

  #sourceOptions(options: ReadOptions): SourceOptions {
    const { stallMs, responseTimeoutMs } = this.limits
    const { waitMs = stallMs, offline = false } = options
    return { ...options, waitMs, offline, idleTimeoutMs: waitMs + stallMs + responseTimeoutMs }
  }
}

/** The size of a DAG, as its first block declares it. Undefined if the block is neither a file nor a directory. */
export async function readDeclaredBytes(cid: CID, block: Uint8Array): Promise<number | undefined> {
  return await readNode(async () => block, cid).then(
    ({ dagBytes }) => dagBytes,
    () => undefined,
  )
}
