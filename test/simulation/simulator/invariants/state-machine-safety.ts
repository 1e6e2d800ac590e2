/** All nodes have the same state at the same index (Raft §5.4.3). Entries are applied once and in order. */
import type { Index, NodeId } from '@pinset/raft'

import { Violation } from './violation.ts'

const rule = 'state-machine safety'

export type Head = number | string

const text = (head: Head): string => (typeof head === 'number' ? head.toString(16) : head)

export class StateMachineSafety {
  readonly #heads: Head[] = [0]

  /** @param before - the index of the state before this entry. */
  applied(node: NodeId, before: Index, index: Index, head: Head): void {
    if (index !== before + 1) {
      throw new Violation(rule, `${node} applies ${index} to a state at ${before}`)
    }
    this.holds(node, index, head)
  }

  /** Checks a state that was applied, restored from a snapshot, or found at a start. */
  holds(node: NodeId, index: Index, head: Head): void {
    const known = this.#heads[index]
    if (known === undefined) {
      if (index !== this.#heads.length) {
        throw new Violation(rule, `${node} has a state at ${index}, nobody has applied ${this.#heads.length}`)
      }
      this.#heads.push(head)
    } else if (known !== head) {
      throw new Violation(rule, `${node} has head ${text(head)} at ${index}, others have ${text(known)}`)
    }
  }
}
