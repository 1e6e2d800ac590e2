/** The connections between members, and how many members may fail with these connections. */
import type { ClusterStatus, ConnectionReport, MemberConnection, PeerId } from '@pinset/interface'
import { isWorking } from '@pinset/model'
import type { Transport } from '@pinset/transport'

/** Only very large numbers of voters need more. The result is then too low, never too high. */
const MAX_SEARCH_STEPS = 5_000

export type ConnectionSource = Pick<Transport, 'connectionReports' | 'dialProblem'>

/** By member, the members to which it has a direct connection. */
type Neighbours = ReadonlyMap<PeerId, ReadonlySet<PeerId>>

/** Adds the connections to the status of consensus, and lowers `quorum.tolerates` if members depend on relays. */
export function withConnections(status: ClusterStatus, source: ConnectionSource): ClusterStatus {
  if (status.relation !== 'member' || status.members.length < 2) return status

  const connections = connectionsOf(status, source)
  const { neighbours, voters } = toGraph({ ...status, connections })
  const tolerates = toleratedFailures(neighbours, voters, status.quorum.size)
  return { ...status, connections, quorum: { ...status.quorum, tolerates } }
}

/** Whether the others can write without this member, which may be a voter or a relay. Needs `withConnections`. */
export function hasQuorumWithout(status: ClusterStatus, peerId: PeerId): boolean {
  const { neighbours, voters } = toGraph(status)
  return findMajority(neighbours, voters, status.quorum.size, [peerId]) !== null
}

/** The direct connections between reachable members, and the voters that work. */
function toGraph({ members, connections = [] }: ClusterStatus): { neighbours: Neighbours; voters: readonly PeerId[] } {
  const live = members.filter(({ reachable }) => reachable)
  const neighbours = new Map(live.map(({ peerId }) => [peerId, new Set<PeerId>()]))
  for (const { peerIds, state } of connections) {
    const [a, b] = peerIds
    if (state !== 'direct' || !neighbours.has(a) || !neighbours.has(b)) continue
    neighbours.get(a)?.add(b)
    neighbours.get(b)?.add(a)
  }

  const voters = live.filter((member) => member.suffrage === 'voter' && isWorking(member)).map(({ peerId }) => peerId)
  return { neighbours, voters }
}

function connectionsOf(
  { members, peerId: self }: ClusterStatus,
  source: ConnectionSource,
): readonly MemberConnection[] {
  const reports = source.connectionReports()
  const connections: MemberConnection[] = []
  for (const [position, { peerId: a, reachable }] of members.entries()) {
    for (const { peerId: b, reachable: isOtherReachable } of members.slice(position + 1)) {
      const peerIds = [a, b] as const
      if (a === self || b === self) {
        // This peer knows its own connections best.
        const other = a === self ? b : a
        const connection = connectionOf(peerIds, entriesAbout(other, reports.get(self)))
        const problem = connection.state === 'direct' ? null : source.dialProblem(other)
        connections.push(problem === null ? connection : { ...connection, problem })
        continue
      }

      const ofA = reachable ? reports.get(a) : undefined
      const ofB = isOtherReachable ? reports.get(b) : undefined
      if (ofA !== undefined || ofB !== undefined) {
        connections.push(connectionOf(peerIds, [...entriesAbout(b, ofA), ...entriesAbout(a, ofB)]))
      }
    }
  }
  return connections
}

function entriesAbout(peer: PeerId, report: ConnectionReport = []): ConnectionReport {
  return report.filter(({ peerId }) => peerId === peer)
}

/** If the two ends differ, the worse state counts. */
function connectionOf(peerIds: MemberConnection['peerIds'], entries: ConnectionReport): MemberConnection {
  const relay = entries[0]?.relay
  if (relay === undefined) return { peerIds, state: 'direct' }
  if (relay === null || entries[1]?.relay === null) return { peerIds, state: 'down' }
  return { peerIds, state: 'relayed', relay }
}

/**
 * The largest number of members that may fail, whichever they are, so that a voter still reaches a majority: directly,
 * or through one member. A member without a vote counts too, because it may be the only relay.
 */
function toleratedFailures(neighbours: Neighbours, voters: readonly PeerId[], quorumSize: number): number {
  const spare = Math.max(0, voters.length - quorumSize)
  if (voters.every((a) => voters.every((b) => a === b || neighbours.get(a)?.has(b) === true))) return spare

  let steps = 0
  // To stop the cluster, the failures must include one of the members that any working majority needs.
  const survives = (failed: readonly PeerId[], more: number): boolean => {
    steps += 1
    if (steps > MAX_SEARCH_STEPS) return false

    const needed = findMajority(neighbours, voters, quorumSize, failed)
    return needed !== null && (more === 0 || needed.every((peer) => survives([...failed, peer], more - 1)))
  }

  let tolerates = 0
  while (tolerates < spare && survives([], tolerates + 1)) tolerates++
  return tolerates
}

/** A leader, enough voters for a majority, and their relays. Null if there are none without the failed members. */
function findMajority(
  neighbours: Neighbours,
  voters: readonly PeerId[],
  quorumSize: number,
  failed: readonly PeerId[],
): readonly PeerId[] | null {
  const left = voters.filter((voter) => !failed.includes(voter))
  for (const leader of left) {
    const near = [...(neighbours.get(leader) ?? [])].filter((peer) => !failed.includes(peer))
    const paths = left.flatMap((voter) => {
      if (voter === leader || near.includes(voter)) return [[voter]]
      const relay = near.find((peer) => neighbours.get(peer)?.has(voter))
      return relay === undefined ? [] : [[voter, relay]]
    })
    if (paths.length >= quorumSize) return [...new Set([leader, ...paths.slice(0, quorumSize).flat()])]
  }
  return null
}
