/**
 * The gateways that this node uses now. Like a connected node, a gateway is asked for the blocks of all fetches that may ask outsiders.
 *
 * A gateway is forgotten when it has sent no block for `UNUSED_MS`. A gateway that sends a wrong block is not used for `BAN_MS`.
 */
import type { Logger } from '@pinset/interface'
import type { Endpoint } from '@pinset/libp2p'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

import type { BlockStore } from '../blockstore/block-store.ts'
import type { PullOptions } from '../dag-transfer/dag-transfer.ts'
import type { Gateway } from './gateway.ts'
import { blockKey } from './keys.ts'
import type { BlockSource, Wants } from './wants.ts'

const MAX_GATEWAYS = 16
const UNUSED_MS = 300_000
const BAN_MS = 600_000
const MAX_BANS = 1000
const PROBE_TIMEOUT_MS = 10_000
/** Gateways that are asked for the CAR file of one DAG, one after another. */
const MAX_PULLS = 2

export interface GatewaysComponents {
  readonly wants: Pick<Wants, 'connected' | 'disconnected' | 'receiveBlock' | 'receivePresence'>
  /** The sources that `wants` asks. The gateways are added here. */
  readonly sources: Map<string, BlockSource>
  readonly store: Pick<BlockStore, 'size' | 'isComplete'>
  readonly logger: Logger
}

export class Gateways {
  readonly #components: GatewaysComponents
  /** By URL. Each block of a gateway renews its entry. */
  readonly #gateways = new LRUCache<string, Gateway>({
    max: MAX_GATEWAYS,
    ttl: UNUSED_MS,
    ttlAutopurge: true,
    updateAgeOnGet: true,
    disposeAfter: (gateway, url) => this.#close(gateway, url),
  })
  /** By URL. */
  readonly #bans = new LRUCache<string, true>({ max: MAX_BANS, ttl: BAN_MS })
  readonly #stopped = new AbortController()

  constructor(components: GatewaysComponents) {
    this.#components = components
  }

  /** Starts to use a gateway. @returns its URL. @throws {Error} if it cannot be reached, has no valid certificate, or has recently sent a wrong block. */
  async connect(endpoint: Endpoint, signal: AbortSignal): Promise<string> {
    const { wants, sources } = this.#components
    const url = `https://${endpoint.name}:${endpoint.port}`
    this.#checkBan(url)
    const { Gateway } = await import('./gateway.ts')
    const gateway = new Gateway(endpoint, {
      onBlock: (cid, bytes) => wants.receiveBlock(url, blockKey(cid), bytes),
      onUse: () => this.#gateways.get(url),
      onPresence: (cid, has) => wants.receivePresence(url, cid, has),
      onWrongBlock: (cid) => this.#ban(url, cid),
    })
    try {
      await gateway.probe(AbortSignal.any([signal, this.#stopped.signal, AbortSignal.timeout(PROBE_TIMEOUT_MS)]))
      this.#checkBan(url)
    } catch (err) {
      gateway.close()
      throw err
    }
    if (this.#gateways.get(url) !== undefined) {
      gateway.close()
      return url
    }
    this.#gateways.set(url, gateway)
    sources.set(url, gateway)
    wants.connected(url)
    return url
  }

  /**
   * Fetches a DAG as a CAR file, which needs one round trip. The caller fetches the blocks that are still missing afterwards.
   *
   * @param sources - the nodes and gateways that have the root. No other gateway is asked.
   */
  async pull(root: CID, sources: ReadonlySet<string>, options: PullOptions): Promise<void> {
    const { store, logger } = this.#components
    for (const url of [...sources].filter((source) => this.#gateways.has(source)).slice(0, MAX_PULLS)) {
      if (store.isComplete(root)) return
      await this.#gateways
        .peek(url)
        ?.pull(root, store, options)
        .catch((err: unknown) => logger.debug('A gateway does not send a DAG', { url, err }))
      options.signal.throwIfAborted()
      // This throws the errors of the disk.
      await options.transfer.flush()
    }
  }

  stop(): void {
    this.#stopped.abort(new Error('the IPFS node is stopping'))
    this.#gateways.clear()
  }

  #checkBan(url: string): void {
    if (this.#bans.has(url)) throw new Error(`${url} has sent a wrong block`)
  }

  #ban(url: string, cid: CID): void {
    const message = `A gateway has sent a wrong block; it is ignored for ${BAN_MS / 60_000} minutes`
    this.#components.logger.warn(message, { url, cid: cid.toString() })
    this.#bans.set(url, true)
    this.#gateways.delete(url)
  }

  #close(gateway: Gateway, url: string): void {
    gateway.close()
    this.#components.sources.delete(url)
    this.#components.wants.disconnected(url)
  }
}
