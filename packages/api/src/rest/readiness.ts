/** The probes: whether a peer can write, whether it can serve, and whether its machine may go. */
import { advise } from '@pinset/endpoints'
import { type AbortOptions, type Cluster, type ClusterStatus, messageOf, type PeerId } from '@pinset/interface'
import { absenceText, mustStayTexts, obstacleTexts, silentNames } from '@pinset/model'

import { NotReadyError } from '../failure.ts'

/** How long `/ready` waits for the peer to catch up. */
const READY_WAIT_MS = 1000

/** Probes need no token. So they share one check, and cannot flood the leader. */
const pendingChecks = new WeakMap<Cluster, Promise<string | null>>()

/**
 * An upload may take hours. So a peer that cannot pin the files refuses them at the beginning.
 *
 * @throws {NotReadyError} when the peer must be restarted or replaced. A missing leader is no reason: the upload
 *   waits for an election.
 */
export function checkCanPinFiles(cluster: Pick<Cluster, 'clusterStatus'>): void {
  const reason = absenceText(cluster.clusterStatus(), advise)
  if (reason !== null) throw new NotReadyError(`nothing was added: ${reason}`)
}

/** Returns why the peer is not ready, or null if it has a leader and has applied what was committed. */
export function probeReadiness(cluster: Cluster): Promise<string | null> {
  const pending = pendingChecks.get(cluster) ?? checkReadiness(cluster).finally(() => pendingChecks.delete(cluster))
  pendingChecks.set(cluster, pending)
  return pending
}

async function checkReadiness(cluster: Cluster): Promise<string | null> {
  const reason = whyNotReady(cluster.clusterStatus())
  if (reason !== null) return reason

  try {
    await cluster.ready({ signal: AbortSignal.timeout(READY_WAIT_MS) })
    return null
  } catch {
    const status = cluster.clusterStatus()
    const behind =
      status.appliedIndex < status.commitIndex
        ? `this peer has applied ${status.appliedIndex} of ${status.commitIndex} committed entries`
        : 'this peer has not caught up with its leader within a second'
    return whyNotReady(status) ?? behind
  }
}

/** Returns why a load balancer should avoid this peer, or null. A missing quorum is no reason. */
export function whyNotServing(cluster: Cluster): string | null {
  const status = cluster.clusterStatus()
  const reason = whyNoMember(status)
  if (reason !== null) return reason
  if (!cluster.hasWorkingNode()) return 'the IPFS node of this peer does not work; `pinset id` gives the reason'

  // With a quorum, other peers are up to date. A peer with a different state refuses all requests.
  const { members, peerId, quorum } = status
  const own = members.filter((member) => member.peerId === peerId)
  const avoidsObstacle = quorum.reachable >= quorum.size || own[0]?.obstacle?.kind === 'diverged'
  return avoidsObstacle ? (obstacleTexts(own)[0] ?? null) : null
}

/** Returns why this machine must stay, or null if it may go. With `isForAny`, it asks the same about each member. */
export async function probeDeparture(
  cluster: Cluster,
  { isForAny, signal }: AbortOptions & { readonly isForAny: boolean },
): Promise<string | null> {
  const status = cluster.clusterStatus()
  const reason = whyNoMember(status)
  if (reason !== null) return reason

  const isAsked = ({ peerId }: { readonly peerId: PeerId }): boolean => isForAny || peerId === status.peerId
  const waitsFor = status.members.filter(isAsked).map(({ peerId }) => peerId)
  try {
    const asked = (await cluster.departures({ waitsFor, signal })).members.filter(isAsked)
    return asked.length === 0 ? 'this peer is not a member any more' : mustStayTexts(asked).join('. ') || null
  } catch (error) {
    return `the copies cannot be counted: ${messageOf(error)}`
  }
}

function whyNoMember(status: ClusterStatus): string | null {
  const reason = absenceText(status, advise)
  if (reason !== null || status.relation !== 'joining') return reason
  return 'this peer is not a member yet. Its log says what it waits for. It needs a valid invitation, or `pinset peers add` on a member'
}

/** @returns null when the peer is ready. */
function whyNotReady(status: ClusterStatus): string | null {
  const reason = whyNoMember(status)
  if (reason !== null) return reason

  const { leader, members, peerId, quorum } = status
  const [ownObstacle] = obstacleTexts(members.filter((member) => member.peerId === peerId))
  if (ownObstacle !== undefined) return ownObstacle

  // Voters with hanging disks still confirm reads. So `Cluster.ready` would not notice that nothing can be written.
  const voters = members.filter(({ suffrage }) => suffrage === 'voter')
  const obstacles = obstacleTexts(voters)
  if (obstacles.length > 0 && quorum.reachable < quorum.size) {
    return `no quorum: ${[...obstacles, ...silentNames(voters).map((name) => `start ${name}`)].join('; ')}`
  }
  return leader === null ? whyNoLeader(status) : null
}

function whyNoLeader({ members, quorum }: ClusterStatus): string {
  const voters = members.filter((member) => member.suffrage === 'voter')
  const missing = voters.filter((member) => !member.reachable)
  const reachable = voters.length - missing.length
  const found = `${reachable} of ${voters.length} voters reachable`
  if (reachable >= quorum.size) return `no leader yet: ${found}, an election is under way`

  const problem = `no quorum: ${found}, ${quorum.size} needed`
  if (missing.length === 0) return problem

  const names = missing.map((member) => `${member.name} (${member.addresses[0] ?? member.peerId})`)
  return `${problem}; start ${names.join(' or ')}. If most peers are lost for good, see \`pinset cluster recover --help\``
}
