/**
 * Keeps the connections to the other peers, and chooses one of them for each peer.
 *
 * A direct connection is better than a relayed one. Two peers can dial each other at the same time. Both then use the
 * connection that the peer with the smaller id has opened. The other connection is closed when it is not in use any
 * more.
 */
import type { MultiaddrText, PeerAddresses, PeerId } from '@pinset/interface'
import { Listeners } from '@pinset/resources'

import type { Connection } from '../network/network.ts'
import { DirectDialer, type TransportContext, NOT_REACHED } from './direct-dialer.ts'

/** A connection that ends sooner counts as a failed dial, so that the time between dials grows. */
const GOOD_CONNECTION_MS = 1_000
/** Circuits of a removed member last this long, so that it gets the response to its own removal. */
const LAST_CIRCUITS_MS = 2_000

interface OpenConnection {
  readonly connection: Connection
  readonly openedMs: number
  /** Number of transfers and calls that use this connection. */
  busy: number
  /** When the last of them has ended here. Its last bytes may still be on the way. */
  releasedMs: number
  /** Being closed because there are too many connections of non-members. */
  isLeaving: boolean
  /** Is closed as soon as it is idle, and gets no new calls. */
  isSpare: boolean
}

interface PeerState {
  readonly peer: PeerId
  connections: readonly OpenConnection[]
  spareTimer: NodeJS.Timeout | null
  /** The connection on which the other side sends its Raft messages. */
  raftConnection: Connection | null
  /** When the newest frame of a Raft or snapshot stream arrived. Null while there is no connection. */
  heardMs: number | null
}

export type ConnectionListener = (peer: PeerId, connection: Connection | null) => void

export class ConnectionManager {
  readonly dialer: DirectDialer
  readonly #context: TransportContext
  /** Only peers that have a connection. */
  readonly #peers = new Map<PeerId, PeerState>()
  readonly #listeners = new Listeners<Parameters<ConnectionListener>>()
  /** Callers that wait for any connection to a peer. */
  readonly #waiting = new Map<PeerId, Set<(connection: Connection) => void>>()

  constructor(context: TransportContext) {
    this.#context = context
    this.dialer = new DirectDialer(context, (peer) => this.inUse(peer))
  }

  /** Calls the listener when a peer gets another connection, or loses its last one. */
  onChange(listener: ConnectionListener): void {
    this.#listeners.add(listener)
  }

  /** Call this after the signal `stopping` was aborted. */
  stop(): void {
    this.dialer.setPeers([])
    for (const state of this.#peers.values()) {
      if (state.spareTimer !== null) clearTimeout(state.spareTimer)
      for (const { connection } of state.connections) connection.close()
    }
  }

  setPeers(peers: readonly PeerAddresses[], recorded?: readonly MultiaddrText[]): void {
    const before = this.dialer.wanted()
    this.dialer.setPeers(peers, recorded)

    for (const peer of before.filter((each) => !this.isWanted(each))) {
      setTimeout(() => this.#endCircuitsOf(peer), LAST_CIRCUITS_MS).unref()
    }
  }

  /** Closes the connections of all peers that are not members, also of a removed one that still sends messages. */
  closeNonMembers(): void {
    for (const { peer, connections } of this.#peers.values()) {
      if (!this.#context.admission.isMember(peer)) {
        for (const { connection } of connections) connection.close()
      }
    }
  }

  isWanted(peer: PeerId): boolean {
    return this.dialer.isWanted(peer)
  }

  /** The connection to use; null if there is none. */
  inUse(peer: PeerId): Connection | null {
    const state = this.#peers.get(peer)
    return state === undefined ? null : (this.#best(state)?.connection ?? null)
  }

  all(peer: PeerId): readonly Connection[] {
    return this.#peers.get(peer)?.connections.map(({ connection }) => connection) ?? []
  }

  /**
   * Gets the connection to use, or dials the peer.
   *
   * @param patience - `now` dials at once; `backoff` fails if the last dial failed a short time ago.
   * @throws {PeerUnreachableError} when the dial fails, or no address of the peer is known.
   */
  async acquire(peer: PeerId, patience: 'now' | 'backoff'): Promise<Connection> {
    return this.inUse(peer) ?? (await this.#firstConnection(peer, () => this.dialer.dial(peer, patience)))
  }

  /** Dials the peer at these addresses. A connection to another address does not show that one of them is right. */
  async acquireAt(peer: PeerId, addresses: readonly MultiaddrText[]): Promise<Connection> {
    const open = this.inUse(peer)
    const isOpenThere = this.all(peer).some(({ remoteAddress }) => addresses.includes(remoteAddress))
    if (open !== null && isOpenThere) return open

    return await this.#firstConnection(peer, () => this.dialer.dialAt(peer, addresses))
  }

  /** Keeps the connection open until the returned function is called. */
  keepOpen(connection: Connection): () => void {
    const open = this.#find(connection)
    if (open === undefined) return () => undefined

    open.busy++
    let isActive = true
    return () => {
      if (!isActive) return
      open.busy--
      open.releasedMs = performance.now()
      isActive = false
    }
  }

  /** Notes that the other side has opened its Raft stream on this connection. */
  raftStreamOn(connection: Connection): void {
    const state = this.#peers.get(connection.remotePeer)
    if (state !== undefined) state.raftConnection = connection
  }

  /** Notes that a Raft or snapshot frame has arrived from this peer. */
  heard(peer: PeerId): void {
    const state = this.#peers.get(peer)
    if (state !== undefined) state.heardMs = performance.now()
  }

  sinceHeardMs(peer: PeerId): number | null {
    const heardMs = this.#peers.get(peer)?.heardMs ?? null
    return heardMs === null ? null : performance.now() - heardMs
  }

  /** The network has a new connection, which either side may have opened. */
  opened(connection: Connection): void {
    if (this.#context.stopping.aborted) return connection.close()

    const state = this.#state(connection.remotePeer)
    const before = this.inUse(connection.remotePeer)
    state.connections = [
      ...state.connections,
      { connection, openedMs: performance.now(), busy: 0, releasedMs: -Infinity, isLeaving: false, isSpare: false },
    ]
    if (connection.relay === null) this.dialer.connected(connection)
    const now = this.inUse(connection.remotePeer)

    const { remoteAddress: address, openedBySelf } = connection
    this.#context.logger.debug('A connection was opened', { peer: state.peer, address, openedBySelf })

    if (state.connections.length > 1) this.#scheduleCleanUp(state)
    if (now !== before) this.#changed(state.peer, now)
    if (this.#isNonMember(state)) this.#limitNonMembers(connection)
  }

  /** The network has lost a connection. Another one takes over, or the dialer tries again. */
  closed(connection: Connection): void {
    const state = this.#peers.get(connection.remotePeer)
    const open = this.#find(connection)
    if (state === undefined || open === undefined) return

    const before = this.inUse(state.peer)
    state.connections = state.connections.filter((other) => other !== open)
    if (state.raftConnection === connection) state.raftConnection = null
    const now = this.inUse(state.peer)
    this.#context.logger.debug('A connection was closed', { peer: state.peer, address: connection.remoteAddress })

    if (now === null) {
      if (state.spareTimer !== null) clearTimeout(state.spareTimer)
      this.#peers.delete(state.peer)
    }

    const needsDial = now === null || (connection.relay === null && now.relay !== null)
    if (needsDial) {
      this.dialer.disconnected(state.peer, performance.now() - open.openedMs < GOOD_CONNECTION_MS)
    }

    if (now !== before) this.#changed(state.peer, now)
  }

  #endCircuitsOf(peer: PeerId): void {
    // The peer may have been added again in the meantime.
    if (this.#context.admission.isMember(peer)) return

    for (const { connection } of this.#peers.get(peer)?.connections ?? []) connection.endCircuits()
  }

  /** Waits for the dial, or for another connection: the other side may dial in the meantime, or a member may relay. */
  async #firstConnection(peer: PeerId, dial: () => Promise<Connection>): Promise<Connection> {
    const { promise, resolve } = Promise.withResolvers<Connection>()
    const waiting = this.#waiting.get(peer) ?? new Set()
    this.#waiting.set(peer, waiting.add(resolve))

    try {
      const connection = await Promise.race([promise, dial()])
      return this.inUse(peer) ?? connection
    } finally {
      waiting.delete(resolve)
      if (waiting.size === 0) this.#waiting.delete(peer)
    }
  }

  #state(peer: PeerId): PeerState {
    const state = this.#peers.get(peer) ?? {
      peer,
      connections: [],
      spareTimer: null,
      raftConnection: null,
      heardMs: null,
    }
    this.#peers.set(peer, state)
    return state
  }

  #find(connection: Connection): OpenConnection | undefined {
    return this.#peers.get(connection.remotePeer)?.connections.find((open) => open.connection === connection)
  }

  /** Prefers, in this order: not spare, direct, opened by the smaller peer id, newer. */
  #best(state: PeerState): OpenConnection | undefined {
    const selfIsSmaller = this.#context.localPeer < state.peer
    const rank = ({ connection, isSpare }: OpenConnection): number =>
      (isSpare ? 0 : 4) + (connection.relay === null ? 2 : 0) + (connection.openedBySelf === selfIsSmaller ? 1 : 0)

    let best: OpenConnection | undefined
    for (const open of state.connections) {
      if (best === undefined || rank(open) >= rank(best)) best = open
    }
    return best
  }

  #changed(peer: PeerId, connection: Connection | null): void {
    if (connection !== null) {
      const { notices, logger } = this.#context
      const said = notices.forget(peer)
      if (connection.relay !== null) {
        logger.info('A peer has no direct connection, so a member relays', { peer, relay: connection.relay })
      } else if (said.some((topic) => topic.startsWith(NOT_REACHED))) {
        logger.info('A peer can be reached again', { peer })
      }

      for (const resolve of this.#waiting.get(peer) ?? []) resolve(connection)
    }

    this.#listeners.emit(peer, connection)
  }

  /** Looks at the connections of this peer again and again, until only one is left. */
  #scheduleCleanUp(state: PeerState): void {
    state.spareTimer ??= setTimeout(() => {
      state.spareTimer = null
      const best = this.#best(state)
      if (best === undefined || state.connections.length === 1) return

      this.#closeSpare(state, best)
      this.#scheduleCleanUp(state)
    }, this.#context.limits.spareConnectionMs).unref()
  }

  #closeSpare(state: PeerState, best: OpenConnection): void {
    const { spareConnectionMs, handshakeMs } = this.#context.limits

    // The other side may send its Raft messages on another connection, because the best one is dead. Its choice wins.
    const kept = state.connections.find(({ connection }) => connection === state.raftConnection) ?? best

    // But it may only be slow to move to a new connection. If each side took the choice of the other, both
    // connections would be closed.
    const isBestNew =
      kept.openedMs < best.openedMs + spareConnectionMs && performance.now() - best.openedMs < handshakeMs
    if (kept !== best && isBestNew) return

    for (const open of state.connections) open.isSpare = open !== kept
    if (kept !== best) this.#changed(state.peer, kept.connection)

    for (const { connection, isSpare, busy, releasedMs } of state.connections) {
      const isIdle = busy === 0 && performance.now() - releasedMs >= 2 * spareConnectionMs
      if (isSpare && isIdle) connection.close()
    }
  }

  #isNonMember(state: PeerState): boolean {
    return !this.isWanted(state.peer) && state.raftConnection === null && !this.#context.admission.isMember(state.peer)
  }

  /**
   * Closes the oldest idle connection if non-members have too many. Connections of members, and those that this peer
   * has dialled, are never closed here.
   */
  #limitNonMembers(newest: Connection): void {
    const { limits, notices } = this.#context
    const open = [...this.#peers.values()]
      .filter((state) => this.#isNonMember(state))
      .flatMap((state) =>
        state.connections.filter(({ connection, isLeaving }) => !connection.openedBySelf && !isLeaving),
      )
    if (open.length <= limits.nonMemberConnections) return

    const rivals = open.filter(({ connection }) => connection !== newest).sort((a, b) => a.openedMs - b.openedMs)
    const closed = rivals.find(({ busy }) => busy === 0) ?? rivals[0]
    if (closed === undefined) return

    const message = `There are more than ${limits.nonMemberConnections} connections of peers that are not members; the oldest idle ones are closed`
    notices.warn('non-members', 'too many', message)
    closed.isLeaving = true
    closed.connection.close()
  }
}
