/**
 * The requests of this peer's callers that have no response yet: commands and membership changes.
 *
 * Each request has an id and goes to the leader. The leader only confirms that the request is in its log. The result
 * comes from the log of this peer, once it has applied the entry with this id. The peer sends a request again with the
 * same id if the leader changes or does not respond, or if a snapshot has replaced the entry. The state applies each
 * command at most once.
 */
import {
  CommitOutcomeUnknownError,
  type Committed,
  DataLossError,
  NoLeaderError,
  NotFoundError,
  OverloadedError,
  type PeerId,
  RefusedError,
  toError,
} from '@pinset/interface'

import type { CommandGroup } from '../codec/entry-codec.ts'
import type { RequestId } from '../codec/fields.ts'
import { LOG_LIMITS } from '../codec/limits.ts'
import { type MembershipEntry } from '../codec/membership-codec.ts'
import type { ChangeMembershipRequest, LeaderResponse, ProposedCommand } from '../codec/rpc-messages.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import type { AppliedEntry, CommandResult } from '../state/apply-entry.ts'
import type { Serials } from './serials.ts'

/** A request without its id. */
type Request<Command> = Omit<ProposedCommand<Command>, 'requestId'> | Omit<ChangeMembershipRequest, 'requestId'>
export type IdentifiedRequest<Command> = ProposedCommand<Command> | ChangeMembershipRequest

/** The outcome is null for a change of the membership. */
type Result = Committed<unknown>

/** Gives a request to the leader. `respond` is called once, at any time. */
type Send<Command> = (
  leader: PeerId,
  request: IdentifiedRequest<Command>,
  respond: (response: LeaderResponse) => void,
) => void

type Dependencies = Pick<
  RaftRuntime,
  'peerId' | 'storage' | 'clock' | 'random' | 'limits' | 'retryDelayMs' | 'leader' | 'peerset' | 'driver'
> & { describeQuorum(): string }

/** A request whose caller still waits. */
interface PendingRequest<Command = unknown> {
  readonly request: Request<Command>
  readonly deadlineMs: number
  readonly resolve: (result: Result) => void
  readonly reject: (error: Error) => void
  readonly signal: AbortSignal | undefined
  readonly onAbort: () => void
  /** 0 until the request gets a serial. */
  serial: number
  /** How often it was sent. */
  attempt: number
  /** How many attempts may be in the log of some peer. Only at 0 may the caller be told that nothing has changed. */
  attemptsInDoubt: number
  /** A snapshot has replaced entries, which may have contained the request. */
  mayBeInSnapshot: boolean
  retryAtMs: number
  /** Why the leader has not appended the last attempt. */
  detail: string | undefined
}

/** Membership changes may exceed the limit of pending requests by this number, so that writes cannot block them. */
const MAX_EXTRA_CHANGES = 64

export class Requests<Command> {
  readonly #runtime: Dependencies
  readonly #serials: Serials
  readonly #sendTo: Send<Command>
  readonly #startedMs: number
  /** By serial, in ascending order. */
  readonly #bySerial = new Map<number, PendingRequest<Command>>()
  /** Requests that were not sent yet, because too many others are pending. */
  #withoutSerial: PendingRequest<Command>[] = []
  #closed: Error | null = null

  constructor(runtime: Dependencies, serials: Serials, send: Send<Command>) {
    this.#runtime = runtime
    this.#serials = serials
    this.#sendTo = send
    this.#startedMs = runtime.clock.wallMs()
  }

  get count(): number {
    return this.#bySerial.size + this.#withoutSerial.length
  }

  /**
   * Sends the request to the leader. Resolves once this peer has applied its log entry.
   *
   * @throws {NoLeaderError} when no leader was found in time. Nothing has changed.
   * @throws {OverloadedError} when too many requests are waiting. Nothing has changed.
   * @throws {RefusedError} when the cluster refuses the request. Nothing has changed.
   * @throws {InvalidRequestError} when the request is not valid. Nothing has changed.
   * @throws {CommitOutcomeUnknownError} when the request was not confirmed. It may have taken effect.
   */
  submit(request: Request<Command>, signal?: AbortSignal): Promise<Result> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      this.#checkAccepting(request)

      const pending: PendingRequest<Command> = {
        request,
        deadlineMs: this.#runtime.clock.nowMs() + this.#runtime.limits.leaderWaitMs,
        resolve,
        reject,
        signal,
        // What was proposed may still take effect.
        onAbort: () => this.#fail(pending, toError(signal?.reason)),
        serial: 0,
        attempt: 0,
        attemptsInDoubt: 0,
        mayBeInSnapshot: false,
        retryAtMs: 0,
        detail: undefined,
      }
      signal?.addEventListener('abort', pending.onAbort, { once: true })

      // The leader promotes a learner because it runs now. And an operator must be able to remove a peer while many
      // clients write.
      if ('change' in request) this.#withoutSerial.unshift(pending)
      else this.#withoutSerial.push(pending)
      this.#assignSerials()
    })
  }

  /** These entries are applied here, and can be read. */
  applied(entries: readonly AppliedEntry<unknown>[]): void {
    if (this.#bySerial.size === 0) return

    for (const { index, groups, membership } of entries) {
      for (const [group, results] of groups) this.#commandsApplied(group, results, index)
      if (membership !== null) this.#changeApplied(membership, index)
    }
  }

  /** A snapshot has replaced entries. The next attempts show whether these entries contained a request. */
  restored(): void {
    for (const pending of this.#bySerial.values()) pending.mayBeInSnapshot ||= pending.attemptsInDoubt > 0
    this.sendAll()
  }

  /** Sends all requests again: the leader or the term has changed. */
  sendAll(): void {
    const leader = this.#leader
    if (leader === null) return
    for (const pending of Array.from(this.#bySerial.values())) this.#send(pending, leader)
  }

  /** This peer was removed at this index. It receives no more entries, so it cannot respond. */
  removed(index: number): void {
    for (const pending of this.#listAll()) {
      const change = changeOf(pending)
      if (change?.kind === 'rm-peer' && change.peerId === this.#runtime.peerId) {
        this.#succeed(pending, { outcome: null, revision: index })
      } else {
        const why = this.#runtime.describeQuorum()
        this.#fail(
          pending,
          pending.attemptsInDoubt === 0
            ? new RefusedError(why, { diagnosis: { code: 'removed' } })
            : mayHaveTakenEffect(pending, why),
        )
      }
    }
  }

  /** Call this at every tick of the clock. Fails requests that have timed out, and sends the due retries. */
  tick(): void {
    if (this.count === 0) return

    const nowMs = this.#runtime.clock.nowMs()
    const leader = this.#leader
    for (const pending of this.#listAll()) {
      if (nowMs >= pending.deadlineMs) this.#fail(pending, this.#createTimeoutError(pending))
      else if (leader !== null && pending.serial > 0 && nowMs >= pending.retryAtMs) this.#send(pending, leader)
    }
  }

  /** Ends all requests and accepts no new ones. A request that certainly has no effect fails with `cause`. */
  close(cause: Error): void {
    this.#closed ??= cause
    for (const pending of this.#listAll()) {
      this.#fail(pending, pending.attemptsInDoubt === 0 ? cause : mayHaveTakenEffect(pending, cause.message, cause))
    }
  }

  #checkAccepting(request: Request<Command>): void {
    if (this.#closed !== null) throw this.#closed

    const maxCount = this.#runtime.limits.maxPendingCalls + ('change' in request ? MAX_EXTRA_CHANGES : 0)
    if (this.count >= maxCount) {
      throw new OverloadedError(
        `${this.count} requests are already waiting on this peer; nothing has changed, try again later`,
      )
    }
  }

  /** A copy, because the end of one request can move others from one collection to the other. */
  #listAll(): readonly PendingRequest<Command>[] {
    return [...this.#bySerial.values(), ...this.#withoutSerial]
  }

  /** The state remembers the serials of a limited number of commands. More of them wait here until the oldest ends. */
  #assignSerials(): void {
    while (this.#closed === null) {
      const [pending] = this.#withoutSerial
      if (pending === undefined) return
      const isFull = this.#serials.next - this.#lowWater > LOG_LIMITS.maxOpenRequests
      if (isFull && 'command' in pending.request) return

      try {
        pending.serial = this.#serials.take()
      } catch (err) {
        this.#fail(pending, toError(err))
        return
      }

      this.#withoutSerial.shift()
      this.#bySerial.set(pending.serial, pending)
      const leader = this.#leader
      if (leader !== null) this.#send(pending, leader)
    }
  }

  /**
   * All requests up to this serial have ended. Changes of the membership do not count: the state does not remember
   * their serials.
   */
  get #lowWater(): number {
    for (const [serial, { request }] of this.#bySerial) {
      if ('command' in request) return serial - 1
    }
    return this.#serials.next - 1
  }

  /** A new peer sends nothing before its first snapshot, which would hide the outcome. */
  get #leader(): PeerId | null {
    return this.#runtime.peerset.relation === 'joining' ? null : this.#runtime.leader
  }

  #send(pending: PendingRequest<Command>, leader: PeerId): void {
    const { request, serial } = pending
    const { peerId, storage } = this.#runtime
    const { storageId } = storage.identity
    const requestId = {
      peerId,
      storageId,
      startedMs: this.#startedMs,
      serial,
      lowWater: Math.min(this.#lowWater, serial - 1),
    }

    // The attempt may be in the log until a response says that it is not.
    pending.attempt += 1
    pending.attemptsInDoubt += 1
    pending.retryAtMs = Infinity

    const { attempt } = pending
    this.#sendTo(
      leader,
      'command' in request
        ? { command: request.command, idempotency: request.idempotency, requestId }
        : { ...request, requestId },
      (response) => this.#handleResponse(pending, attempt, response),
    )
  }

  #handleResponse(pending: PendingRequest, attempt: number, response: LeaderResponse): void {
    const hasEnded = this.#bySerial.get(pending.serial) !== pending
    if (hasEnded) return

    // The response to an older attempt can rule this attempt out. Only the newest attempt decides what happens next.
    if (response.kind === 'retry' || response.kind === 'refused') pending.attemptsInDoubt -= 1
    if (attempt !== pending.attempt) return

    switch (response.kind) {
      case 'taken': // The log of this peer will show the result.
        return
      case 'unchanged':
        this.#succeed(pending, { outcome: null, revision: response.revision })
        return
      case 'refused':
        this.#handleRefusal(pending, response.error)
        return
      case 'retry':
      case 'lost':
        this.#retryLater(pending, response.detail)
    }
  }

  /** Retries with linear backoff and jitter, so that a busy leader can recover. */
  #retryLater(pending: PendingRequest, why: string): void {
    const growth = Math.min(4, 1 + pending.attempt / 4)
    pending.detail = why
    pending.retryAtMs =
      this.#runtime.clock.nowMs() + this.#runtime.retryDelayMs * growth * (0.5 + this.#runtime.random())
  }

  #handleRefusal(pending: PendingRequest, error: Error): void {
    const { attemptsInDoubt } = pending
    const isRemoval = changeOf(pending)?.kind.startsWith('rm-') === true
    if (attemptsInDoubt > 0 && isRemoval && error instanceof NotFoundError) {
      // An earlier attempt has removed it.
      this.#succeed(pending, { outcome: null, revision: this.#runtime.peerset.newest.index })
      return
    }

    const why = `an earlier attempt was proposed, and a later one was refused (${error.message})`
    this.#fail(pending, attemptsInDoubt === 0 ? error : mayHaveTakenEffect(pending, why, error))
  }

  #commandsApplied(group: CommandGroup<unknown>, results: readonly CommandResult<unknown>[], revision: number): void {
    if (!this.#isOwn(group)) return

    for (const [at, result] of results.entries()) {
      const pending = this.#bySerial.get(group.serials[at] as number)
      if (pending !== undefined) this.#handleResult(pending, result, revision)
    }
  }

  #changeApplied({ cause: { requestId, op } }: MembershipEntry, revision: number): void {
    const pending = this.#isOwn(requestId) ? this.#bySerial.get(requestId.serial) : undefined
    // A change of two steps has two entries. The last one has the name of the change.
    if (pending !== undefined && changeOf(pending)?.kind === op) this.#succeed(pending, { outcome: null, revision })
  }

  #handleResult(pending: PendingRequest, result: CommandResult<unknown>, revision: number): void {
    switch (result.kind) {
      case 'applied':
        this.#succeed(pending, { outcome: result.outcome, revision })
        return
      case 'known':
        this.#succeed(pending, { outcome: result.outcome, revision: result.revision })
        return
      case 'refused':
        // The serial is used now, so no other attempt can take effect.
        this.#fail(pending, result.cause)
        return
      case 'not-member':
        // This attempt has no effect. If this peer stays removed, `removed` ends the request.
        pending.attemptsInDoubt -= 1
        this.#retryLater(
          pending,
          'this peer is not a member of the cluster, or its database was replaced; ask another peer',
        )
        return
      case 'repeated':
        this.#missedFirstUse(pending)
    }
  }

  /** The state knows the serial of a pending request. So this peer has not seen the entry that used it. */
  #missedFirstUse(pending: PendingRequest): void {
    if (pending.mayBeInSnapshot) {
      this.#fail(
        pending,
        mayHaveTakenEffect(pending, 'this peer has caught up with a snapshot, which has no responses'),
      )
      return
    }

    // Without a snapshot, another request must have had this serial, and the database has forgotten its reservation.
    const why = 'the cluster knows requests of this peer that its database does not know'
    this.#runtime.driver.halt(new DataLossError(`${why}. Was an old copy of its data directory put back?`))
  }

  #isOwn({ peerId, storageId, startedMs }: Omit<RequestId, 'serial'>): boolean {
    const { storage } = this.#runtime
    return peerId === this.#runtime.peerId && storageId === storage.identity.storageId && startedMs === this.#startedMs
  }

  #succeed(pending: PendingRequest, result: Result): void {
    this.#forget(pending)
    pending.resolve(result)
    this.#assignSerials()
  }

  #fail(pending: PendingRequest, error: Error): void {
    this.#forget(pending)
    pending.reject(error)
    this.#assignSerials()
  }

  #forget(pending: PendingRequest): void {
    pending.signal?.removeEventListener('abort', pending.onAbort)
    if (pending.serial === 0) this.#withoutSerial = this.#withoutSerial.filter((other) => other !== pending)
    else this.#bySerial.delete(pending.serial)
  }

  #createTimeoutError(pending: PendingRequest): Error {
    const seconds = this.#runtime.limits.leaderWaitMs / 1000
    const why = this.#runtime.describeQuorum()
    if (pending.attemptsInDoubt > 0) {
      // The write may still be on its way, so no read can show that it has failed.
      const advice =
        'command' in pending.request
          ? 'repeat it with its idempotency key, or if a second effect does no harm'
          : 'check whether it has, or repeat it'
      return new CommitOutcomeUnknownError(
        `the ${nameOf(pending)} was not confirmed within ${seconds} s (${why}) and may have taken effect; ${advice}`,
      )
    }

    const last = pending.detail === undefined ? '' : ` (last: ${pending.detail})`
    return new NoLeaderError(
      `the ${nameOf(pending)} found no leader within ${seconds} s: ${why}${last}; nothing has changed, so you can repeat it`,
    )
  }
}

function changeOf({ request }: PendingRequest): ChangeMembershipRequest['change'] | undefined {
  return 'change' in request ? request.change : undefined
}

function nameOf({ request }: PendingRequest): string {
  return 'change' in request ? 'change of the membership' : 'write'
}

function mayHaveTakenEffect(pending: PendingRequest, why: string, cause?: Error): Error {
  return new CommitOutcomeUnknownError(`the ${nameOf(pending)} may have taken effect: ${why}`, { cause })
}
