/**
 * What must not happen during a round of lasting faults.
 *
 * - There are only a few elections. A healthy leader that has served all healthy members stays, while it has a vote.
 * - A healthy member needs only one snapshot from a healthy leader. A transfer that has already begun does not count.
 */
import type { Term } from '@pinset/raft'

import type { SimulatedPeer } from '../peers/peer.ts'
import type { World } from '../peers/world.ts'
import { isVoter, type Majority } from './majority.ts'

/** Votes may split, and peers with faults may win some elections. */
const maxElections = 8
const maxSnapshots = 2

export class Stability {
  readonly #world: World
  readonly #majority: Majority
  readonly #firstTerm: Term
  #established: { readonly leader: SimulatedPeer; readonly term: Term } | undefined
  /** How many snapshots each peer had installed when the present healthy leader was first seen. */
  #snapshots: { readonly term: Term; readonly counts: readonly number[] } | undefined

  constructor(world: World, majority: Majority) {
    this.#world = world
    this.#majority = majority
    this.#firstTerm = this.#highestTerm()
  }

  /** The present leader must stay from now on, if it is healthy and no later election has begun. */
  establishLeader(): void {
    const leader = this.#healthyLeader()
    if (leader?.term === this.#highestTerm()) this.#established ??= { leader, term: leader.term }
  }

  /** Call this often. Returns what is wrong, or null. */
  check(): string | null {
    const elections = this.#highestTerm() - this.#firstTerm
    if (elections > maxElections) return `there were ${elections} elections`
    return this.#checkLeader() ?? this.#checkSnapshots()
  }

  #checkLeader(): string | null {
    if (this.#established === undefined) return null
    const { leader, term } = this.#established
    if (leader.role === 'leader' && leader.term === term) return null

    this.#established = undefined
    // A leader hands over before its own vote moves.
    if (leader.transferTerm === term) return null
    return this.#isHealthyVoter(leader) ? `the healthy leader ${leader.name} of term ${term} is deposed` : null
  }

  #checkSnapshots(): string | null {
    const leader = this.#healthyLeader()
    if (leader === undefined) return null
    if (this.#snapshots?.term !== leader.term) {
      this.#snapshots = { term: leader.term, counts: this.#world.peers.map(({ snapshots }) => snapshots) }
    }

    for (const peer of this.#world.peers) {
      const count = peer.snapshots - (this.#snapshots.counts[peer.ordinal] ?? 0)
      if (count > maxSnapshots && this.#majority.faultOf(peer) === undefined) {
        return `${peer.name} has needed ${count} snapshots from ${leader.name}`
      }
    }
    return null
  }

  #healthyLeader(): SimulatedPeer | undefined {
    const { leader } = this.#majority
    return leader !== undefined && this.#isHealthyVoter(leader) ? leader : undefined
  }

  #isHealthyVoter({ id }: SimulatedPeer): boolean {
    const majority = this.#majority
    return majority.members.some((member) => member.peerId === id && isVoter(member) && majority.isHealthy(member))
  }

  #highestTerm(): Term {
    return Math.max(...this.#world.peers.map(({ term }) => term))
  }
}
