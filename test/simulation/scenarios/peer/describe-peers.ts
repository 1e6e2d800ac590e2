/** Prints a peer as one line. */
import type { EntryId } from '@pinset/raft'

import { short } from './names.ts'
import type { ScenarioPeer } from './scenario-peer.ts'

export function describePeer(peer: ScenarioPeer): string {
  if (peer.running === null) return `${peer.peerId} does not run`
  const { role, relation, term, leader, commitIndex, appliedIndex, head, stateDigest, ...status } = peer.status
  const members = status.members.map(({ peerId, suffrage }) => `${peerId}${suffrage === 'voter' ? '' : ':learner'}`)
  return [
    `${peer.peerId} ${relation === 'member' ? role : relation} term=${term} leader=${leader ?? '-'}`,
    `commit=${commitIndex} applied=${appliedIndex} head=${short(head)} digest=${short(stateDigest)}`,
    `membership@${status.membershipIndex}${status.pending ? ' pending' : ''}=(${members.join(' ')})`,
    ...(status.haltedReason === null ? [] : [`halted: ${status.haltedReason}`]),
  ].join(' ')
}

/** The last entry of its log, applied or not. */
export function lastIdOf(peer: ScenarioPeer): EntryId {
  const [, term, index] = /^log .* last=(\d+)\/(\d+)/m.exec(peer.consensus.describe()) ?? []
  return { term: Number(term), index: Number(index) }
}
