/** Changes of role, term and vote. */
import { invariant } from './invariant.ts'
import { drop, type Core, type LeaderState } from './state.ts'
import type { NodeId, Term } from './types.ts'

/** Between one and two election timeouts. Different timeouts make split votes rare (paper §5.2). */
export function drawTimeout({ settings }: Pick<Core, 'settings'>): number {
  const { electionTicks, random } = settings
  const drawn = Math.floor(random() * electionTicks)
  return electionTicks + Math.min(Math.max(drawn, 0), electionTicks - 1)
}

/** Enters a new term, or votes in the current term. Both are written to disk (P5). */
export function setHardState(core: Core, term: Term, vote: NodeId | null): void {
  invariant(
    term > core.term || (term === core.term && (core.vote === null || core.vote === vote)),
    () => `a node has one vote in a term: ${core.vote}, not ${vote}`,
  )
  if (term === core.term && vote === core.vote) return

  if (term > core.term) {
    // The new leader may replace entries before they are written. So do not confirm them to the old leader.
    core.outbox.discardAcknowledgements()
    core.persistence.beginTerm(core.commitIndex)
    core.electionWait.advanced()
    core.termsWithoutLeader += 1
  }

  core.term = term
  core.vote = vote
  core.persistence.hardState({ term, vote })
}

/** Follows `leader` in the current term or a higher one. Null: the leader is not known yet. */
export function becomeFollower(core: Core, term: Term, leader: NodeId | null): void {
  const { role } = core
  invariant(role.role !== 'halted', 'a halted node must not follow a leader')
  if (term > core.term) setHardState(core, term, null)

  if (role.role === 'follower') {
    role.leader = leader

    // A higher term alone does not restart the timer. Otherwise a node that cannot win could delay all the others.
    if (leader !== null) role.elapsedTicks = 0
  } else {
    core.role = { role: 'follower', leader, elapsedTicks: 0, timeoutTicks: drawTimeout(core) }
    if (role.role === 'leader') endLeadership(core, role)
  }

  if (leader !== null) endHandover(core, leader)
}

/** Votes for a candidate, and waits a whole election timeout for it to lead. */
export function grantVote(core: Core, to: NodeId): void {
  setHardState(core, core.term, to)
  core.role = { role: 'follower', leader: null, elapsedTicks: 0, timeoutTicks: drawTimeout(core) }
}

/** Tells the host who leads after its transfer. Null: no leader is known. */
export function endHandover(core: Core, leader: NodeId | null): void {
  if (core.handover === null) return
  core.outbox.transferred({ context: core.handover.context, leader })
  core.handover = null
}

function endLeadership(core: Core, { reads, transfer }: LeaderState): void {
  for (const context of reads.drain()) {
    drop(core, context, 'not-leader', 'leadership was lost before a quorum confirmed the read')
  }
  if (transfer !== null) core.handover = { context: transfer.context, ticksLeft: core.settings.electionTicks }
}
