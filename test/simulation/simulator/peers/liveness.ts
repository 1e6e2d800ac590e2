/**
 * The last phase of a run: the faults end, every peer runs, and the cluster must recover within a time limit.
 *
 * - There is one leader. All members have the same membership, log, commit index, state and digest.
 * - The right members vote, spread over the sites (`automatic-voters.ts`).
 * - Every call from before has ended, and every member writes what it has applied.
 * - A peer that is no member knows this, or has never been a member, or knows no member.
 */
import type { RaftMembership } from '@pinset/raft'

import { misplacedVote } from '../invariants/automatic-voters.ts'
import { Violation } from '../invariants/violation.ts'
import { isMember as isIn, membershipOf, membersOf } from './memberships.ts'
import type { SimulatedPeer } from './peer.ts'
import { callLimitFactor, millisecond, second } from './swarm.ts'
import type { Calls } from './workload.ts'
import type { World } from './world.ts'

const rule = 'liveness'
/**
 * Long enough for calls with the longest time-out of a method, for admission and removal to be asked for again, and for
 * snapshots.
 */
const usualBound = 120 * second
const looksEvery = 16
/**
 * Peers ask each other for the time every ten election timeouts. The first time takes twice as long, if the clock of
 * the peer was slow before.
 */
const comparisonTimeouts = 25

export async function healAndWait(world: World, calls: Calls): Promise<void> {
  heal(world)
  // What was asked for may still change the membership, also when its caller was told that nobody knows.
  await until(world, () => unanswered(calls) ?? underWay(calls) ?? unsettled(world))
  const comparedAt = world.now + comparisonTimeouts * world.swarm.electionTimeoutMs * millisecond
  await until(world, () => (world.now < comparedAt ? 'the clocks are not compared' : null))
}

/** Waits until all calls have ended, the members agree and write their states, and `unfinished` finds nothing. */
export async function settle(world: World, calls: Calls, unfinished: () => string | null = () => null): Promise<void> {
  await until(world, () => unfinished() ?? unsettled(world) ?? unanswered(calls) ?? unwritten(world))
}

function heal(world: World): void {
  world.healed = true
  world.rhythms.stop()
  world.trace.line(world.now, 'heal', '')
  world.network.heal()
  for (const peer of world.peers) {
    healPeer(world, peer)
  }
}

/** Ends the faults and the noise of one peer, and starts it. */
export function healPeer(world: World, peer: SimulatedPeer): void {
  world.calmPeers.add(peer.id)
  peer.ipfsDownUntil = 0
  peer.control.fault = null
  peer.control.readFault = null
  peer.control.readFaultAtStart = null
  peer.control.freeUpSpace()
  peer.process?.resume()
  if (peer.role === 'halted') {
    peer.crash((_, unsynced) => unsynced)
  }
  if (!peer.isStopping && !peer.isStuck) {
    peer.start()
  }
}

/** Let things happen until nothing is missing; what is missing at the bound is the violation. */
export async function until(world: World, missing: () => string | null): Promise<void> {
  const bound = usualBound * callLimitFactor(world.swarm)
  const deadline = world.now + bound
  const found: { missing: string | null } = { missing: 'nothing was looked at' }
  let turns = 0
  await world.until(() => {
    if (turns++ % looksEvery === 0) {
      found.missing = missing()
    }
    return found.missing === null || world.now > deadline
  })
  if (found.missing !== null) {
    throw new Violation(rule, `${found.missing}, ${bound / second} s after the faults have ended`)
  }
}

function unsettled(world: World): string | null {
  const lost = world.peers.find((peer) => peer.isLost)
  if (lost !== undefined) {
    return `${lost.name} has lost its disk and is not back`
  }
  const down = world.peers.find((peer) => !peer.running)
  if (down !== undefined) {
    return `${down.name} does not run`
  }
  const leaders = world.peers.filter(({ role }) => role === 'leader')
  const [leader, second] = leaders
  if (leader === undefined || second !== undefined) {
    return leader === undefined ? 'nobody leads' : `${leaders.map(({ name }) => name).join(' and ')} lead`
  }
  const newest = leader.log.membershipAt(leader.log.lastIndex)
  if (leader.commitIndex !== leader.log.lastIndex) {
    return `leader ${leader.name} has committed ${leader.commitIndex} of ${leader.log.lastIndex}`
  }
  const membership = membershipOf(newest.data)
  for (const peer of world.peers) {
    const what = isIn(membership, peer.id) ? difference(peer, leader) : strangeness(peer, membership)
    if (what !== null) {
      return `${peer.name} ${what}, leader is ${leader.name}`
    }
  }
  return misplacedVote(membersOf(newest.data).members)
}

function difference(peer: SimulatedPeer, leader: SimulatedPeer): string | null {
  const [status, wanted] = [peer.consensus?.status(), leader.consensus?.status()]
  if (status === undefined || wanted === undefined) {
    return 'does not run'
  }
  if (peer.log.lastIndex !== leader.log.lastIndex || peer.log.lastTerm !== leader.log.lastTerm) {
    return `has log to ${peer.log.lastTerm}/${peer.log.lastIndex} and not ${leader.log.lastTerm}/${leader.log.lastIndex}`
  }
  if (status.relation !== 'member' || status.haltedReason !== null) {
    return `is ${status.relation}, ${status.haltedReason}`
  }
  if (status.membershipIndex !== wanted.membershipIndex || status.pending) {
    return `has membership ${status.membershipIndex}${status.pending ? ', pending' : ''}`
  }
  if (status.commitIndex !== wanted.commitIndex || status.appliedIndex !== wanted.commitIndex) {
    return `has applied ${status.appliedIndex}, committed ${status.commitIndex} of ${wanted.commitIndex}`
  }
  if (status.head !== wanted.head || status.stateDigest !== wanted.stateDigest) {
    return `has head ${status.head} and digest ${status.stateDigest}, not ${wanted.head} and ${wanted.stateDigest}`
  }
  if (status.leader !== leader.id) {
    return `follows ${status.leader}`
  }
  return null
}

/** it asks those whom it knows; when none of them is a member any more, there is nobody who could tell it. */
function strangeness(peer: SimulatedPeer, membership: RaftMembership): string | null {
  const { log } = peer
  const newest = log.membershipAt(log.lastIndex)
  const known = [newest, log.membershipAt(Math.max(0, newest.index - 1))].flatMap(({ data }) => membersOf(data).members)
  const isMember = peer.consensus?.status().relation === 'member'
  return isMember && known.some(({ peerId }) => isIn(membership, peerId)) ? 'holds itself for a member' : null
}

function unwritten(world: World): string | null {
  const peer = present(world).find(({ states, commitIndex }) => states.meta.appliedIndex < commitIndex)
  return peer === undefined ? null : `${peer.name} has not written its state`
}

function unanswered(calls: Calls): string | null {
  return calls.open.length === 0
    ? null
    : `${calls.open.length} calls have not ended: ${calls.open.slice(0, 5).join(', ')}`
}

function underWay(calls: Calls): string | null {
  return calls.isRemoving ? 'a removal may still be on its way' : null
}

export function present(world: World): SimulatedPeer[] {
  const membership = membershipOf(world.checker.history.membership())
  return world.peers.filter(({ id }) => isIn(membership, id))
}
