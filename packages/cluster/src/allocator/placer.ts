/** Runs on the leader: gives the planner its facts about pins, uploads and moves, and reserves what it decides. */
import type { AllocationRequest } from '@pinset/consensus'
import { type Consensus, OverloadedError, type PeerId, type Pin, type PinRecord, RefusedError } from '@pinset/interface'
import { allocationsOf, canBeSharded, cidKey, rootsOfShard } from '@pinset/model'
import { type Clock, delay } from '@pinset/replica/internal'
import type { CID } from 'multiformats/cid'

import { addLoad, type Candidate, mayStay, type Unit, withoutQueue } from './allocate.ts'
import type { Candidates } from './candidates.ts'
import { type Decision, type Demand, MIN_SHARD_BYTES, plan, type Shares, works } from './plan.ts'
import { type FinalPlan, RESERVATION_MS, UploadReservations } from './upload-reservations.ts'
import { lackingBytes, type VersionGroup } from './version-groups.ts'

export interface PlacerComponents {
  readonly consensus: Pick<Consensus, 'peers' | 'state'>
  readonly clock: Clock
  readonly members: Pick<Candidates, 'isReady' | 'measure' | 'reserve'>
  /** All members, including the lost ones. */
  readonly listCandidates: () => readonly Candidate[]
}

export interface AdmitOptions {
  /** Reserves the room under this id. */
  readonly uploadId?: string | undefined
  /** The pin of this CID will follow the plan. */
  readonly root?: CID | undefined
  /** Use new measurements in any case, because the size may be far too low. */
  readonly isEstimate?: boolean | undefined
  /** Members that have failed for this upload. */
  readonly avoided?: readonly PeerId[] | undefined
  readonly signal: AbortSignal
}

export interface Admission {
  readonly decision: Decision
  /** The members as the planner has seen them. */
  readonly candidates: readonly Candidate[]
}

export type Choice =
  /** With a problem, copies are still missing. */
  | {
      readonly kind: 'peers'
      readonly allocations: readonly PeerId[]
      readonly problem?: string
      readonly lacksRoom?: boolean
    }
  | { readonly kind: 'cut' }

/** How the next allocation of a pin differs from the usual one. */
export interface Move {
  readonly group: VersionGroup | undefined
  readonly avoided?: readonly PeerId[]
  /** Peers that have a complete copy, so they need no room. */
  readonly holders?: readonly PeerId[]
  /** The pin may get shards, if it fits on too few peers. */
  readonly mayCut?: boolean
  /** Otherwise, a peer without room is the last resort, because other pins may have the blocks. */
  readonly needsRoom?: boolean
  /** The allocations that a rebalance has chosen. */
  readonly planned?: readonly PeerId[]
}

/** How long a list of candidates is reused. */
const RECENT_MS = 100
/** Stored reports are enough for a plan that takes at most this part of each member's free space. */
const SAFE_SHARE = 0.01
/** How long a plan waits for room that is only reserved or queued. It outlasts the reservation of a dead sender. */
const SETTLE_MS = RESERVATION_MS + 4_000
const SETTLE_PAUSE_MS = 500
const NO_CANDIDATES = { candidates: [] as readonly Candidate[], membershipIndex: 0, untilMs: 0 }

export class Placer {
  readonly #components: PlacerComponents
  readonly #uploads: UploadReservations
  /** The peers of all shards, by `AllocationRequest.root`. */
  readonly #plannedShards = new WeakMap<object, readonly (readonly PeerId[])[]>()
  #recent = NO_CANDIDATES

  constructor(components: PlacerComponents) {
    this.#components = components
    this.#uploads = new UploadReservations(components.clock)
  }

  /**
   * Returns the peers for a pin, and reserves its space on them. Consensus calls this before it proposes the pin. It
   * asks nobody.
   *
   * @throws {RefusedError} when too few peers can hold the pin, or any shard of its root.
   * @throws {OverloadedError} when this leader is so new that it lacks the reports of the members.
   */
  allocate(asked: AllocationRequest): readonly PeerId[] {
    const { root } = asked
    if (root === undefined) return this.#place(asked)[0] ?? []

    const peers = this.#plannedShards.get(root) ?? this.#place(asked)
    this.#plannedShards.set(root, peers)
    return peers[root.shards.indexOf(asked)] ?? []
  }

  /**
   * Plans content that has no pin yet. If room is scarce, it uses new measurements, and waits some seconds for room
   * that may become free.
   *
   * @throws {OverloadedError} when this leader is so new that it lacks the reports of the members.
   */
  async admit(
    demand: Demand,
    { uploadId, root, isEstimate = false, avoided = [], signal }: AdmitOptions,
  ): Promise<Admission> {
    const { clock, members } = this.#components
    const decide = (): Admission => {
      this.forgetCandidates()
      const candidates = avoid(this.recentCandidates(uploadId), avoided)
      return { decision: plan(demand, candidates), candidates }
    }

    let admission = decide()
    if (isEstimate || !isSafe(admission)) {
      const revision = await this.#readRevision()
      const untilMs = clock.nowMs() + SETTLE_MS
      // A member measures before it reports its state. So its space is final only in the report after a settled one.
      for (let wasSettled = false; ;) {
        const isSettled = await members.measure(revision, signal)
        admission = decide()
        if (clock.nowMs() >= untilMs || !mayImprove(demand, admission, wasSettled)) break

        if (wasSettled || !isSettled) await delay(clock, SETTLE_PAUSE_MS, signal)
        wasSettled = isSettled
      }
    }

    const { decision, candidates } = admission
    if (uploadId !== undefined && decision.kind !== 'refused') {
      this.#uploads.set(uploadId, decision.reserved, candidates, root && toFinalPlan(root, demand, decision))
    }
    return admission
  }

  /** Keeps the reservation of an upload, or takes it over from an earlier leader. */
  renew(uploadId: string, shares: Shares): void {
    if (!this.#uploads.renew(uploadId)) this.#uploads.set(uploadId, shares, this.#components.listCandidates())
  }

  release(uploadId: string): void {
    this.#uploads.end(uploadId)
  }

  /**
   * Decides on a pin that moves. The first version that moves reserves the room for its group, and the others follow.
   */
  choose(pin: Pin, move: Move): Choice {
    const { group, planned, avoided = [], mayCut = false, needsRoom = false } = move
    if (pin.placement.kind !== 'peers') return { kind: 'peers', allocations: [] }

    const candidates = avoid(this.recentCandidates(), avoided)
    if (planned !== undefined) return this.#follow(pin, planned, group, candidates)

    const unit = this.#replacePeers(toMovingUnit(pin, move))
    if (group !== undefined) {
      const parts = Array.from(group.lacking, ([peerId, bytes]) => ({ peerId, pinnedBytes: group.bytes - bytes }))
      const together = plan({ kind: 'whole', unit: { ...unit, bytes: group.bytes, parts } }, candidates)
      if (together.kind === 'placed') return { kind: 'peers', allocations: this.#acceptMove(together, group) }
    }

    let decision = plan({ kind: 'whole', unit }, candidates)
    if (decision.kind === 'refused') {
      if (mayCut && plan({ kind: 'any', unit }, candidates.map(withoutQueue)).kind === 'cut') return { kind: 'cut' }
      if (!needsRoom) decision = plan({ kind: 'whole', unit: { ...unit, needsRoom } }, candidates)
    }
    if (decision.kind !== 'refused') return { kind: 'peers', allocations: this.#acceptMove(decision, group) }

    const allocations = this.#addFittingCopies(unit, group, candidates) ?? pin.placement.peers
    return { kind: 'peers', allocations, problem: decision.reason, lacksRoom: decision.lacks === 'room' }
  }

  /** The same list for a while, because every write needs it. A removed peer is out of it at once. */
  recentCandidates(exceptUpload?: string): readonly Candidate[] {
    const { clock, consensus, members, listCandidates } = this.#components
    const nowMs = clock.nowMs()
    const membershipIndex = consensus.peers().index
    if (nowMs >= this.#recent.untilMs || membershipIndex !== this.#recent.membershipIndex) {
      if (!members.isReady) throw new OverloadedError('the leader does not know yet which peers can hold pins')
      this.#recent = { candidates: listCandidates(), membershipIndex, untilMs: nowMs + RECENT_MS }
    }
    return this.#uploads.addTo(this.#recent.candidates, exceptUpload)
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

  /** The rules are checked again for a planned upload, but its peers come first, and have their room already. */
  #place(asked: AllocationRequest): readonly (readonly PeerId[])[] {
    const { root } = asked
    const final = this.#uploads.take((root ?? asked).cid)
    if (final !== undefined) this.#reserve(final.shares)

    const toUnit = (request: AllocationRequest): Unit => {
      const unit = this.#replacePeers(request)
      const parts = final?.peers.get(cidKey(unit.cid))?.map((peerId) => ({ peerId, pinnedBytes: unit.bytes }))
      return parts === undefined ? unit : { ...unit, parts }
    }
    const demand: Demand =
      root === undefined
        ? { kind: 'whole', unit: toUnit(asked) }
        : { kind: 'shards', units: root.shards.map(toUnit), topBytes: 0 }
    return this.#accept(plan(demand, this.recentCandidates()))
  }

  #follow(pin: Pin, planned: readonly PeerId[], group: Move['group'], candidates: readonly Candidate[]): Choice {
    const present = allocationsOf(pin)
    const added = planned.filter((peerId) => !present.includes(peerId))
    if (!added.every((peer) => candidates.some(({ peerId, problem }) => peerId === peer && problem === null))) {
      return {
        kind: 'peers',
        allocations: present,
        problem: 'a peer has failed or become full during the rebalance; run it again',
      }
    }

    const reserved = new Map(added.map((peerId) => [peerId, group ? lackingBytes(group, peerId) : (pin.bytes ?? 0)]))
    return { kind: 'peers', allocations: this.#acceptMove({ kind: 'placed', peers: [planned], reserved }, group) }
  }

  /**
   * Lost peers stay in the place of the other missing copies, so that the pin is found again. Undefined: no copy fits.
   */
  #addFittingCopies(unit: Unit, group: Move['group'], candidates: readonly Candidate[]): readonly PeerId[] | undefined {
    const members = candidates.filter(({ peerId }) => unit.present.includes(peerId))
    for (let min = unit.min - 1; min > members.filter(mayStay).length; min -= 1) {
      const decision = plan({ kind: 'whole', unit: { ...unit, min } }, candidates)
      if (decision.kind !== 'placed') continue

      const peers = [...this.#acceptMove(decision, group), ...members.map(({ peerId }) => peerId), ...unit.present]
      return [...new Set(peers)].slice(0, Math.max(unit.min, unit.present.length)).sort()
    }
    return undefined
  }

  #acceptMove(decision: Exclude<Decision, { kind: 'refused' }>, group: Move['group']): readonly PeerId[] {
    for (const [peerId, bytes] of decision.reserved) {
      group?.lacking.set(peerId, Math.max(0, lackingBytes(group, peerId) - bytes))
    }
    return this.#accept(decision)[0] ?? []
  }

  #accept(decision: Decision): readonly (readonly PeerId[])[] {
    if (decision.kind === 'refused') throw new RefusedError(decision.reason)

    this.#reserve(decision.reserved)
    return decision.kind === 'placed' ? decision.peers : []
  }

  /** The next pin does not get this space. */
  #reserve(shares: Shares): void {
    for (const [peerId, bytes] of shares) {
      if (bytes === 0) continue
      this.#components.members.reserve(peerId, bytes)
      this.forgetCandidates()
    }
  }

  async #readRevision(): Promise<number> {
    await using view = await this.#components.consensus.state()
    return view.revision
  }

  #replacePeers(asked: Unit): Unit {
    const { present, userAllocations, privacy } = asked
    return {
      ...asked,
      present: this.withSuccessors(present),
      userAllocations: this.withSuccessors(userAllocations),
      privacy: privacy && { ...privacy, userAllocations: this.withSuccessors(privacy.userAllocations) },
    }
  }
}

/** Whether shards could help a pin that moves. */
export function isWorthCutting(record: PinRecord): boolean {
  return (record.pin.bytes ?? 0) > MIN_SHARD_BYTES && canBeSharded(record.pin) && rootsOfShard(record).length === 0
}

/** A peer with other versions of the group lacks at most the rest of the group. */
export function toMovingUnit(pin: Pin, { group, holders = [] }: Move): Unit {
  const { cid, bytes, replicationFactorMin: min, replicationFactorMax: max, userAllocations } = pin
  const lacking = [...holders.map((peerId) => [peerId, 0] as const), ...(group?.lacking ?? [])]
  const parts = lacking.map(([peerId, rest]) => ({ peerId, pinnedBytes: Math.max(0, (bytes ?? 0) - rest) }))
  return { cid, bytes, min, max, userAllocations, privacy: pin, present: allocationsOf(pin), parts, needsRoom: true }
}

function avoid(candidates: readonly Candidate[], avoided: readonly PeerId[]): readonly Candidate[] {
  return candidates.map((each) =>
    avoided.includes(each.peerId)
      ? { ...each, problem: each.problem ?? 'it has failed on this pin', isLost: true }
      : each,
  )
}

function isSafe({ decision, candidates }: Admission): boolean {
  if (decision.kind === 'refused') return false
  return candidates.every(
    ({ peerId, freeBytes }) => (decision.reserved.get(peerId) ?? 0) <= SAFE_SHARE * (freeBytes ?? Infinity),
  )
}

function mayImprove(demand: Demand, { decision, candidates }: Admission, isSettled: boolean): boolean {
  if (decision.kind === (demand.kind === 'divided' ? 'cut' : 'placed')) return false
  if (decision.kind === 'refused' && decision.lacks === 'peers') return false

  // Until the removals have ended, any pin may go.
  const atBest = candidates.map((each) => (isSettled ? withoutQueue(each) : toEmpty(each)))
  return plan(demand, atBest).kind !== decision.kind
}

function toEmpty(candidate: Candidate): Candidate {
  const { loadBytes = 0, problem } = candidate
  return { ...addLoad(candidate, -loadBytes), problem: works(candidate) ? null : problem }
}

function toFinalPlan(root: CID, demand: Demand, decision: Decision): FinalPlan | undefined {
  if (decision.kind !== 'placed') return undefined

  const units = demand.kind === 'shards' ? demand.units : [demand.unit]
  return { root, peers: new Map(units.map(({ cid }, at) => [cidKey(cid), decision.peers[at] ?? []])) }
}
