import { type Advise, explain, type MemberStatus, type ReplicaStatus } from '@pinset/interface'

import { nameOf } from '../members.ts'

/** Explains why a peer takes no part in its cluster, and what to do. Null: it takes part, or waits to be added. */
export function absenceText(
  { haltedReason, isLeftBehind, relation }: Pick<ReplicaStatus, 'haltedReason' | 'isLeftBehind' | 'relation'>,
  advise: Advise | undefined,
): string | null {
  if (isLeftBehind) {
    return explain('the cluster was recovered without this peer. Use another peer', { code: 'left-behind' }, advise)
  }
  if (relation === 'removed') {
    return explain('this peer was removed from the cluster. Use another peer', { code: 'removed' }, advise)
  }
  return haltedReason === null ? null : haltedText(haltedReason, advise)
}

/** Explains what to do with a peer that has halted for this reason. */
export function haltedText(reason: string, advise: Advise | undefined): string {
  const fact =
    'this peer has halted and only answers local reads. Solve the problem. ' +
    'If the peer does not go on by itself then, restart it'
  return `${explain(fact, { code: 'halted' }, advise)}. The problem: ${reason}`
}

/**
 * Whether nobody has to wait for a member or warn about it: it may be away, has no vote, and no pin is allocated to it.
 */
export function isSpare(member: Pick<MemberStatus, 'mayBeAway' | 'suffrage' | 'allocatedPins'>): boolean {
  return member.mayBeAway && member.suffrage === 'learner' && member.allocatedPins === 0
}

/** The sorted names of the members that do not respond. */
export function silentNames(members: readonly MemberStatus[]): string[] {
  return members.flatMap((member) => (member.reachable ? [] : nameOf(member))).sort()
}
