/**
 * Keeps the reports of all members fresh on every peer, and lets the members know when this peer has another IPFS node,
 * or goes away.
 */
import type { Consensus, Logger, Member, PeerId, Startable } from '@pinset/interface'
import { countStatuses } from '@pinset/model'
import { Worker } from '@pinset/resources'
import type { Transport } from '@pinset/transport'
import type { Tunnels } from '@pinset/tunnel'

import type { MemberReports } from './member-reports.ts'

/** How old a report may get: while nothing changes, and while this peer waits for a change. */
const MAX_AGE_MS = { settled: 10_000, searching: 500 }
/** The number of pairs grows with the square of the members. So a larger cluster lets settled reports get older. */
const LARGE_CLUSTER = { members: 8, settledMs: 30_000 }
const ROUND_MS = 1_000
/** A peer that stops waits this long for each member. */
const LAST_REPORT_MS = 1_000

export interface WatchMembersComponents {
  readonly consensus: Pick<Consensus, 'events' | 'peers' | 'status'>
  readonly reports: MemberReports
  readonly connections: Pick<Transport, 'route' | 'onRouteChange'>
  readonly tunnels: Pick<Tunnels, 'onClose'>
  readonly watch: {
    health(): Promise<{ readonly identity: { readonly id: string } | null }>
    onCheck(listener: () => void): () => void
  }
  readonly logger: Logger
}

/**
 * Returns the service that refreshes the reports. Each member has its own request, so a slow or absent member neither
 * delays nor repeats the requests to the others.
 */
export function watchMembers(components: WatchMembersComponents, self: PeerId): Startable {
  const { consensus, reports, connections, tunnels, watch, logger } = components
  const others = (): readonly Member[] => consensus.peers().membership.members.filter(({ peerId }) => peerId !== self)
  /** Members whose connection or tunnel has changed since the last request. */
  const outdated = new Set<PeerId>()
  /** The id of this peer's IPFS node that each member has got, or is getting. */
  const sentNodeIds = new Map<PeerId, string | undefined>()

  const settledMs = (): number =>
    consensus.peers().membership.members.length >= LARGE_CLUSTER.members ? LARGE_CLUSTER.settledMs : MAX_AGE_MS.settled

  const maxAgeMs = ({ peerId, mayBeAway }: Member, hasNews: boolean): number => {
    const { response, failures } = reports.get(peerId)
    if (outdated.has(peerId) || (hasNews && failures === 0)) return 0
    // A new connection makes the report of an absent member outdated.
    if (peerId !== self && connections.route(peerId) === null) return settledMs()
    if (failures > 0 || !response?.ipfs) return MAX_AGE_MS.searching

    // Such a member may go at any time, and its last report tells which copies it has.
    const gainsCopies = (): boolean =>
      response.revision < consensus.status().appliedIndex || countStatuses(response.pins, ['pin_queued', 'pinning']) > 0
    return mayBeAway && gainsCopies() ? MAX_AGE_MS.searching : settledMs()
  }

  const outdate = (peerId: PeerId): void => {
    if (others().some((member) => member.peerId === peerId)) outdated.add(peerId)
    worker.wake()
  }
  const subscribe = (): (() => void)[] => {
    connections.onRouteChange(outdate)
    tunnels.onClose(outdate)
    return [
      watch.onCheck(() => worker.wake()),
      reports.onReport(({ peerId }, { failures }) => failures > 0 && sentNodeIds.delete(peerId)),
      consensus.events.on('membership:change', () => {
        reports.forgetRemoved()
        for (const peerId of sentNodeIds.keys()) {
          if (reports.get(peerId).response === null) sentNodeIds.delete(peerId)
        }
        worker.wake()
      }),
    ]
  }

  const worker = new Worker({ task: 'ask the members for their reports', logger, subscribe }, async (signal) => {
    const node = (await watch.health()).identity?.id
    let pauseMs = settledMs()
    for (const member of consensus.peers().membership.members) {
      const askBack = member.peerId !== self && node !== undefined && sentNodeIds.get(member.peerId) !== node
      const ageMs = maxAgeMs(member, askBack)
      const dueInMs = reports.get(member.peerId).respondedMs + ageMs - performance.now()
      // The report of a member that may be away gets outdated by each new pin.
      pauseMs = Math.min(pauseMs, member.mayBeAway ? 0 : dueInMs)
      if (reports.refresh(member, ageMs, { askBack, signal }) === null) continue

      outdated.delete(member.peerId)
      sentNodeIds.set(member.peerId, node)
    }
    return Math.max(ROUND_MS, pauseMs)
  })

  return {
    start: () => worker.start(),
    async stop() {
      await worker.stop()
      if (!consensus.peers().membership.members.some(({ peerId, mayBeAway }) => peerId === self && mayBeAway)) return

      const connected = others().filter(({ peerId }) => connections.route(peerId) !== null)
      await Promise.all(connected.map((member) => reports.ask(member, { askBack: true, timeoutMs: LAST_REPORT_MS })))
    },
  }
}
