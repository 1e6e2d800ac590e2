/**
 * Keeps connections to the other peers open, and chooses one of them for each peer.
 *
 * Two peers can dial each other at the same time. Both then use the connection that the peer with the smaller id has opened. The other connection is
 * closed when it is not in use any more.
 */
import {
  type Logger,
  messageOf,
  type MultiaddrText,
  type PeerAddresses,
  type PeerId,
  PeerUnreachableError,
} from '@pinset/interface'

import type { TransportLimits } from './limits.ts'
import type { Link, Network } from './network/network.ts'
import type { NoticeLog } from './notice-log.ts'

/** A connection that ends sooner counts as a failed dial, so that the time between dials grows. */
const GOOD_LINK_MS = 1_000
/** The peer with the larger id dials this much later, so that two peers rarely dial each other at once. */
const HEAD_START_MS = 100
/** The topics of notices about failed dials begin with this text. */
const NOT_REACHED = 'dial'

export interface LinksInit {
  readonly network: Network
  readonly isMember: (peer: PeerId) => boolean
  readonly logger: Logger
  readonly notices: NoticeLog
  readonly limits: TransportLimits
}

interface OpenLink {
  readonly link: Link
  readonly openedMs: number
  /** Number of transfers and calls that use this connection. */
  busy: number
  /** Being closed because there are too many connections of non-members. */
  leaving: boolean
}

interface PeerState {
  readonly peer: PeerId
  addresses: readonly MultiaddrText[]
  wanted: boolean
  links: readonly OpenLink[]
  failures: number
  notBeforeMs: number
  timer: NodeJS.Timeout | null
  spareTimer: NodeJS.Timeout | null
  dialling: Promise<Link> | null
  /** The connection on which the other side sends its Raft messages. */
  raftLink: Link | null
  /** When the newest frame of a Raft or snapshot stream arrived. Null while there is no connection. */
  heardMs: number | null
}

export type LinkListener = (peer: PeerId, link: Link | null) => void

export class ConnectionManager {
  readonly #init: LinksInit
  readonly #peers = new Map<PeerId, PeerState>()
  readonly #listeners: LinkListener[] = []
  readonly #stopping = new AbortController()
  #started = false

  constructor(init: LinksInit) {
    this.#init = init
  }

  /** Call the listener when a peer gets another connection, or loses its last one. */
  onChange(listener: LinkListener): void {
    this.#listeners.push(listener)
  }

  start(): void {
    this.#started = true
    for (const state of this.#peers.values()) this.#schedule(state)
  }

  stop(): void {
    this.#stopping.abort(new Error('the transport was stopped'))
    for (const state of this.#peers.values()) {
      if (state.timer !== null) clearTimeout(state.timer)
      if (state.spareTimer !== null) clearTimeout(state.spareTimer)
      state.wanted = false
      for (const { link } of state.links) link.close()
    }
  }

  setPeers(peers: readonly PeerAddresses[]): void {
    const wanted = new Map(peers.map((peer) => [peer.peerId, peer.addresses]))
    wanted.delete(this.#init.network.localPeer)
    for (const state of this.#peers.values()) {
      if (wanted.has(state.peer)) continue
      state.wanted = false
      if (state.timer !== null) clearTimeout(state.timer)
      state.timer = null
    }
    for (const [peer, addresses] of wanted) {
      const state = this.#state(peer)
      const changed = !state.wanted || !sameList(state.addresses, addresses)
      const yields = !state.wanted && this.#init.network.localPeer > peer
      state.wanted = true
      state.addresses = [...addresses]
      if (changed) {
        state.failures = 0
        state.notBeforeMs = 0
        if (state.timer !== null) clearTimeout(state.timer)
        state.timer = null
      }
      this.#schedule(state, yields ? HEAD_START_MS : 0)
    }
    this.#forgetOld()
  }

  /** Close the connections of all peers that are not members, also of a removed one that still sends messages. */
  closeNonMembers(): void {
    for (const { peer, links } of this.#peers.values())
      if (!this.#init.isMember(peer)) for (const { link } of links) link.close()
  }

  isWanted(peer: PeerId): boolean {
    return this.#peers.get(peer)?.wanted ?? false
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
    const open = this.link(peer)
    if (open !== null) return open
    const state = this.#peers.get(peer)
    if (state === undefined || state.addresses.length === 0)
      throw new PeerUnreachableError(`${peer} is not connected and its addresses are not known`, peer)
    if (state.dialling === null && patience === 'backoff' && performance.now() < state.notBeforeMs) {
      throw new PeerUnreachableError(`${peer} cannot be reached; the last attempt was a moment ago`, peer)
    }
    const dialled = await this.#dial(state)
    return this.link(peer) ?? dialled
  }

  /** Dial the peer at this address, and remember the address. A connection to another address does not show that this one is right. */
  async acquireAt(peer: PeerId, address: MultiaddrText): Promise<Link> {
    const known = this.#peers.get(peer)
    const open = this.link(peer)
    if (open !== null && known?.links.some(({ link }) => link.remoteAddress === address) === true) return open
    if (open === null && known?.addresses.includes(address) === true) return await this.#dial(known)
    const link = await this.#connect(peer, [address])
    const state = this.#state(peer)
    if (!state.wanted) state.addresses = [address]
    this.#forgetOld()
    return this.link(peer) ?? link
  }

  /** Keep the connection open until the returned function is called. */
  hold(link: Link): () => void {
    const open = this.#find(link)
    if (open === undefined) return () => undefined
    open.busy++
    let held = true
    return () => {
      if (held) open.busy--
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
    if (this.#stopping.signal.aborted) {
      link.close()
      return
    }
    const state = this.#state(link.remotePeer)
    const before = this.link(link.remotePeer)
    state.links = [...state.links, { link, openedMs: performance.now(), busy: 0, leaving: false }]
    if (state.timer !== null) clearTimeout(state.timer)
    state.timer = null
    const now = this.link(link.remotePeer)
    this.#init.logger.debug('A connection was opened', {
      peer: state.peer,
      address: link.remoteAddress,
      openedBySelf: link.openedBySelf,
    })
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
    this.#init.logger.debug('A connection was closed', { peer: state.peer, address: link.remoteAddress })
    if (now === null) {
      state.heardMs = null
      if (performance.now() - open.openedMs >= GOOD_LINK_MS) {
        state.failures = 0
        state.notBeforeMs = 0
      } else {
        this.#backOff(state)
      }
      this.#schedule(state)
    }
    if (now !== before) this.#changed(state.peer, now)
    this.#forgetOld()
  }

  #state(peer: PeerId): PeerState {
    let state = this.#peers.get(peer)
    if (state === undefined) {
      const none = {
        addresses: [],
        wanted: false,
        links: [],
        failures: 0,
        notBeforeMs: 0,
        timer: null,
        spareTimer: null,
      }
      state = { peer, ...none, dialling: null, raftLink: null, heardMs: null }
      this.#peers.set(peer, state)
    }
    return state
  }

  #find(link: Link): OpenLink | undefined {
    return this.#peers.get(link.remotePeer)?.links.find((open) => open.link === link)
  }

  #best(state: PeerState): OpenLink | undefined {
    const selfIsSmaller = this.#init.network.localPeer < state.peer
    const bySmaller = state.links.findLast(({ link }) => link.openedBySelf === selfIsSmaller)
    return bySmaller ?? state.links.at(-1)
  }

  #changed(peer: PeerId, link: Link | null): void {
    if (link !== null) {
      const said = this.#init.notices.forget(peer)
      if (said.some((topic) => topic.startsWith(NOT_REACHED)))
        this.#init.logger.info('A peer can be reached again', { peer, address: link.remoteAddress })
    }
    for (const listener of this.#listeners) listener(peer, link)
  }

  /** Close the connections that are not in use any more. The other side may have chosen another one for its Raft messages: keep that. */
  #closeSpare(state: PeerState): void {
    state.spareTimer ??= setTimeout(() => {
      state.spareTimer = null
      const kept = state.links.find(({ link }) => link === state.raftLink) ?? this.#best(state)
      for (const open of state.links) {
        if (open !== kept && open.busy === 0) open.link.close()
      }
      if (state.links.some((open) => open !== kept && open.busy > 0)) this.#closeSpare(state)
    }, this.#init.limits.spareLinkMs)
  }

  #isNonMember(state: PeerState): boolean {
    return !state.wanted && state.raftLink === null && !this.#init.isMember(state.peer)
  }

  /** Close the oldest idle connection if non-members have too many. Connections of members, and those that this peer has dialled, are never closed here. */
  #limitNonMembers(newest: Link): void {
    const { limits, notices } = this.#init
    const open = [...this.#peers.values()]
      .filter((state) => state.links.length > 0 && this.#isNonMember(state))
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

  /** Dial a member again after a while, until it is connected. */
  #schedule(state: PeerState, atLeastMs = 0): void {
    const idle = state.timer === null && state.dialling === null && state.links.length === 0
    if (!this.#started || this.#stopping.signal.aborted || !state.wanted || !idle || state.addresses.length === 0)
      return
    const delayMs = Math.max(atLeastMs, state.notBeforeMs - performance.now())
    state.timer = setTimeout(() => {
      state.timer = null
      this.#dial(state).catch((error: Error) => this.#notReached(state, messageOf(error.cause)))
    }, delayMs)
  }

  /** Only for members that this peer keeps dialling. In other cases, the caller gets the error. */
  #notReached({ peer, addresses, wanted }: PeerState, why: string): void {
    if (wanted && this.link(peer) === null)
      this.#init.notices.warn(peer, `${NOT_REACHED} ${why}`, `A peer cannot be reached: ${why}`, { addresses })
  }

  #dial(state: PeerState): Promise<Link> {
    state.dialling ??= this.#connect(state.peer, state.addresses)
      .catch((err: unknown) => {
        this.#backOff(state)
        throw err
      })
      .finally(() => {
        state.dialling = null
        this.#schedule(state)
      })
    return state.dialling
  }

  async #connect(peer: PeerId, addresses: readonly MultiaddrText[]): Promise<Link> {
    const { network, limits } = this.#init
    const before = this.link(peer)
    try {
      return await network.dial(
        peer,
        addresses,
        AbortSignal.any([this.#stopping.signal, AbortSignal.timeout(limits.dialTimeoutMs * addresses.length)]),
      )
    } catch (err) {
      const opened = this.link(peer)
      if (opened !== null && opened !== before) return opened // the other side has dialled in the meantime
      throw new PeerUnreachableError(`${peer} cannot be reached: ${messageOf(err)}`, peer, { cause: err })
    }
  }

  #backOff(state: PeerState): void {
    const { dialBackoffMinMs, dialBackoffMaxMs } = this.#init.limits
    const delayMs = Math.min(dialBackoffMaxMs, dialBackoffMinMs * 2 ** Math.min(state.failures, 16))
    state.failures++
    state.notBeforeMs = performance.now() + delayMs * (0.5 + Math.random() / 2)
  }

  /** Drop the oldest addresses of peers that are not members. */
  #forgetOld(): void {
    let excess = this.#peers.size - this.#init.limits.rememberedPeers
    for (const state of this.#peers.values()) {
      const idle = !state.wanted && state.links.length === 0 && state.dialling === null
      if (idle && (state.addresses.length === 0 || excess > 0)) {
        this.#peers.delete(state.peer)
        excess--
      }
    }
  }
}

function sameList(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((value, position) => value === b[position])
}
