/**
 * Runs on the leader: allocates pins to peers, and reallocates them when a peer is gone or leaves.
 *
 * The former peers keep the content until the new ones have it (see `hand-over.ts`), so a change of the allocations never costs a copy.
 */
import { type AllocationRequest, type Clock, delay } from '@pinset/consensus'
import {
  CommitOutcomeUnknownError,
  type Consensus,
  type LeaderTask,
  type Logger,
  messageOf,
  NoLeaderError,
  OverloadedError,
  type PeerId,
  type Pin,
  type PinRecord,
  type RebalancePlan,
  type Rpc,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { cidKey } from '../cid-key.ts'
import { type PinsLeft, UNFINISHED } from '../rpc/methods.ts'
import { allocate, type Candidate } from './allocate.ts'
import { PeerReports } from './peer-reports.ts'
import { averagePinBytes, planRebalancing } from './rebalance.ts'

export interface AllocatorComponents {
  readonly consensus: Pick<Consensus, 'peers' | 'state' | 'find' | 'logPin'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly clock: Clock
  readonly logger: Logger
}

export interface AllocatorInit {
  /** A peer that is out of reach for longer counts as lost. Its pins are reallocated where too few copies are left. */
  readonly repinAfterMs: number
}

const CHECK_MS = 1_000
/** A peer that is silent for longer gets no new pins. */
const MAX_IDLE_MS = 10_000
/** The pause before this peer tries again to reallocate pins for which it found no peers. */
const RETRY_MS = 60_000
/** A request to leave is valid for this time. The peer that removes the other repeats it. */
const LEAVING_MS = 30_000
/** The write was not recorded in time, for example because users write so much. To repeat it is safe, because it has a condition. */
const TEMPORARY_ERRORS = [OverloadedError, NoLeaderError, CommitOutcomeUnknownError]
const RECENT_MS = 100
const NO_CANDIDATES: RecentCandidates = { candidates: [], membershipIndex: 0, untilMs: 0 }
/** Pins that are reallocated at the same time. */
const PAGE_PINS = 256

/** A peer whose pins must be reallocated. */
interface LostPeer {
  readonly peerId: PeerId
  /** True: the peer leaves or was removed, so all of its pins are reallocated. False: only the pins that have too few copies left. */
  readonly leaves: boolean
}

interface MoveResult {
  /** How many pins could not be reallocated. */
  readonly failures: number
  /** Why they did not. Empty: all did. */
  readonly problem: string
}

interface Attempt extends MoveResult {
  /** When to look at the pins of this peer again. */
  readonly againMs: number
}

interface RecentCandidates {
  readonly candidates: readonly Candidate[]
  readonly membershipIndex: number
  readonly untilMs: number
}

export class Allocator {
  readonly #components: AllocatorComponents
  readonly #repinAfterMs: number
  readonly #reports: PeerReports
  /** Peers that leave, and until when this is valid. */
  readonly #leaving = new Map<PeerId, number>()
  /** By lost peer. */
  readonly #attempts = new Map<PeerId, Attempt>()
  #recent = NO_CANDIDATES
  #isRebalancing = false
  /** When to look again at the pins that peers with a full disk cannot complete. */
  #fullAgainMs = 0
  /** Pins whose current allocations do not matter for their next allocation. */
  readonly #afresh = new Set<string>()

  constructor(components: AllocatorComponents, { repinAfterMs }: AllocatorInit) {
    this.#components = components
    this.#repinAfterMs = repinAfterMs
    this.#reports = new PeerReports(components, { maxIdleMs: Math.min(MAX_IDLE_MS, repinAfterMs / 2) })
  }

  /** Chooses the allocations of a pin, for consensus. */
  allocate(request: AllocationRequest): readonly PeerId[] {
    const candidates = this.#recentCandidates()
    const isAfresh = this.#afresh.size > 0 && this.#afresh.has(cidKey(request.cid))
    if (!isAfresh) return allocate(request, candidates)
    return allocate(
      { ...request, present: [] },
      candidates.filter(({ problem }) => problem === null),
    )
  }

  /** How many copies need another peer, and got none at the last attempt. Has no meaning if this peer does not lead. */
  get unplacedCopies(): number {
    return [...this.#attempts.values()].reduce((sum, { failures }) => sum + failures, 0)
  }

  /** Runs while this peer leads. */
  readonly leaderTask: LeaderTask = async ({ signal }) => {
    this.#leaving.clear()
    this.#attempts.clear()
    this.#isRebalancing = false
    this.#recent = NO_CANDIDATES
    const ending = new AbortController()
    const following = this.#reports.follow(AbortSignal.any([signal, ending.signal]))
    try {
      await this.#watchAllocatedPeers(signal)
    } finally {
      // A leader task that has failed is started again, so nothing of it may go on.
      ending.abort()
      await following
    }
  }

  /** Move the pins of this peer to others, because it will be removed. Call this again and again until no pins are left. */
  async leave(peerId: PeerId): Promise<PinsLeft> {
    const { clock, consensus } = this.#components
    if (!this.#isLeaving(peerId)) this.#attempts.delete(peerId)
    this.#leaving.set(peerId, clock.nowMs() + LEAVING_MS)
    this.#recent = NO_CANDIDATES
    await using view = await consensus.state()
    const { problem = '' } = this.#attempts.get(peerId) ?? {}
    // The caller gives up now. If it tries again, the situation may be better.
    if (problem !== '') this.#leaving.delete(peerId)
    return { pins: view.held(peerId).allocated, revision: view.revision, problem }
  }

  /** Begins to rebalance, unless this is a `dryRun`. */
  async rebalance(dryRun: boolean, signal: AbortSignal): Promise<RebalancePlan> {
    const candidates = this.#candidates()
    await using view = await this.#components.consensus.state({ signal })
    const plan = await planRebalancing(view, (pin) => newAllocationsOf(pin, candidates), signal)
    const pinBytes = averagePinBytes(this.#reports.responses)
    this.#isRebalancing ||= !dryRun
    return { ...plan, bytes: pinBytes === null ? null : Math.round(pinBytes * plan.copies) }
  }

  /** The same list for a while, because every write needs it. A removed peer is out of it at once. */
  #recentCandidates(): readonly Candidate[] {
    const { clock, consensus } = this.#components
    const nowMs = clock.nowMs()
    const membershipIndex = consensus.peers().index
    if (nowMs >= this.#recent.untilMs || membershipIndex !== this.#recent.membershipIndex) {
      if (!this.#reports.isReady) throw new OverloadedError('the leader does not know yet which peers can hold pins')
      this.#recent = { candidates: this.#candidates(), membershipIndex, untilMs: nowMs + RECENT_MS }
    }
    return this.#recent.candidates
  }

  #candidates(): readonly Candidate[] {
    return this.#reports.candidates(this.#components.clock.nowMs()).map((candidate) => {
      const { peerId } = candidate
      if (this.#isLeaving(peerId)) return { ...candidate, problem: 'it is being removed', isLost: true }
      return { ...candidate, isLost: this.#isGone(peerId) }
    })
  }

  #isLeaving(peerId: PeerId): boolean {
    return (this.#leaving.get(peerId) ?? 0) > this.#components.clock.nowMs()
  }

  #isGone(peerId: PeerId): boolean {
    return this.#reports.goneMs(peerId, this.#components.clock.nowMs()) > this.#repinAfterMs
  }

  async #watchAllocatedPeers(signal: AbortSignal): Promise<void> {
    const { clock } = this.#components
    for (;;) {
      await delay(clock, CHECK_MS, signal)
      if (!this.#reports.isReady) continue
      const lost = await this.#lostPeers()
      for (const peerId of this.#attempts.keys()) {
        if (!lost.some((allocatedPeer) => allocatedPeer.peerId === peerId)) this.#attempts.delete(peerId)
      }
      for (const allocatedPeer of lost) {
        if (clock.nowMs() < (this.#attempts.get(allocatedPeer.peerId)?.againMs ?? 0)) continue
        const needsMove = (pin: Pin): boolean => allocatedPeer.leaves || this.#lacksCopies(pin)
        const result = await this.#movePins(allocatedPeer.peerId, needsMove, signal)
        const againMs = result.failures === 0 && !allocatedPeer.leaves ? Infinity : clock.nowMs() + RETRY_MS
        this.#attempts.set(allocatedPeer.peerId, { ...result, againMs })
      }
      if (clock.nowMs() >= this.#fullAgainMs) {
        for (const peerId of this.#reports.fullPeers) await this.#moveUnfinished(peerId, signal)
        this.#fullAgainMs = clock.nowMs() + RETRY_MS
      }
      if (this.#isRebalancing) await this.#rebalance(signal)
    }
  }

  /** A peer whose disk is full keeps the pins that it has, but it cannot complete others. */
  async #moveUnfinished(peerId: PeerId, signal: AbortSignal): Promise<void> {
    const { consensus, rpc } = this.#components
    const request = { statuses: ['pin_error'] as const, after: null }
    const cids = await rpc.call(peerId, UNFINISHED, request, { signal }).catch(() => [])
    const { records } = await consensus.find(cids, { signal })
    for (const record of records) {
      if (record?.pin.allocations.includes(peerId) !== true) continue
      this.#afresh.add(cidKey(record.pin.cid))
      await this.#move(record, signal)
    }
  }

  async #rebalance(signal: AbortSignal): Promise<void> {
    this.#isRebalancing = false
    const candidates = this.#candidates()
    const needsMove = (pin: Pin): boolean => {
      const isMisplaced =
        pin.allocations.length > 0 && newAllocationsOf(pin, candidates).join() !== pin.allocations.join()
      if (isMisplaced) this.#afresh.add(cidKey(pin.cid))
      return isMisplaced
    }
    await this.#movePins(null, needsMove, signal)
  }

  async #lostPeers(): Promise<readonly LostPeer[]> {
    const { consensus } = this.#components
    const members = new Set(consensus.peers().membership.members.map(({ peerId }) => peerId))
    await using view = await consensus.state()
    return view.allocatedPeers
      .map((peerId) => ({ peerId, leaves: !members.has(peerId) || this.#isLeaving(peerId) }))
      .filter(({ peerId, leaves }) => leaves || this.#isGone(peerId))
  }

  /**
   * Reallocates some pins.
   *
   * @param peerId - only pins of this peer. Null: all pins.
   */
  async #movePins(peerId: PeerId | null, needsMove: (pin: Pin) => boolean, signal: AbortSignal): Promise<MoveResult> {
    const { clock, logger } = this.#components
    this.#recent = NO_CANDIDATES // An older list may still contain the lost peer.
    let problem = ''
    let failures = 0
    let moved = 0
    let after: CID | undefined
    for (;;) {
      const page = await this.#pinsOf(peerId, after, signal)
      const last = page.at(-1)
      if (last === undefined) break
      after = last.pin.cid
      const sinceMs = clock.nowMs()
      const moves = page.filter(({ pin }) => needsMove(pin)).map((record) => this.#move(record, signal))
      for (const failure of await Promise.all(moves)) {
        if (failure === '') {
          moved += 1
        } else {
          failures += 1
          problem = failure
        }
      }
      // Leave half of the time to the requests of users.
      await delay(clock, clock.nowMs() - sinceMs, signal)
    }
    if (moved > 0)
      logger.info('Pins were reallocated', { pins: moved, ...(peerId === null ? {} : { formerPeer: peerId }) })
    if (problem !== '')
      logger.warn('Some pins need other peers, but could not be reallocated', { pins: failures, problem })
    return { failures, problem }
  }

  async #pinsOf(peerId: PeerId | null, after: CID | undefined, signal: AbortSignal): Promise<readonly PinRecord[]> {
    await using view = await this.#components.consensus.state({ signal })
    const records: PinRecord[] = []
    const range = {
      ...(peerId === null ? {} : { select: { by: 'allocation', peerId } as const }),
      ...(after === undefined ? {} : { after }),
      limit: PAGE_PINS,
      signal,
    }
    for await (const record of view.pins(range)) records.push(record)
    return records
  }

  #lacksCopies({ allocations, replicationFactorMin }: Pin): boolean {
    return allocations.filter((peerId) => !this.#isGone(peerId)).length < replicationFactorMin
  }

  /** Pins the CID again, so that the leader allocates it again. Returns why this failed, or an empty text. */
  async #move({ pin, modifiedIndex }: PinRecord, signal: AbortSignal): Promise<string> {
    const { allocations: _, timestampMs: _time, ...request } = pin
    const { consensus, clock } = this.#components
    try {
      for (;;) {
        try {
          // Somebody may have changed the pin in the meantime. Then that change is right.
          await consensus.logPin(
            // The content of an updated pin may be gone, and its options do not matter any more.
            { ...request, pinUpdate: null },
            { ifModifiedIndex: modifiedIndex, signal },
          )
          return ''
        } catch (error) {
          signal.throwIfAborted()
          if (!TEMPORARY_ERRORS.some((kind) => error instanceof kind)) return messageOf(error)
          await delay(clock, CHECK_MS, signal)
        }
      }
    } finally {
      this.#afresh.delete(cidKey(pin.cid))
    }
  }
}

/** The allocations that this pin would get now if it was new. The present ones if too few peers can hold it. */
function newAllocationsOf(pin: Pin, candidates: readonly Candidate[]): readonly PeerId[] {
  const { cid, replicationFactorMin: min, replicationFactorMax: max, userAllocations, allocations } = pin
  const healthy = candidates.filter(({ problem }) => problem === null)
  return healthy.length < min ? allocations : allocate({ cid, min, max, userAllocations, present: [] }, healthy)
}
