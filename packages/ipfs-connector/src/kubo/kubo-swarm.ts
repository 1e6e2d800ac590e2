/** The connections of a Kubo to other IPFS nodes. */
import {
  type AbortOptions,
  type IpfsCopies,
  type IpfsSibling,
  MAX_NEIGHBOURS_LISTED,
  messageOf,
  type MultiaddrText,
} from '@pinset/interface'
import { type GatewayClient, parseGateway } from '@pinset/sources'
import pLimit from 'p-limit'

import { findGateways } from './kubo-gateways.ts'
import type { RpcClient } from './rpc-client.ts'

const CONNECT_MS = 15_000
const ASK_MS = 2_000
const PARALLEL_QUESTIONS = 32
/** The limit for the dials to origins that run at a time. */
const MAX_DIALS = 256

export class KuboSwarm {
  readonly #rpc: RpcClient
  readonly #gateways: GatewayClient
  /** The running dials to origins, by address. */
  readonly #dials = new Map<MultiaddrText, Promise<void>>()
  #siblings = new Set<string>()

  constructor(rpc: RpcClient, gateways: GatewayClient) {
    this.#rpc = rpc
    this.#gateways = gateways
  }

  async neighbours({ signal }: AbortOptions = {}): Promise<readonly string[]> {
    const { Peers } = await this.#rpc.value<{ Peers: readonly { Peer: string }[] | null }>('swarm/peers', { signal })
    return [...new Set((Peers ?? []).map(({ Peer }) => Peer))].slice(0, MAX_NEIGHBOURS_LISTED)
  }

  /**
   * Dials the origins that are not gateways. Does not wait for the connections.
   *
   * @param onFailure - called later, for each node that cannot be reached.
   */
  dialOrigins(origins: readonly MultiaddrText[], onFailure?: (reason: string) => void): void {
    for (const origin of origins.filter((each) => parseGateway(each) === undefined)) {
      if (!this.#dials.has(origin) && this.#dials.size < MAX_DIALS) {
        const dial = this.#connect([origin], {}).finally(() => this.#dials.delete(origin))
        this.#dials.set(origin, dial)
      }
      this.#dials.get(origin)?.catch((error: unknown) => onFailure?.(messageOf(error).replaceAll(/\s+/gu, ' ')))
    }
  }

  /** Kubo cannot ask one node. So it fetches the first blocks, from whichever node has them. */
  async askOrigins(...[pins, { signal } = {}]: Parameters<IpfsCopies['askOrigins']>): Promise<readonly boolean[]> {
    const briefly = AbortSignal.any([AbortSignal.timeout(ASK_MS), ...(signal ? [signal] : [])])
    this.dialOrigins([...new Set(pins.flatMap(({ origins }) => origins))])

    // An absent block keeps its slot until the time is over. So each call begins with other pins.
    const first = Math.floor(Math.random() * pins.length)
    const found = new Set<(typeof pins)[number]>()
    await pLimit(PARALLEL_QUESTIONS).map([...pins.slice(first), ...pins.slice(0, first)], async (pin) => {
      const call = { query: { arg: pin.cid.toString() }, signal: briefly }
      const questions = findGateways(pin).map((gateway) => this.#gateways.find(gateway, pin.cid, briefly))
      if (pin.origins.length > questions.length) questions.push(this.#rpc.value('block/stat', call))
      if ((await Promise.any(questions).catch(() => null)) !== null) found.add(pin)
    })

    signal?.throwIfAborted()
    return pins.map((pin) => found.has(pin))
  }

  /**
   * Compares with the list of the node, because the node forgets it when it restarts. While nothing changes, this costs
   * two calls.
   *
   * A Kubo may be unable to use tunnels: it may run on another host, or filter loopback addresses. So the nodes' own
   * addresses are a fallback.
   */
  async setSiblings(nodes: readonly IpfsSibling[], options: AbortOptions = {}): Promise<void> {
    const { signal } = options
    const all = nodes.flatMap(({ id, tunnel, addresses }) => [`${tunnel}/p2p/${id}`, ...addresses])
    const siblings = Map.groupBy(new Set(all), (address) => address.split('/').at(-1) ?? '')
    const left = [...this.#siblings].filter((id) => !siblings.has(id))

    const [{ Peers }, neighbours] = await Promise.all([
      this.#rpc.value<{ Peers: readonly { ID: string; Addrs: string[] }[] | null }>('swarm/peering/ls', { signal }),
      this.neighbours(options),
    ])
    const listed = new Map(Peers?.map(({ ID, Addrs }) => [ID, Addrs.map((at) => `${at}/p2p/${ID}`).toSorted()]))
    const changed = [...siblings].filter(([id, arg]) => listed.get(id)?.join() !== arg.toSorted().join())

    this.#siblings = new Set([...left, ...siblings.keys()])
    const results = await Promise.allSettled([
      ...changed.map(([, arg]) => this.#rpc.value('swarm/peering/add', { query: { arg }, signal })),
      ...left.map((arg) =>
        this.#rpc.value('swarm/peering/rm', { query: { arg }, signal }).then(() => this.#siblings.delete(arg)),
      ),
    ])

    // Connect now. The node itself would wait 5 seconds, and up to 10 minutes if the other node was away.
    for (const [id, arg] of siblings) {
      if (!neighbours.includes(id)) this.#connect(arg, options).catch(() => {})
    }

    const failed = results.find((result) => result.status === 'rejected')
    if (failed !== undefined) throw failed.reason
  }

  async #connect(arg: readonly MultiaddrText[], { signal }: AbortOptions): Promise<void> {
    await this.#rpc.value('swarm/connect', { query: { arg }, idleTimeoutMs: CONNECT_MS, signal })
  }
}
