/**
 * Membership changes that peers make by themselves: the leader promotes and demotes peers, and each peer updates its
 * own record.
 */
import {
  type LeaderTask,
  type ConnectionReport,
  type Member,
  type MembershipAt,
  type PeerId,
  toError,
} from '@pinset/interface'
import { isDeepStrictEqual } from 'node:util'

import { LOG_LIMITS } from '../codec/limits.ts'
import { type MembershipChange, type Newcomer } from '../codec/membership-change.ts'
import { type Health, nextVoterChange, type VoterView } from '../membership/voters.ts'
import type { ReplicaComponents } from '../ports.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import type { ReplicaInit } from '../settings.ts'
import { delay } from '../waiting.ts'
import type { MembershipChanges } from './changes.ts'
import type { StateComparison } from './compare.ts'

/** Sends a change to the leader, and waits until it is applied. */
interface Requests {
  ask(request: { readonly change: MembershipChange }, signal: AbortSignal): Promise<unknown>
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
      await delay(clock, timing.electionTimeoutMs / 10, signal)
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
      await requests.ask({ change }, signal)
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

/** What this peer reports about itself now. */
export function describeSelf(
  { storage, dialer, machine }: Pick<ReplicaComponents, 'storage' | 'dialer' | 'machine'>,
  { peerId, name, site = '', addresses = dialer.listenAddresses() }: ReplicaInit,
): Newcomer {
  const { storageId } = storage.identity
  return {
    peerId,
    storageId,
    name,
    site,
    addresses: addresses.slice(0, LOG_LIMITS.maxAddressesPerMember),
    supportedVersion: machine.version ?? 1,
  }
}

/** Keeps the record of this peer in the membership up to date: name, site, addresses and version. */
export class SelfRecord {
  readonly #runtime: RaftRuntime
  readonly #self: () => Newcomer
  readonly #requests: Requests
  #updating: Promise<void> | null = null
  #notBeforeMs = 0

  /** @param self - what this peer is now. */
  constructor(runtime: RaftRuntime, self: () => Newcomer, requests: Requests) {
    this.#runtime = runtime
    this.#self = self
    this.#requests = requests
  }

  /**
   * Ask for an update if the record is not up to date.
   *
   * @param nowMs - of `clock.nowMs()`.
   */
  check(nowMs: number, stopping: AbortSignal): void {
    const { peerset, leader } = this.#runtime
    if (this.#updating !== null || nowMs < this.#notBeforeMs || stopping.aborted) return
    const said = peerset.relation === 'member' ? peerset.self : undefined
    if (said === undefined || leader === null) return
    const self = this.#self()
    // Keep the known addresses if this peer does not know its own.
    const now = self.addresses.length > 0 ? self : { ...self, addresses: said.addresses }
    if (!isDeepStrictEqual(said, { ...said, ...now })) this.#updating = this.#update(now, stopping)
  }

  /** Resolves once the last update has ended. */
  async settled(): Promise<void> {
    await this.#updating
  }

  async #update(self: Newcomer, stopping: AbortSignal): Promise<void> {
    const { clock, logger, timing } = this.#runtime
    try {
      await this.#requests.ask({ change: { kind: 'update-peer', newcomer: self } }, stopping)
    } catch (err) {
      if (!stopping.aborted) {
        logger.warn('the member record of this peer could not be updated; trying again', { err: toError(err) })
      }
    } finally {
      this.#updating = null
      this.#notBeforeMs = clock.nowMs() + 5 * timing.electionTimeoutMs
    }
  }
}
