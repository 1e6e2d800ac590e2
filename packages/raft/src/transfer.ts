/**
 * Transfers the leadership to another voter (thesis §3.10).
 *
 * Meanwhile, the leader takes no new entries. If the other voter does not take over within an election timeout, the
 * leader continues.
 */
import { isWorking } from './health.ts'
import { isVoter } from './membership-history.ts'
import type { Progress } from './progress.ts'
import { drop, leaderOrDrop, votersOf, type Core, type LeaderState } from './state.ts'
import type { NodeId, TimeoutNow } from './types.ts'

export function handleTransfer(core: Core, to: NodeId | null, context: number): void {
  const leader = leaderOrDrop(core, context, 'change')
  if (leader === null) return

  const target = to ?? mostCaughtUpVoter(core, leader)?.id ?? null
  const membership = core.log.memberships.current?.membership
  if (target === null || target === core.id || membership === undefined || !isVoter(membership, target)) {
    const reason = target === null ? 'there is no other voter within reach' : `${target} is not another voter`
    drop(core, context, 'refused', reason)
    return
  }

  leader.transfer = { to: target, context, ticksLeft: core.settings.electionTicks, hasAskedToCampaign: false }
  leader.dirty = true
}

/**
 * Tells the other voter to campaign, once it has all entries (P24). Each heartbeat clears `hasAskedToCampaign`, so the
 * request is repeated.
 */
export function advanceTransfer(core: Core, leader: LeaderState): void {
  const { transfer } = leader
  if (transfer === null || transfer.hasAskedToCampaign) return

  const { lastId } = core.log
  if (leader.progress.get(transfer.to)?.matchIndex !== lastId.index) return

  transfer.hasAskedToCampaign = true
  core.outbox.send({ kind: 'timeoutNow', from: core.id, to: transfer.to, term: core.term, last: lastId })
}

export function tickTransfer(core: Core, leader: LeaderState): void {
  if (leader.transfer === null) return
  leader.transfer.ticksLeft -= 1
  if (leader.transfer.ticksLeft <= 0) abortTransfer(core, leader)
}

/** This node continues to lead. */
export function abortTransfer(core: Core, leader: LeaderState): void {
  if (leader.transfer === null) return
  core.outbox.transferred({ context: leader.transfer.context, leader: core.id })
  leader.transfer = null
}

/** For a leader that cannot go on: asks the voter with the most entries to take over at once. Null: there is none. */
export function askSuccessor(core: Core, leader: LeaderState): TimeoutNow | null {
  const successor = mostCaughtUpVoter(core, leader)
  if (successor === null || !core.log.knows(successor.matchIndex)) return null

  const last = core.log.idAt(successor.matchIndex)
  return { kind: 'timeoutNow', from: core.id, to: successor.id, term: core.term, last }
}

/** The working voter with the most entries; null if no other voter works. */
function mostCaughtUpVoter(core: Core, leader: LeaderState): Progress | null {
  let best: Progress | null = null
  for (const id of votersOf(core)) {
    const progress = leader.progress.get(id)
    if (!isWorking(core, progress)) continue
    if (progress.wantedIndex !== undefined) continue
    if (best === null || progress.matchIndex > best.matchIndex) best = progress
  }
  return best
}
