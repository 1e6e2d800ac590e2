/** The connections of a Kubo to other IPFS nodes. */
import {
  type AbortOptions,
  type IpfsCopies,
  type IpfsSibling,
  MAX_NEIGHBOURS_LISTED,
  messageOf,
  type MultiaddrText,
} from '@pinset/interface'
import pLimit from 'p-limit'

import type { RpcCall, RpcClient } from './rpc-client.ts'

const CONNECT_MS = 15_000
const ASK_MS = 2_000
const PARALLEL_QUESTIONS = 32
/** The limit for the dials to origins that run at a time. */
const MAX_DIALS = 256

export class KuboSwarm {
  readonly #rpc: RpcClient
  readonly #idleTimeoutMs: number
  /** The running dials to origins, by address. Each resolves with its error, if it has one. */
  readonly #dials = new Map<MultiaddrText, Promise<string | undefined>>()
  #siblings = new Set<string>()

  constructor(rpc: RpcClient, responseTimeoutMs: number) {
    this.#rpc = rpc
    this.#idleTimeoutMs = responseTimeoutMs
  }

  async neighbours(options: AbortOptions = {}): Promise<readonly string[]> {
    const { Peers } = await this.#call<{ Peers: readonly { Peer: string }[] | null }>('swarm/peers', {}, options)
    return [...new Set((Peers ?? []).map(({ Peer }) => Peer))].slice(0, MAX_NEIGHBOURS_LISTED)
  }

  /** Does not wait for the connections. @returns a list that receives their errors later. */
  dialOrigins(origins: readonly MultiaddrText[]): readonly string[] {
    const errors: string[] = []
    for (const origin of origins) {
      if (!this.#dials.has(origin) && this.#dials.size < MAX_DIALS) {
        const dial = this.#connect([origin], {}).then(() => undefined, messageOf)
        this.#dials.set(
          origin,
          dial.finally(() => this.#dials.delete(origin)),
        )
      }
      void this.#dials.get(origin)?.then((error) => error !== undefined && errors.push(error))
    }
    return errors
  }

  /** Kubo cannot ask one node. So it fetches the first blocks, from whichever node has them. */
  async askOrigins(...[pins, { signal } = {}]: Parameters<IpfsCopies['askOrigins']>): Promise<readonly boolean[]> {
    const briefly = AbortSignal.any([AbortSignal.timeout(ASK_MS), ...(signal ? [signal] : [])])
    this.dialOrigins([...new Set(pins.flatMap(({ origins }) => origins))])
    const found = await pLimit(PARALLEL_QUESTIONS).map(
      pins,
      ({ cid, origins }) =>
        origins.length > 0 &&
        this.#call('block/stat', { arg: cid.toString() }, { signal: briefly }).then(
          () => true,
          () => false,
        ),
    )
    signal?.throwIfAborted()
    return found
  }

  /**
   * Compares with the list of the node, because the node forgets it when it restarts. While nothing changes, this costs two calls.
   *
   * A Kubo may be unable to use tunnels: it may run on another host, or filter loopback addresses. So the nodes' own addresses are a fallback.
   */
  async setSiblings(nodes: readonly IpfsSibling[], options: AbortOptions = {}): Promise<void> {
    const all = nodes.flatMap(({ id, tunnel, addresses }) => [`${tunnel}/p2p/${id}`, ...addresses])
    const siblings = Map.groupBy(new Set(all), (address) => address.split('/').at(-1) ?? '')
    const left = [...this.#siblings].filter((id) => !siblings.has(id))
    const [{ Peers }, neighbours] = await Promise.all([
      this.#call<{ Peers: readonly { ID: string; Addrs: string[] }[] | null }>('swarm/peering/ls', {}, options),
      this.neighbours(options),
    ])
    const listed = new Map(
      Peers?.map(({ ID, Addrs }) => [
        ID,
        Addrs.map((at) => `${at}/p2p/${ID}`)
          .toSorted()
          .join(),
      ]),
    )
    const changed = [...siblings].filter(([id, arg]) => listed.get(id) !== arg.toSorted().join())
    this.#siblings = new Set([...left, ...siblings.keys()])
    const results = await Promise.allSettled([
      ...changed.map(([, arg]) => this.#call('swarm/peering/add', { arg }, options)),
      ...left.map((arg) => this.#call('swarm/peering/rm', { arg }, options).then(() => this.#siblings.delete(arg))),
    ])
    // Connect now. The node itself would wait 5 seconds, and up to 10 minutes if the other node was away.
    for (const [id, arg] of siblings) if (!neighbours.includes(id)) this.#connect(arg, options).catch(() => {})
    const failed = results.find((result) => result.status === 'rejected')
    if (failed !== undefined) throw failed.reason
  }

  async #connect(arg: readonly MultiaddrText[], { signal }: AbortOptions): Promise<void> {
    await this.#rpc.value('swarm/connect', { query: { arg }, idleTimeoutMs: CONNECT_MS, signal })
  }

  async #call<Value>(command: string, query: Required<RpcCall>['query'], { signal }: AbortOptions): Promise<Value> {
    return await this.#rpc.value<Value>(command, { query, idleTimeoutMs: this.#idleTimeoutMs, signal })
  }
}
