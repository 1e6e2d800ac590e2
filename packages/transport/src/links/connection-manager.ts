/**
 * Keeps the connections to the other peers, and chooses one of them for each peer.
 *
 * A direct connection is better than a relayed one. Two peers can dial each other at the same time. Both then use the
 * connection that the peer with the smaller id has opened. The other connection is closed when it is not in use any
 * more.
 */
import type { MultiaddrText, PeerAddresses, PeerId } from '@pinset/interface'

import type { Link } from '../network/network.ts'
import { DirectDialer, type LinkContext, NOT_REACHED } from './direct-dialer.ts'

/** A connection that ends sooner counts as a failed dial, so that the time between dials grows. */
const GOOD_LINK_MS = 1_000
/** Circuits of a removed member last this long, so that it gets the response to its own removal. */
const LAST_CIRCUITS_MS = 2_000

interface OpenLink {
  readonly link: Link
  readonly openedMs: number
  /** Number of transfers and calls that use this connection. */
  busy: number
  /** When the last of them has ended here. Its last bytes may still be on the way. */
  releasedMs: number
  /** Being closed because there are too many connections of non-members. */
  leaving: boolean
  /** Is closed as soon as it is idle, and gets no new calls. */
  isSpare: boolean
}

interface PeerState {
  readonly peer: PeerId
  links: readonly OpenLink[]
  spareTimer: NodeJS.Timeout | null
  /** The connection on which the other side sends its Raft messages. */
  raftLink: Link | null
  /** When the newest frame of a Raft or snapshot stream arrived. Null while there is no connection. */
  heardMs: number | null
}

export type LinkListener = (peer: PeerId, link: Link | null) => void

export class ConnectionManager {
  readonly dialer: DirectDialer
  readonly #context: LinkContext
  /** Only peers that have a connection. */
  readonly #peers = new Map<PeerId, PeerState>()
  readonly #listeners: LinkListener[] = []
  /** Callers that wait for any connection to a peer. */
  readonly #waiting = new Map<PeerId, Set<(link: Link) => void>>()

  constructor(context: LinkContext) {
    this.#context = context
    this.dialer = new DirectDialer(context, (peer) => this.link(peer))
  }

  /** Call the listener when a peer gets another connection, or loses its last one. */
  onChange(listener: LinkListener): void {
    this.#listeners.push(listener)
  }

  /** Call this after the signal `stopping` was aborted. */
  stop(): void {
    this.dialer.setPeers([])
    for (const state of this.#peers.values()) {
      if (state.spareTimer !== null) clearTimeout(state.spareTimer)
      for (const { link } of state.links) link.close()
    }
  }

  setPeers(peers: readonly PeerAddresses[]): void {
    const before = this.dialer.wanted()
    this.dialer.setPeers(peers)
    for (const peer of before.filter((each) => !this.isWanted(each))) {
      setTimeout(() => {
        if (!this.#context.admission.isMember(peer)) {
          for (const { link } of this.#peers.get(peer)?.links ?? []) link.endCircuits()
        }
      }, LAST_CIRCUITS_MS).unref()
    }
  }

  /** Close the connections of all peers that are not members, also of a removed one that still sends messages. */
  closeNonMembers(): void {
    for (const { peer, links } of this.#peers.values()) {
      if (!this.#context.admission.isMember(peer)) {
        for (const { link } of links) link.close()
      }
    }
  }

  isWanted(peer: PeerId): boolean {
    return this.dialer.isWanted(peer)
  }

  /** The connection to use; null if there is none. */
  link(peer: PeerId): Link | null {
    const state = this.#peers.get(peer)
    return state === undefined ? null : (this.#best(state)?.link ?? null)
  }

  /**
   * Get the connection to use, or dial the peer.
   *
   * @param patience - `now` dials at once; `backoff` fails if the last dial failed a short time ago.
   */
  async acquire(peer: PeerId, patience: 'now' | 'backoff'): Promise<Link> {
    return this.link(peer) ?? (await this.#firstLink(peer, () => this.dialer.dial(peer, patience)))
  }

  /**
   * Dial the peer at this address, and remember the address. A connection to another address does not show that this
   * one is right.
   */
  async acquireAt(peer: PeerId, address: MultiaddrText): Promise<Link> {
    const open = this.link(peer)
    const isOpenThere = this.#peers.get(peer)?.links.some(({ link }) => link.remoteAddress === address) === true
    if (open !== null && isOpenThere) return open
    return await this.#firstLink(peer, () => this.dialer.dialAt(peer, address))
  }

  /** Keep the connection open until the returned function is called. */
  hold(link: Link): () => void {
    const open = this.#find(link)
    if (open === undefined) return () => undefined
    open.busy++
    let held = true
    return () => {
      if (!held) return
      open.busy--
      open.releasedMs = performance.now()
      held = false
    }
  }

  /** Note that the other side has opened its Raft stream on this connection. */
  raftStreamOn(link: Link): void {
    const state = this.#peers.get(link.remotePeer)
    if (state !== undefined) state.raftLink = link
  }

  /** Note that a Raft or snapshot frame has arrived from this peer. */
  heard(peer: PeerId): void {
    const state = this.#peers.get(peer)
    if (state !== undefined) state.heardMs = performance.now()
  }

  sinceHeardMs(peer: PeerId): number | null {
    const heardMs = this.#peers.get(peer)?.heardMs ?? null
    return heardMs === null ? null : performance.now() - heardMs
  }

  opened(link: Link): void {
    if (this.#context.stopping.aborted) return link.close()
    const state = this.#state(link.remotePeer)
    const before = this.link(link.remotePeer)
    state.links = [
      ...state.links,
      { link, openedMs: performance.now(), busy: 0, releasedMs: -Infinity, leaving: false, isSpare: false },
    ]
    if (link.relay === null) this.dialer.connected(link)
    const now = this.link(link.remotePeer)
    const { remoteAddress: address, openedBySelf } = link
    this.#context.logger.debug('A connection was opened', { peer: state.peer, address, openedBySelf })
    if (state.links.length > 1) this.#closeSpare(state)
    if (now !== before) this.#changed(state.peer, now)
    if (this.#isNonMember(state)) this.#limitNonMembers(link)
  }

  closed(link: Link): void {
    const state = this.#peers.get(link.remotePeer)
    const open = this.#find(link)
    if (state === undefined || open === undefined) return
    const before = this.link(state.peer)
    state.links = state.links.filter((other) => other !== open)
    if (state.raftLink === link) state.raftLink = null
    const now = this.link(state.peer)
    this.#context.logger.debug('A connection was closed', { peer: state.peer, address: link.remoteAddress })
    if (now === null) {
      if (state.spareTimer !== null) clearTimeout(state.spareTimer)
      this.#peers.delete(state.peer)
    }
    if (now === null || (link.relay === null && now.relay !== null)) {
      this.dialer.disconnected(state.peer, performance.now() - open.openedMs < GOOD_LINK_MS)
    }
    if (now !== before) this.#changed(state.peer, now)
  }

  /** Waits for the dial, or for another connection: the other side may dial in the meantime, or a member may relay. */
  async #firstLink(peer: PeerId, dial: () => Promise<Link>): Promise<Link> {
    const { promise, resolve } = Promise.withResolvers<Link>()
    const waiting = this.#waiting.get(peer) ?? new Set()
    this.#waiting.set(peer, waiting.add(resolve))
    try {
      const link = await Promise.race([promise, dial()])
      return this.link(peer) ?? link
    } finally {
      waiting.delete(resolve)
      if (waiting.size === 0) this.#waiting.delete(peer)
    }
  }

  #state(peer: PeerId): PeerState {
    const state = this.#peers.get(peer) ?? { peer, links: [], spareTimer: null, raftLink: null, heardMs: null }
    this.#peers.set(peer, state)
    return state
  }

  #find(link: Link): OpenLink | undefined {
    return this.#peers.get(link.remotePeer)?.links.find((open) => open.link === link)
  }

  #best(state: PeerState): OpenLink | undefined {
    const selfIsSmaller = this.#context.localPeer < state.peer
    const rank = ({ link, isSpare }: OpenLink): number =>
      (isSpare ? 0 : 4) + (link.relay === null ? 2 : 0) + (link.openedBySelf === selfIsSmaller ? 1 : 0)
    let best: OpenLink | undefined
    for (const open of state.links) {
      if (best === undefined || rank(open) >= rank(best)) best = open
    }
    return best
  }

  #changed(peer: PeerId, link: Link | null): void {
    if (link !== null) {
      const { notices, logger } = this.#context
      const said = notices.forget(peer)
      if (link.relay !== null) {
        logger.info('A peer has no direct connection, so a member relays', { peer, relay: link.relay })
      } else if (said.some((topic) => topic.startsWith(NOT_REACHED))) {
        logger.info('A peer can be reached again', { peer, address: link.remoteAddress })
      }
      for (const resolve of this.#waiting.get(peer) ?? []) resolve(link)
    }
    for (const listener of this.#listeners) listener(peer, link)
  }

  /**
   * Close the connections that are not in use any more. The other side may have chosen another one for its Raft
   * messages, because ours is dead: keep that.
   */
  #closeSpare(state: PeerState): void {
    const { spareLinkMs, handshakeMs } = this.#context.limits
    state.spareTimer ??= setTimeout(() => {
      state.spareTimer = null
      const best = this.#best(state)
      const kept = state.links.find(({ link }) => link === state.raftLink) ?? best
      if (best === undefined || kept === undefined || state.links.length === 1) return
      // The other side may not have moved to a new connection yet. If each side followed the choice of the other, both
      // connections would be closed.
      const isMoving =
        kept !== best && kept.openedMs < best.openedMs + spareLinkMs && performance.now() - best.openedMs < handshakeMs
      if (!isMoving) {
        for (const open of state.links) open.isSpare = open !== kept
        if (kept !== best) this.#changed(state.peer, kept.link)
        for (const { link, isSpare, busy, releasedMs } of state.links) {
          if (isSpare && busy === 0 && performance.now() - releasedMs >= 2 * spareLinkMs) link.close()
        }
      }
      this.#closeSpare(state)
    }, spareLinkMs).unref()
  }

  #isNonMember(state: PeerState): boolean {
    return !this.isWanted(state.peer) && state.raftLink === null && !this.#context.admission.isMember(state.peer)
  }

  /**
   * Close the oldest idle connection if non-members have too many. Connections of members, and those that this peer has
   * dialled, are never closed here.
   */
  #limitNonMembers(newest: Link): void {
    const { limits, notices } = this.#context
    const open = [...this.#peers.values()]
      .filter((state) => this.#isNonMember(state))
      .flatMap((state) => state.links.filter(({ link, leaving }) => !link.openedBySelf && !leaving))
    if (open.length <= limits.nonMemberLinks) return
    const rivals = open.filter(({ link }) => link !== newest).sort((a, b) => a.openedMs - b.openedMs)
    const closed = rivals.find(({ busy }) => busy === 0) ?? rivals[0]
    if (closed === undefined) return
    const message = `There are more than ${limits.nonMemberLinks} connections of peers that are not members; the oldest idle ones are closed`
    notices.warn('non-members', 'too many', message)
    closed.leaving = true
    closed.link.close()
  }
}
