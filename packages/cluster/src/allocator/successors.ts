/** Gives the allocations of a peer that has lost its data to the peer that takes its place. */
import type { AllocationRequest, Clock } from '@pinset/consensus'
import type { Consensus, PeerId } from '@pinset/interface'

interface Components {
  readonly consensus: Pick<Consensus, 'peers'>
  readonly clock: Clock
}

export class Successors {
  readonly #components: Components
  readonly #maxWaitMs: number
  /** Since when each peer has been expected. */
  readonly #sinceMs = new Map<PeerId, number>()

  /** @param maxWaitMs - how long pins wait for a peer that is expected. */
  constructor(components: Components, maxWaitMs: number) {
    this.#components = components
    this.#maxWaitMs = maxWaitMs
  }

  /** The same peers, with the successor in the place of each replaced peer. */
  of(peers: readonly PeerId[]): readonly PeerId[] {
    const { members, replaced } = this.#components.consensus.peers().membership
    const successorOf = (peer: PeerId): PeerId =>
      members.some(({ peerId }) => peerId === peer)
        ? peer
        : (replaced.findLast(({ peerId }) => peerId === peer)?.successor ?? peer)
    return replaced.length === 0 ? peers : [...new Set(peers.map(successorOf))]
  }

  applyTo(request: AllocationRequest): AllocationRequest {
    return { ...request, present: this.of(request.present), userAllocations: this.of(request.userAllocations) }
  }

  /** The old record of this peer is removed, and the new one is about to be added. Its pins must not go to other peers in between. */
  isExpected(peer: PeerId): boolean {
    const { consensus, clock } = this.#components
    const [successor] = this.of([peer])
    if (!consensus.peers().membership.returning.some(({ peerId }) => peerId === successor)) {
      this.#sinceMs.delete(peer)
      return false
    }
    const sinceMs = this.#sinceMs.get(peer) ?? clock.nowMs()
    this.#sinceMs.set(peer, sinceMs)
    return clock.nowMs() - sinceMs < this.#maxWaitMs
  }
}
