/**
 * A write of a leader task of the leader, such as expiry, is in the log only with the term in which the leader task
 * ran. So only the leader of the present term acts. Each of these writes has a condition. So it has no effect if
 * somebody has changed the pin in the meantime.
 */
import type { NodeId, Term } from '@pinset/raft'

import { Violation } from './violation.ts'

export interface LeaderTaskOperation {
  readonly node: NodeId
  readonly kind: string
  readonly cid: string
  readonly ifModifiedIndex: number | null
}

/** When a leader task has made a write. */
export interface Asked {
  readonly terms: Set<Term>
  /** The latest time that the clocks of a majority had passed by then. */
  passedMs: number
}

export class LeaderTasks {
  readonly #asked = new Map<string, Asked>()
  readonly #askedByUsers = new Set<string>()

  asked(operation: LeaderTaskOperation, term: Term, passedMs: number): void {
    if (operation.ifModifiedIndex === null) {
      const { node, kind, cid } = operation
      throw new Violation('leader duties', `the ${kind} of ${cid} by a duty of ${node} has no condition`)
    }
    const key = keyOf(operation)
    const known = this.#asked.get(key)
    if (known === undefined) {
      this.#asked.set(key, { terms: new Set([term]), passedMs })
    } else {
      known.terms.add(term)
      known.passedMs = Math.max(known.passedMs, passedMs)
    }
  }

  /**
   * A user may ask the same peer to change the same pin, with the same condition. That write may go to the next leader.
   */
  askedByUser(operation: LeaderTaskOperation): void {
    this.#askedByUsers.add(keyOf(operation))
  }

  /** @returns null unless this write is certainly from a leader task. */
  committed(operation: LeaderTaskOperation, term: Term): Asked | null {
    if (this.#askedByUsers.has(keyOf(operation))) return null
    const known = this.#asked.get(keyOf(operation)) ?? null
    if (known !== null && !known.terms.has(term)) {
      const { node, kind, cid } = operation
      throw new Violation(
        'leader duties',
        `the log has the ${kind} of ${cid} in term ${term}; the duty of ${node} that made it ran in ${[...known.terms].join(', ')}`,
      )
    }
    return known
  }
}

function keyOf({ node, kind, cid, ifModifiedIndex }: LeaderTaskOperation): string {
  return `${node} ${kind} ${cid} ${ifModifiedIndex}`
}
