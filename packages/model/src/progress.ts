/** Reads the records of progress, and explains them to people. */
import type { MemberStatus, Obstacle, Progress } from '@pinset/interface'

import { nameOf } from './members.ts'

type Named = Pick<MemberStatus, 'peerId' | 'name'>

const OBSTACLE_TEXTS: Record<Obstacle['kind'], { readonly fact: string; readonly advice?: string }> = {
  disk: { fact: 'waits for its disk', advice: 'check that disk' },
  unreadable: { fact: 'cannot read the next log entry', advice: 'upgrade that peer' },
  'snapshot-failed': { fact: 'cannot store a snapshot', advice: 'check its disk and free space' },
  diverged: { fact: 'has a different state' },
  'no-state': { fact: 'has lost its state, and waits for a snapshot', advice: 'check its disk' },
  behind: { fact: 'is catching up' },
  stalled: { fact: 'responds, but takes no log entries', advice: 'check its log and its network' },
  'cut-off': { fact: 'does not respond to the leader', advice: 'check the network between them' },
}

/** Whether a member can confirm a write now. */
export function isWorking({ reachable, obstacle }: Pick<Progress, 'reachable' | 'obstacle'>): boolean {
  return reachable && obstacle === undefined
}

/** Says why a member does not advance, and what to do. For example: `nas waits for its disk; check that disk`. */
export function obstacleText(member: Named, { kind, detail }: Obstacle): string {
  const { fact, advice } = OBSTACLE_TEXTS[kind]
  return `${nameOf(member)} ${fact}${detail === undefined ? '' : ` (${detail})`}${advice === undefined ? '' : `; ${advice}`}`
}

/** One text for each of these members that has an obstacle, sorted by name. */
export function obstacleTexts(members: readonly (Named & Pick<Progress, 'obstacle'>)[]): string[] {
  return members
    .flatMap((member) => (member.obstacle === undefined ? [] : obstacleText(member, member.obstacle)))
    .sort()
}
