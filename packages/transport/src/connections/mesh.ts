/**
 * Dials members through relays, and searches for them in the local network, while they have no direct connection to
 * this peer.
 *
 * Each member reports on its Raft streams which of its connections are not direct. So every peer knows who can relay,
 * and a complete mesh costs nothing.
 *
 * A circuit has one relay. Two members without a common neighbour stay disconnected.
 */
import type { ConnectionReport, PeerId } from '@pinset/interface'
import { backoffMs } from '@pinset/model'

import { encodeConnectionReport } from '../codec/raft-codec.ts'
import type { ConnectionManager } from './connection-manager.ts'
import type { TransportContext } from './direct-dialer.ts'

/**
 * Each member sends a query after this time for each member, so that the number of queries does not grow with the
 * cluster.
 */
const QUERY_INTERVAL_MS = 2_000
/** Reports have only the end of each peer id. That is 47 bits, and a collision could only show a wrong state. */
const SHORT_ID_LENGTH = 8

interface Outage {
  notBeforeMs: number
  failures: number
  isDialling: boolean
}

export class Mesh {
  readonly #context: TransportContext
  readonly #connections: ConnectionManager
  /** With short ids, because a report may name a member that this peer does not know yet. */
  readonly #reports = new Map<PeerId, ConnectionReport>()
  /** The members without any connection. */
  readonly #outages = new Map<PeerId, Outage>()
  #own: Uint8Array | null = null
  #dials = 0
  /** When this peer last had a direct connection to every member. */
  #lastCompleteMs = performance.now()
  #endDiscovery: (() => void) | null = null
  #isStarted = false
  /** Runs only while a member may lack a direct connection. */
  #timer: NodeJS.Timeout | undefined

  constructor(context: TransportContext, connections: ConnectionManager) {
    this.#context = context
    this.#connections = connections
    connections.onChange((peer, connection) => {
      this.peersChanged()
      if (connection === null) this.#reports.delete(peer)
    })
  }

  start(): void {
    this.#isStarted = true
    this.#context.stopping.addEventListener('abort', () => this.#stopTicking())
    this.#startTicking()
  }

  peersChanged(): void {
    this.#own = null
    this.#startTicking()
  }

  /** The frame with the report of this peer. */
  get own(): Uint8Array {
    this.#own ??= encodeConnectionReport(mapIds(this.#ownReport(), shortId))
    return this.#own
  }

  received(peer: PeerId, report: ConnectionReport): void {
    if (this.#connections.inUse(peer) !== null) this.#reports.set(peer, report)
  }

  /** The reports of this peer and of the connected members. */
  reports(): ReadonlyMap<PeerId, ConnectionReport> {
    const { localPeer } = this.#context
    const ids = new Map([localPeer, ...this.#connections.dialer.wanted()].map((peer) => [shortId(peer), peer]))
    const fullId = (short: PeerId): PeerId => ids.get(short) ?? short
    const reports = new Map([...this.#reports].map(([peer, report]) => [peer, mapIds(report, fullId)]))
    return reports.set(localPeer, this.#ownReport())
  }

  /** The members without a direct connection. `relay` is null for those without any connection. */
  #ownReport(): ConnectionReport {
    return this.#connections.dialer.wanted().flatMap((peerId) => {
      const connection = this.#connections.inUse(peerId)
      return connection?.relay === null ? [] : [{ peerId, relay: connection?.relay ?? null }]
    })
  }

  #startTicking(): void {
    const { limits, stopping } = this.#context
    if (!this.#isStarted || stopping.aborted || this.#timer !== undefined) return

    this.#lastCompleteMs = performance.now()
    this.#timer = setInterval(() => this.#tick(performance.now()), limits.relayAfterMs / 4).unref()
    this.#tick(this.#lastCompleteMs)
  }

  #stopTicking(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  #tick(nowMs: number): void {
    const report = this.#ownReport()
    this.#dialThroughRelays(report, nowMs)

    if (report.length === 0) this.#lastCompleteMs = nowMs
    const needsSearch = nowMs - this.#lastCompleteMs >= this.#context.limits.discoverAfterMs
    this.#discover(needsSearch, this.#connections.dialer.wanted().length + 1)

    if (report.length === 0) this.#stopTicking()
  }

  #dialThroughRelays(report: ConnectionReport, nowMs: number): void {
    const { limits, localPeer } = this.#context
    const down = new Set(report.filter(({ relay }) => relay === null).map(({ peerId }) => peerId))
    for (const peer of this.#outages.keys()) {
      if (!down.has(peer)) this.#outages.delete(peer)
    }

    for (const peer of down) {
      // A direct dial gets a head start, and so does the peer with the smaller id.
      const notBeforeMs = nowMs + limits.relayAfterMs * (localPeer < peer ? 1 : 2)
      const outage = this.#outages.get(peer) ?? { notBeforeMs, failures: 0, isDialling: false }
      this.#outages.set(peer, outage)

      const isDue = !outage.isDialling && nowMs >= outage.notBeforeMs
      if (isDue && this.#dials < limits.relayDials) this.#dial(peer, outage)
    }
  }

  #dial(peer: PeerId, outage: Outage): void {
    const { network, limits, logger, stopping } = this.#context

    // Each failure moves on to the next relay.
    const relays = this.#relaysTo(peer)
    const relay = relays[outage.failures % relays.length]
    if (relay === undefined) return

    outage.isDialling = true
    this.#dials++
    void network
      .dialRelayed(peer, relay, AbortSignal.any([stopping, AbortSignal.timeout(limits.dialTimeoutMs)]))
      .catch((err: unknown) => logger.debug('A member could not relay', { peer, relay, err }))
      .finally(() => {
        this.#dials--
        outage.isDialling = false
        const policy = { firstMs: limits.dialBackoffMinMs, maxMs: limits.dialBackoffMaxMs }
        outage.notBeforeMs = performance.now() + backoffMs(outage.failures, policy)
        outage.failures++
      })
  }

  /**
   * The members with direct connections to both peers. Those that this peer has dialled come first: a member with an
   * open port is rarely in a home.
   */
  #relaysTo(peer: PeerId): readonly PeerId[] {
    const short = shortId(peer)
    const relays = [...this.#reports]
      .filter(
        ([relay, report]) =>
          this.#connections.inUse(relay)?.relay === null && !report.some(({ peerId }) => peerId === short),
      )
      .map(([relay]) => ({ relay, isDialled: this.#connections.inUse(relay)?.openedBySelf === true }))

    return relays.sort((a, b) => Number(b.isDialled) - Number(a.isDialled)).map(({ relay }) => relay)
  }

  #discover(isNeeded: boolean, members: number): void {
    const { network, admission } = this.#context
    const { clusterId } = admission.identity()

    if (isNeeded && clusterId !== null) {
      this.#endDiscovery ??= network.discover({
        clusterId,
        intervalMs: members * QUERY_INTERVAL_MS,
        onFound: (peer, addresses) => this.#connections.dialer.tryHint(peer, addresses),
      })
    } else {
      this.#endDiscovery?.()
      this.#endDiscovery = null
    }
  }
}

function shortId(peer: PeerId): PeerId {
  return peer.slice(-SHORT_ID_LENGTH) as PeerId
}

function mapIds(report: ConnectionReport, map: (peer: PeerId) => PeerId): ConnectionReport {
  return report.map(({ peerId, relay }) => ({ peerId: map(peerId), relay: relay === null ? null : map(relay) }))
}
