/**
 * Reads blocks from trustless gateways: https://specs.ipfs.tech/http-gateways/trustless-gateway/.
 *
 * Every block is hashed. A gateway gets no requests for a while after a wrong block or the status 429. Each error names
 * the gateway.
 */
import { type Block, findEmptyBlock, isBlockOf, MAX_BLOCK_BYTES, readCar } from '@pinset/dag'
import { messageOf, SourceError } from '@pinset/interface'
import { parseCid } from '@pinset/model'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

import { request, retryAfterMs, type SourceResponse } from '../network/http.ts'
import { linkedBlocks, WrongBlockError } from '../network/linked-blocks.ts'
import type { GatewayAddress } from './origins.ts'

const IDLE_MS = 15_000
const BAN_MS = 600_000
/** After the status 429 without the header `Retry-After`. */
const DEFAULT_PAUSE_MS = 10_000
const MAX_PAUSED_GATEWAYS = 1000
/** Parts of one block. Each part needs memory, however small it is. */
const MAX_CHUNKS = 1 << 14

const RAW = { query: 'format=raw', accept: 'application/vnd.ipld.raw', maxBytes: MAX_BLOCK_BYTES }
const CAR_TYPE = 'application/vnd.ipld.car; version=1; order=dfs; dups=n'
const CAR = { query: 'format=car&dag-scope=all', accept: CAR_TYPE, maxBytes: Infinity }
/** The empty block, which every gateway has. */
const PROBE = 'bafkqaaa'

type Question = typeof RAW & { readonly method?: string; readonly signal: AbortSignal }

export class GatewayClient {
  /** The reasons, by URL. They name no CID, because the pins of other users show them too. */
  readonly #pauses = new LRUCache<string, SourceError>({ max: MAX_PAUSED_GATEWAYS })
  readonly #onBan: ((url: string) => void) | undefined

  /** @param onBan - called when a gateway has sent a wrong block. */
  constructor(onBan?: (url: string) => void) {
    this.#onBan = onBan
  }

  /** @throws {SourceError} while the gateway may not be asked. */
  checkPause({ url }: GatewayAddress): void {
    const reason = this.#pauses.get(url)
    if (reason !== undefined) throw reason
  }

  /**
   * Resolves if a server responds at this address, even with an error.
   *
   * @throws {SourceError} when the gateway cannot be reached, or may not be asked now.
   */
  async probe(gateway: GatewayAddress, signal: AbortSignal): Promise<void> {
    using _ = await this.#send(gateway, parseCid(PROBE), { ...RAW, method: 'HEAD', signal })
  }

  /**
   * Resolves if the gateway may have the block. Downloads nothing.
   *
   * @throws {SourceError} when the gateway lacks the block, cannot be reached, or may not be asked now.
   */
  async find(gateway: GatewayAddress, cid: CID, signal: AbortSignal): Promise<void> {
    using response = await this.#send(gateway, cid, { ...RAW, method: 'HEAD', signal })
    // Some gateways do not support HEAD.
    if (response.status !== 405 && response.status !== 501) checkStatus(gateway, response)
  }

  /**
   * Returns the bytes of a block, which match its CID.
   *
   * @param onBytes - called with the size of each part of the block.
   * @throws {SourceError} as `find` does, and when the block is wrong, too large or cut off.
   */
  async block(gateway: GatewayAddress, cid: CID, signal: AbortSignal, onBytes?: (n: number) => void): Promise<Buffer> {
    const empty = findEmptyBlock(cid)
    if (empty !== undefined) return Buffer.from(empty)

    using response = await this.#send(gateway, cid, { ...RAW, signal })
    const chunks: Uint8Array[] = []
    for await (const chunk of checkStatus(gateway, response).body) {
      if (chunks.push(chunk) > MAX_CHUNKS) throw new SourceError(`${gateway.url} sends a block in too many parts`)
      onBytes?.(chunk.length)
    }

    const bytes = Buffer.concat(chunks)
    if (!isBlockOf(cid, bytes)) throw this.#ban(gateway)
    return bytes
  }

  /**
   * Yields each block of a DAG once, from one CAR response. A block comes after a block that links to it.
   *
   * @throws {SourceError} as `find` does, and when the CAR file is malformed, has a wrong block, or lacks a block.
   */
  async *dag(gateway: GatewayAddress, root: CID, signal: AbortSignal): AsyncGenerator<Block> {
    using response = await this.#send(gateway, root, { ...CAR, signal })
    try {
      yield* linkedBlocks(root, (await readCar(checkStatus(gateway, response).body)).blocks)
    } catch (cause) {
      if (cause instanceof WrongBlockError) throw this.#ban(gateway)
      if (cause instanceof SourceError || signal.aborted) throw cause
      throw new SourceError(`${gateway.url} has sent a CAR file that cannot be used: ${messageOf(cause)}`, { cause })
    }
  }

  /** Follows only the redirect of a subdomain gateway to `CID.ipfs.HOST`. */
  async #send(gateway: GatewayAddress, cid: CID, { query, accept, ...question }: Question): Promise<SourceResponse> {
    const { host, allowsPrivate } = gateway
    this.checkPause(gateway)

    const url = new URL(`/ipfs/${cid.toString()}?${query}`, gateway.url)
    const options = { ...question, headers: { accept }, allowsPrivate, idleMs: IDLE_MS }
    let response = await request(url, { ...options, host })

    const next = URL.parse(response.headers.location ?? '')
    if (next?.protocol === url.protocol && /^\w+\.ipfs\.(.+)$/u.exec(next.host)?.[1] === url.host) {
      response[Symbol.dispose]()
      // Without TLS, one connection serves all subdomains. Many systems cannot resolve those of `localhost`.
      const keepsHost = url.protocol === 'http:' || host !== url.hostname
      response = await request(new URL(`/?${query}`, next.origin), { ...options, ...(keepsHost && { host }) })
    }

    if (response.status !== 429) return response

    response[Symbol.dispose]()
    throw this.#pause(gateway, 'gets too many requests (status 429)', retryAfterMs(response, DEFAULT_PAUSE_MS))
  }

  #ban(gateway: GatewayAddress): SourceError {
    this.#onBan?.(gateway.url)
    return this.#pause(gateway, 'has sent a wrong block', BAN_MS)
  }

  #pause({ url }: GatewayAddress, reason: string, pauseMs: number): SourceError {
    const error = new SourceError(`${url} ${reason}, so it is not asked for ${Math.ceil(pauseMs / 1000)} s`)
    if (pauseMs > Math.max(0, this.#pauses.getRemainingTTL(url))) this.#pauses.set(url, error, { ttl: pauseMs })
    return error
  }
}

function checkStatus({ url }: GatewayAddress, response: SourceResponse): SourceResponse {
  if (response.status === 200) return response

  const target = URL.parse(response.headers.location ?? '')?.origin.slice(0, 300)
  const advice = target === undefined ? '' : `, and redirects to ${target}; name that gateway instead`
  throw new SourceError(`${url} responds with the status ${response.status}${advice}`)
}
