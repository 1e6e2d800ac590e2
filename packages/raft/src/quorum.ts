/** Majorities of voters. Without voters, there is no majority. */
import type { NodeId } from './types.ts'

type VoteResult = 'won' | 'lost' | 'pending'

export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1
}

/** The largest number that a majority of the voters has reached. */
export function quorumIndex(voters: readonly NodeId[], valueOf: (id: NodeId) => number): number {
  const count = voters.length
  if (count === 0) return 0
  if (count === 1) return valueOf(voters[0] as NodeId)
  const descending: number[] = []
  for (const voter of voters) {
    const value = valueOf(voter)
    let at = descending.length
    while (at > 0 && (descending[at - 1] as number) < value) {
      descending[at] = descending[at - 1] as number
      at -= 1
    }
    descending[at] = value
  }
  return descending[majorityOf(count) - 1] as number
}

/** The result of an election so far. `votes` contains only voters that have responded. */
export function tallyVotes(voters: readonly NodeId[], votes: ReadonlyMap<NodeId, boolean>): VoteResult {
  let granted = 0
  let rejected = 0
  for (const voter of voters) {
    const vote = votes.get(voter)
    if (vote === true) granted += 1
    else if (vote === false) rejected += 1
  }
  const needed = majorityOf(voters.length)
  if (voters.length > 0 && granted >= needed) return 'won'
  return voters.length === 0 || rejected > voters.length - needed ? 'lost' : 'pending'
}

/** Whether a majority of the voters is active. */
export function hasQuorum(voters: readonly NodeId[], isActive: (id: NodeId) => boolean): boolean {
  let active = 0
  for (const voter of voters) {
    if (isActive(voter)) active += 1
  }
  return voters.length > 0 && active >= majorityOf(voters.length)
}
