/**
 * What the transport needs from a network: connections to authenticated peers, and streams on them.
 *
 * There are three implementations: a libp2p node of the transport, the libp2p node of a program, and a network in
 * memory for tests.
 */
import type { MultiaddrText, PeerId, Signer } from '@pinset/interface'
import type { Socket } from 'node:net'

/** The protocol ids on a libp2p node of the transport. On the node of a program, they also name the group. */
export const PROTOCOLS = { raft: '/pinset/raft/1', snapshot: '/pinset/snapshot/1', rpc: '/pinset/rpc/1' } as const

export type Protocol = keyof typeof PROTOCOLS

/** A protocol of the program. Its TCP connections begin with a prefix and a header, instead of a libp2p handshake. */
export interface SocketProtocol {
  /** Its name in `Transport.traffic`. */
  readonly name: string
  /** A libp2p connection must never begin with the first byte. */
  readonly prefix: Uint8Array
  readonly headerBytes: number
}

export interface ByteStreamHandler {
  onData(bytes: Uint8Array): void
  /** `send` may be called again. */
  onDrain(): void
  /** The other side has finished writing, and `onData` has received everything. */
  onEnd(): void
  /** The stream is closed in both directions. Called once. */
  onClose(reason: Error | null): void
}

/** A stream of bytes in both directions. Data that arrives before `attach` waits. */
export interface ByteStream {
  /** Call this once. */
  attach(handler: ByteStreamHandler): void
  /**
   * Sends bytes, which must not change afterwards.
   *
   * @returns false if the caller must wait for `onDrain`.
   * @throws if the stream is closed.
   */
  send(bytes: Uint8Array): boolean
  /** Stops calling `onData`. The other side can then send only until its window is full. */
  pause(): void
  resume(): void
  /** Finishes writing. Reading continues. */
  finish(): void
  /** Closes both directions immediately. May be called again. */
  abort(reason: Error): void
}

/** A connection to an authenticated peer. */
export interface Connection {
  readonly remotePeer: PeerId
  readonly openedBySelf: boolean
  readonly remoteAddress: MultiaddrText
  /** The IP address at the other end, if it is known. `remoteAddress` may have a DNS name instead. */
  readonly remoteIp?: string | undefined
  /** The member that relays this connection. Null if it is direct. */
  readonly relay: PeerId | null
  openStream(protocol: Protocol, signal: AbortSignal): Promise<ByteStream>
  /** Ends the relayed connections that pass through this connection. */
  endCircuits(): void
  /** Starts to close the connection. May be called again. */
  close(): void
}

/** How this peer is connected to another peer. */
export type Route =
  /** Others can dial `remoteAddress` only if `openedBySelf` is true. It ends with `/p2p/<peer id>`. */
  | ({ readonly kind: 'direct' } & Pick<Connection, 'openedBySelf' | 'remoteAddress' | 'remoteIp'>)
  /** Both peers have a direct connection to the member `relay`. */
  | { readonly kind: 'relayed'; readonly relay: PeerId }

export interface NetworkHandler {
  onConnection(connection: Connection): void
  onConnectionClosed(connection: Connection): void
  onStream(protocol: Protocol, stream: ByteStream, connection: Connection): void
  /** A TCP connection to the listening port has begun with the prefix of the `SocketProtocol`. */
  onSocket(socket: Socket, header: Uint8Array): void
  /** Without it, this peer neither relays nor accepts relayed connections. */
  readonly members?: {
    isMember(peer: PeerId): boolean
    /** The connection in use. */
    connection(peer: PeerId): Connection | null
  }
}

export interface DiscoveryInit {
  readonly clusterId: string
  readonly intervalMs: number
  /** Anybody in the local network can cause this call. */
  readonly onFound: (peer: PeerId, addresses: readonly MultiaddrText[]) => void
}

export interface PeerAddress {
  /** Null if the address does not end in `/p2p/<peer id>`. */
  readonly peerId: PeerId | null
  readonly address: MultiaddrText
}

export interface Network {
  readonly localPeer: PeerId
  readonly signer: Signer
  /** Starts to listen. */
  start(handler: NetworkHandler): Promise<void>
  stop(): Promise<void>
  /**
   * Connects to a peer and verifies its identity. Each address gets `dialTimeoutMs`.
   *
   * @param peer - null: any peer that knows the secret.
   * @throws {Error} when no address works. The message says what happened at each address.
   */
  dial(peer: PeerId | null, addresses: readonly MultiaddrText[], signal: AbortSignal): Promise<Connection>
  /** Connects through a member that has direct connections to both peers. */
  dialRelayed(peer: PeerId, relay: PeerId, signal: AbortSignal): Promise<Connection>
  /**
   * Searches the local network until the returned function is called, or the network stops. Null: this peer does not
   * search now.
   */
  discover(init: DiscoveryInit): (() => void) | null
  /** @throws {InvalidRequestError} when this network cannot dial such an address. */
  parseAddress(text: string): PeerAddress
  /** New connections need one of these secrets. Returns false if nothing has changed. */
  setSecrets(secrets: readonly Uint8Array[]): boolean
  listenAddresses(): readonly MultiaddrText[]
}
