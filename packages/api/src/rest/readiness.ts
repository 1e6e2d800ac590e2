/** Explains why a peer is not ready, and which peers to start. */
import { advise } from '@pinset/endpoints'
import { type Cluster, type ClusterStatus } from '@pinset/interface'
import { absenceText, obstacleTexts, silentNames } from '@pinset/model'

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

/** @returns null when the peer is ready. */
function whyNotReady(status: ClusterStatus): string | null {
  const reason = absenceText(status, advise)
  if (reason !== null) return reason
  if (status.relation === 'joining') {
    return 'this peer is not a member yet. Its log says what it waits for. It needs a valid invitation, or `pinset peers add` on a member'
  }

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
