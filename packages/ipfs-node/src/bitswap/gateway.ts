/**
 * A trustless HTTPS gateway as a source of blocks: https://specs.ipfs.tech/http-gateways/trustless-gateway/.
 *
 * The gateway is not trusted. Every block is hashed, sizes and times are limited, and redirects are not followed.
 */
import { CidSet, isBlockOf, MAX_BLOCK_BYTES, multihashKey, readCar, storedLinks } from '@pinset/dag'
import { type Endpoint, endpointToRequestOptions } from '@pinset/libp2p'
import type { CID } from 'multiformats/cid'
import { addAbortListener } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { Agent, request } from 'node:https'
import pLimit from 'p-limit'

import type { BlockStore } from '../blockstore/block-store.ts'
import type { PullOptions } from '../dag-transfer/dag-transfer.ts'
import { blockKey } from './keys.ts'
import { WANT_BLOCK } from './remote-peer.ts'
import type { BlockSource } from './wants.ts'

const MAX_REQUESTS = 8
const IDLE_TIMEOUT_MS = 15_000
/** Long enough for `MAX_REQUESTS` large blocks on a slow line. */
const BLOCK_TIMEOUT_MS = 300_000
/** Parts of one block. Each part needs memory, however small it is. */
const MAX_CHUNKS = 1 << 14
/** Fewer bytes than this count as silence. So `Wants` moves the requests of a very slow gateway to another source. */
const PROGRESS_BYTES = 64 << 10
/** A CAR response must bring `MIN_CAR_BYTES` of new blocks in each `CAR_INTERVAL_MS`. Otherwise single blocks from all sources are as fast. */
const MIN_CAR_BYTES = 1 << 20
const CAR_INTERVAL_MS = 5_000
/** A CAR response ends when the stored blocks in it exceed the new blocks by this much, as for a new version of a large folder. */
const MAX_WASTED_BYTES = 4 << 20
const ACCEPT = { raw: 'application/vnd.ipld.raw', car: 'application/vnd.ipld.car; version=1; order=dfs; dups=n' }
/** The empty block, which every gateway has. */
const PROBE = 'bafkqaaa'

export interface GatewayEvents {
  /** The bytes match the CID. */
  readonly onBlock: (cid: CID, bytes: Uint8Array) => void
  /** The gateway has sent a block, alone or in a CAR file. */
  readonly onUse: () => void
  readonly onPresence: (cid: CID, has: boolean) => void
  /** The gateway has sent bytes that do not match their CID. */
  readonly onWrongBlock: (cid: CID) => void
}

export class Gateway implements BlockSource {
  pending = 0
  heardAtMs = performance.now()
  lastBlock = { atMs: 0, askedAtMs: 0 }
  /** Each request has its own time limit. */
  readonly unansweredMs = 0
  readonly #endpoint: Endpoint
  readonly #events: GatewayEvents
  readonly #agent = new Agent({ keepAlive: true, timeout: IDLE_TIMEOUT_MS })
  readonly #limit = pLimit(MAX_REQUESTS)
  readonly #requests = new Map<string, AbortController>()
  readonly #closed = new AbortController()
  #bytesSinceHeard = 0

  constructor(endpoint: Endpoint, events: GatewayEvents) {
    this.#endpoint = endpoint
    this.#events = events
  }

  /** @throws {Error} if there is no HTTPS server with a valid certificate. */
  async probe(signal: AbortSignal): Promise<void> {
    ;(await this.#send('HEAD', PROBE, 'raw', signal)).resume()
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
      const result = await (kind === WANT_BLOCK ? this.#get(cid, signal) : this.#has(cid, signal)).catch(() => false)
      clearTimeout(timer)
      if (this.#requests.get(key) !== controller) return
      this.#requests.delete(key)
      if (typeof result === 'boolean') this.#events.onPresence(cid, result)
      else if (!isBlockOf(cid, result)) this.#events.onWrongBlock(cid)
      else {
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
   * Stores the blocks of a DAG from one CAR response. Accepts only blocks that an earlier block links to. May end before the DAG is complete.
   *
   * @throws {Error} if the response is too slow, broken or malformed, or a block cannot be stored.
   */
  async pull(root: CID, store: Pick<BlockStore, 'size'>, { transfer, signal, onBlock }: PullOptions): Promise<void> {
    const ended = new AbortController()
    let recentBytes = 0
    let wastedBytes = 0
    const timer = setInterval(() => {
      if (recentBytes < MIN_CAR_BYTES) ended.abort(new Error('the gateway is too slow'))
      recentBytes = 0
    }, CAR_INTERVAL_MS)
    try {
      const signals = AbortSignal.any([signal, ended.signal, this.#closed.signal])
      const response = await this.#send('GET', root.toString(), 'car', signals)
      if (response.statusCode !== 200) return
      const linked = new CidSet()
      const expected = new Map([[multihashKey(root.multihash), root]])
      for await (const block of (await readCar(response)).blocks) {
        const { bytes } = block
        const key = multihashKey(block.cid.multihash)
        const cid = expected.get(key)
        if (cid !== undefined && !isBlockOf(cid, bytes)) return this.#events.onWrongBlock(cid)
        const isNew = cid !== undefined && store.size(cid) === undefined
        wastedBytes += isNew ? -bytes.byteLength : bytes.byteLength
        if (wastedBytes > MAX_WASTED_BYTES) return
        if (cid === undefined) continue
        expected.delete(key)
        for (const link of storedLinks(cid, bytes))
          if (linked.add(link)) expected.set(multihashKey(link.multihash), link)
        if (isNew) {
          await transfer.put(cid, bytes)
          onBlock(bytes.byteLength)
          recentBytes += bytes.byteLength
          this.#events.onUse()
        }
        if (expected.size === 0) return
      }
    } finally {
      clearInterval(timer)
      ended.abort()
    }
  }

  close(): void {
    this.#closed.abort()
    for (const controller of this.#requests.values()) controller.abort()
    this.#requests.clear()
    this.#agent.destroy()
  }

  async #has(cid: CID, signal: AbortSignal): Promise<boolean> {
    const { statusCode } = (await this.#send('HEAD', cid.toString(), 'raw', signal)).resume()
    // Some gateways do not support HEAD.
    return statusCode === 200 || statusCode === 405 || statusCode === 501
  }

  /** @returns false if the gateway does not send the block. */
  async #get(cid: CID, signal: AbortSignal): Promise<Uint8Array | false> {
    const response = await this.#send('GET', cid.toString(), 'raw', signal)
    if (response.statusCode !== 200) {
      response.destroy()
      return false
    }
    const chunks: Buffer[] = []
    let bytes = 0
    for await (const chunk of response as AsyncIterable<Buffer>) {
      bytes += chunk.byteLength
      if (bytes > MAX_BLOCK_BYTES || chunks.length > MAX_CHUNKS) return false
      chunks.push(chunk)
      this.#bytesSinceHeard += chunk.byteLength
      if (this.#bytesSinceHeard < PROGRESS_BYTES) continue
      this.#bytesSinceHeard = 0
      this.heardAtMs = performance.now()
    }
    return Buffer.concat(chunks)
  }

  #send(method: string, cid: string, format: keyof typeof ACCEPT, signal: AbortSignal): Promise<IncomingMessage> {
    const { headers, ...target } = endpointToRequestOptions(this.#endpoint)
    return new Promise((resolve, reject) => {
      const sent = request({
        ...target,
        method,
        path: `/ipfs/${cid}?format=${format}${format === 'car' ? '&dag-scope=all' : ''}`,
        headers: { ...headers, accept: ACCEPT[format], 'user-agent': 'pinset-ipfs-node' },
        agent: this.#agent,
      })
      // Do not use the option `signal`, and give `destroy` no error: this error could end the process.
      const listener = addAbortListener(signal, () => sent.destroy())
      sent.on('close', () => listener[Symbol.dispose]())
      sent.on('response', resolve).on('error', reject)
      sent.on('close', () => reject(new Error('the gateway has not responded')))
      sent.on('timeout', () => sent.destroy())
      sent.end()
    })
  }
}
