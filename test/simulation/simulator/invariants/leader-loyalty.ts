/**
 * A node that has heard its leader within an election timeout, or is the leader, does not change its term because of a
 * request for votes, except in a handover (thesis §4.2.3). So a removed or isolated node cannot disturb a working
 * leader.
 */
import type { NodeId, RequestVote, Role, Term } from '@pinset/raft'

import { Violation } from './violation.ts'

/** The state of a node at one moment. */
export interface Allegiance {
  readonly role: Role
  readonly term: Term
  readonly leader: NodeId | null
}

export class LeaderLoyalty {
  readonly #electionTicks: number
  /** Ticks since the last message of the leader. */
  #quietTicks = Infinity

  constructor(electionTicks: number) {
    this.#electionTicks = electionTicks
  }

  ticked(): void {
    this.#quietTicks++
  }

  /** Call this after a message of the leader that the node follows. */
  heardLeader(): void {
    this.#quietTicks = 0
  }

  /** Call this after a request for a vote. */
  asked(node: NodeId, request: RequestVote, before: Allegiance, after: Allegiance): void {
    if (request.kind === 'requestVote' && !request.transfer && after.term !== before.term && this.#isHeld(before)) {
      throw new Violation(
        'leader loyalty',
        `${node} leaves term ${before.term}, whose leader it has just heard, because ${request.from} asks for its vote in ${request.term}`,
      )
    }
  }

  #isHeld({ role, leader }: Allegiance): boolean {
    return role === 'leader' || (role === 'follower' && leader !== null && this.#quietTicks < this.#electionTicks)
  }
}
