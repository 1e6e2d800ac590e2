/**
 * Changes of the membership.
 *
 * A new membership is in use as soon as it is in the log. Each change is about one node, and waits until the last
 * change is committed. So a majority of the old voters and a majority of the new voters always have a node in common.
 */
import { appendOwn } from './appending.ts'
import { hasCommittedOwnTerm } from './commit.ts'
import { changedNodes, isVoter, isWellFormed, nodesOf } from './membership-history.ts'
import { Progress } from './progress.ts'
import { confirmReads } from './reads.ts'
import { forgetRemoved } from './sending.ts'
import { drop, leaderOrDrop, type Core, type LeaderState } from './state.ts'
import { abortTransfer } from './transfer.ts'
import type { Index, NodeId, RaftMembership } from './types.ts'

export function handleProposeMembership(core: Core, data: Uint8Array, expectedIndex: Index, context: number): void {
  const leader = leaderOrDrop(core, context, 'change')
  if (leader === null) return

  const next = tryDecode(core, data)
  const obstacle = next === null ? 'the bytes are not a membership' : obstacleTo(core, leader, next, expectedIndex)
  if (next === null || obstacle !== null) {
    drop(core, context, 'refused', obstacle ?? '')
    return
  }

  // If a removed node is added again, it may have lost its log (P40).
  forgetRemoved(core, leader)
  if (appendOwn(core, leader, 'membership', data, context, next)) syncProgress(core, leader)
}

/** The membership in these bytes; null if they are not valid. */
export function tryDecode(core: Core, data: Uint8Array): RaftMembership | null {
  try {
    const membership = core.settings.decodeMembership(data)
    return isWellFormed(membership) ? membership : null
  } catch {
    return null
  }
}

/** Tracks the progress of all members. Removed nodes also get entries until their removal is committed. */
export function syncProgress(core: Core, leader: LeaderState): void {
  const { memberships } = core.log
  const { current } = memberships
  if (current === null) return

  const ids = new Set(memberships.since(core.commitIndex).flatMap(({ membership }) => nodesOf(membership)))
  ids.delete(core.id)
  leader.progress = new Map([...ids].sort().map((id) => [id, leader.progress.get(id) ?? newProgress(core, id)]))
  if (leader.transfer !== null && !isVoter(current.membership, leader.transfer.to)) abortTransfer(core, leader)

  // The new voters may already have confirmed the reads that wait.
  confirmReads(core, leader)
  leader.dirty = true
}

function newProgress(core: Core, id: NodeId): Progress {
  const { maxInflightMessages, maxInflightBytes } = core.settings
  return new Progress(id, core.log.lastIndex + 1, core.now, maxInflightMessages, maxInflightBytes)
}

/** Why the leader may not append this membership now. Null: it may. */
function obstacleTo(core: Core, leader: LeaderState, next: RaftMembership, expectedIndex: Index): string | null {
  const current = core.log.memberships.current
  if (current === null) return 'this node has no membership'

  // An earlier leader may have left another change on some nodes. A commit in this term makes sure that it never wins.
  if (!hasCommittedOwnTerm(core, leader)) return `no entry of term ${core.term} is committed yet` // P28
  if (current.index > core.commitIndex) return `the membership at ${current.index} is not committed yet` // P29

  // The host has computed its change from a certain membership. On top of a newer one, it would undo that change.
  if (current.index !== expectedIndex) return `the newest membership is at ${current.index}, not ${expectedIndex}`

  const changed = changedNodes(current.membership, next)
  return changed.length > 1 ? `one node at a time: ${changed.join(', ')} would change` : null
}
