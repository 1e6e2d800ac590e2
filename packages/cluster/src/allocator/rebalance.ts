/** Compares the current allocations of all pins with new ones. Pins differ, for example, after a peer was added. */
import type { AllocationRequest } from '@pinset/consensus'
import { type Consensus, type PeerId, type Pin, type RebalancePlan, RefusedError } from '@pinset/interface'

import { allocate, type Candidate, hasRoom } from './allocate.ts'

/** How the next allocation of a pin differs from the usual one. */
export interface Move {
  readonly avoided?: readonly PeerId[]
  /** The current allocations do not matter. Only these peers are chosen, and they count with this free space. */
  readonly afresh?: ReadonlyMap<PeerId, number | null>
}

/** Does the same as `allocate`, for a pin that the cluster moves. */
export function reallocate(request: AllocationRequest, all: readonly Candidate[], move: Move): readonly PeerId[] {
  const { afresh, avoided = [] } = move
  const allowed = all.filter(({ peerId }) => !avoided.includes(peerId))
  if (afresh === undefined) return allocate(request, allowed)
  const healthy = allowed.flatMap((candidate) => {
    const freeBytes = afresh.get(candidate.peerId)
    return candidate.problem !== null || freeBytes === undefined ? [] : { ...candidate, freeBytes }
  })
  return allocate({ ...request, present: [] }, healthy)
}

/** Decides about one pin after the other. Each decision counts the bytes of the earlier ones. */
export class Rebalancer {
  readonly #candidates: readonly Candidate[]
  readonly #avoidedOf: (pin: Pin) => readonly PeerId[]
  readonly #comingBytes = new Map<PeerId, number>()
  /** They become free only after the hand-over, so they make no room for other pins. */
  readonly #leavingBytes = new Map<PeerId, number>()

  constructor(candidates: readonly Candidate[], avoidedOf: (pin: Pin) => readonly PeerId[]) {
    this.#candidates = candidates
    this.#avoidedOf = avoidedOf
  }

  /** Null if the pin stays. */
  next(pin: Pin): (Move & { readonly added: readonly PeerId[]; readonly removed: readonly PeerId[] }) | null {
    const { cid, replicationFactorMin: min, replicationFactorMax: max, userAllocations, allocations, bytes } = pin
    if (allocations.length === 0) return null
    const move = { avoided: this.#avoidedOf(pin), afresh: this.#spaceFor(pin) }
    let next: readonly PeerId[]
    try {
      next = reallocate({ cid, min, max, userAllocations, present: allocations, bytes }, this.#candidates, move)
    } catch (error) {
      if (error instanceof RefusedError) return null
      throw error
    }
    const added = next.filter((peerId) => !allocations.includes(peerId))
    const removed = allocations.filter((peerId) => !next.includes(peerId))
    addTo(this.#comingBytes, added, bytes ?? 0)
    addTo(this.#leavingBytes, removed, bytes ?? 0)
    return added.length + removed.length === 0 ? null : { ...move, added, removed }
  }

  async plan(consensus: Pick<Consensus, 'state'>, signal: AbortSignal): Promise<RebalancePlan> {
    await using view = await consensus.state({ signal })
    const changes = new Map<PeerId, number>()
    const plan = { pins: 0, copies: 0, bytes: 0, unknownSizes: 0 }
    for await (const { pin } of view.pins({ signal })) {
      const move = this.next(pin)
      if (move === null) continue
      const { added, removed } = move
      plan.pins += 1
      plan.copies += added.length
      if (pin.bytes === undefined) plan.unknownSizes += added.length
      else plan.bytes += pin.bytes * added.length
      addTo(changes, added, 1)
      addTo(changes, removed, -1)
    }
    return { ...plan, changes: [...changes].map(([peerId, pins]) => ({ peerId, pins })) }
  }

  /** The peers that have the pin or room for it, and their free space without it. */
  #spaceFor(pin: Pin): ReadonlyMap<PeerId, number | null> {
    const space = new Map<PeerId, number | null>()
    for (const { peerId, freeBytes: before } of this.#candidates) {
      const freeBytes = before === null ? null : Math.max(0, before - (this.#comingBytes.get(peerId) ?? 0))
      const isHolder = pin.allocations.includes(peerId)
      if (!isHolder && !hasRoom({ freeBytes }, pin)) continue
      // With one more byte, a holder wins a tie.
      const ownBytes = isHolder && pin.bytes !== undefined ? pin.bytes + 1 : 0
      space.set(peerId, freeBytes === null ? null : freeBytes + ownBytes + (this.#leavingBytes.get(peerId) ?? 0))
    }
    return space
  }
}

function addTo(sums: Map<PeerId, number>, peers: readonly PeerId[], amount: number): void {
  for (const peerId of peers) sums.set(peerId, (sums.get(peerId) ?? 0) + amount)
}
