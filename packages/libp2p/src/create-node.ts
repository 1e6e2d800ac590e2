import type {
  ConnectionGater,
  Libp2p,
  MultiaddrConnection,
  PeerId,
  PrivateKey,
  ServiceMap,
  Upgrader,
} from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import type { Multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2pOptions, type ServiceFactoryMap } from 'libp2p'

import { limitUnsentBytes } from './connection-limits.ts'
import { createEncrypter, createMuxer, type MuxerInit } from './encrypter-and-muxer.ts'
import { multiaddrToEndpoint } from './endpoint.ts'
import { PatchMismatchError } from './patches/mismatch.ts'
import { checkReadLimits, limitNegotiation } from './patches/read-limits.ts'
import { type SharedProtocol, shareListeners } from './patches/shared-listener.ts'
import { PendingConnections } from './pending-connections.ts'

export type TransportFactory = NonNullable<Libp2pOptions['transports']>[number]
export type Components = Parameters<TransportFactory>[0]

export interface NodeInit<Services extends ServiceMap = ServiceMap>
  extends MuxerInit, Pick<Libp2pOptions, 'connectionManager' | 'nodeInfo' | 'peerStore'> {
  /** @default a new key */
  readonly privateKey?: PrivateKey
  /** Multiaddrs such as `/ip4/0.0.0.0/tcp/4001`. */
  readonly listen: readonly string[]
  /**
   * Only nodes that know one of these secrets can connect.
   *
   * @default every node can connect
   */
  readonly secrets?: readonly Uint8Array[]
  /**
   * Limit of inbound connections that are not encrypted yet.
   *
   * @default 1000
   */
  readonly maxPendingConnections?: number
  /**
   * A connection is aborted after this time without data from the other node. Yamux pings every 45 s.
   *
   * @default no limit
   */
  readonly idleTimeoutMs?: number
  /**
   * Another protocol on the same TCP ports.
   *
   * @default none
   */
  readonly sharedProtocol?: SharedProtocol
  /**
   * Further transports, which only dial. If they encrypt by themselves, they ignore `secrets`.
   *
   * @default none
   */
  readonly outboundTransports?: readonly TransportFactory[]
  readonly services?: ServiceFactoryMap<Services>
  /** Called when an inbound connection has ended before it was encrypted. */
  readonly onHandshakeFailed?: (remote: { readonly host: string; readonly address: string }) => void
  /** Called whenever bytes arrive from a connected node, even if they are only a part of a message. */
  readonly onData?: (peer: PeerId) => void
  /** Called when a dial has made its TCP connection, before the handshake. */
  readonly onDialed?: (address: Multiaddr) => void
}

interface Network {
  /** The addresses of all network interfaces on which the node listens, without a peer id. */
  addresses(): readonly Multiaddr[]
  /**
   * Replaces the secrets for new connections.
   *
   * @returns false if they are the same as before.
   */
  setSecrets(secrets: readonly Uint8Array[]): boolean
}

export type Node = Libp2p<{ network: Network }>

const MAX_PENDING_CONNECTIONS = 1000

/**
 * Creates a libp2p node with TCP, noise and yamux. The caller starts and stops it.
 *
 * @throws {PatchMismatchError} when a guard does not work with the installed version of libp2p.
 */
export async function createNode<Services extends ServiceMap>(init: NodeInit<Services>): Promise<Node> {
  checkReadLimits()

  const { privateKey, nodeInfo, peerStore, sharedProtocol, secrets = [undefined], outboundTransports = [] } = init
  const pending = new PendingConnections({
    max: init.maxPendingConnections ?? MAX_PENDING_CONNECTIONS,
    onBroken: (remote) => init.onHandshakeFailed?.(remote),
  })
  const ownAddresses = (): readonly Multiaddr[] => node.services.network.addresses()

  const node: Node = await createLibp2p({
    start: false,
    ...(privateKey && { privateKey }),
    ...(nodeInfo && { nodeInfo }),
    ...(peerStore && { peerStore }),
    addresses: {
      listen: [...init.listen],
      // By itself, libp2p hides public addresses until other nodes have confirmed them.
      announceFilter: () => ownAddresses().map((address) => address.encapsulate(`/p2p/${node.peerId.toString()}`)),
    },
    transports: [
      (components) => (sharedProtocol ? shareListeners(tcp()(components), sharedProtocol, pending) : tcp()(components)),
      ...outboundTransports,
    ],
    connectionEncrypters: secrets.map((secret) => (components) => createEncrypter(components, secret)),
    streamMuxers: [() => createMuxer(init)],
    connectionGater: createGater(init, pending, ownAddresses),
    // At its own limit, libp2p would refuse everybody. `PendingConnections` closes an old connection instead.
    connectionManager: { ...init.connectionManager, maxIncomingPendingConnections: Number.POSITIVE_INFINITY },
    // The monitor closes healthy connections whose pings wait behind other data.
    connectionMonitor: { enabled: false },
    services: {
      ...init.services,
      network: (components: Components) => {
        watchDials(components.upgrader, init.onDialed)
        return createNetwork(components)
      },
    },
  })

  node.addEventListener('connection:open', ({ detail }) => pending.succeeded(detail.remoteAddr.toString()))
  return node
}

/** Sees each outbound connection before its handshake. The gater would miss addresses without a peer id. */
function watchDials(upgrader: Upgrader, onDialed: NodeInit['onDialed']): void {
  const upgrade = upgrader.upgradeOutbound.bind(upgrader)
  upgrader.upgradeOutbound = (connection, options) => {
    limitNegotiation(connection)
    onDialed?.(connection.remoteAddr)
    return upgrade(connection, options)
  }
}

/** The gater sees the connections below the encryption. So it mostly adds limits and listeners to them. */
function createGater(
  { idleTimeoutMs, onData }: Omit<NodeInit, 'services'>,
  pending: PendingConnections,
  ownAddresses: () => readonly Multiaddr[],
): ConnectionGater {
  const watch = (peer: PeerId, connection: MultiaddrConnection): false => {
    limitUnsentBytes(connection)

    // QUIC has its own idle timeout, and its pings are not visible here.
    const isQuic = multiaddrToEndpoint(connection.remoteAddr)?.kind === 'quic'
    if (idleTimeoutMs !== undefined && !isQuic) abortWhenIdle(connection, idleTimeoutMs)

    if (onData !== undefined) connection.addEventListener('message', () => onData(peer))
    return false
  }

  return {
    // Many machines have the same addresses in their container networks.
    denyDialMultiaddr: (address) => ownAddresses().some((own) => own.toString() === withoutPeerId(address)),
    denyInboundConnection: (connection) => {
      limitNegotiation(connection)
      // A relay has a limit of its own, and several circuits can have the same address.
      if (!connection.remoteAddr.toString().includes('/p2p-circuit')) pending.add(connection)
      return false
    },
    denyInboundUpgradedConnection: watch,
    denyOutboundUpgradedConnection: watch,
  }
}

function createNetwork(components: Components): Network {
  // If this were a copy of the map that libp2p uses, an old secret would stay valid.
  const encrypters = components.upgrader.getConnectionEncrypters()
  if (encrypters !== components.upgrader.getConnectionEncrypters()) {
    throw new PatchMismatchError('libp2p', 'it cannot change the secret of a cluster')
  }

  return {
    addresses: () => components.transportManager.getAddrs(),
    setSecrets: (secrets) => {
      const next = secrets.map((secret) => createEncrypter(components, secret))
      if (next.map(({ protocol }) => protocol).join() === [...encrypters.keys()].join()) return false

      encrypters.clear()
      for (const encrypter of next) encrypters.set(encrypter.protocol, encrypter)
      return true
    },
  }
}

/** The idle timeout of TCP does not find a dead connection, because it also counts the bytes that this node sends. */
function abortWhenIdle(connection: MultiaddrConnection, timeoutMs: number): void {
  const timer = setTimeout(() => connection.abort(new Error('the other node sends nothing')), timeoutMs).unref()
  connection.addEventListener('message', () => timer.refresh())
  connection.addEventListener('close', () => clearTimeout(timer))
}

function withoutPeerId(address: Multiaddr): string {
  return address.toString().replace(/\/p2p\/[^/]+$/, '')
}

/** The addresses that a started node does not use. libp2p reports no error if only its IPv6 addresses have failed. */
export function findFailedIpv6(node: Pick<Node, 'getMultiaddrs'>, listen: readonly string[]): readonly string[] {
  const isIpv6 = (address: string): boolean => address.startsWith('/ip6/')
  return node.getMultiaddrs().map(String).some(isIpv6) ? [] : listen.filter(isIpv6)
}
