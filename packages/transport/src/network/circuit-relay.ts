/**
 * Circuit relay v2 between members. Every member is a relay for the members that it has a direct connection to.
 *
 * The library is made for public relays, so it gets its own view of the node here:
 *
 * - Nobody asks for a reservation. A direct connection counts as one, so no reservation expires or is lost when a relay
 *   restarts.
 * - Circuits use the connection that `ConnectionManager` has chosen. The library would take the oldest, which may be
 *   dead, or dial by itself.
 * - Only members may open its streams, and only on direct connections.
 *
 * @see https://github.com/libp2p/specs/blob/master/relay/circuit-v2.md
 */
import {
  circuitRelayServer,
  type CircuitRelayServerComponents,
  circuitRelayTransport,
  type CircuitRelayTransportComponents,
  RELAY_V2_HOP_CODEC,
  RELAY_V2_STOP_CODEC,
  type RelayReservation,
} from '@libp2p/circuit-relay-v2'
import { type Connection, type PeerId as Libp2pPeerId, start, stop } from '@libp2p/interface'
import type { PeerId } from '@pinset/interface'
import { textToMultiaddr } from '@pinset/libp2p'
import { setMaxListeners } from 'node:events'

export type RelayComponents = CircuitRelayServerComponents & CircuitRelayTransportComponents

export interface RelayPeers {
  isMember(peer: PeerId): boolean
  /** The direct connection in use. */
  directConnection(peer: PeerId): Connection | undefined
}

/** Circuits on one connection: two to each of 64 members, in each direction. */
const MAX_CIRCUITS = 128
const HOP_TIMEOUT_MS = 10_000

export class CircuitRelay {
  readonly #components: RelayComponents
  readonly #server
  readonly #client

  constructor(components: RelayComponents, peers: RelayPeers) {
    this.#components = components
    const view = viewOf(components, peers)

    this.#server = circuitRelayServer({
      hopTimeout: HOP_TIMEOUT_MS,
      maxInboundHopStreams: MAX_CIRCUITS,
      maxOutboundHopStreams: MAX_CIRCUITS,
      maxOutboundStopStreams: MAX_CIRCUITS,
    })(view)
    this.#client = circuitRelayTransport({
      maxInboundStopStreams: MAX_CIRCUITS,
      maxOutboundStopStreams: MAX_CIRCUITS,
    })(view)

    const { reservations } = this.#server
    const signal = new AbortController().signal as RelayReservation['signal']
    setMaxListeners(0, signal)
    components.events.addEventListener('connection:open', ({ detail }) => {
      // Without a `limit`, circuits last as long as their connections.
      reservations.set(detail.remotePeer, { addr: detail.remoteAddr, expiry: new Date(8.64e15), signal })
    })
    components.events.addEventListener('peer:disconnect', ({ detail }) => reservations.delete(detail))
  }

  async start(): Promise<void> {
    await start(this.#server, this.#client)
  }

  async stop(): Promise<void> {
    await stop(this.#server, this.#client)
  }

  async dial(peer: PeerId, relay: PeerId, signal: AbortSignal): Promise<Connection> {
    const address = textToMultiaddr(`/p2p/${relay}/p2p-circuit/p2p/${peer}`)
    return await this.#client.dial(address, { signal, upgrader: this.#components.upgrader })
  }
}

/** The relay of a connection. Null if the connection is direct. */
export function relayOf(connection: Connection): PeerId | null {
  const [, relay = null] = /\/p2p\/([^/]+)\/p2p-circuit/.exec(connection.remoteAddr.toString()) ?? []
  return relay as PeerId | null
}

/** Aborts the circuits that use this connection. */
export function endCircuits(connection: Connection): void {
  for (const stream of connection.streams.filter(isCircuit)) stream.abort(new Error('the peer is not a member'))
}

function isCircuit({ protocol }: { readonly protocol: string }): boolean {
  return protocol === RELAY_V2_HOP_CODEC || protocol === RELAY_V2_STOP_CODEC
}

/** The components of the node, with replacements for those through which the library would reach strangers. */
function viewOf(components: RelayComponents, peers: RelayPeers): RelayComponents {
  const { registrar } = components
  const isMember = (peer: Libp2pPeerId): boolean => peers.isMember(peer.toString() as PeerId)

  const handle: typeof registrar.handle = (protocol, handler, options) =>
    registrar.handle(
      protocol,
      async (stream, connection) => {
        if (isMember(connection.remotePeer) && relayOf(connection) === null) await handler(stream, connection)
        else stream.abort(new Error('members relay only for members'))
      },
      options,
    )

  const own = {
    metrics: undefined,
    registrar: {
      handle,
      unhandle: (protocol: string) => registrar.unhandle(protocol),
      // The library would search for public relays.
      register: () => Promise.resolve(''),
      unregister: () => {},
    },
    connectionGater: {
      denyInboundRelayReservation: () => true,
      denyOutboundRelayedConnection: (_source: Libp2pPeerId, target: Libp2pPeerId) => !isMember(target),
      denyInboundRelayedConnection: (_relay: Libp2pPeerId, source: Libp2pPeerId) => !isMember(source),
    },
    connectionManager: {
      getConnections: (peer: Libp2pPeerId) => {
        const connection = peers.directConnection(peer.toString() as PeerId)
        return connection === undefined ? [] : [connection]
      },
      openConnection: () => Promise.reject(new Error('there is no direct connection to the relay')),
    },
    // The library would ask for a reservation when a circuit arrives.
    transportManager: { listen: () => Promise.resolve() },
  }

  return new Proxy(components, { get: (_target, key): unknown => Reflect.get(key in own ? own : components, key) })
}
