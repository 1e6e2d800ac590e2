/**
 * The transport of one peer. It keeps a connection to each member (`connections/`), and runs three protocols on it:
 *
 * - `raft/` sends messages in order, and may lose them.
 * - `snapshot/` streams a whole state, with backpressure.
 * - `rpc/` calls a method, and waits for its response.
 *
 * Each protocol has streams of its own, so a heartbeat does not wait for the end of a snapshot or a call.
 */
import {
  type Admission,
  type Advise,
  type ConnectionReport,
  type Dialer,
  type Logger,
  type MultiaddrText,
  type PeerAddresses,
  type PeerId,
  type Rpc,
  type Signer,
  StoppedError,
  type Traffic,
} from '@pinset/interface'
import { invariant, type RaftTransport, type RaftTransportHandler } from '@pinset/raft'
import { randomUUID } from 'node:crypto'

import type { StreamedMessage } from './codec/raft-codec.ts'
import { ConnectionManager } from './connections/connection-manager.ts'
import type { AddressBook, TransportContext } from './connections/direct-dialer.ts'
import { GoneMembers } from './connections/gone-members.ts'
import { Mesh } from './connections/mesh.ts'
import { identify } from './handshake.ts'
import { DEFAULT_LIMITS, type TransportLimits } from './limits.ts'
import type { ByteStream, Connection, Network, Protocol, Route, SocketProtocol } from './network/network.ts'
import { createSendWindowGroup } from './network/send-window.ts'
import { TrafficMeters } from './network/traffic.ts'
import { NoticeLog } from './notice-log.ts'
import { Processes } from './processes.ts'
import type { ProtocolContext } from './protocol-context.ts'
import { RaftStreams } from './raft/raft-streams.ts'
import { RpcCalls } from './rpc/rpc-calls.ts'
import { RpcServer } from './rpc/rpc-server.ts'
import { receiveSnapshot } from './snapshot/snapshot-receiver.ts'
import { sendSnapshot } from './snapshot/snapshot-sender.ts'
import type { SocketContext, SocketHandler } from './socket-protocol.ts'

/** The settings that do not depend on the kind of network. */
export interface NetworkTransportInit {
  readonly electionTimeoutMs: number
  /**
   * Release of the program, for error messages of other peers.
   *
   * @default 'unknown'
   */
  readonly release?: string
  readonly limits?: Partial<TransportLimits>
  readonly addressBook?: AddressBook
  /** Adds the program's advice to messages. */
  readonly advise?: Advise | undefined
  /** One more protocol on the port; see `handleSockets`. The libp2p node of a program gets no such connections. */
  readonly socketProtocol?: SocketProtocol | undefined
}

/** Before the start, nobody may connect. */
export const NOBODY: Admission = {
  identity: () => ({ clusterId: null, epoch: 0, storageId: '' }),
  refusal: () => 'this peer has not started',
  isMember: () => false,
  contacted: () => {},
  duplicated: () => {},
}

/**
 * Connects one peer with the others. It serves three ports: `RaftTransport` for Raft, `Rpc` for calls, and `Dialer`,
 * through which the replica says who the members are.
 */
export class Transport implements RaftTransport, Rpc, Dialer {
  readonly peerId: PeerId
  readonly signer: Signer

  readonly #connections: ConnectionManager
  readonly #context: ProtocolContext
  readonly #server: RpcServer
  readonly #calls: RpcCalls
  readonly #gone: GoneMembers
  readonly #socketProtocol: SocketProtocol | undefined
  readonly #stopping = new AbortController()
  /** Null until `setHandler`. A transport without Raft can still make and serve calls. */
  #raft: RaftStreams | null = null
  #handler: RaftTransportHandler | null = null
  #socketHandler: SocketHandler | undefined
  #isStarted = false
  #stopped: Promise<void> | null = null

  constructor(
    { network, logger }: { readonly network: Network; readonly logger: Logger },
    { electionTimeoutMs, release = 'unknown', ...init }: NetworkTransportInit,
  ) {
    this.peerId = network.localPeer
    this.signer = network.signer
    this.#socketProtocol = init.socketProtocol

    const shared: TransportContext = {
      network,
      localPeer: network.localPeer,
      admission: NOBODY,
      limits: { ...DEFAULT_LIMITS, ...init.limits },
      electionTimeoutMs,
      logger,
      notices: new NoticeLog(logger),
      stopping: this.#stopping.signal,
      addressBook: init.addressBook,
      accepted: (connection) => this.#context.processes.accepted(connection),
    }
    this.#connections = new ConnectionManager(shared)

    // Extend the same object instead of copying it, so that all parts see the admission that `start` sets.
    this.#context = Object.assign(shared, {
      connections: this.#connections,
      mesh: new Mesh(shared, this.#connections),
      traffic: new TrafficMeters(),
      windowGroup: createSendWindowGroup(electionTimeoutMs),
      release,
      processId: randomUUID(),
      processes: new Processes(shared, {
        connections: this.#connections,
        identify: (connection, signal) => identify(this.#context, connection, signal),
        advise: init.advise,
      }),
      advise: init.advise,
    })

    this.#server = new RpcServer(this.#context)
    this.#calls = new RpcCalls(this.#context, this.#server)
    this.#gone = new GoneMembers({
      connections: this.#connections,
      isOverdue: (peer) => this.#isOverdue(peer),
      onGone: (peer, error) => this.#calls.endQuickCalls(peer, error),
    })

    // Streams belong to one connection, so they have to move with it.
    this.#connections.onChange((peer, connection) => {
      this.#raft?.connectionChanged(peer, connection)
      this.#calls.connectionChanged(peer, connection)
    })
  }

  /**
   * Listens, and dials the members. Raft streams and calls are refused until their handlers are set.
   *
   * @param admission - decides which peers may connect.
   * @throws {InvalidRequestError} when a listen address cannot be used, or the libp2p node of a program is stopped or
   *   runs this group already.
   */
  async start(admission: Admission): Promise<void> {
    invariant(!this.#isStarted && this.#stopped === null, 'a transport is started once')
    this.#isStarted = true
    this.#context.admission = admission

    await this.#context.network.start({
      onConnection: (connection) => this.#context.processes.opened(connection),
      onConnectionClosed: (connection) => this.#context.processes.closed(connection),
      onStream: (protocol, stream, connection) => this.#accept(protocol, stream, connection),
      onSocket: (socket, header) => {
        if (this.#socketHandler === undefined) socket.destroy()
        else this.#socketHandler.onSocket(socket, header)
      },
      members: { isMember: (peer) => admission.isMember(peer), connection: (peer) => this.#connections.inUse(peer) },
    })

    // The timers come last, so that a failed start leaves none behind.
    this.#raft?.start()
    this.#connections.dialer.start()
    this.#context.mesh.start()
    this.#gone.start(this.#stopping.signal)
  }

  /** Closes everything. It is safe to repeat the call. A stopped transport cannot be started again. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop()
    return this.#stopped
  }

  // The port `RaftTransport`.

  /** Sets the receiver of Raft messages and snapshots. Call this once, before or after `start`. */
  setHandler(handler: RaftTransportHandler): void {
    invariant(this.#raft === null, 'the Raft handler is set once')
    this.#raft = new RaftStreams(this.#context, handler)
    this.#handler = handler

    if (this.#isStarted && this.#stopped === null) this.#raft.start()
  }

  /** Queues a message, and never waits. The handler's `onUnreachable` reports a loss. */
  send(message: StreamedMessage): void {
    invariant(this.#raft !== null, 'the Raft handler is set before a message is sent')
    this.#raft.send(message)
  }

  readonly sendSnapshot: RaftTransport['sendSnapshot'] = (message, open, options) =>
    sendSnapshot(this.#context, message, open, options)

  // The port `Rpc`.

  readonly call: Rpc['call'] = (peer, method, request, options) =>
    this.#calls.call(peer, method, request, () => this.#connect(peer), options?.signal)

  readonly callAddress: Rpc['callAddress'] = async (given, method, request, options) => {
    const parsed = [given].flat().map((text) => this.#context.network.parseAddress(text))
    const addresses = parsed.map(({ address }) => address)
    const peerId = parsed[0]?.peerId ?? null
    const peer = peerId ?? (await this.#connections.dialer.findPeerAt(addresses, options?.signal))

    // `findPeerAt` has just connected, so there is no need to dial the address again.
    const connect = (): Promise<Connection> =>
      peerId === null ? this.#connections.acquire(peer, 'now') : this.#connections.acquireAt(peer, addresses)
    return await this.#calls.call(peer, method, request, connect, options?.signal)
  }

  readonly handle: Rpc['handle'] = (method, handler) => this.#server.handle(method, handler)

  // The port `Dialer`.

  /** Keeps connections to these peers from now on. Other peers stay connected, but are not dialled again. */
  setPeers(peers: readonly PeerAddresses[], recorded?: readonly MultiaddrText[]): void {
    this.#connections.setPeers(peers, recorded)
    this.#context.mesh.peersChanged()
    this.#socketHandler?.onPeersChange()

    const others = peers.map(({ peerId }) => peerId).filter((peer) => peer !== this.peerId)
    this.#raft?.peersChanged(others)
  }

  setSecrets(secrets: readonly Uint8Array[]): void {
    // Only new connections prove a secret. A removed peer must not keep its old connection.
    const hasChanged = this.#context.network.setSecrets(secrets)
    if (hasChanged) this.#connections.closeNonMembers()
  }

  /** For how long the peer has been silent. The pause between its keep-alives does not count. */
  sinceHeardMs(peer: PeerId): number | null {
    const sinceMs = peer === this.peerId ? 0 : this.#connections.sinceHeardMs(peer)
    return sinceMs === null ? null : Math.max(0, sinceMs - (this.#raft?.graceMs(peer) ?? 0))
  }

  listenAddresses(): readonly MultiaddrText[] {
    return this.#context.network.listenAddresses()
  }

  connectionReports(): ReadonlyMap<PeerId, ConnectionReport> {
    return this.#context.mesh.reports()
  }

  // For a protocol of the program, status and metrics.

  /** Sets the receiver of the connections of `socketProtocol`. Until then, they are closed. Call this once. */
  handleSockets(handler: SocketHandler): SocketContext {
    invariant(this.#socketProtocol !== undefined, 'a transport that handles sockets has a `socketProtocol`')
    invariant(this.#socketHandler === undefined, 'the socket handler is set once')
    this.#socketHandler = handler

    const { localPeer, logger, limits, stopping, windowGroup } = this.#context
    const traffic = this.#context.traffic.add(this.#socketProtocol.name)
    const isMember = (peer: PeerId): boolean => this.#context.admission.isMember(peer)
    return { localPeer, logger, limits, stopping, windowGroup, traffic, isMember }
  }

  /** The route of the connection in use. Null if there is no connection. */
  route(peer: PeerId): Route | null {
    const connection = this.#connections.inUse(peer)
    if (connection === null) return null

    const { relay, openedBySelf, remoteAddress, remoteIp } = connection
    return relay === null ? { kind: 'direct', openedBySelf, remoteAddress, remoteIp } : { kind: 'relayed', relay }
  }

  /** Calls the listener whenever the connection in use changes, even if the new one has the same route. */
  onRouteChange(listener: (peer: PeerId) => void): void {
    this.#connections.onChange((peer) => listener(peer))
  }

  /** Why the last direct dial has failed, for people. Null if the peer has had a direct connection since. */
  dialProblem(peer: PeerId): string | null {
    return this.#connections.dialer.problem(peer)
  }

  /** The sent and received bytes, by the name of the protocol. */
  traffic(): Readonly<Record<string, Traffic>> {
    return this.#context.traffic.read()
  }

  async #stop(): Promise<void> {
    // The signal ends all streams, calls and dials.
    this.#stopping.abort(new StoppedError('the transport has stopped'))
    this.#raft?.stop()
    this.#socketHandler?.onPeersChange()
    this.#connections.stop()

    if (this.#isStarted) await this.#context.network.stop()
  }

  /** Passes a stream that another peer has opened to its protocol, which begins with the handshake. */
  #accept(protocol: Protocol, stream: ByteStream, connection: Connection): void {
    if (this.#stopping.signal.aborted) {
      stream.abort(new Error('the transport has stopped'))
    } else if (protocol === 'rpc') {
      this.#server.accept(stream, connection)
    } else if (this.#handler === null) {
      stream.abort(new Error('this peer takes no part in Raft'))
    } else if (protocol === 'raft') {
      this.#raft?.accept(stream, connection)
    } else {
      void receiveSnapshot(this.#context, this.#handler, stream, connection)
    }
  }

  /** @throws {PeerUnreachableError} when the dial fails, and at once for a member that is gone. */
  async #connect(peer: PeerId): Promise<Connection> {
    const connecting = this.#connections.acquire(peer, 'now')
    const error = this.#gone.errorFor(peer)
    if (error === null) return await connecting

    // The dial goes on for later calls, because the member may have returned.
    connecting.catch(() => undefined)
    throw error
  }

  #isOverdue(peer: PeerId): boolean {
    // A halted peer closes its Raft stream, but still serves calls. So silence counts only on an open stream.
    const owesFrames = this.#raft?.isReceiving(peer) === true
    return owesFrames && (this.sinceHeardMs(peer) ?? 0) > this.#context.electionTimeoutMs
  }
}
