/** A trustless gateway as a source of blocks. */
import { visitDag } from '@pinset/dag'
import { messageOf } from '@pinset/interface'
import type { GatewayAddress, GatewayClient } from '@pinset/sources'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import type { BlockStore } from '../blockstore/block-store.ts'
import type { PullOptions } from '../dag-transfer/dag-transfer.ts'
import type { EarlyCar } from './early-car.ts'
import { blockKey } from './keys.ts'
import { WANT_BLOCK } from './remote-peer.ts'
import type { BlockSource } from './wants.ts'

const MAX_REQUESTS = 8
/** Long enough for `MAX_REQUESTS` large blocks on a slow line. */
const BLOCK_TIMEOUT_MS = 300_000
/** Fewer bytes than this count as silence. So `Wants` moves the requests of a very slow gateway to another source. */
const PROGRESS_BYTES = 64 << 10
/**
 * A CAR response must bring `MIN_CAR_BYTES` of new blocks in each `CAR_INTERVAL_MS`. Otherwise single blocks from all
 * sources are as fast.
 */
const MIN_CAR_BYTES = 1 << 20
const CAR_INTERVAL_MS = 5_000
/**
 * A CAR response ends when the stored blocks in it exceed the new blocks by this much, as for a new version of a large
 * folder.
 */
const MAX_WASTED_BYTES = 4 << 20

export interface GatewayEvents {
  /** The CAR file that is asked for instead of this block, if there is one. */
  readonly findEarlyCar: (cid: CID) => EarlyCar | undefined
  /** The bytes match the CID. */
  readonly onBlock: (cid: CID, bytes: Uint8Array) => void
  /** The gateway has sent a block, alone or in a CAR file. */
  readonly onUse: () => void
  /** @param failure - why the gateway does not send the block. Undefined if it has the block. */
  readonly onPresence: (cid: CID, failure: string | undefined) => void
}

export class Gateway implements BlockSource {
  pending = 0
  heardAtMs = performance.now()
  lastBlock = { atMs: 0, askedAtMs: 0 }
  /** Each request has its own time limit. */
  readonly unansweredMs = 0
  readonly #client: GatewayClient
  readonly #address: GatewayAddress
  readonly #events: GatewayEvents
  readonly #limit = pLimit(MAX_REQUESTS)
  readonly #requests = new Map<string, AbortController>()
  readonly #closed = new AbortController()
  #bytesSinceHeard = 0

  constructor(client: GatewayClient, address: GatewayAddress, events: GatewayEvents) {
    this.#client = client
    this.#address = address
    this.#events = events
  }

  want(cid: CID, kind: number): void {
    this.cancel(cid)
    const key = blockKey(cid)
    const controller = new AbortController()
    const { signal } = controller
    this.#requests.set(key, controller)

    void this.#limit(async () => {
      if (signal.aborted) return
      const timer = setTimeout(() => controller.abort(), BLOCK_TIMEOUT_MS)
      const result = await this.#ask(cid, kind, signal).catch(messageOf)
      clearTimeout(timer)

      if (this.#requests.get(key) !== controller) return
      this.#requests.delete(key)
      if (!(result instanceof Uint8Array)) {
        this.#events.onPresence(cid, result)
      } else {
        this.heardAtMs = performance.now()
        this.#events.onUse()
        this.#events.onBlock(cid, result)
      }
    })
  }

  cancel(cid: CID): void {
    this.#requests.get(blockKey(cid))?.abort()
    this.#requests.delete(blockKey(cid))
  }

  /**
   * Stores the blocks of a DAG from one CAR response. Accepts only blocks that an earlier block links to. May end
   * before the DAG is complete.
   *
   * @throws {Error} if the response is too slow, broken or malformed, or a block cannot be stored.
   */
  async pull(
    root: CID,
    store: Pick<BlockStore, 'markForeign' | 'size'>,
    { transfer, signal, onBlock }: PullOptions,
  ): Promise<void> {
    const ended = new AbortController()
    let recentBytes = 0
    let wastedBytes = 0
    const timer = setInterval(() => {
      if (recentBytes < MIN_CAR_BYTES) ended.abort(new Error('the gateway is too slow'))
      recentBytes = 0
    }, CAR_INTERVAL_MS)

    try {
      const signals = AbortSignal.any([signal, ended.signal, this.#closed.signal])
      const blocks =
        this.#events.findEarlyCar(root)?.takeRest(signals) ?? this.#client.dag(this.#address, root, signals)
      for await (const { cid, bytes } of blocks) {
        const isNew = store.size(cid) === undefined
        wastedBytes += isNew ? -bytes.byteLength : bytes.byteLength
        if (wastedBytes > MAX_WASTED_BYTES) return
        if (!isNew) {
          store.markForeign([cid])
          continue
        }

        await transfer.put(cid, bytes, 'foreign')
        onBlock(bytes.byteLength)
        recentBytes += bytes.byteLength
        this.#events.onUse()
      }
    } finally {
      clearInterval(timer)
    }
  }

  /**
   * Requests the stored blocks above the missing ones again, from the root down. Below the root, the gateway hears only
   * of links that it has sent itself.
   */
  async rereadParents(
    root: CID,
    store: Pick<BlockStore, 'index' | 'isComplete' | 'size'>,
    signal: AbortSignal,
  ): Promise<void> {
    await visitDag(root, MAX_REQUESTS, async (cid) => {
      if (store.isComplete(cid) || store.size(cid) === undefined) return []
      const signals = AbortSignal.any([signal, this.#closed.signal])
      const bytes = await this.#client.block(this.#address, cid, signals).catch(() => undefined)
      return bytes === undefined || signals.aborted ? [] : store.index.links(cid)
    })
  }

  close(): void {
    this.#closed.abort()
    for (const controller of this.#requests.values()) controller.abort()
    this.#requests.clear()
  }

  /** @returns the block, or undefined if the gateway only says that it has the block. */
  async #ask(cid: CID, kind: number, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const root = await this.#events.findEarlyCar(cid)?.readRoot(signal)
    if (root !== undefined) return root
    if (kind === WANT_BLOCK) return await this.#client.block(this.#address, cid, signal, (bytes) => this.#heard(bytes))

    await this.#client.find(this.#address, cid, signal)
    return undefined
  }

  #heard(bytes: number): void {
    this.#bytesSinceHeard += bytes
    if (this.#bytesSinceHeard < PROGRESS_BYTES) return
    this.#bytesSinceHeard = 0
    this.heardAtMs = performance.now()
  }
}
