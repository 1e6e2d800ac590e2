/** Each term has at most one leader (Raft §5.2), and only voters start elections. */
import type { NodeId, Role, Term } from '@pinset/raft'

import { Violation } from './violation.ts'

const rule = 'election safety'

export class ElectionSafety {
  readonly #leaders = new Map<Term, string>()

  /** @param run - the number of this node's starts. A node does not remember after a restart that it was leader. */
  leads(node: NodeId, run: number, term: Term): void {
    const leader = `${node} (run ${run})`
    const known = this.#leaders.get(term)
    if (known === undefined) {
      this.#leaders.set(term, leader)
    } else if (known !== leader) {
      throw new Violation(rule, `${leader} and ${known} both lead term ${term}`)
    }
  }

  campaigns(node: NodeId, role: Role, voters: readonly NodeId[]): void {
    if (!voters.includes(node)) {
      throw new Violation(rule, `${node} is ${role}, entitled are ${voters.join(' ')}`)
    }
  }

  get terms(): number {
    return this.#leaders.size
  }
}
