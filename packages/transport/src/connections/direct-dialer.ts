/** Knows, dials and learns the addresses of other peers. Dials each member until it has a direct connection. */
import {
  type Admission,
  type Logger,
  messageOf,
  type MultiaddrText,
  type PeerAddresses,
  type PeerId,
  PeerUnreachableError,
} from '@pinset/interface'
import { backoffMs } from '@pinset/model'

import type { TransportLimits } from '../limits.ts'
import { withoutPeerId } from '../multiaddrs.ts'
import { findOtherPeers } from '../network/dial-failure.ts'
import type { Connection, Network } from '../network/network.ts'
import type { NoticeLog } from '../notice-log.ts'

/** The peer with the larger id dials this much later, so that two peers rarely dial each other at once. */
const HEAD_START_MS = 100
const MAX_FOUND_ADDRESSES = 32
/** The topics of notices about failed dials begin with this text. */
export const NOT_REACHED = 'dial'

/** Keeps the addresses at which this peer has reached the members the last time, for its next start. */
export interface AddressBook {
  readonly lastGood: ReadonlyMap<PeerId, MultiaddrText>
  /** Called after each change, with the addresses of all members. */
  save(lastGood: ReadonlyMap<PeerId, MultiaddrText>): void
}

/** What all parts of a transport share. */
export interface TransportContext {
  readonly network: Network
  readonly localPeer: PeerId
  /** `Transport.start` sets it. */
  admission: Admission
  readonly limits: TransportLimits
  readonly electionTimeoutMs: number
  readonly logger: Logger
  readonly notices: NoticeLog
  /** Aborted when the transport stops. */
  readonly stopping: AbortSignal
  readonly addressBook: AddressBook | undefined
  /** Resolves once a new connection may be used. Rejects if it leads to a second process of a member. */
  readonly accepted: (connection: Connection) => Promise<void>
}

/** A member, or another peer that this peer has dialled. */
interface Target {
  readonly peer: PeerId
  /** Without `/p2p/`. */
  addresses: readonly MultiaddrText[]
  /** Is dialled first, even if the peer does not list it. */
  lastGood: MultiaddrText | null
  /** Further addresses to try, after a dial has reached an unexpected peer. */
  foundAt: readonly MultiaddrText[]
  /** The peer is a member, so it is dialled until it has a direct connection. */
  wanted: boolean
  failures: number
  notBeforeMs: number
  timer: NodeJS.Timeout | null
  dialling: Promise<Connection> | null
  isTryingHint: boolean
  /** Why the last dial has failed. */
  problem: string | null
}

export class DirectDialer {
  readonly #context: TransportContext
  readonly #connection: (peer: PeerId) => Connection | null
  readonly #targets = new Map<PeerId, Target>()
  /** The addresses of this peer in the membership. */
  #recorded: readonly MultiaddrText[] = []
  #isStarted = false

  /** @param connection - gets the connection in use. */
  constructor(context: TransportContext, connection: (peer: PeerId) => Connection | null) {
    this.#context = context
    this.#connection = connection
  }

  start(): void {
    this.#isStarted = true
    for (const target of this.#targets.values()) this.#schedule(target)
  }

  setPeers(peers: readonly PeerAddresses[], recorded: readonly MultiaddrText[] = []): void {
    const { localPeer } = this.#context
    this.#recorded = recorded.map(withoutPeerId)
    const wanted = new Map(peers.map(({ peerId, addresses }) => [peerId, addresses.map(withoutPeerId)]))
    wanted.delete(localPeer)

    for (const target of this.#targets.values()) {
      if (wanted.has(target.peer)) continue
      target.wanted = false
      cancel(target)
    }

    for (const [peer, addresses] of wanted) this.#want(this.#target(peer), addresses)
    this.#forgetOld()
  }

  isWanted(peer: PeerId): boolean {
    return this.#targets.get(peer)?.wanted ?? false
  }

  /** The members to stay connected to. */
  wanted(): readonly PeerId[] {
    return [...this.#targets.values()].filter(({ wanted }) => wanted).map(({ peer }) => peer)
  }

  /** Why the last dial has failed. Null if the peer has had a direct connection since. */
  problem(peer: PeerId): string | null {
    return this.#targets.get(peer)?.problem ?? null
  }

  /**
   * Dials all known addresses of the peer. Callers share a dial that is running.
   *
   * @param patience - `now` dials at once; `backoff` fails if the last dial failed a short time ago.
   * @throws {PeerUnreachableError} when the dial fails, or no address is known.
   */
  async dial(peer: PeerId, patience: 'now' | 'backoff'): Promise<Connection> {
    const target = this.#targets.get(peer)
    if (target === undefined || addressesOf(target).length === 0) {
      throw new PeerUnreachableError(`${peer} is not connected and its addresses are not known`)
    }
    if (target.dialling === null && patience === 'backoff' && performance.now() < target.notBeforeMs) {
      throw new PeerUnreachableError(`${peer} cannot be reached; the last attempt was a moment ago`)
    }

    return await this.#dial(target)
  }

  /** Dials the peer at these addresses, and remembers the working address. */
  async dialAt(peer: PeerId, given: readonly MultiaddrText[]): Promise<Connection> {
    const addresses = given.map(withoutPeerId)
    const known = this.#connection(peer) === null ? this.#targets.get(peer) : undefined
    if (known !== undefined && addresses.every((address) => known.addresses.includes(address))) {
      return await this.#dial(known)
    }

    const connection = await this.#connect(peer, [...addresses, ...(known?.foundAt ?? [])])
    this.#forgetOld()
    return connection
  }

  /**
   * Connects to whichever peer proves the secret at one of these addresses.
   *
   * @throws {PeerUnreachableError} when there is no such peer.
   */
  async findPeerAt(addresses: readonly MultiaddrText[], signal?: AbortSignal): Promise<PeerId> {
    const { network, stopping } = this.#context
    const stop = signal === undefined ? stopping : AbortSignal.any([stopping, signal])

    try {
      const connection = await network.dial(null, addresses, stop)
      await this.#context.accepted(connection)
      this.#forgetOld()
      return connection.remotePeer
    } catch (err) {
      stop.throwIfAborted()
      throw new PeerUnreachableError(`the peer cannot be reached: ${messageOf(err)}`, { cause: err })
    }
  }

  /** Dials a member once at addresses that may be new, unless it has a direct connection. */
  tryHint(peer: PeerId, addresses: readonly MultiaddrText[]): void {
    const target = this.#targets.get(peer)
    if (target?.wanted !== true || this.#isDirect(peer)) return
    if (target.isTryingHint || addresses.length === 0) return

    // Anybody in the local network can send hints, so each dial is followed by a pause.
    target.isTryingHint = true
    const pauseMs = this.#context.limits.dialBackoffMaxMs / 5
    const end = (): void => {
      setTimeout(() => {
        target.isTryingHint = false
      }, pauseMs).unref()
    }
    this.#connect(peer, addresses).then(end, end)
  }

  /** A direct connection was opened, by either side. */
  connected({ remotePeer, remoteAddress, openedBySelf }: Connection): void {
    const target = openedBySelf ? this.#target(remotePeer) : this.#targets.get(remotePeer)
    if (target === undefined) return

    cancel(target)
    target.problem = null
    target.foundAt = []

    // The remote address of an inbound connection has a port at which nobody listens.
    if (!openedBySelf || target.lastGood === withoutPeerId(remoteAddress)) return
    target.lastGood = withoutPeerId(remoteAddress)
    if (target.wanted) this.#save()
  }

  /**
   * The peer has lost its last direct connection, or its relayed one.
   *
   * @param isFailure - the connection has ended too soon.
   */
  disconnected(peer: PeerId, isFailure: boolean): void {
    const target = this.#targets.get(peer)
    if (target === undefined) return

    if (isFailure) this.#backOff(target)
    else reset(target)
    cancel(target)
    this.#schedule(target)
  }

  /** Keeps dialling this member from now on. */
  #want(target: Target, addresses: readonly MultiaddrText[]): void {
    const { addressBook, localPeer } = this.#context
    const { peer } = target
    const isNew = !target.wanted
    const added = addresses.filter((address) => !target.addresses.includes(address))
    target.wanted = true
    target.addresses = addresses

    // Earlier failures say nothing about new addresses.
    if (isNew || added.length > 0) reset(target)

    // This peer may have reached the other one before it became a member.
    if (isNew && target.lastGood !== (addressBook?.lastGood.get(peer) ?? null)) this.#save()

    // The present dial may wait a long time for the old addresses.
    if (target.dialling !== null) this.tryHint(peer, added)
    this.#schedule(target, isNew && localPeer > peer ? HEAD_START_MS : 0)
  }

  #target(peer: PeerId): Target {
    let target = this.#targets.get(peer)
    if (target === undefined) {
      const lastGood = this.#context.addressBook?.lastGood.get(peer) ?? null
      const idle = { failures: 0, notBeforeMs: 0, timer: null, dialling: null, isTryingHint: false, problem: null }
      target = { peer, addresses: [], foundAt: [], lastGood, wanted: false, ...idle }
      this.#targets.set(peer, target)
    }
    return target
  }

  #isDirect(peer: PeerId): boolean {
    return this.#connection(peer)?.relay === null
  }

  #save(): void {
    const lastGood = new Map<PeerId, MultiaddrText>()
    // `setPeers` may not have reached all members yet.
    queueMicrotask(() => {
      for (const target of this.#targets.values()) {
        if (target.wanted && target.lastGood !== null) lastGood.set(target.peer, target.lastGood)
      }
      if (!this.#context.stopping.aborted) this.#context.addressBook?.save(lastGood)
    })
  }

  /** Dials a member again after a while, until it has a direct connection. */
  #schedule(target: Target, atLeastMs = 0): void {
    const isRunning = this.#isStarted && !this.#context.stopping.aborted
    const needsDial = target.wanted && !this.#isDirect(target.peer) && addressesOf(target).length > 0
    const isBusy = target.timer !== null || target.dialling !== null
    if (!isRunning || !needsDial || isBusy) return

    const delayMs = Math.max(atLeastMs, target.notBeforeMs - performance.now())
    target.timer = setTimeout(() => {
      target.timer = null
      this.#dial(target).catch((error: Error) => this.#notReached(target, messageOf(error.cause)))
    }, delayMs)
  }

  /** Only for members that this peer keeps dialling. In other cases, the caller gets the error. */
  #notReached({ peer, addresses, wanted }: Target, why: string): void {
    if (wanted && this.#connection(peer) === null) {
      this.#context.notices.warn(peer, `${NOT_REACHED} ${why}`, `A peer cannot be reached: ${why}`, { addresses })
    }
  }

  #dial(target: Target): Promise<Connection> {
    target.dialling ??= this.#connect(target.peer, [...addressesOf(target), ...this.#swappedWith(target)])
      .catch((err: Error) => {
        target.problem = this.#isDirect(target.peer) ? null : messageOf(err.cause)
        this.#backOff(target)
        throw err
      })
      .finally(() => {
        target.dialling = null
        this.#schedule(target)
      })
    return target.dialling
  }

  async #connect(peer: PeerId, addresses: readonly MultiaddrText[]): Promise<Connection> {
    const { network, stopping } = this.#context
    try {
      const connection = await network.dial(peer, [...new Set(addresses)], stopping)
      await this.#context.accepted(connection)
      return connection
    } catch (err) {
      for (const other of findOtherPeers(err)) {
        this.#found(other, addresses)
        this.#displaced(peer, other)
      }
      throw new PeerUnreachableError(`${peer} cannot be reached: ${messageOf(err)}`, { cause: err })
    }
  }

  /** Machines may have swapped their addresses. The next handshake proves who is there. */
  #found(peer: PeerId, addresses: readonly MultiaddrText[]): void {
    if (peer === this.#context.localPeer || this.#isDirect(peer)) return

    const target = this.#target(peer)
    target.foundAt = [...new Set(addresses)].slice(0, MAX_FOUND_ADDRESSES)
    this.tryHint(peer, target.foundAt)
    this.#forgetOld()
  }

  /** `by` has responded at an address of `peer`. So `peer` may have a former address of `by`. */
  #displaced(peer: PeerId, by: PeerId): void {
    const target = this.#targets.get(peer)
    const former = this.#targets.get(by)?.addresses ?? []
    if (target === undefined) return

    target.foundAt = [...new Set([...former, ...target.foundAt])].slice(0, MAX_FOUND_ADDRESSES)
  }

  /** If this peer has got an address of the target, the target may have got a former address of this peer. */
  #swappedWith(target: Target): readonly MultiaddrText[] {
    const own = new Set(this.#context.network.listenAddresses().map(withoutPeerId))
    const hasItsAddress = target.addresses.some((address) => own.has(address))
    return hasItsAddress ? this.#recorded.filter((address) => !own.has(address)) : []
  }

  #backOff(target: Target): void {
    const { dialBackoffMinMs, dialBackoffMaxMs, relayedBackoffMaxMs } = this.#context.limits
    const maxMs = this.#connection(target.peer) === null ? dialBackoffMaxMs : relayedBackoffMaxMs
    const delayMs = backoffMs(target.failures, { firstMs: dialBackoffMinMs, maxMs })

    // The random part keeps the members from dialling a restarted peer all at once.
    target.failures++
    target.notBeforeMs = performance.now() + delayMs * (0.5 + Math.random() / 2)
  }

  /** Drops the oldest addresses of peers that are not members. */
  #forgetOld(): void {
    let excess = this.#targets.size - this.#context.limits.rememberedPeers
    for (const { peer, wanted, dialling } of this.#targets.values()) {
      if (excess <= 0) return
      if (wanted || dialling !== null || this.#connection(peer) !== null) continue
      this.#targets.delete(peer)
      excess--
    }
  }
}

function addressesOf({ lastGood, addresses, foundAt }: Target): readonly MultiaddrText[] {
  return [...(lastGood === null ? [] : [lastGood]), ...addresses, ...foundAt]
}

function cancel(target: Target): void {
  if (target.timer !== null) clearTimeout(target.timer)
  target.timer = null
}

function reset(target: Target): void {
  cancel(target)
  target.failures = 0
  target.notBeforeMs = 0
}
