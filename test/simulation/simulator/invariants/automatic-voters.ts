/**
 * The rules for the votes that a cluster gives and takes by itself. They do not use the code that chooses the voters.
 *
 * - Only members whose settings allow it have a vote.
 * - There are at most six voters, unless all votes are forced.
 * - The cluster takes no forced vote, and no vote whose loss could lower the number of tolerated failures, whichever
 *   voters are down.
 */
import type { Member } from '@pinset/interface'

import { Violation } from './violation.ts'

const rule = 'automatic voters'

/**
 * Checks one committed membership.
 *
 * @param op - the operation of its entry.
 */
export function checkVoterChange(before: readonly Member[], after: readonly Member[], op: string): void {
  const [were, are] = [before.filter(isVoter), after.filter(isVoter)]
  const barred = are.find((voter) => !isEligible(voter))
  if (barred !== undefined) throw new Violation(rule, `${barred.name} votes against its settings`)
  if (are.length > 6 && !are.every(isForced)) throw new Violation(rule, `${are.length} members vote`)
  if (op !== 'demote-peer') return
  if (are.filter(isForced).length < were.filter(isForced).length) throw new Violation(rule, 'a forced vote was taken')
  if (are.length < 5 || tolerated(are.length) < tolerated(were.length)) {
    throw new Violation(rule, `the cluster went from ${were.length} to ${are.length} voters by itself`)
  }
}

/** What the leader still has to do if all members are healthy. Null: nothing. */
export function misplacedVote(members: readonly Member[]): string | null {
  const voters = members.filter(isVoter)
  const eligible = members.filter(isEligible)
  const forced = members.filter(isForced)
  const waiting = forced.find((member) => !isVoter(member))
  if (waiting !== undefined) return `${waiting.name} has not got its forced vote`
  const expected = Math.max(forced.length, Math.min(5, eligible.length))
  if (voters.length !== expected) return `${voters.length} members vote instead of ${expected}`
  const votesAt = (site: string): number => voters.filter((voter) => voter.site === site).length
  for (const from of voters.filter((voter) => !isForced(voter))) {
    const to = eligible.find((member) => !isVoter(member) && votesAt(from.site) - votesAt(member.site) >= 2)
    if (to !== undefined) return `the vote of ${from.name} in ${from.site} has not moved to ${to.name} in ${to.site}`
  }
  return null
}

function tolerated(voters: number): number {
  return Math.floor((voters - 1) / 2)
}

function isVoter({ suffrage }: Member): boolean {
  return suffrage === 'voter'
}

function isForced({ vote }: Member): boolean {
  return vote === 'on'
}

export function isEligible(member: Member): boolean {
  return member.mayBeAway ? isForced(member) : member.vote !== 'off'
}
