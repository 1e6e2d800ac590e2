/**
 * Runs on the leader: allocates pins to peers, and reallocates them when a peer is gone, leaves, or is stuck.
 * This file decides when pins move, and writes the moves. `plan.ts` chooses the peers.
 *
 * The former peers keep the content until the new ones have it (see `hand-over.ts` in `@pinset/tracker`), so a change
 * of the allocations never costs a copy.
 */
import type { AllocationRequest } from '@pinset/consensus'
import { pinsetPages } from '@pinset/consensus/internal'
import {
  CommitOutcomeUnknownError,
  type Consensus,
  type LeaderTask,
  type Logger,
  messageOf,
  NO_PROBLEM,
  NoLeaderError,
  OverloadedError,
  type PeerId,
  type Pin,
  type PinRecord,
  type RebalancePlan,
  RefusedError,
  type Rpc,
} from '@pinset/interface'
import { allocationsOf, cidKey, countText, isShard, nameOf, rootsOfShard, sumBy } from '@pinset/model'
import { delay, Worker } from '@pinset/resources'

import { type Candidate, findExcludedPeers } from './allocate.ts'
import { CUT, type PinsLeft } from './calls.ts'
import { Candidates, type CandidatesComponents } from './candidates.ts'
import { type Move, Placer } from './placer.ts'
import { isWorthCutting } from './plan-move.ts'
import { Rebalancer } from './rebalance.ts'
import { findRemovalRefusal } from './removal-trial.ts'
import { STUCK_STATUSES, type StuckPin, StuckPins } from './stuck-pins.ts'
import { type FindGroup, VersionGroups } from './version-groups.ts'

export interface AllocatorComponents extends CandidatesComponents {
  readonly consensus: Pick<Consensus, 'peers' | 'lastIndex' | 'state' | 'find' | 'logUpdates'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly logger: Logger
}

export interface AllocatorInit {
  /**
   * A peer that is out of reach, or stuck on a pin, for longer counts as lost. Its pins are reallocated where too few
   * copies are left.
   */
  readonly repinAfterMs: number
}

const CHECK_MS = 1_000
/** A peer that is silent for longer gets no new pins. */
const MAX_IDLE_MS = 10_000
/** The pause before this peer tries again to reallocate pins for which it found no peers. */
const RETRY_MS = 60_000
/** The pause if no member could take these pins, and nothing has changed since. Each attempt reads the pinset. */
const STALEMATE_MS = 3_600_000
/** The longest pause between two searches for stuck pins. */
const SURVEY_MS = 30_000
/** A request to leave is valid for this time. The peer that removes the other repeats it. */
const LEAVING_MS = 30_000
/**
 * The write was not recorded in time, for example because users write so much. To repeat it is safe, because it has a
 * condition.
 */
const TEMPORARY_ERRORS = [OverloadedError, NoLeaderError, CommitOutcomeUnknownError]
/** The pause while a rebalance waits for the first reports of the members. */
const READY_CHECK_MS = 100
/** The pause while a member that cannot write has unfinished pins. */
const URGENT_SURVEY_MS = 2_000
/** In one round. Each cut costs its holder a plan, also if nothing fits. */
const MAX_CUTS = 128
/** Pins that are reallocated at the same time. */
const PAGE_PINS = 256

/** A peer whose pins must be reallocated. */
interface LostPeer {
  readonly peerId: PeerId
  /**
   * True: the peer leaves or was removed, so all of its pins are reallocated. False: only the pins that have too few
   * copies left.
   */
  readonly leaves: boolean
  /** The number of pins that are allocated to it. */
  readonly pins: number
}

/** Null: the pin stays. */
type FindMove = (record: PinRecord) => Move | null
/** Called for each page of pins. */
type PrepareMoves = (records: readonly PinRecord[]) => FindMove | Promise<FindMove>

type Outcome = { readonly kind: 'moved' | 'waits-for-cut' } | { readonly kind: 'failed'; readonly reason: string }

interface MoveResult {
  /** How many pins could not be reallocated. */
  readonly failures: number
  /** The reason for the last failure, or `NO_PROBLEM`. */
  readonly problem: string
}

interface Attempt extends MoveResult {
  /** When to look at the pins of this peer again. */
  readonly againMs: number
  /** The number of members that could take pins. One more is a reason to try again at once. */
  readonly healthy: number
  /** Set if no member could take any of the pins. While `situation` stays the same, another attempt is useless. */
  readonly stalemate: { readonly situation: string; readonly untilMs: number } | undefined
}

export class Allocator {
  readonly #components: AllocatorComponents
  readonly #repinAfterMs: number
  readonly #members: Candidates
  readonly #placer: Placer
  readonly #groups: VersionGroups
  /** Peers that leave, and until when this is valid. */
  readonly #leaving = new Map<PeerId, number>()
  /** Since when the successor of each replaced peer has been expected. */
  readonly #expectedMs = new Map<PeerId, number>()
  /** By lost peer. */
  readonly #attempts = new Map<PeerId, Attempt>()
  #stuck: StuckPins
  #cutsLeft = 0
  #surveyedMs = -Infinity
  /** The signal of the running leader task. */
  #leadership: AbortSignal | null = null

  constructor(components: AllocatorComponents, { repinAfterMs }: AllocatorInit) {
    this.#components = components
    this.#repinAfterMs = repinAfterMs
    this.#stuck = new StuckPins(components)
    this.#groups = new VersionGroups(components)
    this.#members = new Candidates(components, { maxIdleMs: Math.min(MAX_IDLE_MS, repinAfterMs / 2) })

    const { consensus, clock } = components
    this.#placer = new Placer({ consensus, clock, members: this.#members, listCandidates: () => this.#candidates() })
  }

  /** See {@link Placer.allocate}. */
  allocate(asked: AllocationRequest): readonly PeerId[] {
    return this.#placer.allocate(asked)
  }

  /** See {@link Placer.allocateAll}. */
  allocateAll(shards: readonly AllocationRequest[]): readonly (readonly PeerId[])[] {
    return this.#placer.allocateAll(shards)
  }

  /** Plans content before it has a pin. */
  get uploads(): Pick<Placer, 'admit' | 'release' | 'renew'> {
    return this.#placer
  }

  /** How many copies need another peer, and got none at the last attempt. Has no meaning if this peer does not lead. */
  get unplacedCopies(): number {
    return sumBy(this.#attempts.values(), ({ failures }) => failures)
  }

  /** Runs while this peer leads. */
  readonly leaderTask: LeaderTask = async ({ signal }) => {
    this.#leaving.clear()
    this.#attempts.clear()
    this.#stuck = new StuckPins(this.#components)
    this.#placer.forgetCandidates()
    this.#leadership = signal

    const { clock, logger } = this.#components
    const init = { task: 'reallocate pins', clock, logger, logLevel: 'warn', firstAfterMs: CHECK_MS } as const
    const worker = new Worker(init, async () => {
      if (this.#members.isReady) await this.#replacePeers(signal)
      return CHECK_MS
    })

    await Promise.all([this.#members.watch(signal), worker.runUntil(signal)])
    if (this.#leadership === signal) this.#leadership = null
  }

  /**
   * Begins or continues to move the pins of a peer that will be removed. Repeat the call until no pins are left.
   *
   * @returns how many pins the peer still holds, and why they cannot move, if an attempt has failed.
   */
  async leave(peerId: PeerId): Promise<PinsLeft> {
    const { clock, consensus } = this.#components
    if (!this.#isLeaving(peerId)) this.#attempts.delete(peerId)
    this.#leaving.set(peerId, clock.nowMs() + LEAVING_MS)
    this.#placer.forgetCandidates()

    await using view = await consensus.state()
    const { problem = NO_PROBLEM } = this.#attempts.get(peerId) ?? {}
    // The caller gives up now. If it tries again, the situation may be better.
    if (problem !== NO_PROBLEM) this.#leaving.delete(peerId)
    return { pins: view.assignedTo(peerId).allocated, revision: view.revision, problem }
  }

  /**
   * Moves pins so that all disks are equally full, and returns the plan. Unless this is a `dryRun`, all moves are in
   * the log afterwards, so no later leader has to continue them.
   *
   * @throws {RefusedError} when a peer is being removed, or some pins could not be moved.
   * @throws {NoLeaderError} when this peer loses the leadership.
   */
  async rebalance(dryRun: boolean, signal: AbortSignal): Promise<RebalancePlan> {
    const { clock } = this.#components
    while (!this.#members.isReady) {
      if (this.#leadership === null) throw new NoLeaderError('the leader has changed; try again in a moment')
      await delay(clock, READY_CHECK_MS, signal)
    }

    const leaving = this.#candidates().find(({ peerId }) => this.#isLeaving(peerId))
    if (leaving !== undefined) {
      throw new RefusedError(
        `${nameOf(leaving)} is being removed; try again afterwards, or ${LEAVING_MS / 1000} s after you have stopped the removal`,
      )
    }

    const groupOf = await this.#groups.findAll({ listMembers: () => this.#reachablePeers(), signal })
    const { rebalancer, revision } = await this.#createRebalancer(groupOf, signal)
    const plan = await rebalancer.plan(signal)
    if (!dryRun && plan.pins > 0) {
      const { failures, problem } = await this.#moveWhileLeading((record) => {
        const group = groupOf(record)
        const planned = rebalancer.allocationsOf(record.pin, group)
        // A changed pin may have other factors now. All versions in a group have the same ones.
        const isOutdated = group === undefined && record.modifiedIndex > revision
        return planned === undefined || isOutdated || signal.aborted ? null : { group, planned }
      })
      signal.throwIfAborted()
      if (failures > 0) throw new RefusedError(`${countText(failures, 'pin')} could not be moved: ${problem}`)
    }
    if (!dryRun && rebalancer.uncomparedPins > 0) {
      throw new RefusedError(
        `${countText(rebalancer.uncomparedPins, 'pin')} did not move, because no peer could compare their versions; the other pins are balanced. The log of the leader has their names`,
      )
    }
    return plan
  }

  async #createRebalancer(
    groupOf: FindGroup,
    signal: AbortSignal,
  ): Promise<{ rebalancer: Rebalancer; revision: number }> {
    await this.#members.measure(signal)
    const stuck = await this.#survey(signal)
    this.#placer.forgetCandidates()
    const candidates = this.#placer.recentCandidates()
    const rebalancer = new Rebalancer(candidates)

    await using view = await this.#components.consensus.state({ signal })
    for await (const records of view.pages({ signal })) {
      for (const record of records) {
        const { pin } = record
        const avoided = this.#avoided(pin, stuck.size === 0 ? [] : stuck.get(cidKey(pin.cid)))
        const userAllocations = this.#placer.withSuccessors(pin.userAllocations)
        const excluded = findExcludedPeers({ ...pin, userAllocations }, candidates)
        rebalancer.add({ ...pin, userAllocations }, groupOf(record), [...avoided, ...excluded])
      }
    }
    return { rebalancer, revision: view.revision }
  }

  #reachablePeers(): readonly PeerId[] {
    const nowMs = this.#components.clock.nowMs()
    return this.#members.list(nowMs).flatMap(({ peerId }) => (this.#members.goneMs(peerId, nowMs) === 0 ? peerId : []))
  }

  #candidates(): readonly Candidate[] {
    return this.#members.list(this.#components.clock.nowMs()).map((candidate) => {
      const { peerId } = candidate
      if (this.#isLeaving(peerId)) return { ...candidate, problem: 'it is being removed', isLost: true }
      return { ...candidate, isLost: this.#isGone(peerId) }
    })
  }

  /**
   * The old record of this peer is removed, and the new one is about to be added. Its pins must not go to other peers
   * in between.
   */
  #isExpected(peer: PeerId): boolean {
    const { consensus, clock } = this.#components
    const [successor] = this.#placer.withSuccessors([peer])
    if (!consensus.peers().membership.returning.some(({ peerId }) => peerId === successor)) {
      this.#expectedMs.delete(peer)
    } else if (!this.#expectedMs.has(peer)) {
      this.#expectedMs.set(peer, clock.nowMs())
    }
    return clock.nowMs() - (this.#expectedMs.get(peer) ?? -Infinity) < this.#repinAfterMs
  }

  #isLeaving(peerId: PeerId): boolean {
    return (this.#leaving.get(peerId) ?? 0) > this.#components.clock.nowMs()
  }

  #isGone(peerId: PeerId): boolean {
    return this.#members.goneMs(peerId, this.#components.clock.nowMs()) > this.#repinAfterMs
  }

  /** Replaces the peers that are lost or stuck. */
  async #replacePeers(signal: AbortSignal): Promise<void> {
    const { clock } = this.#components
    this.#cutsLeft = MAX_CUTS
    const lost = await this.#lostPeers()
    for (const known of this.#attempts.keys()) {
      if (!lost.some(({ peerId }) => peerId === known)) this.#attempts.delete(known)
    }

    for (const peer of lost) await this.#replaceLostPeer(peer, signal)

    const isUrgent = this.#members.peersWith(STUCK_STATUSES).some((peerId) => this.#members.isUnwritable(peerId))
    const pauseMs = Math.min(isUrgent ? URGENT_SURVEY_MS : SURVEY_MS, this.#repinAfterMs / 3)
    if (clock.nowMs() < this.#surveyedMs + pauseMs) return

    await this.#replaceStuckPeers(signal)
    this.#surveyedMs = clock.nowMs()
  }

  /** Makes an attempt, if one is due. */
  async #replaceLostPeer({ peerId, leaves, pins }: LostPeer, signal: AbortSignal): Promise<void> {
    const { clock, consensus } = this.#components
    const last = this.#attempts.get(peerId)
    const healthy = this.#candidates().flatMap((each) => (each.problem === null ? each.peerId : []))
    const situation = JSON.stringify([healthy, pins, leaves])
    if (last !== undefined && !this.#isRetryDue(last, healthy.length, situation)) return

    await this.#members.measure(signal)
    const findGroups = this.#groups.createSearch({ listMembers: () => this.#reachablePeers(), signal })
    const candidates = this.#candidates()
    const canStay = !this.#isGone(peerId) && candidates.some((each) => each.peerId === peerId)
    const problem = canStay
      ? await findRemovalRefusal({ consensus, clock, findGroups }, peerId, candidates, signal)
      : undefined
    if (problem !== undefined) {
      // The next attempt is due at once, because a forced removal may follow.
      this.#attempts.set(peerId, { failures: 0, problem, againMs: 0, healthy: healthy.length, stalemate: undefined })
      return
    }

    const mustMove = ({ pin }: PinRecord): boolean => leaves || this.#lacksCopies(pin)
    const canMove = ({ pin }: PinRecord): boolean => healthy.some((member) => !allocationsOf(pin).includes(member))

    let hasSpare = false
    const prepare: PrepareMoves = async (records) => {
      const due = new Set(records.filter(mustMove))
      const movable = [...due].filter(canMove)
      hasSpare ||= movable.length > 0
      const groupOf = await findGroups(movable)
      // A running peer has passed the trial. So its shards may go to peers that look full because of their queues.
      return (record) => (due.has(record) ? { group: groupOf(record), needsRoom: !canStay && isShard(record) } : null)
    }
    const result = await this.#movePins(peerId, prepare, signal)

    const againMs = result.failures === 0 && !leaves ? Infinity : clock.nowMs() + RETRY_MS
    const stalemate =
      result.failures === 0 || hasSpare ? undefined : { situation, untilMs: clock.nowMs() + STALEMATE_MS }
    this.#attempts.set(peerId, { ...result, againMs, healthy: healthy.length, stalemate })
  }

  #isRetryDue(last: Attempt, healthy: number, situation: string): boolean {
    const { clock } = this.#components
    const hasNewChance = last.failures > 0 && healthy > last.healthy
    if (clock.nowMs() < last.againMs && !hasNewChance) return false

    return last.stalemate?.situation !== situation || clock.nowMs() >= last.stalemate.untilMs
  }

  /** The writes use the signal of the leadership. With any other signal, they would be forwarded to the next leader. */
  async #moveWhileLeading(moveOf: FindMove): Promise<MoveResult> {
    const leadership = this.#leadership
    try {
      if (leadership !== null) {
        const result = await this.#movePins(null, () => moveOf, leadership)
        if (!leadership.aborted) return result
      }
    } catch (error) {
      if (leadership?.aborted !== true) throw error
    }
    throw new NoLeaderError('the leader has changed during the rebalance; run it again')
  }

  /** Replaces one stuck peer of each pin that has too few copies, if another peer can try. */
  async #replaceStuckPeers(signal: AbortSignal): Promise<void> {
    const stuckPins = [...(await this.#survey(signal)).values()]
    this.#placer.forgetCandidates()

    const replaceable: StuckPin[] = []
    for (const stuck of stuckPins) {
      const due = stuck.find(({ stuckMs }) => stuckMs >= this.#repinAfterMs)
      if (due === undefined) continue
      const stuckPeers = stuck.map(({ peerId }) => peerId)
      if (this.#lacksCopies(due.record.pin, stuckPeers) && this.#hasSpare(due.record.pin, [due])) replaceable.push(due)
    }

    const findGroups = this.#groups.createSearch({ listMembers: () => this.#reachablePeers(), signal })
    const groupOf = await findGroups(replaceable.map(({ record }) => record))
    let moved = 0
    for (const stuck of replaceable) {
      const { record, holders } = stuck
      const needsRoom = isShard(record)
      const move = { needsRoom, avoided: this.#avoided(record.pin, [stuck]), holders, group: groupOf(record) }
      const { kind } = await this.#move(record, move, signal)
      if (kind === 'moved') moved += 1
    }

    const { logger } = this.#components
    if (moved > 0) logger.info('Pins were reallocated, because their peers could not complete them', { pins: moved })
  }

  /** Without such a member, the versions of the pin are not worth a measurement. */
  #hasSpare(pin: Pin, stuck: readonly StuckPin[]): boolean {
    const tried = new Set([...allocationsOf(pin), ...this.#avoided(pin, stuck)])
    return this.#placer.recentCandidates().some(({ peerId, problem }) => problem === null && !tried.has(peerId))
  }

  /** Returns the stuck copies of each pin, by `cidKey`. */
  async #survey(signal: AbortSignal): Promise<ReadonlyMap<string, readonly StuckPin[]>> {
    const stuck = await this.#stuck.survey(this.#members.peersWith(STUCK_STATUSES), signal)
    return Map.groupBy(stuck, ({ record }) => cidKey(record.pin.cid))
  }

  /** These stuck peers, and those that have failed on this pin before. */
  #avoided(pin: Pin, stuck: readonly StuckPin[] = []): readonly PeerId[] {
    const former = this.#stuck.failedPeers(pin.cid).filter((peerId) => !allocationsOf(pin).includes(peerId))
    return [...former, ...stuck.map(({ peerId }) => peerId)]
  }

  async #lostPeers(): Promise<readonly LostPeer[]> {
    const { consensus } = this.#components
    const members = new Set(consensus.peers().membership.members.map(({ peerId }) => peerId))
    await using view = await consensus.state()
    return view.allocatedPeers
      .map((peerId) => ({
        peerId,
        leaves: !members.has(peerId) || this.#isLeaving(peerId),
        pins: view.assignedTo(peerId).allocated,
      }))
      .filter(({ peerId, leaves }) => (leaves || this.#isGone(peerId)) && !this.#isExpected(peerId))
  }

  /**
   * Reallocates some pins.
   *
   * @param peerId - only pins of this peer. Null: all pins.
   */
  async #movePins(peerId: PeerId | null, prepare: PrepareMoves, signal: AbortSignal): Promise<MoveResult> {
    const { clock, consensus, logger } = this.#components
    this.#placer.forgetCandidates() // An older list may still contain the lost peer.

    let problem = NO_PROBLEM
    let failures = 0
    let moved = 0
    const select = peerId === null ? undefined : ({ by: 'allocation', peerId } as const)
    for await (const { records } of pinsetPages(consensus, { select, pagePins: PAGE_PINS, signal })) {
      const moveOf = await prepare(records)
      const sinceMs = clock.nowMs()
      const moves = records.flatMap((record) => {
        const move = moveOf(record)
        return move === null ? [] : this.#move(record, move, signal)
      })

      const failed = (await Promise.all(moves)).filter(({ kind }) => kind !== 'moved')
      moved += moves.length - failed.length
      failures += failed.length
      problem = failed.findLast((each) => each.kind === 'failed')?.reason ?? problem

      // Leave half of the time to the requests of users.
      await delay(clock, clock.nowMs() - sinceMs, signal)
    }

    if (moved > 0) logger.info('Pins were reallocated', { pins: moved, ...(peerId && { formerPeer: peerId }) })
    if (problem !== NO_PROBLEM) {
      logger.warn('Some pins need other peers, but could not be reallocated', { pins: failures, problem })
    }
    return { failures, problem }
  }

  #lacksCopies(pin: Pin, stuck: readonly PeerId[] = []): boolean {
    const left = allocationsOf(pin).filter((peerId) => !this.#isGone(peerId) && !stuck.includes(peerId))
    return this.#members.countCopies(left) < pin.replicationFactorMin
  }

  /** The member that could cut this pin. Undefined: the pin stays whole. */
  #findCutter(record: PinRecord, { holders = allocationsOf(record.pin), planned }: Move): PeerId | undefined {
    if (planned !== undefined || !isWorthCutting(record)) return undefined
    return this.#reachablePeers().find((peerId) => holders.includes(peerId))
  }

  /** Returns false if the last cut has failed. Beyond the limit of a round, the pin waits for the next attempt. */
  async #askForCut(cutter: PeerId, { cid }: Pin, signal: AbortSignal): Promise<boolean> {
    if (this.#cutsLeft === 0) return true

    this.#cutsLeft -= 1
    return await this.#components.rpc.call(cutter, CUT, cid, { signal }).catch(() => false)
  }

  /** Allocates the pin again. */
  async #move(record: PinRecord, move: Move, signal: AbortSignal): Promise<Outcome> {
    const { consensus, clock } = this.#components
    const { pin, modifiedIndex } = record
    const cutter = this.#findCutter(record, move)
    const [root] = rootsOfShard(record)

    for (;;) {
      try {
        let chosen = this.#placer.choose(pin, { ...move, root, mayCut: cutter !== undefined })
        // Without room, only the holder can tell whether the pin shares enough with the shards of other versions.
        const needsCut =
          chosen.kind === 'cut' || (chosen.kind === 'short' && chosen.lacks === 'room' && chosen.reserved.size === 0)
        if (needsCut && cutter !== undefined) {
          if (await this.#askForCut(cutter, pin, signal)) return { kind: 'waits-for-cut' }
          chosen = this.#placer.choose(pin, move)
        }

        const { peers: allocations } = chosen
        const outcome: Outcome = chosen.kind === 'short' ? { kind: 'failed', reason: chosen.reason } : { kind: 'moved' }
        if (chosen.kind === 'short' && allocations.join() === allocationsOf(pin).join()) return outcome

        // Somebody may have changed the pin in the meantime. Then that change is right.
        await consensus.logUpdates([{ cid: pin.cid, allocations }], { ifUnchangedSince: modifiedIndex, signal })
        return outcome
      } catch (error) {
        signal.throwIfAborted()
        if (!TEMPORARY_ERRORS.some((kind) => error instanceof kind)) return { kind: 'failed', reason: messageOf(error) }
        await delay(clock, CHECK_MS, signal)
      }
    }
  }
}
