/**
 * The memberships in the log. The newest one is in use, even if it is not committed.
 *
 * When a membership entry is deleted from the log, the membership before it is in use again (P30).
 */
import { invariant } from './invariant.ts'
import type { Index, NodeId, RaftMembership } from './types.ts'

export interface MembershipAt {
  readonly index: Index
  readonly data: Uint8Array
  readonly membership: RaftMembership
}

export class MembershipHistory {
  #items: MembershipAt[] = []

  /** The membership in use; null before the first one. */
  get current(): MembershipAt | null {
    return this.#items.at(-1) ?? null
  }

  /** The membership before the current one; null if it is not known any more. */
  get previous(): MembershipAt | null {
    return this.#items.at(-2) ?? null
  }

  get items(): readonly MembershipAt[] {
    return this.#items
  }

  append(item: MembershipAt): void {
    const current = this.current
    invariant(current === null || current.index < item.index, 'memberships must ascend')
    this.#items.push(item)
  }

  truncate(from: Index): void {
    while (this.#items.length > 0 && (this.#items.at(-1) as MembershipAt).index >= from) this.#items.pop()
  }

  /** The membership that was in use at `index`. */
  at(index: Index): MembershipAt | null {
    return this.#items.findLast((item) => item.index <= index) ?? null
  }

  /** The membership that was in use at `index`, and all newer ones. */
  since(index: Index): MembershipAt[] {
    const inForce = this.#items.findLastIndex((item) => item.index <= index)
    return this.#items.slice(Math.max(0, inForce))
  }

  /** Forgets memberships that were replaced at or before `index`. */
  compact(index: Index): void {
    this.#items = this.since(index)
  }

  /** Starts again with the membership of a new base. */
  reset(item: MembershipAt | null): void {
    this.#items = item === null ? [] : [item]
  }
}

export function isVoter(membership: RaftMembership, id: NodeId): boolean {
  return membership.voters.includes(id)
}

export function nodesOf({ voters, learners }: RaftMembership): readonly NodeId[] {
  return [...voters, ...learners]
}

/** There is at least one voter. Ids are sorted and not empty, and no id occurs twice. */
export function isWellFormed(membership: RaftMembership): boolean {
  const { voters, learners } = membership
  return (
    voters.length > 0 &&
    ascends(voters) &&
    ascends(learners) &&
    voters.every((id) => id !== '' && !learners.includes(id)) &&
    learners[0] !== ''
  )
}

/** Nodes that were added, removed, promoted or demoted. Sorted. */
export function changedNodes(before: RaftMembership, after: RaftMembership): readonly NodeId[] {
  const part = (membership: RaftMembership, id: NodeId): string =>
    isVoter(membership, id) ? 'voter' : membership.learners.includes(id) ? 'learner' : 'none'
  const nodes = new Set([...nodesOf(before), ...nodesOf(after)])
  return [...nodes].filter((id) => part(before, id) !== part(after, id)).sort()
}

function ascends(ids: readonly NodeId[]): boolean {
  for (let at = 1; at < ids.length; at += 1) {
    if ((ids[at - 1] as NodeId) >= (ids[at] as NodeId)) return false
  }
  return true
}
