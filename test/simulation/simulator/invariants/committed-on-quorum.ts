/**
 * A leader commits only entries that are on the disks of a majority of the voters in its newest membership. Later,
 * there must never be a majority without a committed entry, because it could elect a leader that does not have the
 * entry. (Exactly half of an even number is allowed, if the newest membership was removed again.)
 *
 * A node that has lost acknowledged entries does not vote until it has them again, so it may count.
 */
import type { Index, NodeId, Term } from '@pinset/raft'

import type { DurableView } from './durable-promises.ts'
import { Violation } from './violation.ts'

const rule = 'committed on a quorum'

type Disks = (node: NodeId) => DurableView

/** @param memberships - the sets of voters that the leader may have counted, the newest first. */
export function checkCommittedOnQuorum(
  leader: NodeId,
  index: Index,
  term: Term,
  memberships: readonly (readonly NodeId[])[],
  disk: Disks,
): void {
  if (!memberships.some((voters) => allocatedPeersOf(index, term, voters, disk).length * 2 > voters.length)) {
    const [voters = []] = memberships
    throw new Violation(
      rule,
      `${leader} commits ${term}/${index}, durable on [${allocatedPeersOf(index, term, voters, disk).join(' ')}] of [${voters.join(' ')}]`,
    )
  }
}

/** Checks the newest committed entry at a later time. */
export function checkStillOnQuorum(
  index: Index,
  term: Term,
  memberships: readonly (readonly NodeId[])[],
  disk: Disks,
): void {
  if (!isStillOnQuorum(index, term, memberships, disk)) {
    const [voters = []] = memberships
    throw new Violation(
      rule,
      `${term}/${index} was committed, and is durable on no more than [${allocatedPeersOf(index, term, voters, disk).join(' ')}] of [${voters.join(' ')}]`,
    )
  }
}

/** True if every majority contains a node with the entry. */
function isStillOnQuorum(index: Index, term: Term, memberships: readonly (readonly NodeId[])[], disk: Disks): boolean {
  return memberships.some((voters) => allocatedPeersOf(index, term, voters, disk).length * 2 >= voters.length)
}

function allocatedPeersOf(index: Index, term: Term, voters: readonly NodeId[], disk: Disks): NodeId[] {
  return voters.filter((voter) => {
    const { log, isLost } = disk(voter)
    return isLost || log.base.index > index || log.termAt(index) === term
  })
}
