/** The transport of one peer: Raft messages, snapshots, RPC, and the connections for them. */
import {
  type Admission,
  type Dialer,
  type ConnectionReport,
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
import { DEFAULT_LIMITS, type TransportLimits } from './limits.ts'
import type { ByteStream, Connection, Network, Protocol, Route } from './network/network.ts'
import { TrafficMeters } from './network/traffic.ts'
import { NoticeLog } from './notice-log.ts'
import { Processes } from './processes.ts'
import type { ProtocolContext } from './protocol-context.ts'
import { RaftStreams } from './raft/raft-streams.ts'
import { RpcCalls } from './rpc/rpc-calls.ts'
import { RpcServer } from './rpc/rpc-server.ts'
import { receiveSnapshot } from './snapshot/snapshot-receiver.ts'
import { sendSnapshot } from './snapshot/snapshot-sender.ts'
import { Tunnels } from './tunnel/tunnels.ts'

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
}

/** Before the start, nobody may connect. */
export const NOBODY: Admission = {
  identity: () => ({ clusterId: null, epoch: 0, storageId: '' }),
  refusal: () => 'this peer has not started',
  isMember: () => false,
  contacted: () => {},
  duplicated: () => {},
}

/** Connects one peer with the others. */
export class Transport implements RaftTransport, Rpc, Dialer {
  readonly peerId: PeerId
  readonly signer: Signer
  readonly tunnels: Tunnels
  readonly #connections: ConnectionManager
  readonly #context: ProtocolContext
  readonly #server: RpcServer
  readonly #calls: RpcCalls
  readonly #gone: GoneMembers
  readonly #stopping = new AbortController()
  #raft: RaftStreams | null = null
  #handler: RaftTransportHandler | null = null
  #isStarted = false
  #stopped: Promise<void> | null = null

  constructor(
    { network, logger }: { readonly network: Network; readonly logger: Logger },
    { electionTimeoutMs, release = 'unknown', ...init }: NetworkTransportInit,
  ) {
    this.peerId = network.localPeer
    this.signer = network.signer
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
    }
    this.#connections = new ConnectionManager(shared)
    // It stays one object, so that all parts get the admission.
    this.#context = Object.assign(shared, {
      connections: this.#connections,
      mesh: new Mesh(shared, this.#connections),
      traffic: new TrafficMeters(),
      release,
      processId: randomUUID(),
      processes: new Processes(),
    })
    this.#server = new RpcServer(this.#context)
    this.#calls = new RpcCalls(this.#context, this.#server)
    this.#gone = new GoneMembers({
      connections: this.#connections,
      // A halted peer closes its Raft stream, but still serves calls.
      isOverdue: (peer) => this.#raft?.isReceiving(peer) === true && (this.sinceHeardMs(peer) ?? 0) > electionTimeoutMs,
      onGone: (peer, error) => this.#calls.endQuickCalls(peer, error),
    })
    this.tunnels = new Tunnels(this.#context, this)
    this.#connections.onChange((peer, connection) => {
      this.#raft?.connectionChanged(peer, connection)
      this.#calls.connectionChanged(peer, connection)
    })
  }

  setHandler(handler: RaftTransportHandler): void {
    invariant(this.#raft === null, 'the Raft handler is set once')
    this.#raft = new RaftStreams(this.#context, handler)
    this.#handler = handler
    if (this.#isStarted && this.#stopped === null) this.#raft.start()
  }

  /**
   * Listen and dial. Raft streams and RPC calls are refused until their handlers are set.
   *
   * @param admission - decides which peers may connect.
   * @throws {InvalidRequestError} a listen address cannot be used.
   */
  async start(admission: Admission): Promise<void> {
    invariant(!this.#isStarted && this.#stopped === null, 'a transport is started once')
    this.#isStarted = true
    this.#context.admission = admission
    await this.#context.network.start({
      onConnection: (connection) => this.#connections.opened(connection),
      onConnectionClosed: (connection) => this.#connections.closed(connection),
      onStream: (protocol, stream, connection) => this.#accept(protocol, stream, connection),
      members: { isMember: (peer) => admission.isMember(peer), connection: (peer) => this.#connections.inUse(peer) },
      onTunnel: (socket, ticket) => this.tunnels.accept(socket, ticket),
    })
    this.#raft?.start()
    this.#connections.dialer.start()
    this.#context.mesh.start()
    this.#gone.start(this.#stopping.signal)
  }

  /** Close everything. May be called again. A stopped transport cannot be started again. */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop()
    return this.#stopped
  }

  async #stop(): Promise<void> {
    this.#stopping.abort(new StoppedError('the transport has stopped'))
    this.#raft?.stop()
    this.tunnels.closeNonMembers()
    this.#connections.stop()
    if (this.#isStarted) await this.#context.network.stop()
  }

  send(message: StreamedMessage): void {
    invariant(this.#raft !== null, 'the Raft handler is set before a message is sent')
    this.#raft.send(message)
  }

  readonly sendSnapshot: RaftTransport['sendSnapshot'] = (message, open, options) =>
    sendSnapshot(this.#context, message, open, options?.signal)

  readonly call: Rpc['call'] = (peer, method, request, options) =>
    this.#calls.call(peer, method, request, () => this.#connect(peer), options?.signal)

  /** Does not wait for a member that is gone. It still dials, because the member may have returned. */
  async #connect(peer: PeerId): Promise<Connection> {
    const connecting = this.#connections.acquire(peer, 'now')
    const error = this.#gone.errorFor(peer)
    if (error === null) return await connecting
    connecting.catch(() => undefined)
    throw error
  }

  readonly callAddress: Rpc['callAddress'] = async (text, method, request, options) => {
    const { peerId, address } = this.#context.network.parseAddress(text)
    if (peerId === null) {
      const peer = await this.#connections.dialer.findPeerAt(address, options?.signal)
      return await this.call(peer, method, request, options)
    }

    const connect = (): Promise<Connection> => this.#connections.acquireAt(peerId, address)
    return await this.#calls.call(peerId, method, request, connect, options?.signal)
  }

  readonly handle: Rpc['handle'] = (method, handler) => this.#server.handle(method, handler)

  setPeers(peers: readonly PeerAddresses[]): void {
    this.#connections.setPeers(peers)
    this.#context.mesh.peersChanged()
    this.tunnels.closeNonMembers()
    this.#raft?.peersChanged(peers.map((peer) => peer.peerId).filter((peer) => peer !== this.peerId))
  }

  setSecrets(secrets: readonly Uint8Array[]): void {
    if (this.#context.network.setSecrets(secrets)) this.#connections.closeNonMembers()
  }

  /** The route of the connection in use. Null if there is no connection. */
  route(peer: PeerId): Route | null {
    const connection = this.#connections.inUse(peer)
    if (connection === null) return null
    const { relay, openedBySelf, remoteAddress } = connection
    return relay === null ? { kind: 'direct', openedBySelf, remoteAddress } : { kind: 'relayed', relay }
  }

  connectionReports(): ReadonlyMap<PeerId, ConnectionReport> {
    return this.#context.mesh.reports()
  }

  /** Why the last direct dial has failed, for people. Null if the peer has had a direct connection since. */
  dialProblem(peer: PeerId): string | null {
    return this.#connections.dialer.problem(peer)
  }

  /** Calls the listener whenever the connection in use changes, even if the new one has the same route. */
  onRouteChange(listener: (peer: PeerId) => void): void {
    this.#connections.onChange((peer) => listener(peer))
  }

  sinceHeardMs(peer: PeerId): number | null {
    const sinceMs = peer === this.peerId ? 0 : this.#connections.sinceHeardMs(peer)
    return sinceMs === null ? null : Math.max(0, sinceMs - this.#context.mesh.graceMs(peer))
  }

  listenAddresses(): readonly MultiaddrText[] {
    return this.#context.network.listenAddresses()
  }

  /** By the names of the protocols. */
  traffic(): Readonly<Record<string, Traffic>> {
    return this.#context.traffic.read()
  }

  #accept(protocol: Protocol, stream: ByteStream, connection: Connection): void {
    if (this.#stopping.signal.aborted) stream.abort(new Error('the transport has stopped'))
    else if (protocol === 'rpc') this.#server.accept(stream, connection)
    else if (this.#handler === null) stream.abort(new Error('this peer takes no part in Raft'))
    else if (protocol === 'raft') this.#raft?.accept(stream, connection)
    else void receiveSnapshot(this.#context, this.#handler, stream, connection)
  }
}
