/**
 * Linearizable reads.
 *
 * The leader notes its commit index, and asks the voters whether it still leads. When a majority says yes, the read can
 * be served from any state that contains this index (ReadIndex, thesis §6.4).
 */
import { quorumIndex } from './quorum.ts'
import { drop, leaderOrDrop, votersOf, type Core, type LeaderState } from './state.ts'

export function handleReadIndex(core: Core, context: number): void {
  const leader = leaderOrDrop(core, context, 'read')
  if (leader === null) return
  if (leader.reads.full) {
    drop(core, context, 'busy', `${core.settings.maxPendingReads} reads are waiting`)
    return
  }

  // A new leader may not know all commits of its predecessor before it has committed an entry itself.
  if (core.commitIndex < leader.firstOwnIndex) leader.reads.park(context)
  else addRead(core, leader, context)
}

/** An entry of this term is committed, so reads do not have to wait for it any more. */
export function unparkReads(core: Core, leader: LeaderState): void {
  for (const context of leader.reads.unpark()) addRead(core, leader, context)
}

/** Releases the reads that a majority of the voters has confirmed. Learners do not count (P15). */
export function confirmReads(core: Core, leader: LeaderState): void {
  if (leader.reads.pending === 0) return

  const round = quorumIndex(votersOf(core), (id) =>
    id === core.id ? leader.reads.round : (leader.progress.get(id)?.ackedRound ?? 0),
  )
  leader.reads.confirm(round, (context, index) => core.outbox.read({ context, index }))
}

function addRead(core: Core, leader: LeaderState, context: number): void {
  // Nobody can replace a sole voter, so it needs no confirmation.
  const voters = votersOf(core)
  if (voters.length === 1 && voters[0] === core.id) {
    core.outbox.read({ context, index: core.commitIndex })
    return
  }

  leader.reads.add(context, core.commitIndex)
  leader.dirty = true
}
