/**
 * The one store of what the members have told about themselves: the last report of each member, with its age.
 *
 * It has no timer. Each reader says how old a report may be. Code that releases something uses `ask`, which never
 * answers from the store.
 */
import type { AbortOptions, Consensus, IpfsIdentity, Member, PeerId, Rpc } from '@pinset/interface'
import type { Clock } from '@pinset/replica/internal'
import { Listeners } from '@pinset/resources'

import { askMember, type MemberResponse } from '../calls/ask-members.ts'
import { canKeepCopies, INFO, type InfoRequest, type PeerResponse } from '../calls/methods.ts'

export interface MemberReportsComponents {
  readonly consensus: Pick<Consensus, 'peers'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly clock: Pick<Clock, 'nowMs'>
}

/** All times are those of `clock.nowMs()`. -Infinity: never. */
export interface Report {
  /** The last response, even if later requests have failed. */
  readonly response: PeerResponse | null
  /** The last known IPFS node. A member keeps its node while one of them does not respond. */
  readonly node: IpfsIdentity | null
  /** When this peer asked for `response`, and when it came. */
  readonly askedMs: number
  readonly respondedMs: number
  /** The last response with a working IPFS node and pin tracker. */
  readonly workingMs: number
  /** The number of failed refreshes since the last response, and the time of the last one. */
  readonly failures: number
  readonly failedMs: number
}

export interface AskOptions extends AbortOptions, Partial<InfoRequest> {
  readonly timeoutMs?: number | undefined
}

const NO_REPORT: Report = {
  response: null,
  node: null,
  askedMs: -Infinity,
  respondedMs: -Infinity,
  workingMs: -Infinity,
  failures: 0,
  failedMs: -Infinity,
}

/** Asks members for their reports, and keeps the last report of each. */
export class MemberReports {
  readonly #components: MemberReportsComponents
  readonly #reports = new Map<PeerId, Report>()
  readonly #refreshing = new Set<PeerId>()
  readonly #listeners = new Listeners<[member: Member, report: Report, before: Report]>()

  constructor(components: MemberReportsComponents) {
    this.#components = components
  }

  /** Returns the stored report without asking. Its `response` is null if the member has never responded. */
  get(peerId: PeerId): Report {
    return this.#reports.get(peerId) ?? NO_REPORT
  }

  /** The last responses of the members that still respond. */
  get current(): readonly (PeerResponse & { readonly peerId: PeerId })[] {
    return this.#members().flatMap(({ peerId, name }) => {
      const { response, failures } = this.get(peerId)
      return response === null || failures > 0 ? [] : { ...response, peerId, name }
    })
  }

  /** Called after each response, and after each failed refresh. */
  onReport(listener: (member: Member, report: Report, before: Report) => void): () => void {
    return this.#listeners.add(listener)
  }

  /**
   * Asks the member now, and stores its response. A failure is not stored, because the caller may have allowed little
   * time.
   */
  async ask(
    member: Pick<Member, 'peerId' | 'name'>,
    { timeoutMs = Infinity, withConnections = false, askBack = false, measuresSpace, signal }: AskOptions = {},
  ): Promise<MemberResponse<PeerResponse>> {
    const { clock, rpc } = this.#components
    const askedMs = clock.nowMs()
    const method = { ...INFO, timeoutMs: Math.min(INFO.timeoutMs, timeoutMs) }
    const result = await askMember(
      rpc,
      member,
      method,
      { withConnections, askBack, ...(measuresSpace && { measuresSpace }) },
      { signal },
    )

    const { response } = result
    // Responses can overtake each other.
    if (response !== null && askedMs >= this.get(member.peerId).askedMs) {
      const respondedMs = clock.nowMs()
      const node = response.ipfs && { node: response.ipfs }
      const working = canKeepCopies(response) && { workingMs: respondedMs }
      this.#update(member.peerId, { response, askedMs, respondedMs, failures: 0, ...node, ...working })
    }
    return result
  }

  /**
   * Asks the member, unless the last attempt is younger than `maxAgeMs`, or another refresh is running.
   *
   * @returns the end of the refresh, which never fails. Null: this call has begun none.
   */
  refresh(member: Member, maxAgeMs: number, options: AskOptions = {}): Promise<void> | null {
    const { clock } = this.#components
    const { peerId } = member
    const { respondedMs, failedMs } = this.get(peerId)
    if (this.#refreshing.has(peerId) || clock.nowMs() - Math.max(respondedMs, failedMs) < maxAgeMs) return null

    this.#refreshing.add(peerId)
    const run = async (): Promise<void> => {
      // An aborted signal says nothing about the member.
      const result = await this.ask(member, options).catch(() => null)
      this.#refreshing.delete(peerId)
      if (result?.response === null) {
        this.#update(peerId, { failures: this.get(peerId).failures + 1, failedMs: clock.nowMs() })
      }
    }
    return run()
  }

  /** Call this when the membership has changed. A removed peer may come back with another IPFS node. */
  forgetRemoved(): void {
    const members = new Set(this.#members().map(({ peerId }) => peerId))
    for (const peerId of this.#reports.keys()) {
      if (!members.has(peerId)) this.#reports.delete(peerId)
    }
  }

  #update(peerId: PeerId, change: Partial<Report>): void {
    const member = this.#members().find((each) => each.peerId === peerId)
    if (member === undefined) return

    const before = this.get(peerId)
    const report = { ...before, ...change }
    this.#reports.set(peerId, report)
    this.#listeners.emit(member, report, before)
  }

  #members(): readonly Member[] {
    return this.#components.consensus.peers().membership.members
  }
}
