/** Runs on the leader: knows at any time which members can hold pins, from their reports. */
import type { Consensus, IpfsStorage, Logger, PeerId, PinStatus } from '@pinset/interface'
import { canKeepCopies, type MemberReports, type Report } from '@pinset/members'
import { ageText, countNodes, spaceOf } from '@pinset/model'
import type { Clock } from '@pinset/replica/internal'
import { Worker } from '@pinset/resources'

import type { Candidate } from './allocate.ts'

/** The pause before a member is asked again that has not answered. */
const RETRY_MS = 1_000
/** A new leader waits this long for the first response of a member. */
const FIRST_ANSWER_MS = 1_000
/** After this time, a member has learned of a pin, and has measured its node again. See `IpfsWatch`. */
const RESERVE_MS = 6_000
/** After this time, the pin of a reservation is in the log of the leader. */
const APPEND_MS = 500
const MEASURE_MS = 3_000

const MIN_FREE_BYTES = 32_000_000
const MIN_FREE_SHARE = 0.01

export interface CandidatesComponents {
  readonly consensus: Pick<Consensus, 'peers' | 'lastIndex'>
  readonly reports: Pick<MemberReports, 'ask' | 'get' | 'refresh'>
  readonly clock: Clock
  readonly logger: Logger
}

/** What this leader adds to the report of a member. All times are those of `clock.nowMs()`. */
interface Followed {
  /** Earlier responses and failures do not count, because this peer may have been cut off before it led. */
  readonly sinceMs: number
  /** The oldest first. */
  readonly reservations: Reservation[]
}

/** Bytes that this leader has allocated to a member between two of its reports. */
interface Reservation {
  /** The time and the load of the earlier report, which cannot contain these bytes. */
  readonly askedMs: number
  readonly baseBytes: number
  bytes: number
  /** When the last of these bytes were reserved. */
  reservedMs: number
}

export class Candidates {
  readonly #components: CandidatesComponents
  readonly #maxIdleMs: number
  /** Empty while this peer does not lead. */
  #followed = new Map<PeerId, Followed>()

  /**
   * @param maxIdleMs - a peer may be silent for this time, for example to restart. It is asked three times as often.
   */
  constructor(components: CandidatesComponents, { maxIdleMs }: { readonly maxIdleMs: number }) {
    this.#components = components
    this.#maxIdleMs = maxIdleMs
  }

  /** Keeps the reports fresh until this peer stops to lead. */
  async watch(signal: AbortSignal): Promise<void> {
    const { consensus, clock, reports, logger } = this.#components
    const followed = new Map<PeerId, Followed>()
    this.#followed = followed

    const worker = new Worker({ task: 'ask the members for their space', clock, logger }, async () => {
      for (const member of consensus.peers().membership.members) {
        const { peerId } = member
        if (!followed.has(peerId)) followed.set(peerId, { sinceMs: clock.nowMs(), reservations: [] })
        void reports.refresh(member, this.#maxReportAgeMs(peerId), { signal })
      }
      return RETRY_MS
    })

    await worker.runUntil(signal)
    followed.clear()
  }

  /**
   * False in the first moments of a leadership: some members have neither answered nor failed to answer within a
   * second.
   */
  get isReady(): boolean {
    const nowMs = this.#components.clock.nowMs()
    return this.#components.consensus.peers().membership.members.every(({ peerId }) => {
      const report = this.#report(peerId)
      return report !== undefined && (report.response !== null || this.#isSilent(report, nowMs))
    })
  }

  /** Counts these bytes as used. The member needs some time to learn of the pin, so its next report may lack them. */
  reserve(peerId: PeerId, bytes: number): void {
    const { clock, reports } = this.#components
    const report = reports.get(peerId)
    const reservations = this.#reservationsAfter(peerId, report.askedMs - RESERVE_MS)
    const reservedMs = clock.nowMs()

    const last = reservations.at(-1)
    if (last?.askedMs === report.askedMs) {
      last.bytes += bytes
      last.reservedMs = reservedMs
    } else {
      reservations.push({ askedMs: report.askedMs, baseBytes: loadOf(report), bytes, reservedMs })
    }
  }

  /**
   * Lets the working members measure their space now, and ends the reservations that their reports contain.
   *
   * @returns false if one of them is behind this peer, or still removes pins. Then it may get more room soon.
   */
  async measure(signal: AbortSignal): Promise<boolean> {
    const { clock, consensus, reports } = this.#components
    const revision = consensus.lastIndex()
    const appendedMs = clock.nowMs() - APPEND_MS
    const members = consensus
      .peers()
      .membership.members.filter(({ peerId, mayBeAway }) => !mayBeAway && this.goneMs(peerId, clock.nowMs()) === 0)
    const results = await Promise.all(
      members.map((member) => reports.ask(member, { measuresSpace: true, timeoutMs: MEASURE_MS, signal })),
    )

    for (const [at, { peerId }] of members.entries()) {
      const response = results[at]?.response
      if (response?.isMeasured !== true || response.revision < revision) continue

      // A large Kubo may need too long to measure.
      if (response.ipfs && response.ipfs.servesEverybody !== true) this.#reservationsAfter(peerId, appendedMs)
    }

    const isCurrent = results.every(({ response }) => response === null || response.revision >= revision)
    return isCurrent && this.peersWith(['unpin_queued', 'unpinning']).length === 0
  }

  isUnwritable(peerId: PeerId): boolean {
    return this.#components.reports.get(peerId).response?.writeError !== undefined
  }

  /** The number of copies that these members can have together. */
  countCopies(peerIds: readonly PeerId[]): number {
    return countNodes(peerIds.map((peerId) => ({ peerId, ipfsPeerId: this.#components.reports.get(peerId).node?.id })))
  }

  /** The members with a working IPFS node that have pins with one of these statuses. */
  peersWith(statuses: readonly PinStatus[]): readonly PeerId[] {
    return [...this.#followed.keys()].filter((peerId) => {
      const { response, failures } = this.#report(peerId) ?? {}
      return failures === 0 && response?.ipfs && statuses.some((status) => response.pins.byStatus[status])
    })
  }

  /** One candidate for each member, without `isLost`. Answers from memory. */
  list(nowMs: number): readonly Omit<Candidate, 'isLost'>[] {
    return this.#components.consensus.peers().membership.members.map((member) => {
      const { peerId, name, site } = member
      const report = this.#report(peerId)
      const problem = report === undefined ? null : this.#problemOf(report, nowMs)
      const lackOfSpace = lackOfSpaceText(report?.response?.storage)
      return {
        peerId,
        name,
        ipfsPeerId: report?.node?.id,
        servesEverybody: report?.node?.servesEverybody,
        unusedBytes: report?.response?.storage?.freeBytes,
        // The membership knows the site also while the member does not respond.
        tags: { ...report?.response?.tags, ...(site !== '' && { site }) },
        ...this.#space(peerId, report),
        // Otherwise its pins would move each time it is switched off.
        problem: problem ?? (member.mayBeAway ? 'it may be away for long' : lackOfSpace),
        ...(member.mayBeAway && { mayBeAway: true }),
        isUnwritable: this.isUnwritable(peerId),
        isFull: problem === null && !member.mayBeAway && lackOfSpace !== null,
      }
    })
  }

  /**
   * How long the content of this peer has been out of reach, because the peer, its IPFS node or its pin tracker does
   * not work. 0: it is within reach. A peer that has not answered this leader yet counts from the beginning of the
   * leadership.
   */
  goneMs(peerId: PeerId, nowMs: number): number {
    const report = this.#report(peerId)
    if (report === undefined) return 0

    const { response } = report
    const isGone = this.#isSilent(report, nowMs) || (response !== null && !canKeepCopies(response))
    return isGone ? nowMs - report.workingMs : 0
  }

  /** The report as far as it is from this leadership. Undefined: this leader does not follow the member yet. */
  #report(peerId: PeerId): Report | undefined {
    const sinceMs = this.#followed.get(peerId)?.sinceMs
    if (sinceMs === undefined) return undefined

    const report = this.#components.reports.get(peerId)
    return {
      ...report,
      response: report.respondedMs < sinceMs ? null : report.response,
      respondedMs: Math.max(sinceMs, report.respondedMs),
      workingMs: Math.max(sinceMs, report.workingMs),
      failures: report.failedMs < sinceMs ? 0 : report.failures,
    }
  }

  #maxReportAgeMs(peerId: PeerId): number {
    const { response, failures = 0 } = this.#report(peerId) ?? {}
    if (failures > 0) return RETRY_MS
    return response ? this.#maxIdleMs / 3 : 0
  }

  #isSilent({ response, respondedMs, failures }: Report, nowMs: number): boolean {
    if (response === null) return failures > 0 || nowMs - respondedMs >= FIRST_ANSWER_MS
    // One failure proves nothing: this process itself may have been suspended.
    return failures > 1 && nowMs - respondedMs > this.#maxIdleMs
  }

  #problemOf(report: Report, nowMs: number): string | null {
    const { response, respondedMs } = report
    if (this.#isSilent(report, nowMs)) return `no answer for ${ageText(nowMs - respondedMs)}`
    if (response?.writeError !== undefined) return 'its IPFS node cannot write'
    if (response?.trackerError !== undefined) return 'its pin tracker has stopped'
    return response?.ipfs === null ? 'its IPFS node does not answer' : null
  }

  #space(
    peerId: PeerId,
    report: Report | undefined,
  ): Pick<Candidate, 'freeBytes' | 'capacityBytes' | 'loadBytes' | 'roomBytes'> {
    if (!report?.response?.storage) return { freeBytes: null }

    // Reserved bytes are added only to reports from before their reservation, so they never count twice.
    const expectedBytes = this.#reservationsAfter(peerId, report.askedMs - RESERVE_MS).reduce(
      (sum, { baseBytes, bytes }) => Math.max(sum, baseBytes) + bytes,
      0,
    )
    const loadBytes = Math.max(expectedBytes, loadOf(report))
    const { capacityBytes, roomBytes } = spaceOf(report.response.storage)
    return { freeBytes: Math.max(0, capacityBytes - loadBytes), capacityBytes, loadBytes, roomBytes }
  }

  /** Drops the reservations up to this time, and returns the others. */
  #reservationsAfter(peerId: PeerId, timeMs: number): Reservation[] {
    const reservations = this.#followed.get(peerId)?.reservations ?? []
    while ((reservations[0]?.reservedMs ?? Infinity) <= timeMs) reservations.shift()
    return reservations
  }
}

function loadOf({ response }: Report): number {
  return response?.storage ? spaceOf(response.storage).pinnedBytes + response.queuedBytes : 0
}

/** Null unless the node is full. The free space of a disk includes the reserve that content must not use. */
function lackOfSpaceText(storage: IpfsStorage | null | undefined): string | null {
  if (!storage) return null

  const { limit } = storage
  const { roomBytes, capacityBytes } = spaceOf(storage)
  if (roomBytes >= Math.max(limit === undefined ? MIN_FREE_BYTES : 1, MIN_FREE_SHARE * capacityBytes)) return null
  return limit === undefined ? 'its disk is full' : `it has reached ${limit}`
}
