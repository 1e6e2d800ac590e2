/** Runs on the leader: gives the planner its facts about pins, uploads and moves, and reserves what it decides. */
import type { AllocationRequest } from '@pinset/consensus'
import { type Consensus, OverloadedError, type PeerId, type Pin, RefusedError } from '@pinset/interface'
import { allocationsOf, backoffMs, bytesText, sumBy } from '@pinset/model'
import type { Clock } from '@pinset/replica/internal'
import { delay } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { addLoad, type Candidate, isHealthy, type Unit, withoutQueue } from './allocate.ts'
import type { Candidates } from './candidates.ts'
import { type MovePlan, type MoveRules, planMove, toMovingUnit } from './plan-move.ts'
import { type Decision, type Demand, plan, type Shares } from './plan.ts'
import { RESERVATION_MS, UploadReservations } from './upload-reservations.ts'
import { lackingBytes, subtractReserved } from './version-groups.ts'

export interface PlacerComponents {
  readonly consensus: Pick<Consensus, 'peers'>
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

/** How the next allocation of a pin differs from the usual one. */
export interface Move extends MoveRules {
  readonly avoided?: readonly PeerId[]
  /** The allocations that a rebalance has chosen. */
  readonly planned?: readonly PeerId[]
}

/** How long a list of candidates is reused. */
const RECENT_MS = 100
/** Stored reports are enough for a plan that takes at most this part of each member's free space. */
const SAFE_SHARE = 0.01
/** How long a plan waits for room that is only reserved or queued. It outlasts the reservation of a dead sender. */
const SETTLE_MS = RESERVATION_MS + 4_000
const SETTLE_BACKOFF = { firstMs: 200, maxMs: 1_000 }
const NO_CANDIDATES = { candidates: [] as readonly Candidate[], membershipIndex: 0, untilMs: 0 }

export class Placer {
  readonly #components: PlacerComponents
  readonly #uploads: UploadReservations
  #recent = NO_CANDIDATES

  constructor(components: PlacerComponents) {
    this.#components = components
    this.#uploads = new UploadReservations(components.clock)
  }

  /**
   * Returns the peers for a pin, and reserves its space on them. Consensus calls this before it proposes the pin. It
   * asks nobody.
   *
   * @throws {RefusedError} when too few peers can hold the pin.
   * @throws {OverloadedError} when this leader is so new that it lacks the reports of the members.
   */
  allocate(asked: AllocationRequest): readonly PeerId[] {
    return this.#place({ kind: 'whole', unit: this.#replacePeers(asked) })[0] ?? []
  }

  /** Like `allocate`, for all shards of a pin. After a refusal, nothing is reserved. */
  allocateAll(shards: readonly AllocationRequest[]): readonly (readonly PeerId[])[] {
    return this.#place({ kind: 'shards', units: shards.map((each) => this.#replacePeers(each)), topBytes: 0 })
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

    // An upload may have several roots.
    if (uploadId !== undefined && this.#uploads.get(uploadId)?.root?.equals(root) === false) this.release(uploadId)

    let admission = decide()
    if (isEstimate || !isSafe(admission)) {
      const untilMs = clock.nowMs() + SETTLE_MS
      for (let retries = 0; ; retries += 1) {
        const isSettled = await members.measure(signal)
        admission = decide()
        if (clock.nowMs() >= untilMs || !mayImprove(demand, admission, isSettled)) break

        await delay(clock, backoffMs(retries, SETTLE_BACKOFF), signal)
      }
    }

    const { decision, candidates } = admission
    if (decision.kind === 'refused') {
      return { candidates, decision: { ...decision, reason: decision.reason + explainWaitingBytes(candidates) } }
    }

    if (uploadId !== undefined) this.#uploads.set(uploadId, decision.reserved, candidates, root)
    return admission
  }

  /** Keeps the reservation of an upload, or takes it over from an earlier leader. */
  renew(uploadId: string, shares: Shares): void {
    if (!this.#uploads.renew(uploadId)) this.#uploads.set(uploadId, shares, this.#components.listCandidates())
  }

  /** After its last plan, the room stays reserved until the reports contain the pin. */
  release(uploadId: string): void {
    const reservation = this.#uploads.get(uploadId)
    if (reservation?.root !== undefined) this.#reserve(reservation.shares)
    this.#uploads.end(uploadId)
  }

  /**
   * Decides on a pin that moves. The first version that moves reserves the room for its group, and the others follow.
   */
  choose(pin: Pin, move: Move): MovePlan {
    const { group, planned, avoided = [] } = move
    const candidates = avoid(this.recentCandidates(), avoided)
    const chosen =
      planned === undefined
        ? planMove(this.#replacePeers(toMovingUnit(pin, move)), move, candidates)
        : followRebalance(pin, planned, group, candidates)
    // The holder reserves the room for its shards.
    if (chosen.kind === 'cut') return chosen

    this.#reserve(chosen.reserved)
    if (group !== undefined) subtractReserved(group, chosen.reserved)
    return chosen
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

  #place(demand: Demand): readonly (readonly PeerId[])[] {
    const decision = plan(demand, this.recentCandidates())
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

function followRebalance(
  pin: Pin,
  peers: readonly PeerId[],
  group: Move['group'],
  candidates: readonly Candidate[],
): MovePlan {
  const present = allocationsOf(pin)
  const added = peers.filter((peerId) => !present.includes(peerId))
  if (!added.every((peer) => candidates.some(({ peerId, problem }) => peerId === peer && problem === null))) {
    const reason = 'a peer has failed or become full during the rebalance; run it again'
    return { kind: 'short', reason, lacks: 'peers', peers: present, reserved: new Map() }
  }

  const reserved = new Map(added.map((peerId) => [peerId, group ? lackingBytes(group, peerId) : (pin.bytes ?? 0)]))
  return { kind: 'fits', peers, reserved }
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
  if (decision.kind === 'cut' && demand.kind === 'divided') return false
  if (decision.kind === 'placed') {
    return countKeptCopies(demand, decision) < countKeptCopies(demand, plan(demand, candidates.map(withoutQueue)))
  }
  if (decision.kind === 'refused' && decision.lacks === 'peers') return false

  // Until the removals have ended, any pin may go.
  const atBest = candidates.map((each) => (isSettled ? withoutQueue(each) : toEmpty(each)))
  return plan(demand, atBest).kind !== decision.kind
}

/** The number of planned copies that are stored already. */
function countKeptCopies(demand: Demand, decision: Decision): number {
  const units = demand.kind === 'shards' ? demand.units : [demand.unit]
  const chosen = decision.kind === 'placed' ? decision.peers : []
  return units.flatMap(({ related = [] }, at) => related.filter((peerId) => chosen[at]?.includes(peerId))).length
}

function toEmpty(candidate: Candidate): Candidate {
  const { loadBytes = 0, problem } = candidate
  return { ...addLoad(candidate, -loadBytes), problem: isHealthy(candidate) ? null : problem }
}

function explainWaitingBytes(candidates: readonly Candidate[]): string {
  const bytes = sumBy(candidates, ({ roomBytes = 0, freeBytes }) => roomBytes - (freeBytes ?? 0))
  return bytes > 0 ? `. Running uploads and copies have reserved ${bytesText(bytes)}` : ''
}
