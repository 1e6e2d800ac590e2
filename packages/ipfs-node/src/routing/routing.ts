/**
 * Finds nodes that have a block, with HTTP servers or the DHT, and connects to them.
 *
 * - Each server has its own limit of searches, so a server that hangs does not delay the others.
 * - A search ends when the block has arrived, after `TIMEOUT_MS`, with `ENOUGH` connections, or after `MAX_PROVIDERS` nodes.
 * - At most `MAX_CONNECTED` connections from searches stay open. The oldest is closed first.
 */
import type { Libp2p } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Logger } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import pLimit, { type LimitFunction } from 'p-limit'

import { toError } from '../errors.ts'
import { findProviders } from './routing-server.ts'
import type { Provider } from './routing-server.ts'

const MAX_SEARCHES = 8
const MAX_DIALS = 8
const ENOUGH = 3
const MAX_PROVIDERS = 1000
const MAX_CONNECTED = 64
/** Some servers ask the DHT themselves, which takes up to 30 seconds. */
const TIMEOUT_MS = 30_000
const DIAL_MS = 10_000
const MAX_ADDRESSES = 16
/** This node supports only TCP, without WebSockets and relays. */
const DIALABLE = /^\/(?:ip4|ip6|dns|dns4|dns6)\/[^/]+\/tcp\/\d+(?:\/p2p\/[^/]+)?$|^\/dnsaddr\//

/** A routing server or the DHT. */
interface Source {
  readonly name: string
  readonly limit: LimitFunction
  readonly ask: (cid: CID, signal: AbortSignal) => AsyncIterable<Provider>
  isFailing: boolean
}

/** The result of a search. */
interface Outcome {
  known: number
  /** Number of nodes without an address that this node can use. */
  unusable: number
  connected: number
  problem: string
}

export class Routing {
  readonly #libp2p: Libp2p
  readonly #logger: Logger
  readonly #sources: readonly Source[]
  readonly #stopped = new AbortController()
  readonly #connected = new Set<string>()

  /**
   * @param init.servers - URLs such as `https://routing.example.org`.
   * @param init.usesDht - also search with the DHT of libp2p.
   */
  constructor(
    components: { readonly libp2p: Libp2p; readonly logger: Logger },
    init: { readonly servers: readonly string[]; readonly usesDht: boolean },
  ) {
    this.#libp2p = components.libp2p
    this.#logger = components.logger
    const asks: [string, Source['ask']][] = init.servers.map((server) => [
      new URL(server).host,
      (cid, signal) => findProviders(server, cid, signal),
    ])
    if (init.usesDht) asks.push(['the DHT', (cid, signal) => this.#askDht(cid, signal)])
    this.#sources = asks.map(([name, ask]) => ({ name, ask, limit: pLimit(MAX_SEARCHES), isFailing: false }))
  }

  /**
   * Resolves when the search has ended.
   *
   * @param wanted - aborted when nobody needs the block any more.
   * @returns the result as a sentence for people.
   */
  async search(cid: CID, wanted: AbortSignal): Promise<string> {
    const outcomes = await Promise.all(
      this.#sources.map((source) => source.limit(() => this.#searchIn(source, cid, wanted))),
    )
    if (outcomes.some(({ connected }) => connected > 0))
      return 'a node that should have it is connected, but has not sent it'
    return outcomes.map((outcome, index) => sentenceOf(this.#sources[index]?.name ?? '', outcome)).join('; ')
  }

  stop(): void {
    this.#stopped.abort(new Error('the IPFS node is stopping'))
  }

  async #searchIn(source: Source, cid: CID, wanted: AbortSignal): Promise<Outcome> {
    const outcome: Outcome = { known: 0, unusable: 0, connected: 0, problem: '' }
    const limit = AbortSignal.timeout(TIMEOUT_MS)
    const enough = new AbortController()
    const signal = AbortSignal.any([this.#stopped.signal, wanted, limit, enough.signal])
    const providers = source.ask(cid, signal)
    const dialSome = async (): Promise<void> => {
      for await (const { id, addresses } of providers) {
        if (id === this.#libp2p.peerId.toString()) continue
        outcome.known += 1
        const usable = addresses.filter((address) => DIALABLE.test(address)).slice(0, MAX_ADDRESSES)
        if (usable.length === 0) outcome.unusable += 1
        else if (await this.#dial(id, usable, signal)) outcome.connected += 1
        if (outcome.connected >= ENOUGH || outcome.known >= MAX_PROVIDERS) enough.abort()
      }
    }
    const results = await Promise.allSettled(Array.from({ length: MAX_DIALS }, dialSome))
    const failed = results.find((result) => result.status === 'rejected')
    if (failed !== undefined && !enough.signal.aborted) {
      const { message, cause } = toError(failed.reason)
      if (limit.aborted) outcome.problem = `no answer within ${TIMEOUT_MS / 1000} s`
      else outcome.problem = message === 'fetch failed' && cause instanceof Error ? cause.message : message
    }
    if (!wanted.aborted && !this.#stopped.signal.aborted) this.#noteHealth(source, outcome.problem)
    return outcome
  }

  /** Logs a problem once, not for each search. */
  #noteHealth(source: Source, problem: string): void {
    const isFailing = problem !== ''
    if (isFailing && !source.isFailing)
      this.#logger.warn(`${source.name} cannot be asked which nodes have some content`, { problem })
    source.isFailing = isFailing
  }

  async *#askDht(cid: CID, signal: AbortSignal): AsyncGenerator<Provider> {
    for await (const { id, multiaddrs } of this.#libp2p.contentRouting.findProviders(cid, { signal }))
      yield { id: id.toString(), addresses: multiaddrs.map(String) }
  }

  /** @returns true if there is a connection to the node. */
  async #dial(id: string, addresses: readonly string[], signal: AbortSignal): Promise<boolean> {
    try {
      const targets = addresses.flatMap((text) => parse(text.includes('/p2p/') ? text : `${text}/p2p/${id}`))
      const before = new Set(this.#libp2p.getConnections())
      const connection = await this.#libp2p.dial(targets, {
        signal: AbortSignal.any([signal, AbortSignal.timeout(DIAL_MS)]),
      })
      if (!before.has(connection)) this.#remember(connection.remotePeer.toString())
      return true
    } catch (err) {
      this.#logger.debug('A node that should have a block cannot be reached', { addresses, err })
      return false
    }
  }

  #remember(peer: string): void {
    this.#connected.delete(peer)
    this.#connected.add(peer)
    const [oldest = ''] = this.#connected
    if (this.#connected.size <= MAX_CONNECTED) return
    this.#connected.delete(oldest)
    for (const connection of this.#libp2p.getConnections())
      if (connection.remotePeer.toString() === oldest) void connection.close().catch(() => {})
  }
}

/** Empty if the text is not an address. */
function parse(text: string): Multiaddr[] {
  try {
    return [multiaddr(text)]
  } catch {
    return []
  }
}

function sentenceOf(source: string, { known, unusable, problem }: Outcome): string {
  if (known === 0)
    return problem === '' ? `${source} knows no node that has it` : `${source} cannot be asked who has it: ${problem}`
  const nodes = `${source} knows ${known} ${known === 1 ? 'node that has' : 'nodes that have'} it, but none can be reached`
  return unusable === 0 ? nodes : `${nodes}: ${unusable} of them not by TCP, so a Kubo may reach more`
}
