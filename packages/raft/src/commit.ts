/** Advances the commit index. */
import { invariant } from './invariant.ts'
import { isVoter } from './membership-history.ts'
import { quorumIndex } from './quorum.ts'
import { confirmReads, unparkReads } from './reads.ts'
import { becomeFollower } from './roles.ts'
import { replicate } from './sending.ts'
import { votersOf, type Core, type LeaderState } from './state.ts'
import type { Index } from './types.ts'

/**
 * Commits the entries that a majority of the voters has on disk.
 *
 * Only entries of the leader's own term are counted. Earlier entries are committed together with them (paper §5.4.2,
 * P1). A leader that is not a voter does not count itself (P31).
 */
export function advanceCommit(core: Core, leader: LeaderState): void {
  const index = quorumIndex(votersOf(core), (id) =>
    id === core.id ? core.persistence.durableIndex : (leader.progress.get(id)?.matchIndex ?? 0),
  )
  if (index <= core.commitIndex || index < leader.firstOwnIndex) return
  invariant(core.log.termAt(index) === core.term, 'only entries of the current term may be committed by counting')

  const isFirst = core.commitIndex < leader.firstOwnIndex
  commitTo(core, index)
  releaseUncommitted(core, leader)
  leader.dirty = true
  if (isFirst) unparkReads(core, leader)

  // A leader that removes itself must lead until here, because nobody else replicates that entry.
  const current = core.log.memberships.current
  if (current !== null && current.index <= index && !isVoter(current.membership, core.id)) stepDown(core, leader)
}

/** Commits everything up to `index`. The commit index never goes back. */
export function commitTo(core: Core, index: Index): void {
  if (index <= core.commitIndex) return

  invariant(
    index <= core.log.lastIndex,
    () => `the commit index ${index} must be in the log, which ends at ${core.log.lastIndex}`,
  )
  core.commitIndex = index
}

/**
 * Whether an entry of this leader's term is committed. Then it knows everything that earlier leaders have committed.
 */
export function hasCommittedOwnTerm(core: Core, leader: LeaderState): boolean {
  return core.commitIndex >= leader.firstOwnIndex
}

function releaseUncommitted({ log, commitIndex }: Core, leader: LeaderState): void {
  const released = leader.uncommitted.length - (log.lastIndex - commitIndex)
  for (const bytes of leader.uncommitted.splice(0, released)) leader.uncommittedBytes -= bytes
}

/**
 * The removal of this leader is committed. Tell all nodes, ask a voter that has all entries to take over, and stop
 * leading.
 */
function stepDown(core: Core, leader: LeaderState): void {
  confirmReads(core, leader)
  replicate(core, leader)

  const { lastId } = core.log
  const successor = votersOf(core).find((id) => leader.progress.get(id)?.matchIndex === lastId.index)
  if (successor !== undefined) {
    core.outbox.send({ kind: 'timeoutNow', from: core.id, to: successor, term: core.term, last: lastId })
  }

  becomeFollower(core, core.term, null)
}
