/**
 * Keeps connections to the given nodes, and never stops dialling them. (The keep-alive of libp2p stops after five
 * attempts.)
 *
 * At its limit, libp2p refuses all new connections. So `Peering` acts before that: it evicts the oldest connection of a
 * foreign node.
 *
 * A node that has only a loopback address is behind a tunnel of the peer. Connections to its other addresses would
 * bypass the peer, so they are closed.
 */
import type { Connection, Libp2p, PeerId } from '@libp2p/interface'
import { isLoopback } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Logger } from '@pinset/interface'
import { type Endpoint, multiaddrToEndpoint, textToMultiaddr, textToPeerId } from '@pinset/libp2p'
import { backoffMs } from '@pinset/model'

import { NodeError } from '../errors.ts'

interface Target {
  readonly id: PeerId
  addresses: Multiaddr[]
  /** The node has a new address, so an open connection may be dead. */
  hasMoved: boolean
  failures: number
  timer: ReturnType<typeof setTimeout> | undefined
}

const REDIAL_BACKOFF = { firstMs: 500, maxMs: 30_000 }
const DIAL_TIMEOUT_MS = 10_000
const MAX_TARGETS = 1024
/** Lower than the limit of libp2p. */
const MAX_CONNECTIONS = 900

export class Peering {
  readonly #libp2p: Libp2p
  readonly #logger: Logger
  readonly #targets = new Map<string, Target>()
  readonly #stopped = new AbortController()
  readonly #maxConnections: number

  constructor(
    components: { readonly libp2p: Libp2p; readonly logger: Logger },
    { maxConnections = MAX_CONNECTIONS }: { readonly maxConnections?: number } = {},
  ) {
    this.#libp2p = components.libp2p
    this.#logger = components.logger
    this.#maxConnections = maxConnections
    this.#libp2p.addEventListener('peer:disconnect', this.#onDisconnect)
    this.#libp2p.addEventListener('connection:open', this.#onOpen)
  }

  /**
   * Keeps a connection to this node, and replaces its addresses. A new address is dialled even if the node is
   * connected.
   *
   * @throws {NodeError} when there are too many such nodes.
   */
  add(id: PeerId, addresses: Multiaddr[]): void {
    const name = id.toString()
    const known = this.#targets.get(name)
    if (known === undefined && this.#targets.size >= MAX_TARGETS) {
      throw new NodeError(`there are ${MAX_TARGETS} peers already; remove one first`)
    }

    const target = known ?? { id, addresses, hasMoved: false, failures: 0, timer: undefined }
    target.hasMoved ||= addresses.some((address) => !target.addresses.some((old) => old.equals(address)))
    target.addresses = addresses
    this.#targets.set(name, target)

    for (const connection of this.#libp2p.getConnections(id)) this.#closeIfBypass(connection)
    this.#schedule(target, 0)
  }

  remove(name: string): void {
    clearTimeout(this.#targets.get(name)?.timer)
    this.#targets.delete(name)
  }

  has(name: string): boolean {
    return this.#targets.has(name)
  }

  /** The first address of a node that is plain TCP. */
  tcpEndpoint(name: string): Endpoint | undefined {
    const addresses = this.#targets.get(name)?.addresses ?? []
    return addresses.map((address) => multiaddrToEndpoint(address)).find((endpoint) => endpoint?.kind === 'tcp')
  }

  stop(): void {
    this.#stopped.abort(new Error('the IPFS node is stopping'))
    this.#libp2p.removeEventListener('peer:disconnect', this.#onDisconnect)
    this.#libp2p.removeEventListener('connection:open', this.#onOpen)
    for (const { timer } of this.#targets.values()) clearTimeout(timer)
    this.#targets.clear()
  }

  readonly #onDisconnect = (event: CustomEvent<PeerId>): void => {
    const target = this.#targets.get(event.detail.toString())
    if (target !== undefined) this.#schedule(target, REDIAL_BACKOFF.firstMs)
  }

  readonly #onOpen = (event: CustomEvent<Connection>): void => {
    this.#closeIfBypass(event.detail)
    this.#evictIfFull()
  }

  #closeIfBypass(connection: Connection): void {
    const [tunnel, ...others] = this.#targets.get(connection.remotePeer.toString())?.addresses ?? []
    if (tunnel === undefined || others.length > 0 || !isLoopback(tunnel)) return
    if (connection.direction === 'outbound' && !connection.remoteAddr.equals(tunnel)) {
      connection.abort(new Error('members are reached through their tunnels'))
    }
  }

  #evictIfFull(): void {
    const connections = this.#libp2p.getConnections()
    if (connections.length <= this.#maxConnections) return

    const [oldest] = connections
      .filter(({ direction, remotePeer }) => direction === 'inbound' && !this.#targets.has(remotePeer.toString()))
      .sort((a, b) => a.timeline.open - b.timeline.open)
    oldest?.abort(new Error('there are too many connections'))
  }

  #schedule(target: Target, delayMs: number): void {
    if (this.#stopped.signal.aborted) return
    clearTimeout(target.timer)
    target.timer = setTimeout(() => void this.#dial(target), delayMs)
  }

  async #dial(target: Target): Promise<void> {
    const force = target.hasMoved
    target.hasMoved = false
    if (!force && this.#libp2p.getConnections(target.id).some(({ status }) => status === 'open')) return

    try {
      const signal = AbortSignal.any([this.#stopped.signal, AbortSignal.timeout(DIAL_TIMEOUT_MS)])
      await this.#libp2p.dial(target.addresses, { force, signal })
      target.failures = 0
    } catch (err) {
      target.hasMoved ||= force
      target.failures += 1
      const delayMs = backoffMs(target.failures, REDIAL_BACKOFF)
      const ipfsPeer = target.id.toString()
      this.#logger.debug('An IPFS node cannot be reached; trying again later.', { ipfsPeer, delayMs, err })
      if (this.#targets.get(ipfsPeer) === target) this.#schedule(target, delayMs * (0.75 + Math.random() * 0.25))
    }
  }
}

/**
 * Splits an address that ends with the id of the peer.
 *
 * @throws {NodeError} when the text is not a multiaddr, or has no id at its end.
 */
export function parsePeerAddress(text: string): { readonly id: PeerId; readonly address: Multiaddr } {
  let address: Multiaddr
  try {
    address = textToMultiaddr(text)
  } catch (cause) {
    throw new NodeError(`failed to parse multiaddr "${text}": ${(cause as Error).message}`, { cause })
  }

  const last = address.getComponents().at(-1)
  if (last?.name !== 'p2p' || last.value === undefined) throw new NodeError('invalid p2p multiaddr')
  return { id: textToPeerId(last.value), address }
}
