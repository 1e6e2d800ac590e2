/**
 * Reads content from an IPFS node, block by block.
 *
 * Kubo does not check the hashes of its own blocks, so its `cat`, `get` and `ls` return wrong bytes from a bad disk.
 * Here each block is checked before it is used.
 */
import { createBlockReader, DagMembers, isBlockOf, multihashKey, writeBlockStream } from '@pinset/dag'
import {
  type AbortOptions,
  type BlocksOptions,
  type DagReader,
  IpfsError,
  type IpfsStat,
  NotStoredError,
  type OpenOptions,
} from '@pinset/interface'
import { readNode, UnixfsError } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'
import { setMaxListeners } from 'node:events'

import { BlockCache } from './block-cache.ts'
import { IS_MISSING } from './kubo-blocks.ts'
import { NOT_FOUND } from './kubo-pins.ts'
import type { RpcClient } from './rpc-client.ts'

export interface KuboContentInit {
  readonly isBuiltIn: (options: AbortOptions) => Promise<boolean>
  /** See `KuboConnectorInit`. */
  readonly onDamage: (block: CID, pin: CID | undefined) => void
  readonly responseTimeoutMs: number
  readonly stallMs: number
}

export class KuboContent {
  readonly cache = new BlockCache()
  readonly #rpc: RpcClient
  readonly #init: KuboContentInit
  readonly #members = new DagMembers()

  constructor(rpc: RpcClient, init: KuboContentInit) {
    this.#rpc = rpc
    this.#init = init
  }

  /** @param onDamaged - called for a block that Kubo has sent with wrong bytes. */
  async *blocks(
    cids: readonly CID[],
    options: BlocksOptions & OpenOptions = {},
    onDamaged?: (cid: CID) => void,
  ): AsyncGenerator<Uint8Array> {
    const { waitMs = this.#init.stallMs, pin, within, offline = false, signal } = options
    if (within !== undefined) return yield* this.#blocksWithin(within, cids, { waitMs, pin, signal })
    const idleTimeoutMs = waitMs + this.#init.stallMs + this.#init.responseTimeoutMs
    if (await this.#init.isBuiltIn(options)) {
      const query = {
        arg: Buffer.concat(cids.map(({ bytes }) => bytes)).toString('base64url'),
        wait: `${waitMs}ms`,
        offline,
      }
      return yield* this.#rpc.bytes('pinset/blocks', { query, idleTimeoutMs, signal })
    }
    const read = async (cid: CID, waiting: AbortSignal): Promise<Uint8Array | undefined> => {
      const chunks: Uint8Array[] = []
      const call = { query: { arg: cid.toString(), offline }, idleTimeoutMs, signal: waiting }
      try {
        for await (const chunk of this.#rpc.bytes('block/get', call)) chunks.push(chunk)
      } catch (err) {
        // Kubo has responded, but cannot read this block.
        if (!(err instanceof IpfsError && err.message.startsWith('The IPFS node says'))) throw err
        if (offline && IS_MISSING.test(err.message)) return undefined
      }
      const block = Buffer.concat(chunks)
      if (isBlockOf(cid, block)) return block
      this.#init.onDamage(cid, pin)
      onDamaged?.(cid)
      return undefined
    }
    yield* writeBlockStream(cids, read, { waitMs, signal })
  }

  /** Most readers find all their blocks in the cache, so the connection to the node is prepared only at the first miss. */
  open(root: CID, options: OpenOptions = {}): DagReader {
    options.signal?.throwIfAborted()
    let node: DagReader | undefined
    let isDisposed = false
    const getBlock = this.cache.reader((cid) => (node ??= this.#readFromNode(root, options)).getBlock(cid))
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

  async stat(root: CID, options: AbortOptions = {}): Promise<IpfsStat> {
    using reader = this.open(root, options)
    const { dagBytes } = await readNode(reader.getBlock, root).catch(rethrow)
    return { dagBytes }
  }

  async *#blocksWithin(
    root: CID,
    cids: readonly CID[],
    options: BlocksOptions & { readonly waitMs: number },
  ): AsyncGenerator<Uint8Array> {
    const unreadable = new Error('the block is missing or damaged')
    const getBlock = createBlockReader({
      request: (wanted) => this.blocks(wanted, options),
      unreadable: () => unreadable,
      broken: () => this.#rpc.incomplete('pinset/blocks'),
    })
    const read = (cid: CID): Promise<Uint8Array | undefined> =>
      getBlock(cid).catch((err: unknown) => (err === unreadable ? undefined : rethrow(err)))
    yield* writeBlockStream(cids, await this.#members.reader(root, cids, read), options)
  }

  /** Disposing of the reader ends the requests that read ahead. */
  #readFromNode(root: CID, { offline = false, signal: outer }: OpenOptions): DagReader {
    const controller = new AbortController()
    setMaxListeners(0, controller.signal)
    const abort = (): void => controller.abort(outer?.reason ?? null)
    outer?.addEventListener('abort', abort)
    const damaged = new Set<string>()
    const onDamaged = ({ multihash }: CID): void => void damaged.add(multihashKey(multihash))
    const getBlock = createBlockReader({
      request: (cids) => this.blocks(cids, { pin: root, offline, signal: controller.signal }, onDamaged),
      unreadable: (cid) =>
        damaged.has(multihashKey(cid.multihash))
          ? damageError(cid)
          : offline
            ? new NotStoredError(`this peer does not store block ${cid.toString()}; ask a peer that has a copy`)
            : new IpfsError(`Block ${cid.toString()} did not arrive in ${this.#init.stallMs / 1000} s. ${NOT_FOUND}`),
      broken: () => this.#rpc.incomplete('pinset/blocks'),
    })
    return {
      getBlock,
      [Symbol.dispose]() {
        outer?.removeEventListener('abort', abort)
        // The last response may be about to end, and then its connection can be used again.
        setTimeout(abort, 100).unref()
      },
    }
  }
}

function damageError(cid: CID): IpfsError {
  return new IpfsError(
    `Block ${cid.toString()} is damaged in the IPFS node of this peer. Use another peer, and run \`pinset verify --content\` to repair it.`,
  )
}

function rethrow(err: unknown): never {
  throw err instanceof UnixfsError ? new IpfsError(`The content cannot be read: ${err.message}`, { cause: err }) : err
}
