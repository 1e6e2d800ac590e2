/** Runs on the leader: asks all members again and again, so that it knows at any time which of them can hold pins. */
import { type Clock, delay } from '@pinset/consensus'
import { type Consensus, type IpfsStorage, type PeerId, type PinStatus, type Rpc } from '@pinset/interface'

import { INFO, type PeerResponse } from '../rpc/methods.ts'
import type { Candidate } from './allocate.ts'

/** The pause before a member is asked again that has not answered. */
const RETRY_MS = 1_000
/** A new leader waits this long for the first response of a member. */
const FIRST_ANSWER_MS = 1_000

const MIN_FREE_BYTES = 100_000_000
const MIN_FREE_SHARE = 0.01

export interface PeerReportsComponents {
  readonly consensus: Pick<Consensus, 'peers'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly clock: Clock
}

export interface PeerReportsInit {
  /** A peer may be silent for this time, for example to restart. It is asked three times as often. */
  readonly maxIdleMs: number
}

/** What this leader knows about a member. All times are those of `clock.nowMs()`. */
interface Report {
  /** The last response. Null: none yet. */
  response: PeerResponse | null
  /** The time of the last response. Before it: of the first request. */
  respondedMs: number
  /** The time of the last response with a working IPFS node. Before it: of the first request. */
  workingMs: number
  /** Requests without a response since the last response. */
  failures: number
  /** When to ask again. Infinite while a request is open. */
  dueMs: number
  /** Bytes that this leader has allocated to the member: in all, before the last request, and as far as `response` knows them. */
  readonly allocated: { total: number; beforeRequest: number; reported: number }
}

export class PeerReports {
  readonly #components: PeerReportsComponents
  readonly #maxIdleMs: number
  /** Empty while this peer does not lead. */
  #reports: Map<PeerId, Report> = new Map()

  constructor(components: PeerReportsComponents, { maxIdleMs }: PeerReportsInit) {
    this.#components = components
    this.#maxIdleMs = maxIdleMs
  }

  /** Asks the members until this peer stops to lead. Then it forgets the responses, because a later leadership needs new ones. */
  async follow(signal: AbortSignal): Promise<void> {
    const { consensus, clock } = this.#components
    const reports = new Map<PeerId, Report>()
    this.#reports = reports
    while (!signal.aborted) {
      const nowMs = clock.nowMs()
      for (const { peerId } of consensus.peers().membership.members) {
        const known = reports.get(peerId)
        const report = known ?? newReport(nowMs)
        if (known === undefined) reports.set(peerId, report)
        if (report.dueMs <= nowMs) void this.#ask(peerId, report, signal)
      }
      await delay(clock, RETRY_MS, signal).catch(() => {}) // It fails only when the signal is aborted.
    }
    if (this.#reports === reports) this.#reports = new Map()
  }

  /** False in the first moments of a leadership: some members have neither answered nor failed to answer within a second. */
  get isReady(): boolean {
    const nowMs = this.#components.clock.nowMs()
    return this.#components.consensus.peers().membership.members.every(({ peerId }) => {
      const report = this.#reports.get(peerId)
      return report !== undefined && (report.response !== null || this.#isSilent(report, nowMs))
    })
  }

  /** These bytes are not free any more, although the last response of the member does not know them. */
  reserve(peerId: PeerId, bytes: number): void {
    const report = this.#reports.get(peerId)
    if (report !== undefined) report.allocated.total += bytes
  }

  /** The members with a working IPFS node that have pins with one of these statuses. */
  peersWith(statuses: readonly PinStatus[]): readonly PeerId[] {
    return [...this.#reports].flatMap(([peerId, { response, failures }]) =>
      failures === 0 && response?.ipfs && statuses.some((status) => response.pins.byStatus[status]) ? peerId : [],
    )
  }

  /** One candidate for each member, without `isLost`. Answers from memory. */
  candidates(nowMs: number): readonly Omit<Candidate, 'isLost'>[] {
    return this.#components.consensus.peers().membership.members.map((member) => {
      const { peerId, name } = member
      const report = this.#reports.get(peerId)
      const problem = report === undefined ? null : this.#problemOf(report, nowMs)
      return {
        peerId,
        name,
        tags: report?.response?.tags ?? {},
        ...spaceOf(report),
        // Otherwise its pins would move each time it is switched off.
        problem: problem ?? (member.mayBeAway ? 'it may be away for long' : null),
      }
    })
  }

  /**
   * How long the content of this peer has been out of reach, because the peer or its IPFS node does not answer. 0: it is within reach. A peer that
   * has not answered this leader yet counts from the beginning of the leadership.
   */
  goneMs(peerId: PeerId, nowMs: number): number {
    const report = this.#reports.get(peerId)
    if (report === undefined) return 0
    const isGone = this.#isSilent(report, nowMs) || report.response?.ipfs === null
    return isGone ? nowMs - report.workingMs : 0
  }

  async #ask(peerId: PeerId, report: Report, signal: AbortSignal): Promise<void> {
    const { rpc, clock } = this.#components
    report.dueMs = Infinity
    // The member needs some time to learn of a pin. So only the response to the second request after it counts.
    const { allocated } = report
    const reported = allocated.beforeRequest
    allocated.beforeRequest = allocated.total
    try {
      report.response = await rpc.call(peerId, INFO, null, { signal })
      allocated.reported = reported
      report.respondedMs = clock.nowMs()
      if (report.response.ipfs !== null) report.workingMs = report.respondedMs
      report.failures = 0
      report.dueMs = report.respondedMs + this.#maxIdleMs / 3
    } catch {
      report.failures += 1
      report.dueMs = clock.nowMs() + RETRY_MS
    }
  }

  #isSilent({ response, respondedMs, failures }: Report, nowMs: number): boolean {
    if (response === null) return failures > 0 || nowMs - respondedMs >= FIRST_ANSWER_MS
    // One failure proves nothing: this process itself may have been suspended.
    return failures > 1 && nowMs - respondedMs > this.#maxIdleMs
  }

  #problemOf(report: Report, nowMs: number): string | null {
    const { response, respondedMs } = report
    if (this.#isSilent(report, nowMs)) return `no answer for ${ageText(nowMs - respondedMs)}`
    if (response === null) return null
    if (response.ipfs === null) return 'its IPFS node does not answer'
    const { storage } = response
    if (storage === null || !isFull(storage)) return null
    return storage.limit === undefined ? 'its disk is full' : `it has reached ${storage.limit}`
  }
}

function newReport(nowMs: number): Report {
  const allocated = { total: 0, beforeRequest: 0, reported: 0 }
  return { response: null, respondedMs: nowMs, workingMs: nowMs, failures: 0, dueMs: nowMs, allocated }
}

function spaceOf(report: Report | undefined): Pick<Candidate, 'freeBytes' | 'capacityBytes'> {
  const storage = report?.response?.storage
  if (!storage) return { freeBytes: null }
  const comingBytes = (report.response?.queuedBytes ?? 0) + report.allocated.total - report.allocated.reported
  return {
    freeBytes: Math.max(0, storage.freeBytes - comingBytes),
    capacityBytes: storage.usedBytes + storage.freeBytes,
  }
}

/** The free space of a disk includes the reserve that content must not use.  */
function isFull({ usedBytes, freeBytes, limit }: IpfsStorage): boolean {
  return freeBytes < Math.max(limit === undefined ? MIN_FREE_BYTES : 1, MIN_FREE_SHARE * (usedBytes + freeBytes))
}

/** `45 s`, `3 min`, `5 h` */
function ageText(ms: number): string {
  const seconds = Math.max(1, Math.round(ms / 1000))
  if (seconds < 60) return `${seconds} s`
  return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`
}
