/** The progress of a removal in bytes, from the reports of the members that stay. */
import type { AbortOptions, Consensus, PeerId, RemovalProgress } from '@pinset/interface'
import type { MemberReports } from '@pinset/members'

/** A silent member must not delay the removal. */
const REPORT_TIMEOUT_MS = 1_000

interface CheckProgressComponents {
  readonly consensus: Pick<Consensus, 'peers'>
  readonly reports: Pick<MemberReports, 'ask'>
}

export class CheckProgress {
  readonly #components: CheckProgressComponents
  readonly #leaving: PeerId
  /** The counter in the last report of each member. */
  readonly #counters = new Map<PeerId, number>()
  #checkedBytes = 0

  constructor(components: CheckProgressComponents, leaving: PeerId) {
    this.#components = components
    this.#leaving = leaving
  }

  /** Asks the members. The checked bytes count from the first call. */
  async measure({ signal }: AbortOptions): Promise<Pick<RemovalProgress, 'checkedBytes' | 'queuedBytes'>> {
    const { consensus, reports } = this.#components
    const others = consensus.peers().membership.members.filter(({ peerId }) => peerId !== this.#leaving)

    let queuedBytes = 0
    await Promise.all(
      others.map(async (member) => {
        const { response } = await reports.ask(member, { timeoutMs: REPORT_TIMEOUT_MS, signal })
        if (response === null) return

        const { checkedBytes: counter = 0 } = response
        // A restart of the member resets its counter.
        this.#checkedBytes += Math.max(0, counter - (this.#counters.get(member.peerId) ?? counter))
        this.#counters.set(member.peerId, counter)
        queuedBytes += response.queuedBytes
      }),
    )
    return { checkedBytes: this.#checkedBytes, queuedBytes }
  }
}
