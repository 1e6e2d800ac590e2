/**
 * Elections.
 *
 * A node first asks the voters whether it could win (pre-vote). This changes no term, vote or timer (P21). Only then it
 * starts a new term and asks for votes. A vote must be on disk before any message depends on it (P5, P49).
 */
import { appendOwn } from './appending.ts'
import { advanceCommit } from './commit.ts'
import {
  hasWorkingState,
  hasSlowConnections,
  hasWorkingQuorum,
  isBottleneck,
  isStalled,
  isWaitingForDisk,
} from './health.ts'
import { invariant } from './invariant.ts'
import { isVoter } from './membership-history.ts'
import { syncProgress } from './membership.ts'
import { tallyVotes } from './quorum.ts'
import { ReadQueue } from './read-queue.ts'
import { becomeFollower, drawTimeout, endHandover, grantVote, setHardState } from './roles.ts'
import { MAX_TERM } from './settings.ts'
import { isInstalling, leaderOf, votersOf, type Core, type LeaderState } from './state.ts'
import { askSuccessor } from './transfer.ts'
import type { NodeId, RequestVote, RequestVoteResponse, TimeoutNow } from './types.ts'

/** A term gets at most this many times the usual time to elect a leader. */
const MAX_BACKOFF_FACTOR = 8

/**
 * Whether this node leads, or has heard from the leader within an election timeout. Then it ignores vote requests
 * (P23).
 */
export function hasRecentLeader(core: Core): boolean {
  const { role } = core
  if (role.role === 'leader') return true
  return role.role === 'follower' && role.leader !== null && role.elapsedTicks < core.settings.electionTicks
}

/**
 * Only voters may campaign. A voter that cannot apply its log is of no use as a leader, so it lets the others go
 * first. If they begin no election for long, they probably need its entries.
 *
 * A voter that is being removed may campaign until it knows that the removal is committed. It may be the only node that
 * has this entry, and then no other node can win (thesis §4.2.2).
 */
function mayCampaign(core: Core): boolean {
  const { current, previous } = core.log.memberships
  if (current === null || isInstalling(core) || core.term >= MAX_TERM) return false
  if (!hasWorkingState(core) && !isStalled(core, core.electionWait)) return false

  if (isVoter(current.membership, core.id)) return true
  return current.index > core.commitIndex && previous !== null && isVoter(previous.membership, core.id)
}

/** Asks the voters whether this node could win. */
export function preCampaign(core: Core): void {
  const { role } = core
  if (role.role === 'leader' || !mayCampaign(core)) return

  const votes = new Map<NodeId, boolean>([[core.id, true]])
  core.role = { role: 'pre-candidate', elapsedTicks: 0, timeoutTicks: drawTimeout(core), votes }

  const last = core.log.lastId
  for (const to of votersOf(core)) {
    if (to !== core.id) {
      core.outbox.send({ kind: 'preVote', from: core.id, to, term: core.term + 1, last, transfer: false })
    }
  }

  // A sole voter has won already.
  countVotes(core)
}

/**
 * Starts the next term and asks for votes. The requests wait until this node's vote is on disk. Otherwise, after a
 * crash, this node could vote for another candidate in the same term.
 *
 * @param transfer - the leader has asked for this election, so voters respond although they still hear the leader.
 */
function campaign(core: Core, transfer: boolean): void {
  setHardState(core, core.term + 1, core.id)
  const selfVoteSeq = core.persistence.lastSeq
  core.role = { role: 'candidate', elapsedTicks: 0, timeoutTicks: drawTimeout(core), votes: new Map(), selfVoteSeq }

  const last = core.log.lastId
  for (const to of votersOf(core)) {
    if (to === core.id) continue
    core.outbox.sendAfter(selfVoteSeq, { kind: 'requestVote', from: core.id, to, term: core.term, last, transfer })
  }
}

/** Counts this node's vote for itself once it is on disk. */
export function countSelfVote(core: Core): void {
  const { role } = core
  if (role.role !== 'candidate' || role.votes.has(core.id) || core.persistence.durableSeq < role.selfVoteSeq) return

  role.votes.set(core.id, true)
  countVotes(core)
}

/** Decides on a vote or a pre-vote. A vote has the current term here, because `messages.ts` has entered it. */
export function handleVoteRequest(core: Core, message: RequestVote): void {
  const granted = isGrantable(core, message)
  if (message.kind === 'preVote') {
    // Do not respond while a write is pending. A new election would end the term that this node's vote may decide.
    if (isWaitingForDisk(core)) return

    // A granted pre-vote has the term of the request. A refused one has this node's term, which the other node may not
    // know.
    const term = granted ? message.term : core.term
    core.outbox.send({ kind: 'preVoteResponse', from: core.id, to: message.from, term, granted })
    if (granted) yieldTurn(core, message.from)
    return
  }

  // A repeated request changes nothing, because a leader may already be elected.
  if (granted && core.vote !== message.from) grantVote(core, message.from)
  respondToVote(core, message.from, granted)
}

/** The request has an earlier term: refuse it and tell the current term. */
export function refuseOldVoteRequest(core: Core, message: RequestVote): void {
  if (message.kind === 'requestVote') respondToVote(core, message.from, false)
  else core.outbox.send({ kind: 'preVoteResponse', from: core.id, to: message.from, term: core.term, granted: false })
}

/** Counts the first response of each voter. A late response to an earlier campaign counts for nothing. */
export function handleVoteResponse(core: Core, message: RequestVoteResponse): void {
  const { role } = core
  const respondsToMe =
    message.kind === 'requestVoteResponse'
      ? role.role === 'candidate' && message.term === core.term
      : role.role === 'pre-candidate' && message.term === (message.granted ? core.term + 1 : core.term)
  if (!respondsToMe || (role.role !== 'candidate' && role.role !== 'pre-candidate')) return

  if (!role.votes.has(message.from)) role.votes.set(message.from, message.granted)
  countVotes(core)
}

/** The leader asks this node to take over. Campaign only if this node has all entries up to `last` (P24). */
export function handleTimeoutNow(core: Core, message: TimeoutNow): void {
  const { role } = core
  if (role.role !== 'follower' || (role.leader !== null && role.leader !== message.from) || !mayCampaign(core)) return

  const own = core.log.lastId
  const hasAllEntries =
    own.term > message.last.term || (own.term === message.last.term && own.index >= message.last.index)
  if (hasAllEntries) campaign(core, true)
}

/**
 * A node that may not campaign only forgets the silent leader.
 *
 * @param isPassive - do not campaign.
 */
export function tickElection(core: Core, isPassive: boolean): void {
  const { role } = core
  if (role.role === 'leader' || role.role === 'halted') return

  // A vote leaves only after its write. Another election would only queue a further write behind it.
  const isWriting = isWaitingForDisk(core)
  if (isWriting && leaderOf(core) === null) return

  // The voters have to write their votes too, and their disks may be as slow as this one.
  const votingTicks = role.role === 'candidate' ? 2 * core.writeWait.usualTicks : 0
  role.elapsedTicks += 1
  const isDue = role.elapsedTicks >= role.timeoutTicks + votingTicks && !isBackingOff(core, role.timeoutTicks)
  if (!isDue && !hasEarlyTurn(core)) return

  if (!isPassive && !isWriting && mayCampaign(core)) preCampaign(core)
  else core.role = { role: 'follower', leader: null, elapsedTicks: 0, timeoutTicks: drawTimeout(core) }
}

/**
 * If elections fail again and again, votes probably take longer than the timeout. So each further term gets twice the
 * time, which also moves the campaigns of the voters apart.
 */
function isBackingOff({ electionWait, termsWithoutLeader }: Core, timeoutTicks: number): boolean {
  if (termsWithoutLeader < 2) return false
  return electionWait.ticks < timeoutTicks * Math.min(2 ** (termsWithoutLeader - 1), MAX_BACKOFF_FACTOR)
}

/**
 * The connection to this node has closed. If it is the leader, its process has probably ended, so do not wait for the
 * election timeout.
 *
 * If only this connection has failed, the other voters still hear the leader and ignore the pre-vote (P23).
 */
export function handleClosed(core: Core, node: NodeId): void {
  const { role } = core
  if (role.role !== 'follower' || role.leader !== node) return

  role.leader = null
  core.lostLeader = { id: node, term: core.term, tick: core.now }
}

/**
 * All voters notice the end of a leader at the same time. If they all campaigned, each would vote for itself. So they
 * take turns in the order of their ids, one heartbeat interval apart. The first voter begins at its next tick.
 *
 * The turns repeat, because another voter may notice the loss later, or only by its timeout.
 */
function hasEarlyTurn(core: Core): boolean {
  const { lostLeader, settings } = core
  if (lostLeader?.term !== core.term || leaderOf(core) !== null) return false

  const waitedTicks = core.now - lostLeader.tick - 1
  if (waitedTicks >= 2 * settings.electionTicks || waitedTicks % settings.heartbeatTicks !== 0) return false

  const voters = votersOf(core).filter((id) => id !== lostLeader.id)
  return voters[(waitedTicks / settings.heartbeatTicks) % voters.length] === core.id
}

/**
 * On busy machines, the turns of two voters can overlap. Each gets the request of the other one before the response to
 * its own request. So the voter with the larger id ends its turn here, and only one becomes a candidate. Its timer
 * continues (P21).
 */
function yieldTurn(core: Core, to: NodeId): void {
  const { role } = core
  if (role.role !== 'pre-candidate' || core.lostLeader?.term !== core.term || to > core.id) return

  core.role = { role: 'follower', leader: null, elapsedTicks: role.elapsedTicks, timeoutTicks: role.timeoutTicks }
}

/** Step down if no majority of the voters works, or if a majority only waits for this leader. */
export function checkQuorum(core: Core, leader: LeaderState): void {
  if (isBottleneck(core, leader) || hasSlowConnections(core, leader)) {
    const request = askSuccessor(core, leader)
    if (request !== null) core.outbox.send(request)
    becomeFollower(core, core.term, null)
  } else if (!hasWorkingQuorum(core, leader)) {
    becomeFollower(core, core.term, null)
  }
}

/**
 * A node has one vote in a term, and only for a log that is at least as new as its own. A committed entry is on a
 * majority, so every winner has it (paper §5.4.1).
 *
 * Learners vote too: a node may not know yet that it is a voter (P25).
 */
function isGrantable(core: Core, message: RequestVote): boolean {
  const isFuture = message.kind === 'preVote' && message.term > core.term
  const isFree = core.vote === message.from || (core.vote === null && leaderOf(core) === null)
  return (isFuture || isFree) && core.log.isUpToDate(message.last)
}

/** The response waits for the disk, so that a crash cannot make this node forget a vote that was counted. */
function respondToVote(core: Core, to: NodeId, granted: boolean): void {
  core.outbox.sendAfter(core.persistence.lastSeq, {
    kind: 'requestVoteResponse',
    from: core.id,
    to,
    term: core.term,
    granted,
  })
}

function countVotes(core: Core): void {
  const { role } = core
  if (role.role !== 'candidate' && role.role !== 'pre-candidate') return

  switch (tallyVotes(votersOf(core), role.votes)) {
    case 'won':
      if (role.role === 'pre-candidate') campaign(core, false)
      else becomeLeader(core)
      return
    case 'lost':
      becomeFollower(core, core.term, null)
      return
    case 'pending':
  }
}

/** The leader appends an empty entry. When it is committed, all earlier entries are committed too. */
function becomeLeader(core: Core): void {
  invariant(core.role.role === 'candidate' && core.vote === core.id, 'only a candidate can become the leader')

  const leader: LeaderState = {
    role: 'leader',
    firstOwnIndex: core.log.lastIndex + 1,
    progress: new Map(),
    reads: new ReadQueue(core.settings.maxPendingReads),
    transfer: null,
    heartbeatElapsedTicks: 0,
    commitRound: { index: 0, tick: core.now, bytes: 0 },
    uncommitted: [],
    uncommittedBytes: 0,
    dirty: true,
  }
  core.role = leader
  endHandover(core, core.id)

  syncProgress(core, leader)
  appendOwn(core, leader, 'noop', new Uint8Array(), null, null)
  advanceCommit(core, leader)
}
