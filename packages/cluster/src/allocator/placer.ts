import type { AllocationRequest } from '@pinset/consensus'
import { type Consensus, OverloadedError, type PeerId, type Pin, RefusedError } from '@pinset/interface'
/** Runs on the leader: chooses the peers for new and moving pins, and reserves their space. Works only in memory. */
import { allocationsOf } from '@pinset/model'
import type { Clock } from '@pinset/replica/internal'

import { addLoad, allocate, type Candidate, findExcludedPeers, hasRoom } from './allocate.ts'
import type { Candidates } from './candidates.ts'
import { lackingBytes, type VersionGroup } from './version-groups.ts'

export interface PlacerComponents {
  readonly consensus: Pick<Consensus, 'peers'>
  readonly clock: Clock
  readonly members: Pick<Candidates, 'isReady' | 'reserve'>
  /** All members, including the lost ones. */
  readonly listCandidates: () => readonly Candidate[]
}

export interface AllocationPlan {
  /** Undefined: too few peers can hold the pin. */
  readonly holders: readonly PeerId[] | undefined
  readonly candidates: readonly Candidate[]
}

/** How the next allocation of a pin differs from the usual one. */
export interface Move {
  readonly group: VersionGroup | undefined
  readonly avoided?: readonly PeerId[]
  /** Peers that have a complete copy, so they need no room. */
  readonly holders?: readonly PeerId[]
  /** The allocations that a rebalance has chosen. */
  readonly planned?: readonly PeerId[]
}

/** How long a list of candidates is reused. */
const RECENT_MS = 100
const NO_CANDIDATES = { candidates: [] as readonly Candidate[], membershipIndex: 0, untilMs: 0 }

export class Placer {
  readonly #components: PlacerComponents
  /** The space that the shards have got so far, by `AllocationRequest.root`. */
  readonly #reservedByRoot = new WeakMap<object, (readonly [PeerId, number])[]>()
  /** The space that the shards have given up, by the same key. Other pins get it only after the hand-over. */
  readonly #releasedByRoot = new WeakMap<object, Map<PeerId, number>>()
  #recent = NO_CANDIDATES

  constructor(components: PlacerComponents) {
    this.#components = components
  }

  /**
   * Returns the peers for a pin, and reserves its space on them. Consensus calls this before it proposes the pin.
   *
   * @throws {RefusedError} when too few peers can hold the pin. The earlier shards of its root lose their space too.
   * @throws {OverloadedError} when this leader is so new that it lacks the reports of the members.
   */
  allocate(asked: AllocationRequest): readonly PeerId[] {
    const { root, present, bytes } = asked
    const reserved = (root && this.#reservedByRoot.get(root)) ?? []
    const released = root && (this.#releasedByRoot.get(root) ?? new Map<PeerId, number>())
    if (root !== undefined && released !== undefined) {
      this.#reservedByRoot.set(root, reserved)
      this.#releasedByRoot.set(root, released)
    }

    try {
      const recent = this.recentCandidates()
      const candidates = released ? recent.map((each) => addLoad(each, -(released.get(each.peerId) ?? 0))) : recent
      const peers = allocate(this.#requestOf(asked), candidates)

      for (const peerId of present) {
        if (!peers.includes(peerId)) released?.set(peerId, (released.get(peerId) ?? 0) + (bytes ?? 0))
      }
      for (const peerId of peers) {
        if (bytes === undefined || present.includes(peerId)) continue
        this.#reserve(peerId, bytes)
        reserved.push([peerId, bytes])
      }
      return peers
    } catch (error) {
      for (const [peerId, reservedBytes] of reserved.splice(0)) this.#reserve(peerId, -reservedBytes)
      throw error
    }
  }

  /**
   * Returns what `allocate` would choose now, and from which members. Reserves nothing.
   *
   * @throws {OverloadedError} when this leader is so new that it lacks the reports of the members.
   */
  plan(asked: AllocationRequest): AllocationPlan {
    const candidates = this.recentCandidates()
    try {
      return { holders: allocate(this.#requestOf(asked), candidates), candidates }
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error
      return { holders: undefined, candidates }
    }
  }

  /**
   * Returns the next allocations of a pin that moves.
   *
   * After a restore or a recovery, there may be fewer members than a pin needs. Then each of them takes the place of a
   * former member. The other former members stay in the allocations, so that the pin is found again when a peer joins.
   */
  choose(pin: Pin, move: Move): { readonly allocations: readonly PeerId[]; readonly problem?: string } {
    const { replicationFactorMax: max } = pin
    const present = allocationsOf(pin)
    try {
      return { allocations: max === -1 ? [] : this.#reallocate(pin, move) }
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error

      const members = this.recentCandidates()
      const unfit = new Set([...present, ...findExcludedPeers(pin, members)])
      const spare = members.filter((each) => !each.problem && hasRoom(each, pin) && !unfit.has(each.peerId))
      const stays = (peer: PeerId): boolean => members.some(({ peerId }) => peerId === peer)
      const allocations = present.map((peer) => (stays(peer) ? peer : (spare.pop()?.peerId ?? peer)))
      return { allocations, problem: error.message }
    }
  }

  /** The same list for a while, because every write needs it. A removed peer is out of it at once. */
  recentCandidates(): readonly Candidate[] {
    const { clock, consensus, members, listCandidates } = this.#components
    const nowMs = clock.nowMs()
    const membershipIndex = consensus.peers().index
    if (nowMs >= this.#recent.untilMs || membershipIndex !== this.#recent.membershipIndex) {
      if (!members.isReady) throw new OverloadedError('the leader does not know yet which peers can hold pins')
      this.#recent = { candidates: listCandidates(), membershipIndex, untilMs: nowMs + RECENT_MS }
    }
    return this.#recent.candidates
  }

  /** The next choice uses a new list of candidates. */
  forgetCandidates(): void {
    this.#recent = NO_CANDIDATES
  }

  /** A peer that has lost its data gives its allocations to the peer that takes its place. */
  withSuccessors(peers: readonly PeerId[]): readonly PeerId[] {
    const { members, replaced } = this.#components.consensus.peers().membership
    const findSuccessor = (peer: PeerId): PeerId =>
      members.some(({ peerId }) => peerId === peer)
        ? peer
        : (replaced.findLast(({ peerId }) => peerId === peer)?.successor ?? peer)
    return replaced.length === 0 ? peers : [...new Set(peers.map(findSuccessor))]
  }

  /** The first version that moves finds and reserves the room for its group. The other versions follow it. */
  #reallocate(pin: Pin, { group, avoided = [], holders = [], planned }: Move): readonly PeerId[] {
    const { cid, replicationFactorMin: min, replicationFactorMax: max, userAllocations } = pin
    const present = allocationsOf(pin)
    const candidates = this.recentCandidates().map((each) =>
      avoided.includes(each.peerId) ? { ...each, problem: 'it has failed on this pin', isLost: true } : each,
    )
    const spare = candidates.filter(({ peerId, problem }) => problem === null && !present.includes(peerId))
    if (planned?.some((peer) => !present.includes(peer) && !spare.some(({ peerId }) => peerId === peer)) === true) {
      throw new RefusedError('a peer has failed or become full during the rebalance; run it again')
    }

    // The size of a group is only an estimate, so it must not prevent a repair. Without room, each version moves alone.
    const kept = candidates.filter(({ peerId, isLost }) => !isLost && present.includes(peerId))
    const fitting = spare.flatMap((each) => (group !== undefined && fitsGroup(each, group) ? each.peerId : []))
    const { bytes } = group !== undefined && kept.length + fitting.length >= min ? group : pin
    const related = [...holders, ...fitting.filter((peerId) => group?.lacking.has(peerId))]
    const request = this.#requestOf({
      cid,
      min,
      max,
      userAllocations,
      present,
      related,
      bytes,
      privacy: pin,
    })
    const peers = planned ?? allocate(request, candidates)

    for (const peerId of peers.filter((peer) => !present.includes(peer))) {
      if (group !== undefined && (planned ?? fitting).includes(peerId)) {
        this.#reserve(peerId, lackingBytes(group, peerId))
        group.lacking.set(peerId, 0)
      } else if (pin.bytes !== undefined) {
        this.#reserve(peerId, pin.bytes)
      }
    }
    return peers
  }

  /** The next pin does not get the space that this one needs. */
  #reserve(peerId: PeerId, bytes: number): void {
    this.#components.members.reserve(peerId, bytes)
    this.forgetCandidates()
  }

  #requestOf(asked: AllocationRequest): AllocationRequest {
    const { present, userAllocations, privacy } = asked
    return {
      ...asked,
      present: this.withSuccessors(present),
      userAllocations: this.withSuccessors(userAllocations),
      privacy: privacy && { ...privacy, userAllocations: this.withSuccessors(privacy.userAllocations) },
    }
  }
}

function fitsGroup(candidate: Candidate, group: VersionGroup): boolean {
  const { peerId, capacityBytes = Infinity } = candidate
  return group.bytes <= capacityBytes && hasRoom(candidate, { bytes: lackingBytes(group, peerId) })
}
