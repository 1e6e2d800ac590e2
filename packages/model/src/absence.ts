import type { ClusterStatus, MemberStatus } from '@pinset/interface'

import { nameOf } from './members.ts'

/** Explains why a peer takes no part in its cluster, and what to do. Null: it takes part, or waits to be added. */
export function absenceText({
  haltedReason,
  isLeftBehind,
  relation,
}: Pick<ClusterStatus, 'haltedReason' | 'isLeftBehind' | 'relation'>): string | null {
  if (isLeftBehind) {
    return (
      'the cluster was recovered without this peer. Use another peer. To bring this machine back, save its pins with ' +
      '`pinset state export FILE`, run `pinset invite` on a member, and then `pinset up --force INVITATION` here'
    )
  }
  if (relation === 'removed') {
    return (
      'this peer was removed from the cluster. Use another peer. To bring this one back, run `pinset peers add ADDRESS` on a member; ' +
      '`pinset id` shows the address here'
    )
  }
  return haltedReason === null ? null : haltedText(haltedReason)
}

/** Explains what to do with a peer that has halted for this reason. */
export function haltedText(reason: string): string {
  return (
    'this peer has halted and only answers local reads. Solve the problem. If the peer does not go on by itself then, restart it. If it halts ' +
    `again, run \`pinset invite\` on another peer, and then \`pinset up --force INVITATION\` here. The problem: ${reason}`
  )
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
