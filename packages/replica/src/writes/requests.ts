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
type Asked<Command> = Omit<ProposedCommand<Command>, 'requestId'> | Omit<ChangeMembershipRequest, 'requestId'>
export type Sent<Command> = ProposedCommand<Command> | ChangeMembershipRequest

/** The outcome is null for a change of the membership. */
type Responded = Committed<unknown>

/** Gives a request to the leader. `respond` is called once, at any time. */
type Send<Command> = (leader: PeerId, request: Sent<Command>, respond: (response: LeaderResponse) => void) => void

/** What requests use of the runtime. */
type Own = Pick<
  RaftRuntime,
  'peerId' | 'storage' | 'clock' | 'random' | 'limits' | 'retryDelayMs' | 'leader' | 'peerset' | 'driver'
> & { describeQuorum(): string }

/** A request whose caller still waits. */
interface Open<Command = unknown> {
  readonly asked: Asked<Command>
  readonly deadlineMs: number
  readonly resolve: (responded: Responded) => void
  readonly reject: (error: Error) => void
  readonly signal: AbortSignal | undefined
  readonly onAbort: () => void
  /** 0 until the request gets a serial. */
  serial: number
  /** How often it was sent. */
  attempt: number
  /** How many attempts may be in the log of some peer. Only at 0 may the caller be told that nothing has changed. */
  doubts: number
  /** A snapshot has replaced entries, which may have contained the request. */
  mayBeInSnapshot: boolean
  retryAtMs: number
  /** Why the last attempt was not taken. */
  detail: string | undefined
}

/** So many changes of the membership may wait in addition to the writes. */
const MAX_MORE_CHANGES = 64

export class Requests<Command> {
  readonly #runtime: Own
  readonly #serials: Serials
  readonly #sendTo: Send<Command>
  readonly #startedMs: number
  /** By serial, in ascending order. */
  readonly #open = new Map<number, Open<Command>>()
  /** Requests that were not sent yet, because too many others are open. */
  #withoutSerial: Open<Command>[] = []
  #closed: Error | null = null

  constructor(runtime: Own, serials: Serials, send: Send<Command>) {
    this.#runtime = runtime
    this.#serials = serials
    this.#sendTo = send
    this.#startedMs = runtime.clock.wallMs()
  }

  get count(): number {
    return this.#open.size + this.#withoutSerial.length
  }

  /**
   * Resolves once this peer has applied the response.
   *
   * @throws {NoLeaderError} when no leader was found in time. Nothing has changed.
   * @throws {OverloadedError} when too many requests are waiting. Nothing has changed.
   * @throws {RefusedError} when the cluster refuses the request. Nothing has changed.
   * @throws {InvalidRequestError} when the request is not valid. Nothing has changed.
   * @throws {CommitOutcomeUnknownError} when the request was not confirmed. It may have taken effect.
   */
  ask(asked: Asked<Command>, signal?: AbortSignal): Promise<Responded> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      this.#checkAccepting(asked)

      const open: Open<Command> = {
        asked,
        deadlineMs: this.#runtime.clock.nowMs() + this.#runtime.limits.leaderWaitMs,
        resolve,
        reject,
        signal,
        // What was proposed may still take effect.
        onAbort: () => this.#fail(open, toError(signal?.reason)),
        serial: 0,
        attempt: 0,
        doubts: 0,
        mayBeInSnapshot: false,
        retryAtMs: 0,
        detail: undefined,
      }
      signal?.addEventListener('abort', open.onAbort, { once: true })

      // The leader promotes a learner because it runs now. And an operator must be able to remove a peer while many
      // clients write.
      if ('change' in asked) this.#withoutSerial.unshift(open)
      else this.#withoutSerial.push(open)
      this.#assignSerials()
    })
  }

  /** These entries are applied here, and can be read. */
  applied(entries: readonly AppliedEntry<unknown>[]): void {
    if (this.#open.size === 0) return

    for (const { index, groups, membership } of entries) {
      for (const [group, results] of groups) this.#commandsApplied(group, results, index)
      if (membership !== null) this.#changeApplied(membership, index)
    }
  }

  /** A snapshot has replaced entries. The next attempts show whether these entries contained a request. */
  restored(): void {
    for (const open of this.#open.values()) open.mayBeInSnapshot ||= open.doubts > 0
    this.sendAll()
  }

  /** Send all requests again: the leader or the term has changed. */
  sendAll(): void {
    const leader = this.#leader
    if (leader === null) return
    for (const open of Array.from(this.#open.values())) this.#send(open, leader)
  }

  /** This peer was removed at this index. It receives no more entries, so it cannot respond. */
  removed(index: number): void {
    for (const open of this.#listAll()) {
      const change = changeOf(open)
      if (change?.kind === 'rm-peer' && change.peerId === this.#runtime.peerId) {
        this.#done(open, { outcome: null, revision: index })
      } else {
        const why = this.#runtime.describeQuorum()
        this.#fail(
          open,
          open.doubts === 0 ? new RefusedError(why, { diagnosis: { code: 'removed' } }) : mayHaveTakenEffect(open, why),
        )
      }
    }
  }

  /** At every tick of the clock: end what takes too long, and send again what was not taken. */
  tick(): void {
    if (this.count === 0) return

    const nowMs = this.#runtime.clock.nowMs()
    const leader = this.#leader
    for (const open of this.#listAll()) {
      if (nowMs >= open.deadlineMs) this.#fail(open, this.#timeout(open))
      else if (leader !== null && open.serial > 0 && nowMs >= open.retryAtMs) this.#send(open, leader)
    }
  }

  /** End all requests and accept no new ones. A request that certainly has no effect fails with `cause`. */
  close(cause: Error): void {
    this.#closed ??= cause
    for (const open of this.#listAll()) {
      this.#fail(open, open.doubts === 0 ? cause : mayHaveTakenEffect(open, cause.message, cause))
    }
  }

  #checkAccepting(asked: Asked<Command>): void {
    if (this.#closed !== null) throw this.#closed

    const maxCount = this.#runtime.limits.maxPendingCalls + ('change' in asked ? MAX_MORE_CHANGES : 0)
    if (this.count >= maxCount) {
      throw new OverloadedError(
        `${this.count} requests are already waiting on this peer; nothing has changed, try again later`,
      )
    }
  }

  /** A copy, because the end of one request can move others from one collection to the other. */
  #listAll(): readonly Open<Command>[] {
    return [...this.#open.values(), ...this.#withoutSerial]
  }

  /** The state remembers the serials of a limited number of commands. More of them wait here until the oldest ends. */
  #assignSerials(): void {
    while (this.#closed === null) {
      const [open] = this.#withoutSerial
      if (open === undefined) return
      const isFull = this.#serials.next - this.#lowWater > LOG_LIMITS.maxOpenRequests
      if (isFull && 'command' in open.asked) return

      try {
        open.serial = this.#serials.take()
      } catch (err) {
        this.#fail(open, toError(err))
        return
      }

      this.#withoutSerial.shift()
      this.#open.set(open.serial, open)
      const leader = this.#leader
      if (leader !== null) this.#send(open, leader)
    }
  }

  /**
   * All requests up to this serial have ended. Changes of the membership do not count: the state does not remember
   * their serials.
   */
  get #lowWater(): number {
    for (const [serial, { asked }] of this.#open) {
      if ('command' in asked) return serial - 1
    }
    return this.#serials.next - 1
  }

  /** A new peer sends nothing before its first snapshot, which would hide the outcome. */
  get #leader(): PeerId | null {
    return this.#runtime.peerset.relation === 'joining' ? null : this.#runtime.leader
  }

  #send(open: Open<Command>, leader: PeerId): void {
    const { asked, serial } = open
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
    open.attempt += 1
    open.doubts += 1
    open.retryAtMs = Infinity

    const { attempt } = open
    this.#sendTo(
      leader,
      'command' in asked
        ? { command: asked.command, idempotency: asked.idempotency, requestId }
        : { ...asked, requestId },
      (response) => this.#responded(open, attempt, response),
    )
  }

  #responded(open: Open, attempt: number, response: LeaderResponse): void {
    const hasEnded = this.#open.get(open.serial) !== open
    if (hasEnded) return

    // The response to an older attempt can remove a doubt, but only the newest attempt decides what happens next.
    if (response.kind === 'not-now' || response.kind === 'refused') open.doubts -= 1
    if (attempt !== open.attempt) return

    switch (response.kind) {
      case 'taken': // The log of this peer will show the result.
        return
      case 'unchanged':
        this.#done(open, { outcome: null, revision: response.revision })
        return
      case 'refused':
        this.#refused(open, response.error)
        return
      case 'not-now':
      case 'lost':
        this.#retryLater(open, response.detail)
    }
  }

  /** Send the request again after a pause. It grows and is random, so that a busy leader can recover. */
  #retryLater(open: Open, why: string): void {
    const growth = Math.min(4, 1 + open.attempt / 4)
    open.detail = why
    open.retryAtMs = this.#runtime.clock.nowMs() + this.#runtime.retryDelayMs * growth * (0.5 + this.#runtime.random())
  }

  #refused(open: Open, error: Error): void {
    const { doubts } = open
    const isRemoval = changeOf(open)?.kind.startsWith('rm-') === true
    if (doubts > 0 && isRemoval && error instanceof NotFoundError) {
      // An earlier attempt has removed it.
      this.#done(open, { outcome: null, revision: this.#runtime.peerset.newest.index })
      return
    }

    const why = `an earlier attempt was proposed, and a later one was refused (${error.message})`
    this.#fail(open, doubts === 0 ? error : mayHaveTakenEffect(open, why, error))
  }

  #commandsApplied(group: CommandGroup<unknown>, results: readonly CommandResult<unknown>[], revision: number): void {
    if (!this.#isOwn(group)) return

    for (const [at, result] of results.entries()) {
      const open = this.#open.get(group.serials[at] as number)
      if (open !== undefined) this.#decided(open, result, revision)
    }
  }

  #changeApplied({ cause: { requestId, op } }: MembershipEntry, revision: number): void {
    const open = this.#isOwn(requestId) ? this.#open.get(requestId.serial) : undefined
    // A change of two steps has two entries. The last one has the name of the change.
    if (open !== undefined && changeOf(open)?.kind === op) this.#done(open, { outcome: null, revision })
  }

  #decided(open: Open, result: CommandResult<unknown>, revision: number): void {
    switch (result.kind) {
      case 'applied':
        this.#done(open, { outcome: result.outcome, revision })
        return
      case 'known':
        this.#done(open, { outcome: result.outcome, revision: result.revision })
        return
      case 'refused':
        // The serial is used now, so no other attempt can take effect.
        this.#fail(open, result.cause)
        return
      case 'not-member':
        // This attempt has no effect. If this peer stays removed, `removed` ends the request.
        open.doubts -= 1
        this.#retryLater(
          open,
          'this peer is not a member of the cluster, or its database was replaced; ask another peer',
        )
        return
      case 'repeated':
        this.#missedFirstUse(open)
    }
  }

  /** The state knows the serial of a request that is still open. So this peer has not seen the entry that used it. */
  #missedFirstUse(open: Open): void {
    if (open.mayBeInSnapshot) {
      this.#fail(open, mayHaveTakenEffect(open, 'this peer has caught up with a snapshot, which has no responses'))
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

  #done(open: Open, responded: Responded): void {
    this.#forget(open)
    open.resolve(responded)
    this.#assignSerials()
  }

  #fail(open: Open, error: Error): void {
    this.#forget(open)
    open.reject(error)
    this.#assignSerials()
  }

  #forget(open: Open): void {
    open.signal?.removeEventListener('abort', open.onAbort)
    if (open.serial === 0) this.#withoutSerial = this.#withoutSerial.filter((other) => other !== open)
    else this.#open.delete(open.serial)
  }

  #timeout(open: Open): Error {
    const seconds = this.#runtime.limits.leaderWaitMs / 1000
    const why = this.#runtime.describeQuorum()
    if (open.doubts > 0) {
      // The write may still be on its way, so no read can show that it has failed.
      const advice =
        'command' in open.asked
          ? 'repeat it with its idempotency key, or if a second effect does no harm'
          : 'check whether it has, or repeat it'
      return new CommitOutcomeUnknownError(
        `the ${nameOf(open)} was not confirmed within ${seconds} s (${why}) and may have taken effect; ${advice}`,
      )
    }

    const last = open.detail === undefined ? '' : ` (last: ${open.detail})`
    return new NoLeaderError(
      `the ${nameOf(open)} found no leader within ${seconds} s: ${why}${last}; nothing has changed, so you can repeat it`,
    )
  }
}

function changeOf({ asked }: Open): ChangeMembershipRequest['change'] | undefined {
  return 'change' in asked ? asked.change : undefined
}

function nameOf({ asked }: Open): string {
  return 'change' in asked ? 'change of the membership' : 'write'
}

function mayHaveTakenEffect(open: Open, why: string, cause?: Error): Error {
  return new CommitOutcomeUnknownError(`the ${nameOf(open)} may have taken effect: ${why}`, { cause })
}
