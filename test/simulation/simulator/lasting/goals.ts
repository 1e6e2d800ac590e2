/** What a healthy majority must reach. Each function returns what is still missing, or null. */
import { MAX_VOTERS, type Member } from '@pinset/interface'

import { isEligible } from '../invariants/automatic-voters.ts'
import type { SimulatedPeer } from '../peers/peer.ts'
import type { World } from '../peers/world.ts'
import { isVoter, type Majority } from './majority.ts'

/**
 * The healthy members that must make progress. Two kinds of member cannot:
 *
 * - A member without a connection to the leader. Real peers would use a relay, which the simulated transport does not
 *   have.
 * - A peer that is still joining, if its invitation does not name the leader. It believes nobody else.
 */
export function obligedPeers(world: World, majority: Majority): SimulatedPeer[] {
  const { leader, members } = majority
  const healthy = members.filter((member) => majority.isHealthy(member))
  const needsRelay = ({ peerId }: Member): boolean =>
    leader !== undefined && majority.faultOf(leader)?.blocksLog === false && !world.network.isOpen(peerId, leader.id)

  return healthy
    .filter((member) => !needsRelay(member) && believes(world.peer(member.peerId), leader))
    .map(({ peerId }) => world.peer(peerId))
}

/** A healthy learner gets a free vote, or the vote of a member that cannot take the log. */
export function missingVote(world: World, majority: Majority): string | null {
  if (hasDistantLeader(majority)) return null

  const voters = majority.members.filter(isVoter)
  const mustMove = voters.some((voter) => voter.vote === 'auto' && isBlocked(world, majority, voter))
  if (voters.length >= MAX_VOTERS && !mustMove) return null

  const obliged = obligedPeers(world, majority)
  const learner = majority.members.find(
    (member) => !isVoter(member) && isEligible(member) && obliged.includes(world.peer(member.peerId)),
  )
  return learner === undefined ? null : `${learner.name} gets no vote`
}

/** `quorum.tolerates` counts all healthy voters, and no voter that cannot take the log. */
export function wrongTolerance(world: World, majority: Majority): string | null {
  const voters = majority.members.filter(isVoter)
  const obliged = obligedPeers(world, majority)
  const toleratedBy = (counts: (voter: Member) => boolean): number =>
    Math.max(0, voters.filter(counts).length - Math.floor(voters.length / 2) - 1)
  const least = hasDistantLeader(majority) ? 0 : toleratedBy(({ peerId }) => obliged.includes(world.peer(peerId)))
  const most = toleratedBy((voter) => !isBlocked(world, majority, voter))

  for (const { name, consensus } of obliged) {
    const tolerates = consensus?.status().quorum.tolerates ?? 0
    if (tolerates < least || tolerates > most) {
      return `${name} says that ${tolerates} failures are tolerated, and not ${tolerates < least ? least : most}`
    }
  }
  return null
}

/**
 * A round trip to this leader takes more than an election timeout. To the leader, all members are far behind: it cannot
 * tell whose connections are slow. So it rightly gives no vote.
 */
function hasDistantLeader(majority: Majority): boolean {
  const { leader } = majority
  return leader !== undefined && majority.faultOf(leader)?.name === 'very-slow-connections'
}

function isBlocked(world: World, majority: Majority, { peerId }: Member): boolean {
  return majority.faultOf(world.peer(peerId))?.blocksLog === true
}

function believes({ transport, join }: SimulatedPeer, leader: SimulatedPeer | undefined): boolean {
  const isInvited = join !== null && transport?.identity.clusterId === null
  return !isInvited || leader === undefined || join.includes(leader.address)
}
