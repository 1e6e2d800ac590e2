/**
 * The network over libp2p: TCP, the secret of the cluster, noise and yamux.
 *
 * libp2p does not dial, close, limit or check connections by itself here. `ConnectionManager` and Raft do that.
 */
import type { Connection as RawConnection, PrivateKey } from '@libp2p/interface'
import { isLoopback } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Advise, Logger, MultiaddrText, PeerId, Signer } from '@pinset/interface'
import { createNode, findFailedIpv6, findRemoteIp, type Node, textToMultiaddr } from '@pinset/libp2p'

import { rankOwnAddresses } from '../addresses.ts'
import { peerIdOf } from '../keys.ts'
import type { TransportLimits } from '../limits.ts'
import { isLocal, parseMultiaddr, withoutPeerId } from '../multiaddrs.ts'
import { NoticeLog } from '../notice-log.ts'
import { createSigner } from '../signer.ts'
import { CircuitRelay, endCircuits, type RelayComponents, relayOf } from './circuit-relay.ts'
import { listenFailure, ownAddressError } from './dial-failure.ts'
import { Libp2pByteStream, openStream, STREAM_LIMITS } from './libp2p-stream.ts'
import { type Mdns, startDiscovery } from './local-discovery.ts'
import { PROTOCOLS } from './network.ts'
import type {
  ByteStream,
  DiscoveryInit,
  Connection,
  Network,
  NetworkHandler,
  PeerAddress,
  Protocol,
  SocketProtocol,
} from './network.ts'
import { dialInParallel, limitDial } from './parallel-dial.ts'

export interface Libp2pNetworkInit {
  readonly privateKey: PrivateKey
  readonly secrets: readonly Uint8Array[]
  readonly listen: readonly string[]
  readonly announce: readonly string[]
  readonly limits: TransportLimits
  /** Without it, this peer does not search the local network. */
  readonly mdns?: Mdns | undefined
  readonly advise?: Advise | undefined
  readonly socketProtocol?: SocketProtocol | undefined
}

/** `ConnectionManager` limits the connections. libp2p cannot tell members from non-members. */
const MAX_CONNECTIONS = Number.POSITIVE_INFINITY
const CLOSE_TIMEOUT_MS = 1_000
/** With a window of some MiB, a snapshot delays heartbeats by hundreds of milliseconds. */
const STREAM_WINDOW_BYTES = 256 * 1024

export async function createLibp2pNetwork(init: Libp2pNetworkInit, logger: Logger): Promise<Network> {
  const { socketProtocol } = init
  const notices = new NoticeLog(logger)

  // The relay needs the components of the node, and libp2p gives them only to a service.
  const created = Promise.withResolvers<RelayComponents>()
  const node = await createNode({
    privateKey: init.privateKey,
    listen: init.listen,
    secrets: init.secrets,
    streamWindowBytes: STREAM_WINDOW_BYTES,
    maxPendingConnections: init.limits.pendingConnections,
    ...(socketProtocol && {
      sharedProtocol: {
        prefix: socketProtocol.prefix,
        headerBytes: socketProtocol.headerBytes,
        timeoutMs: init.limits.handshakeMs,
        onConnection: async (socket, header) => network.handler?.onSocket(socket, header),
      },
    }),
    connectionManager: {
      maxConnections: MAX_CONNECTIONS,
      inboundConnectionThreshold: Number.POSITIVE_INFINITY,
      reconnectRetries: 0,
    },
    peerStore: { maxAddressAge: Number.POSITIVE_INFINITY, maxPeerAge: Number.POSITIVE_INFINITY },
    services: { components: (components: RelayComponents) => ({ isUsed: created.resolve(components) }) },
    onDialed: (address) => network.onDialed.get(address.toString())?.(),
    onHandshakeFailed: ({ host, address: remoteAddress }) =>
      notices.warn(
        'inbound',
        `broken ${host}`,
        'A connection was broken off before encryption: the other side has another secret, expected an earlier peer at this address, or waited too long for this busy peer',
        { remoteAddress },
      ),
  })

  const network: Libp2pNetwork = new Libp2pNetwork(node, await created.promise, init, logger)
  return network
}

class Libp2pNetwork implements Network {
  readonly localPeer: PeerId
  readonly signer: Signer
  /** By the address of a pending dial: what to call when the TCP connection is made. */
  readonly onDialed = new Map<string, () => void>()
  handler: NetworkHandler | null = null
  readonly #node: Node
  readonly #components: RelayComponents
  readonly #init: Libp2pNetworkInit
  readonly #logger: Logger
  readonly #connections = new WeakMap<RawConnection, Libp2pConnection>()
  readonly #relay: CircuitRelay
  #endDiscovery: (() => Promise<void>) | null = null
  #ownAddresses: readonly MultiaddrText[] = []

  constructor(node: Node, components: RelayComponents, init: Libp2pNetworkInit, logger: Logger) {
    this.localPeer = peerIdOf(init.privateKey)
    this.signer = createSigner(init.privateKey)
    this.#node = node
    this.#components = components
    this.#init = init
    this.#logger = logger

    this.#relay = new CircuitRelay(components, {
      isMember: (peer) => this.handler?.members?.isMember(peer) ?? false,
      directConnection: (peer) => {
        const connection = this.handler?.members?.connection(peer)
        return connection instanceof Libp2pConnection && connection.relay === null ? connection.raw : undefined
      },
    })
  }

  async start(handler: NetworkHandler): Promise<void> {
    this.handler = handler
    this.#node.addEventListener('connection:open', (event) => void this.#connectionOf(event.detail))
    this.#node.addEventListener('connection:close', (event) => this.#closed(event.detail))

    for (const protocol of Object.keys(PROTOCOLS) as Protocol[]) {
      await this.#node.handle(
        PROTOCOLS[protocol],
        (stream, raw) => handler.onStream(protocol, new Libp2pByteStream(stream), this.#connectionOf(raw)),
        STREAM_LIMITS,
      )
    }

    await this.#relay.start()
    try {
      await this.#node.start()
    } catch (err) {
      await this.#node.stop()
      throw listenFailure(err, this.#init.advise)
    }

    for (const address of findFailedIpv6(this.#node, this.#init.listen)) {
      this.#logger.warn('This peer cannot listen on IPv6; check this address and its port', { address })
    }
  }

  async stop(): Promise<void> {
    await this.#endDiscovery?.()
    await this.#relay.stop()
    await this.#node.stop()
  }

  async dial(peer: PeerId | null, addresses: readonly MultiaddrText[], signal: AbortSignal): Promise<Connection> {
    const raw = await dialInParallel(
      { peer, addresses: addresses.map(withoutPeerId), advise: this.#init.advise },
      (address, stop, onResponse) => this.#dialOne(peer, address, stop, onResponse),
      signal,
    )
    return this.#connectionOf(raw)
  }

  async dialRelayed(peer: PeerId, relay: PeerId, signal: AbortSignal): Promise<Connection> {
    return this.#connectionOf(await this.#relay.dial(peer, relay, signal))
  }

  discover(init: DiscoveryInit): (() => void) | null {
    const { mdns } = this.#init
    const addresses = (): readonly Multiaddr[] =>
      rankOwnAddresses(this.#node.getMultiaddrs().map(String)).map(textToMultiaddr)
    // So a peer that listens only on loopback sends nothing into the network.
    if (mdns === undefined || !addresses().some(isLocal)) return null

    const end = startDiscovery({ mdns, logger: this.#components.logger, addresses }, init)
    this.#endDiscovery = end
    return () => {
      this.#endDiscovery = null
      void end()
    }
  }

  setSecrets(secrets: readonly Uint8Array[]): boolean {
    return this.#node.services.network.setSecrets(secrets)
  }

  parseAddress(text: string): PeerAddress {
    const parsed = parseMultiaddr(text)
    return { peerId: parsed.peerId, address: parsed.text }
  }

  listenAddresses(): readonly MultiaddrText[] {
    const listening = this.#node.services.network.addresses()
    const reachable = listening.filter((address) => !isLoopback(address))
    // Without a network only loopback addresses are left. Keep the previous addresses, which the other peers know.
    if (reachable.length > 0 || this.#ownAddresses.length === 0) {
      this.#ownAddresses = rankOwnAddresses((reachable.length > 0 ? reachable : listening).map(String))
    }

    const addresses = this.#init.announce.length > 0 ? this.#init.announce : this.#ownAddresses
    return addresses.map((address) => `${address}/p2p/${this.localPeer}`)
  }

  async #dialOne(
    peer: PeerId | null,
    address: MultiaddrText,
    stop: AbortSignal,
    onResponse: () => void,
  ): Promise<RawConnection> {
    if (this.#node.services.network.addresses().some((own) => String(own) === address)) throw ownAddressError()

    const target = textToMultiaddr(peer === null ? address : `${address}/p2p/${peer}`)
    this.onDialed.set(String(target), onResponse)
    try {
      // The dial queue of libp2p dials the addresses of a peer one after another. But only it can resolve `/dnsaddr`.
      return await limitDial(stop, this.#init.limits.dialTimeoutMs, (signal) =>
        address.startsWith('/dnsaddr/')
          ? this.#node.dial(target, { signal, force: true })
          : this.#components.transportManager.dial(target, { signal }),
      )
    } finally {
      this.onDialed.delete(String(target))
    }
  }

  /** A dial, an event or a stream may show a raw connection first. The handler hears of it once. */
  #connectionOf(raw: RawConnection): Libp2pConnection {
    let connection = this.#connections.get(raw)
    if (connection === undefined) {
      connection = new Libp2pConnection(raw)
      this.#connections.set(raw, connection)
      this.handler?.onConnection(connection)
      // libp2p does not report the close of a connection that is closed already.
      if (raw.status !== 'open') queueMicrotask(() => this.#closed(raw))
    }
    return connection
  }

  #closed(raw: RawConnection): void {
    const connection = this.#connections.get(raw)
    if (connection === undefined || connection.closed) return
    connection.closed = true

    // libp2p would remember every non-member for ever. `ConnectionManager` has the addresses of members.
    this.#node.peerStore.delete(raw.remotePeer).catch(() => {})
    this.handler?.onConnectionClosed(connection)
  }
}

class Libp2pConnection implements Connection {
  readonly remotePeer: PeerId
  readonly openedBySelf: boolean
  readonly remoteAddress: MultiaddrText
  readonly remoteIp: string | undefined
  readonly relay: PeerId | null
  readonly raw: RawConnection
  closed = false

  constructor(raw: RawConnection) {
    this.raw = raw
    this.remotePeer = raw.remotePeer.toString() as PeerId
    this.openedBySelf = raw.direction === 'outbound'
    this.remoteAddress = raw.remoteAddr.toString()
    this.remoteIp = findRemoteIp(raw)
    this.relay = relayOf(raw)
  }

  async openStream(protocol: Protocol, signal: AbortSignal): Promise<ByteStream> {
    return await openStream(this.raw, PROTOCOLS[protocol], signal)
  }

  endCircuits(): void {
    endCircuits(this.raw)
  }

  close(): void {
    this.raw.close({ signal: AbortSignal.timeout(CLOSE_TIMEOUT_MS) }).catch((err: unknown) => {
      this.raw.abort(err as Error)
    })
  }
}
