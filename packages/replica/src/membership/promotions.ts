/** The leader promotes and demotes members by itself. */
import { type LeaderTask, type ConnectionReport, type Member, type MembershipAt, type PeerId } from '@pinset/interface'
import { delay } from '@pinset/resources'
import { isDeepStrictEqual } from 'node:util'

import { type MembershipChange } from '../codec/membership-change.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import type { MembershipChanges } from './changes.ts'
import type { StateComparison } from './compare.ts'
import { type Health, nextVoterChange, type VoterView } from './voters.ts'

/** Sends a change to the leader, and waits until it is applied. */
export interface Requests {
  submit(request: { readonly change: MembershipChange }, signal: AbortSignal): Promise<unknown>
}

/**
 * A leader task: chooses the voters, and removes an old secret that no member needs any more. Makes one change at a
 * time.
 */
export function promotions(
  runtime: RaftRuntime,
  changes: MembershipChanges,
  requests: Requests,
  comparison: StateComparison,
): LeaderTask {
  const { clock, limits, logger, peerset, progress, timing } = runtime
  return async ({ signal }) => {
    const watch = new PromotionWatch(runtime.peerId, timing.electionTimeoutMs, limits.moveVoteAfterMs)
    const findChange = (): MembershipChange | null => {
      const status = runtime.status()
      const change = watch.observe({
        nowMs: clock.nowMs(),
        newest: peerset.newest,
        membershipCommitted: status.membership?.committed === true,
        matchIndex: (peer) => progress.of(peer, status).matchIndex,
        healthOf: (peer) => progress.healthOf(peer, status),
        connectionReports: () => runtime.connectionReports(),
      })
      return changes.isIdle ? change : null
    }

    for (;;) {
      await delay(clock, timing.heartbeatMs, signal)
      const change = findChange()
      if (change === null) continue

      if (change.kind === 'promote-peer') {
        if (!(await comparison.confirms(change.peerId, signal))) {
          watch.postpone(change.peerId)
          continue
        }
        // The members may have changed during the comparison.
        if (!isDeepStrictEqual(findChange(), change)) continue
      }

      logger.info('Changing the members of the cluster', { ...change })
      await requests.submit({ change }, signal)
    }
  }
}

export interface LeaderView {
  readonly nowMs: number
  readonly newest: MembershipAt
  readonly membershipCommitted: boolean
  /** Null when not known. */
  readonly matchIndex: (peer: PeerId) => number | null
  readonly healthOf: (peer: PeerId) => Health['kind']
  /** See `Dialer.connectionReports`. */
  readonly connectionReports: () => ReadonlyMap<PeerId, ConnectionReport>
}

/**
 * Observes the health of the members during one leadership, for `nextVoterChange`.
 *
 * A learner can be promoted after it was caught up, and responded, for two election timeouts. Its
 * responses matter: in an idle cluster, a stopped learner has all entries too.
 */
export class PromotionWatch {
  readonly #settings: Pick<VoterView, 'leader' | 'promoteAfterMs' | 'moveAfterMs'>
  #observed = new Map<PeerId, { readonly storageId: string; readonly kind: Health['kind']; readonly sinceMs: number }>()
  readonly #postponed = new Set<PeerId>()

  /** @param electionTimeoutMs - the shortest one. */
  constructor(leader: PeerId, electionTimeoutMs: number, moveAfterMs: number) {
    this.#settings = { leader, promoteAfterMs: 2 * electionTimeoutMs, moveAfterMs }
  }

  /** Call this often. Returns the change to propose now, if there is one. */
  observe(view: LeaderView): MembershipChange | null {
    const before = this.#observed
    this.#observed = new Map()
    for (const { peerId, storageId } of view.newest.membership.members) {
      const kind = this.#postponed.has(peerId) ? 'behind' : view.healthOf(peerId)
      const known = before.get(peerId)
      const isSame = known?.kind === kind && known.storageId === storageId
      this.#observed.set(peerId, isSame ? known : { storageId, kind, sinceMs: view.nowMs })
    }
    if (!view.membershipCommitted) return null

    const change = this.#due(view)
    if (change === null) this.#postponed.clear()
    return change
  }

  /** The time of this learner begins again when no other learner waits for its turn. */
  postpone(learner: PeerId): void {
    this.#postponed.add(learner)
  }

  #due({ nowMs, newest, matchIndex, connectionReports }: LeaderView): MembershipChange | null {
    const { members, secrets } = newest.membership
    // This also waits for peers that are off for weeks. Otherwise they could never come back. The operator can remove
    // them.
    const isNewSecretKnown = members.every(({ peerId }) => (matchIndex(peerId) ?? 0) >= newest.index)
    if (secrets.length > 1 && isNewSecretKnown) return { kind: 'rm-old-secret' }

    const healthOf = ({ peerId }: Member): Health => {
      const { kind = 'failed', sinceMs = nowMs } = this.#observed.get(peerId) ?? {}
      return { kind, forMs: nowMs - sinceMs }
    }

    // Most calls need no connections, and a large cluster has thousands.
    let indirect: ReadonlyMap<PeerId, ReadonlySet<PeerId>> | undefined
    const isDirect = ({ peerId: a }: Member, { peerId: b }: Member): boolean => {
      indirect ??= new Map(
        [...connectionReports()].map(([from, report]) => [from, new Set(report.map(({ peerId }) => peerId))]),
      )
      return indirect.get(a)?.has(b) !== true && indirect.get(b)?.has(a) !== true
    }

    return nextVoterChange({ ...this.#settings, members, healthOf, isDirect })
  }
}
