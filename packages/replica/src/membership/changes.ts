/** Changes the membership, on the leader: one change at a time, based on the newest committed membership. */
import {
  type AbortOptions,
  type Advise,
  diagnosedError,
  explain,
  InvalidRequestError,
  type Member,
  type MembershipAt,
  type MultiaddrText,
  NotAdmittedError,
  NotFoundError,
  type PeerId,
  type Progress,
  RefusedError,
  type Rpc,
  toError,
} from '@pinset/interface'
import { neededVersion } from '@pinset/protocol'
import { delay, type WaitOptions } from '@pinset/resources'

import type { RequestId } from '../codec/fields.ts'
import { type MembershipChange, type Newcomer } from '../codec/membership-change.ts'
import type { Voucher } from '../codec/membership-codec.ts'
import { CONSENSUS_METHODS } from '../codec/rpc-codec.ts'
import { errorToResponse, type LeaderResponse } from '../codec/rpc-messages.ts'
import type { Dropped } from '../driver/inbox.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import { checkNewcomerFingerprint } from '../state/fingerprint.ts'
import type { MemberClocks } from './member-clocks.ts'
import { encodeChange, type MembershipDecision, nextMembership } from './next-membership.ts'
import { withPeerId } from './peer-address.ts'
import { checkMembersKnow, whyNeeded } from './quorum.ts'
import { type MembershipRefusal } from './refusal.ts'
import { votersOf } from './voters.ts'
import { nextVouchers, voucherText } from './vouchers.ts'

/** A member must be silent for this many election timeouts before a new peer takes its place. */
const SILENT_ELECTION_TIMEOUTS = 5

const NOT_LEADER: LeaderResponse = { kind: 'retry', detail: 'this peer does not lead' }

interface ChangeRequest {
  readonly change: MembershipChange
  readonly requestId: RequestId
  /** The database that the added peer had when the request came. */
  readonly replaces: string | undefined
  readonly signal: AbortSignal | undefined
}

export class MembershipChanges {
  readonly #runtime: RaftRuntime
  readonly #clocks: MemberClocks
  #last: Promise<unknown> = Promise.resolve()
  #waiting = 0
  /**
   * The membership in which this peer has handed over in order to leave. It does so only once, because two voters that
   * both leave would hand over to each other for ever.
   */
  #handedOverAt: number | undefined

  constructor(runtime: RaftRuntime, clocks: MemberClocks) {
    this.#runtime = runtime
    this.#clocks = clocks
  }

  /** No change is being made or waits. */
  get isIdle(): boolean {
    return this.#waiting === 0
  }

  /** Puts a change into the log, unless the membership is already as requested. Never rejects. */
  async make(change: MembershipChange, requestId: RequestId, signal?: AbortSignal): Promise<LeaderResponse> {
    this.#waiting += 1
    const request = { change, requestId, replaces: this.#databaseOf(change), signal }
    const turn = this.#last.then(() => this.#make(request))
    this.#last = turn
    const response = await turn
    this.#waiting -= 1
    return response
  }

  /**
   * A peer that comes with another database is replaced in two steps: the old one is removed, and then the new one is
   * added.
   */
  async #make(request: ChangeRequest): Promise<LeaderResponse> {
    const deadlineMs = this.#runtime.clock.nowMs() + this.#runtime.limits.leaderWaitMs
    let isFirstStepTaken = false
    for (;;) {
      const response = await this.#step(request, deadlineMs).catch((err: unknown) => errorToResponse(toError(err)))
      if (response === 'again') continue
      if (response === 'first-step-done') {
        isFirstStepTaken = true
        continue
      }
      if (!isFirstStepTaken || response.kind === 'taken' || response.kind === 'unchanged') return response
      const why = response.kind === 'refused' ? response.error.message : response.detail
      return { kind: 'lost', detail: `the old database was removed, and the new one was not added: ${why}` }
    }
  }

  /**
   * One attempt to append one membership.
   *
   * @returns `first-step-done` in the middle of a replacement, and `again` if the attempt has to be repeated.
   */
  async #step(request: ChangeRequest, deadlineMs: number): Promise<LeaderResponse | 'first-step-done' | 'again'> {
    const { change, requestId, signal } = request
    const { clock, conditions, peerId, peerset, retryDelayMs } = this.#runtime
    signal?.throwIfAborted()
    if (!this.#runtime.isLeader) return NOT_LEADER

    // Raft allows one change at a time. So wait for the last one, and then decide on its result.
    const { newest } = peerset
    if (!(await conditions.until(() => this.#runtime.appliedIndex >= newest.index, { deadlineMs, signal }))) {
      return { kind: 'retry', detail: `the membership at ${newest.index} is not committed` }
    }
    if (peerset.newest.index !== newest.index) return 'again'

    const times = { nowMs: this.#clocks.nowMs(), passedMs: this.#clocks.passedMs() }
    const decision = nextMembership(
      newest.membership,
      change,
      times,
      (peer) => this.#isRunning(peer),
      this.#runtime.usedVersion,
    )
    if (decision.kind === 'unchanged') return { kind: 'unchanged', revision: newest.index }
    if (decision.kind === 'refused') throw refusalError(decision, this.#runtime.advise)

    await this.#checkLoss(request, decision, newest.membership.members)

    // The checks may have taken seconds.
    if (!this.#runtime.isLeader) return NOT_LEADER
    if (decision.removedOrDemoted === peerId && this.#handedOverAt !== newest.index) {
      // First try to hand over leadership. The new leader then makes the change.
      this.#handedOverAt = newest.index
      await transfer(this.#runtime, null, { deadlineMs, signal })
      if (this.#runtime.leader !== peerId) return NOT_LEADER
    }

    const dropped = await this.#propose(decision, newest, requestId, await this.#vouch(newest))
    if (dropped === null) return decision.isReplacement ? 'first-step-done' : { kind: 'taken' }
    if (dropped.reason === 'not-leader' || dropped.reason === 'halted') return NOT_LEADER

    if (clock.nowMs() >= deadlineMs) return { kind: 'retry', detail: dropped.detail }
    await delay(clock, retryDelayMs, signal)
    return 'again'
  }

  /** @throws {RefusedError} when the change takes away a member or a vote that has to stay. */
  async #checkLoss(
    request: ChangeRequest,
    decision: MembershipDecision & { readonly kind: 'changed' },
    members: readonly Member[],
  ): Promise<void> {
    const { change, replaces, signal } = request
    if (decision.isReplacement && this.#databaseOf(change) !== replaces) {
      // The request is older than the present database, and may name one that is lost.
      throw new RefusedError(
        `nothing was changed: ${decision.removedOrDemoted} was added with another database in the meantime`,
      )
    }

    if (decision.isReplacement && change.kind === 'add-peer' && decision.removedOrDemoted !== change.newcomer.peerId) {
      await this.#checkSilent(decision.removedOrDemoted as PeerId, change.newcomer.name, signal)
    }
    await this.#checkNotNeeded(request, decision, members)
  }

  #isRunning(peer: PeerId): boolean {
    return this.#runtime.progress.of(peer).reachable
  }

  /** A new leader has not heard all members yet, so it listens for a while. */
  async #listenUntil(hasHeard: () => boolean, signal: AbortSignal | undefined): Promise<void> {
    const { clock, limits, timing } = this.#runtime
    const endMs = clock.nowMs() + Math.min(SILENT_ELECTION_TIMEOUTS * timing.electionTimeoutMs, limits.leaderWaitMs / 3)
    while (!hasHeard() && clock.nowMs() < endMs) await delay(clock, timing.heartbeatMs, signal)
  }

  /** @throws {RefusedError} when the member runs. */
  async #checkSilent(member: PeerId, name: string, signal: AbortSignal | undefined): Promise<void> {
    await this.#listenUntil(() => this.#isRunning(member), signal)
    if (!this.#isRunning(member)) return
    const fact = `nothing was changed: the member ${member} has the same name, ${name}, and still runs`
    throw diagnosedError(RefusedError, fact, { code: 'name-in-use', peerId: member, name }, this.#runtime.advise)
  }

  /** The present database of the peer that this change adds. */
  #databaseOf(change: MembershipChange): string | undefined {
    if (change.kind !== 'add-peer') return undefined
    const { members } = this.#runtime.peerset.newest.membership
    return members.find(({ peerId }) => peerId === change.newcomer.peerId)?.storageId
  }

  /**
   * Refuses to remove a voter if the others cannot write without it, unless the caller forces it. Refuses to replace a
   * database while the peer still runs with it: a copy of a peer must not replace a healthy one.
   */
  async #checkNotNeeded(
    { change, signal }: ChangeRequest,
    { removedOrDemoted, isReplacement }: MembershipDecision & { readonly kind: 'changed' },
    members: readonly Member[],
  ): Promise<void> {
    const isForced = change.kind === 'rm-peer' && change.force
    if (removedOrDemoted === null || isForced) return
    const progressOf = (peer: PeerId): Progress => this.#runtime.progress.of(peer)
    await this.#listenUntil(() => whyNeeded(members, removedOrDemoted, progressOf) === null, signal)
    if (isReplacement && this.#isRunning(removedOrDemoted)) {
      throw new RefusedError(`nothing was changed: ${removedOrDemoted} still takes part with its former database`)
    }
    const why = whyNeeded(members, removedOrDemoted, progressOf)
    if (why === null) return

    // Only a removal can be forced.
    const fact = `nothing was changed: ${why}`
    if (change.kind !== 'rm-peer') throw new RefusedError(fact)
    throw diagnosedError(RefusedError, fact, { code: 'voter-needed', peerId: removedOrDemoted }, this.#runtime.advise)
  }

  /** The vouchers for the entry that replaces this membership. */
  async #vouch({ index, membership }: MembershipAt): Promise<readonly Voucher[]> {
    const { peerId, peerset, signer, storage } = this.#runtime
    const { progress } = this.#runtime.status()
    const upToDate = new Set([peerId, ...progress.filter(({ matchIndex }) => matchIndex >= index).map(({ id }) => id)])
    const isAnyBehind = membership.members.some((member) => !upToDate.has(member.peerId))

    const signed = await signer.sign(voucherText(storage.identity, index))
    return nextVouchers(peerset.vouchers, { signer: peerId, index, ...signed }, isAnyBehind)
  }

  /** Resolves with null once the change is in the log. */
  #propose(
    decision: MembershipDecision & { readonly kind: 'changed' },
    { index, membership }: MembershipAt,
    requestId: RequestId,
    vouchers: readonly Voucher[],
  ): Promise<Dropped | null> {
    const cause = { requestId, timeMs: this.#clocks.nowMs() }
    const { codec, meta, usedVersion } = this.#runtime
    let data = encodeChange(decision, cause, usedVersion, vouchers)

    // Members report the version of their state machine, not of the formats. So a new field of the membership needs
    // this leader's version on all members.
    const hasNewerFormat = neededVersion('MembershipEntry', data) > neededVersion('MembershipEntry', meta.membership)
    if (hasNewerFormat) {
      checkMembersKnow(membership.members, codec.version)
      data = encodeChange(decision, cause, codec.version, vouchers)
    }

    return new Promise((resolve) => {
      this.#runtime.driver.proposeMembership(data, index, { done: () => resolve(null), dropped: resolve })
    })
  }
}

function refusalError({ why, reason, diagnosis }: MembershipRefusal, advise: Advise | undefined): Error {
  const message = diagnosis === undefined ? reason : explain(reason, diagnosis, advise)
  if (why === 'unknown-peer' || why === 'unknown-invitation') return new NotFoundError(message, { diagnosis })
  return why === 'invalid' ? new InvalidRequestError(message, { diagnosis }) : new RefusedError(message, { diagnosis })
}

/**
 * The new peer at this address, as it describes itself.
 *
 * @throws {InvalidRequestError} when another peer responds at the address, or its `apply` differs.
 * @throws {RefusedError} when the peer belongs to another cluster, or this cluster was recovered without it.
 */
export async function newcomerAt(
  given: MultiaddrText,
  { storage, machine, advise }: Pick<RaftRuntime, 'storage' | 'machine' | 'advise'>,
  rpc: Rpc,
  options: AbortOptions,
): Promise<Newcomer> {
  const own = storage.identity
  if (own.clusterId === null) {
    throw new NotAdmittedError('this peer belongs to no cluster yet, so it cannot add another one')
  }

  const address = await withPeerId(given, rpc, options)
  const { self, clusterId, epoch, fingerprint } = await rpc.callAddress(
    address,
    CONSENSUS_METHODS.identify,
    null,
    options,
  )
  if (!address.endsWith(`/p2p/${self.peerId}`)) {
    throw new InvalidRequestError(`the peer at ${address} says that it is ${self.peerId}`)
  }
  if (clusterId !== null && clusterId !== own.clusterId) {
    const fact = `${self.peerId} belongs to the cluster ${clusterId} for good, not to ${own.clusterId}`
    throw diagnosedError(RefusedError, fact, { code: 'other-cluster', peerId: self.peerId, clusterId }, advise)
  }
  if (clusterId !== null && epoch !== own.epoch) {
    const fact = `the cluster was recovered without ${self.peerId}, so this peer cannot be added as it is`
    throw diagnosedError(RefusedError, fact, { code: 'other-epoch', peerId: self.peerId }, advise)
  }
  checkNewcomerFingerprint(machine, { version: self.supportedVersion, fingerprint })

  return self.addresses.length > 0 ? self : { ...self, addresses: [address] }
}

/**
 * Before this peer stops: let another voter lead, so that no election is needed. Then wait a moment for open requests.
 */
export async function handOver(runtime: RaftRuntime, requests: { readonly count: number }): Promise<void> {
  const { clock, conditions, limits, logger, peerset } = runtime
  const deadlineMs = clock.nowMs() + limits.handoverWaitMs
  if (!runtime.isLeader || votersOf(peerset.members).length < 2) return
  try {
    await transfer(runtime, null, { deadlineMs })
    await conditions.until(() => requests.count === 0, { deadlineMs })
  } catch (err) {
    logger.warn('leadership was not handed over', { err })
  }
}

/**
 * If this peer is the only voter, let it lead now, and apply its whole log. After a crash, the state may lack the last
 * writes until then.
 */
export async function leadAlone(runtime: RaftRuntime, options: WaitOptions): Promise<void> {
  if (!runtime.peerset.isOnlyVoter) return
  runtime.driver.input({ kind: 'campaign' })
  // If this peer halts, do not fail: callers can still read from it, and its status gives the reason.
  const isUpToDate = (): boolean => runtime.leader !== null && runtime.meta.appliedTerm === runtime.term
  await runtime.conditions.until(isUpToDate, options).catch(() => {})
}

/**
 * As the leader, let this voter lead, or another one with the newest log. Returns the peer that leads then. Null: not
 * known.
 */
export async function transferLeadership(
  runtime: RaftRuntime,
  to: PeerId | null,
  options: WaitOptions,
): Promise<PeerId | null> {
  if (runtime.isLeader && to === runtime.peerId) return to
  const ended = await transfer(runtime, to, options)
  if (ended !== null && typeof ended !== 'string') {
    throw new RefusedError(`the leadership was not transferred: ${ended.detail}`)
  }
  await runtime.conditions.until(() => runtime.leader !== null, options)
  return runtime.leader
}

/** The new leader, if this peer knows it, or the reason why leadership was not transferred. */
async function transfer(
  runtime: RaftRuntime,
  to: PeerId | null,
  options: WaitOptions,
): Promise<PeerId | Dropped | null> {
  let result: PeerId | Dropped | null | undefined
  const end = (ended: PeerId | Dropped | null): void => {
    result = ended
    runtime.conditions.check()
  }
  runtime.driver.transfer(to, { done: (leader) => end(leader as PeerId | null), dropped: end })
  await runtime.conditions.until(() => result !== undefined, options)
  return result ?? null
}
