/**
 * These values never decrease: the term, the commit index and the applied index of a running node, and the term and
 * state on its disk, even after restarts. The vote of a term never changes. After a start, the commit index and the
 * applied index are not lower than on disk.
 */
import type { HardState, Index, NodeId, Term } from '@pinset/raft'

import { Violation } from './violation.ts'

const rule = 'monotonic'

interface Seen {
  term: Term
  commitIndex: Index
  appliedIndex: Index
  durable: HardState
  /** The index of the state at the start. */
  startedAt: Index
}

export class Monotonic {
  readonly #seen = new Map<NodeId, Seen>()
  readonly #votes = new Map<string, NodeId>()

  started(node: NodeId, durable: HardState, appliedIndex: Index): void {
    const seen = this.#seen.get(node)
    if (seen !== undefined) {
      this.persisted(node, durable)
      if (appliedIndex < seen.startedAt) {
        throw new Violation(
          rule,
          `the disk of ${node} falls from a state at ${seen.startedAt} to one at ${appliedIndex}`,
        )
      }
    }
    this.#seen.set(node, {
      term: durable.term,
      commitIndex: appliedIndex,
      appliedIndex,
      durable,
      startedAt: appliedIndex,
    })
  }

  /** Call this when a disk is lost. Its old promises no longer apply, but its votes stay recorded. */
  wiped(node: NodeId): void {
    this.#seen.delete(node)
  }

  /** Call this when a damaged state is replaced by an empty one. The term and the vote must stay. */
  stateLost(node: NodeId): void {
    const seen = this.#seen.get(node)
    if (seen !== undefined) seen.startedAt = 0
  }

  observed(node: NodeId, term: Term, commitIndex: Index): void {
    const seen = this.#seen.get(node) as Seen
    if (term < seen.term) {
      throw new Violation(rule, `${node} falls from term ${seen.term} to ${term}`)
    }
    if (commitIndex < seen.commitIndex) {
      throw new Violation(rule, `${node} falls from commit ${seen.commitIndex} to ${commitIndex}`)
    }
    seen.term = term
    seen.commitIndex = commitIndex
  }

  applied(node: NodeId, index: Index): void {
    const seen = this.#seen.get(node) as Seen
    if (index < seen.appliedIndex) {
      throw new Violation(rule, `${node} falls from applied ${seen.appliedIndex} to ${index}`)
    }
    seen.appliedIndex = index
  }

  persisted(node: NodeId, next: HardState): void {
    const seen = this.#seen.get(node) as Seen
    const { term, vote } = seen.durable
    if (next.term < term) {
      throw new Violation(rule, `the disk of ${node} falls from term ${term} to ${next.term}`)
    }
    if (next.term === term && vote !== null && next.vote !== vote) {
      throw new Violation(rule, `the disk of ${node} changes its vote in term ${term} from ${vote} to ${next.vote}`)
    }
    seen.durable = next
  }

  /** Call this when a node has sent a vote. */
  voted(node: NodeId, term: Term, candidate: NodeId): void {
    const key = `${node} ${term}`
    const known = this.#votes.get(key)
    if (known !== undefined && known !== candidate) {
      throw new Violation(rule, `${node} votes for ${known} and for ${candidate} in term ${term}`)
    }
    this.#votes.set(key, candidate)
  }
}
