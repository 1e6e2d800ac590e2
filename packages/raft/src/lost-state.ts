/**
 * A node that has lost its state keeps its log. It votes and takes entries, but applies nothing until the leader has
 * sent a snapshot. This is safe, because votes and acknowledgements rest only on the log.
 *
 * Such a node is of no use as a leader. But if its log is the newest one, no other node can win. Then it leads only to
 * pass its entries on, and asks a voter with a state to take over.
 */
import { type Core, isInstalling, type LeaderState, votersOf } from './state.ts'
import type { Index, SnapshotMeta } from './types.ts'

export function handleDiscardState(core: Core): void {
  // A snapshot is replacing this state already.
  if (core.isStateLost || core.receipt?.kind === 'installing' || core.receipt?.kind === 'restoring') return

  core.isStateLost = true
  core.receipt = null
}

/** The lowest index of a snapshot that can replace the lost state. Undefined: this node asks for no snapshot now. */
export function findWantedIndex(core: Core): Index | undefined {
  return !core.isStateLost || isInstalling(core) ? undefined : lowestUsableIndex(core)
}

/** Whether this node has no state, and can go on from this snapshot. */
export function replacesLostState(core: Core, snapshot: SnapshotMeta): boolean {
  return core.isStateLost && snapshot.index >= lowestUsableIndex(core)
}

/** A leader without a state asks a voter that has a state and all entries to take over. */
export function passLeadershipOn(core: Core, leader: LeaderState): void {
  const last = core.log.lastId
  const successors = votersOf(core).filter((id) => {
    const progress = leader.progress.get(id)
    return progress?.matchIndex === last.index && progress.wantedIndex === undefined
  })

  // The voters take turns, because one of them may have failed since its last response.
  const to = successors[Math.floor(core.now / core.settings.electionTicks) % successors.length]
  if (to !== undefined) core.outbox.send({ kind: 'timeoutNow', from: core.id, to, term: core.term, last })
}

function lowestUsableIndex({ apply, log }: Core): Index {
  // The old state may still report `applied` up to `handedOutIndex`. The snapshot needs a higher index, so that the two
  // reports differ.
  const afterOldState = apply.appliedIndex < apply.handedOutIndex ? apply.handedOutIndex + 1 : apply.appliedIndex
  return Math.max(1, log.base.index, afterOldState)
}
