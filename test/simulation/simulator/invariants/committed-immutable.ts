/**
 * A committed entry never changes (Raft §5.4). This invariant keeps a history of all committed entries and compares
 * each node with it.
 *
 * Only a leader may commit new entries, and only up to an entry of its own term (§5.4.2).
 */
import type { Entry, Index, NodeId, Term } from '@pinset/raft'

import { sameEntry, type LogView } from '../simulated-log.ts'
import { Violation } from './violation.ts'

const rule = 'committed immutable'

interface Committed {
  readonly entry: Entry
  /** The term of the first leader that committed the entry. */
  readonly by: Term
  /**
   * The lowest term in which the entry may have been committed. A slow leader can commit the entry later than the next
   * leader does.
   */
  lowestTerm: Term
}

export interface Advance {
  readonly node: NodeId
  readonly log: LogView
  readonly from: Index
  readonly to: Index
  /** Null if several inputs were processed together, so that the role and term at the commit are unknown. */
  readonly leads: boolean | null
  /** If several inputs were processed together, the term before them. */
  readonly term: Term
}

export class CommittedImmutable {
  readonly #committed: Committed[] = []

  /** The highest committed index of all nodes. */
  get frontier(): Index {
    return this.#committed.length
  }

  termAt(index: Index): Term {
    return index === 0 ? 0 : (this.#committed[index - 1] as Committed).entry.term
  }

  committedBy(index: Index): Term {
    return (this.#committed[index - 1] as Committed).by
  }

  lowestCommitTerm(index: Index): Term {
    return (this.#committed[index - 1] as Committed).lowestTerm
  }

  entryAt(index: Index): Entry | undefined {
    return this.#committed[index - 1]?.entry
  }

  /** The data of the newest committed membership. Empty before the first one. */
  membership(): Uint8Array {
    return this.#committed.findLast(({ entry }) => entry.kind === 'membership')?.entry.data ?? new Uint8Array(0)
  }

  /** The data of all committed memberships, the oldest first. */
  memberships(): readonly Uint8Array[] {
    return this.#committed.filter(({ entry }) => entry.kind === 'membership').map(({ entry }) => entry.data)
  }

  /** Adds entries that are committed from the start. */
  seed(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.#committed.push({ entry, by: entry.term, lowestTerm: entry.term })
    }
  }

  advanced({ node, log, from, to, leads, term }: Advance): void {
    const toTerm = log.termAt(to)
    if (toTerm === undefined) {
      throw new Violation(rule, `${node} commits ${to}, its log is [${log.base.index}, ${log.lastIndex}]`)
    }
    this.#compareBase(node, log)
    const before = this.frontier
    for (let index = Math.max(from, log.base.index) + 1; index <= to; index++) {
      const entry = log.entryAt(index) as Entry
      const known = this.#committed[index - 1]
      if (known === undefined) {
        if (index !== this.frontier + 1) {
          throw new Violation(rule, `${node} commits ${index}, nobody has committed ${this.frontier + 1}`)
        }
        this.#committed.push({ entry, by: toTerm, lowestTerm: toTerm })
      } else if (!sameEntry(known.entry, entry)) {
        throw new Violation(
          rule,
          `${node} commits ${entry.term}/${index}, committed before was ${known.entry.term}/${index}`,
        )
      } else if (leads !== false) {
        known.lowestTerm = Math.min(known.lowestTerm, term)
      }
    }
    if (this.frontier > before && leads !== null) {
      if (!leads) {
        throw new Violation(rule, `${node} commits ${to} before any leader has`)
      }
      if (toTerm !== term) {
        throw new Violation(rule, `leader ${node} of term ${term} commits ${toTerm}/${to} by counting (§5.4.2)`)
      }
    }
  }

  /**
   * Call this before a log removes its entries from this index on.
   *
   * A node that has not yet reached the term of a commit was not counted for that commit. So an earlier leader may
   * still replace the copy on this node.
   */
  truncated(node: NodeId, term: Term, log: LogView, from: Index): void {
    for (let index = from; index <= Math.min(log.lastIndex, this.frontier); index++) {
      if (log.termAt(index) === this.termAt(index) && term >= this.committedBy(index)) {
        throw new Violation(rule, `${node} truncates ${log.termAt(index)}/${index}, which is committed`)
      }
    }
  }

  /** Compares all committed entries of a node with the history. */
  sweep(node: NodeId, log: LogView, commitIndex: Index): void {
    this.#compareBase(node, log)
    for (const entry of log.entries) {
      if (entry.index > commitIndex) {
        return
      }
      const known = this.#committed[entry.index - 1]
      if (known === undefined || !sameEntry(known.entry, entry)) {
        throw new Violation(
          rule,
          `${node} holds ${entry.term}/${entry.index} as committed, history says ${known?.entry.term}`,
        )
      }
    }
  }

  #compareBase(node: NodeId, log: LogView): void {
    const { index, term } = log.base
    if (index > this.frontier || this.termAt(index) !== term) {
      throw new Violation(rule, `${node} has a log base ${term}/${index} that was never committed`)
    }
  }
}
