/**
 * The second phase of a run: the faults end, every peer runs, and the cluster must recover within a time limit.
 *
 * - There is one leader. All members have the same membership, log, commit index, state, digest and rows.
 * - Every member answers new writes and linearizable reads, also many at a time (`rush.ts`).
 * - The right members vote, spread over the sites (`automatic-voters.ts`).
 * - Every call from before has ended.
 * - Every pin has enough allocated peers, and no pin is left whose time has passed (`finished-pins.ts`).
 * - A peer that is no member knows this, or has never been a member, or knows no member.
 * - Committed time agrees with the clocks of the voters, although some of these clocks are wrong.
 */
import type { PinsetConsensus } from '@pinset/consensus'
import type { RaftMembership } from '@pinset/raft'

import { listIndexKeys } from '../../../packages/consensus/src/machine/pin-index.ts'
import { decodePinRecord } from '../../../packages/consensus/src/machine/pin-table.ts'
import { misplacedVote } from '../invariants/automatic-voters.ts'
import { checkIndexes } from '../invariants/complete-indexes.ts'
import { unfinishedPin } from '../invariants/finished-pins.ts'
import { Violation } from '../invariants/violation.ts'
import { checkView } from './listings.ts'
import { isMember as isIn, membershipOf, membersOf } from './memberships.ts'
import type { SimulatedPeer } from './peer.ts'
import { cidOf, requestOf } from './pin-options.ts'
import { passedByMajority } from './pin-rules.ts'
import type { Reply } from './responses.ts'
import { rushFollowers } from './rush.ts'
import { millisecond, second } from './swarm.ts'
import { read, type Calls } from './workload.ts'
import type { World } from './world.ts'

const rule = 'liveness'
/** Long enough for calls with the longest time-out of a method, for admission and removal to be asked for again, and for snapshots. */
const bound = 120 * second
const looksEvery = 16
/** Peers ask each other for the time every ten election timeouts. The first time takes twice as long, if the clock of the peer was slow before. */
const comparisonTimeouts = 25
/** What committed time may differ from a clock that is right. */
const timeToleranceMs = 90_000
/** The leader uses its own clock if the others differ by at most ten seconds. */
const clockToleranceMs = 15_000

export async function healAndServe(world: World, calls: Calls): Promise<void> {
  heal(world)
  // What was asked for may still change the membership, also when its caller was told that nobody knows.
  await until(world, () => unanswered(calls) ?? underWay(calls) ?? unsettled(world))
  const comparedAt = world.now + comparisonTimeouts * world.swarm.electionTimeoutMs * millisecond
  await until(world, () => (world.now < comparedAt ? 'the clocks are not compared' : null))
  await serve(world)
  checkTime(world)
  await rushFollowers(world, present(world))
  await until(world, () => unfinished(world) ?? unsettled(world) ?? unanswered(calls))
  await compareRows(world)
  world.sweep()
}

function heal(world: World): void {
  world.healed = true
  world.rhythms.stop()
  world.trace.line(world.now, 'heal', '')
  world.network.heal()
  for (const peer of world.peers) {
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
}

/** Let things happen until nothing is missing; what is missing at the bound is the violation. */
async function until(world: World, missing: () => string | null): Promise<void> {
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

function unfinished({ checker, peers, pinset }: World): string | null {
  const { members } = membersOf(checker.history.membership())
  const voters = new Set(members.filter(({ suffrage }) => suffrage === 'voter').map(({ peerId }) => peerId))
  const passedMs = passedByMajority(peers.filter(({ id }) => voters.has(id)).map(({ wallClock }) => wallClock.ms))
  // Each request expires by itself, even if its CID stays.
  const requests = pinset
    .wantedAt(Infinity)
    .flatMap(({ requests }) => requests.map((each) => ({ ...each, replicationFactorMin: 0, allocations: [] })))
  return unfinishedPin([...pinset.pins, ...requests], members, passedMs - clockToleranceMs)
}

function unanswered(calls: Calls): string | null {
  return calls.open.length === 0
    ? null
    : `${calls.open.length} calls have not ended: ${calls.open.slice(0, 5).join(', ')}`
}

function underWay(calls: Calls): string | null {
  return calls.isRemoving ? 'a removal may still be on its way' : null
}

async function serve(world: World): Promise<void> {
  const members = present(world)
  const fresh = new Map<SimulatedPeer, number>()
  const served = new Set<SimulatedPeer>()
  const cid = (peer: SimulatedPeer): ReturnType<typeof cidOf> => cidOf(1_000_000 + peer.ordinal)
  let problem = ''
  const describe = (response: Reply<unknown>): string =>
    response.kind === 'failed' ? response.error.message : response.kind
  const attempt = async (peer: SimulatedPeer): Promise<void> => {
    const response = await peer.ask((consensus) => consensus.logPin(requestOf(cid(peer), `fresh ${world.now}`)))
    if (response.kind !== 'answered' || response.value.outcome.kind !== 'pinned') {
      problem = describe(response)
      world.schedule(second / 2, () => go(attempt(peer)))
      return
    }
    fresh.set(peer, response.value.outcome.modifiedIndex)
    await look(peer, members[(members.indexOf(peer) + 1) % members.length] as SimulatedPeer)
  }
  const look = async (peer: SimulatedPeer, other: SimulatedPeer): Promise<void> => {
    const response = await read(other, cid(peer), 'linearizable')
    if (response.kind !== 'answered') {
      problem = describe(response)
      world.schedule(second / 2, () => go(look(peer, other)))
    } else if (response.value === fresh.get(peer)) {
      served.add(peer)
    } else {
      throw new Violation('fresh reads', `${other.name} reads ${response.value} of a pin of ${fresh.get(peer)}`)
    }
  }
  const go = (work: Promise<void>): void => void work.catch((err: unknown) => world.report(err))
  world.schedule(1, () => members.forEach((peer) => go(attempt(peer))))
  await until(world, () => {
    const without = members.find((peer) => !served.has(peer))
    return without === undefined ? null : `${without.name} serves no fresh write and read: ${problem}`
  })
}

/** at least half of the voters say that it is this late or later, and at least half that it is this late or earlier. */
function checkTime(world: World): void {
  const { voters } = membershipOf(world.checker.history.membership())
  const times = world.peers.flatMap(({ id, process }) =>
    voters.includes(id) && process !== null ? [process.clock.wallMs()] : [],
  )
  times.sort((a, b) => a - b)
  const { committedTimeMs } = world.pinset
  const half = Math.ceil(times.length / 2)
  const [earliest, latest] = [times[half - 1] ?? 0, times[times.length - half] ?? 0]
  if (committedTimeMs < earliest - timeToleranceMs || committedTimeMs > latest + timeToleranceMs) {
    throw new Violation(
      'committed time',
      `it is ${committedTimeMs}, and the clocks of the voters show ${times.join(', ')}`,
    )
  }
}

function present(world: World): SimulatedPeer[] {
  const membership = membershipOf(world.checker.history.membership())
  return world.peers.filter(({ id }) => isIn(membership, id))
}

/** The pins that can be read are those that the log gives, and the indexes belong to them. */
async function compareRows(world: World): Promise<void> {
  for (const peer of present(world)) {
    const responses: Reply<void>[] = []
    const look = async (consensus: PinsetConsensus): Promise<void> => {
      await using view = await consensus.state()
      await checkView(world, peer, view)
    }
    void peer.ask(look).then((response) => responses.push(response))
    await until(world, () => (responses.length === 0 ? `the pins of ${peer.name} cannot be read` : null))
    const [response] = responses
    if (response?.kind !== 'answered') {
      throw new Violation('pinset', `the pins of ${peer.name} cannot be read: ${response?.kind}`)
    }
    const indexes = { areChecked: false }
    peer
      .lookAtState((state) => checkIndexes(peer.id, state, ({ value }) => listIndexKeys(decodePinRecord(value))))
      .then(() => (indexes.areChecked = true))
      .catch((err: unknown) => world.report(err))
    await until(world, () => (indexes.areChecked ? null : `the indexes of ${peer.name} cannot be read`))
  }
}
