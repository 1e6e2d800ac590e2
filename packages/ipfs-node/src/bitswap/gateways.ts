/**
 * The gateways that this node uses now. Like a connected node, a gateway is asked for the blocks of all fetches that
 * may ask outsiders.
 *
 * A gateway is forgotten when it has sent no block for `UNUSED_MS`.
 */
import { IDENTITY } from '@pinset/dag'
import type { Logger } from '@pinset/interface'
import { GatewayClient, parseGateway } from '@pinset/sources'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

import type { BlockStore } from '../blockstore/block-store.ts'
import type { PullOptions } from '../dag-transfer/dag-transfer.ts'
import { EarlyCar } from './early-car.ts'
import { Gateway } from './gateway.ts'
import { blockKey } from './keys.ts'
import type { BlockSource, Wants } from './wants.ts'

const MAX_GATEWAYS = 16
const UNUSED_MS = 300_000
/** Gateways that are asked for the CAR file of one DAG, one after another. */
const MAX_PULLS = 2

export interface GatewaysComponents {
  readonly wants: Pick<Wants, 'askHas' | 'connected' | 'disconnected' | 'receiveBlock' | 'receivePresence'>
  /** The sources that `wants` asks. The gateways are added here. */
  readonly sources: Map<string, BlockSource>
  readonly store: Pick<BlockStore, 'index' | 'size' | 'isComplete' | 'markForeign'>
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
  readonly #client = new GatewayClient((url) =>
    this.#components.logger.warn('A gateway has sent a wrong block; it is ignored for a while', { url }),
  )
  /** By `earlyCarKey`. */
  readonly #earlyCars = new Map<string, EarlyCar>()
  readonly #stopped = new AbortController()

  constructor(components: GatewaysComponents) {
    this.#components = components
  }

  /**
   * Starts to use a gateway. Only a new one is probed.
   *
   * @returns its URL.
   * @throws {Error} if it cannot be reached, or may not be asked now.
   */
  async connect(multiaddr: string, signal: AbortSignal = this.#stopped.signal): Promise<string> {
    const { wants, sources } = this.#components
    const address = parseGateway(multiaddr)
    if (address === undefined) throw new Error(`${multiaddr} is not the address of a gateway`)

    const { url } = address
    if (this.#gateways.get(url) !== undefined) this.#client.checkPause(address)
    else await this.#client.probe(address, signal)
    if (this.#gateways.has(url)) return url

    const gateway = new Gateway(this.#client, address, {
      findEarlyCar: (cid) => this.#earlyCars.get(earlyCarKey(url, cid)),
      onBlock: (cid, bytes) => wants.receiveBlock(url, blockKey(cid), bytes),
      onUse: () => this.#gateways.get(url),
      onPresence: (cid, failure) => wants.receivePresence(url, cid, failure === undefined, failure),
    })
    this.#gateways.set(url, gateway)
    sources.set(url, gateway)
    wants.connected(url)
    return url
  }

  /**
   * When the first gateway of these origins is asked about the root, it is asked for the whole DAG instead. Sends
   * nothing by itself, so `Wants` still decides whether a gateway may learn the CID.
   *
   * @returns what to dispose of after `pull`. Undefined if there is nothing to prepare.
   */
  expect(root: CID, origins: readonly string[]): Disposable | undefined {
    const [address] = origins.flatMap((origin) => parseGateway(origin) ?? [])
    if (address === undefined || root.multihash.code === IDENTITY) return undefined

    const key = earlyCarKey(address.url, root)
    const car = new EarlyCar((signal) => this.#client.dag(address, root, signal))
    this.#earlyCars.set(key, car)

    return {
      [Symbol.dispose]: () => {
        if (this.#earlyCars.get(key) === car) this.#earlyCars.delete(key)
        car[Symbol.dispose]()
      },
    }
  }

  /**
   * Fetches a DAG as a CAR file, which needs one round trip. The caller fetches the blocks that are still missing
   * afterwards.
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

  /**
   * A gateway in front of a Kubo serves an inner block only if it has recently sent the parent. A resumed fetch has the
   * parents already, so this requests them again.
   */
  async rereadParents(url: string, root: CID, signal: AbortSignal): Promise<void> {
    const { store, wants } = this.#components
    if (store.size(root) === undefined) return

    // `askHas` checks whether the gateway may learn the root.
    const confirmed = await wants.askHas(url, [root], signal)
    if (confirmed.length > 0) await this.#gateways.peek(url)?.rereadParents(root, store, signal)
  }

  stop(): void {
    this.#stopped.abort(new Error('the IPFS node is stopping'))
    this.#gateways.clear()
  }

  #close(gateway: Gateway, url: string): void {
    gateway.close()
    this.#components.sources.delete(url)
    this.#components.wants.disconnected(url)
  }
}

function earlyCarKey(url: string, root: CID): string {
  return `${url} ${root.code} ${blockKey(root)}`
}
