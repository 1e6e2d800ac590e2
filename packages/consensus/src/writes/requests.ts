/**
 * The requests of this peer's callers that have no response yet: pins, unpins and membership changes.
 *
 * Each request has an id and goes to the leader. The leader only confirms that the request is in its log. The result comes from the log of this
 * peer, once it has applied the entry with this id. The peer sends a request again with the same id if the leader changes or does not respond, or if
 * a snapshot has replaced the entry. The state applies each request once.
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
} from '@pinset/interface'
import { invariant } from '@pinset/raft'

import type { RequestId } from '../codec/fields.ts'
import { LOG_LIMITS } from '../codec/limits.ts'
import { membershipOrNone } from '../codec/membership-codec.ts'
import type { OperationOutcome } from '../codec/pin-codec.ts'
import {
  ADDED_IN_VERSION,
  type ChangeMembershipRequest,
  type LeaderResponse,
  type ProposedOperation,
} from '../codec/rpc-messages.ts'
import type { AppliedEntry } from '../machine/machine.ts'
import { REFUSALS } from '../machine/rows.ts'
import { whyTooOld } from '../membership/quorum.ts'
import type { ConsensusStorage } from '../ports.ts'
import type { Replica } from '../replica.ts'
import { toError } from '../waiting.ts'

/** A request without its id. */
type Asked = Omit<ProposedOperation, 'requestId'> | Omit<ChangeMembershipRequest, 'requestId'>
export type Sent = ProposedOperation | ChangeMembershipRequest

/** @property outcome - null for a change of the membership. */
export type Responded = Committed<OperationOutcome | null>

/** Gives a request to the leader. `respond` is called once, at any time. */
type Send = (leader: PeerId, request: Sent, respond: (response: LeaderResponse) => void) => void

/** What requests use of the replica. */
type Own = Pick<
  Replica,
  'peerId' | 'storage' | 'clock' | 'random' | 'limits' | 'retryDelayMs' | 'leader' | 'peerset' | 'driver'
> & { describeQuorum(): string }

interface Open {
  readonly asked: Asked
  readonly deadlineMs: number
  readonly resolve: (responded: Responded) => void
  readonly reject: (error: Error) => void
  readonly signal: AbortSignal | undefined
  readonly onAbort: () => void
  /** 0 until the request gets a serial. */
  serial: number
  /** How often it was sent. */
  attempt: number
  /** How many attempts may be in the log of some peer. */
  doubts: number
  retryAtMs: number
  /** Why the last attempt was not taken. */
  detail: string
}

/** So many changes of the membership may wait in addition to the writes. */
const MAX_MORE_CHANGES = 64

export class Requests {
  readonly #replica: Own
  readonly #serials: Serials
  readonly #sendTo: Send
  readonly #startedMs: number
  /** By serial, in ascending order. */
  readonly #open = new Map<number, Open>()
  #withoutSerial: Open[] = []
  #closed: Error | null = null

  constructor(replica: Own, serials: Serials, send: Send) {
    this.#replica = replica
    this.#serials = serials
    this.#sendTo = send
    this.#startedMs = replica.clock.wallMs()
  }

  get count(): number {
    return this.#open.size + this.#withoutSerial.length
  }

  /**
   * Resolves once this peer has applied the response.
   *
   * @throws {NoLeaderError} {OverloadedError} {RefusedError} {InvalidRequestError} nothing has changed.
   * @throws {CommitOutcomeUnknownError} the request may have taken effect.
   */
  ask(asked: Asked, signal?: AbortSignal): Promise<Responded> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      if (this.#closed !== null) throw this.#closed
      const isChange = 'change' in asked
      if (this.count >= this.#replica.limits.maxPendingCalls + (isChange ? MAX_MORE_CHANGES : 0)) {
        throw new OverloadedError(
          `${this.count} requests are already waiting on this peer; nothing has changed, try again later`,
        )
      }
      const open: Open = {
        asked,
        deadlineMs: this.#replica.clock.nowMs() + this.#replica.limits.leaderWaitMs,
        resolve,
        reject,
        signal,
        // What was proposed may still take effect.
        onAbort: () => this.#fail(open, toError(signal?.reason)),
        serial: 0,
        attempt: 0,
        doubts: 0,
        retryAtMs: 0,
        detail: '',
      }
      signal?.addEventListener('abort', open.onAbort, { once: true })
      // The leader promotes a learner because it runs now. And an operator must be able to remove a peer while many clients write.
      if (isChange) this.#withoutSerial.unshift(open)
      else this.#withoutSerial.push(open)
      this.#begin()
    })
  }

  /** These entries are applied here, and can be read. */
  applied(entries: readonly AppliedEntry[]): void {
    if (this.#open.size === 0) return
    for (const { index, operations, membership } of entries) {
      for (const { operation, outcome, revision } of operations) {
        const open = this.#find(operation.envelope.requestId)
        if (open !== undefined) this.#decided(open, outcome, revision)
      }
      if (membership !== null) {
        const { requestId, op } = membership.cause
        const open = this.#find(requestId)
        // A change of two steps has two entries. The last one has the name of the change.
        if (open !== undefined && 'change' in open.asked && open.asked.change.kind === op) {
          this.#done(open, { outcome: null, revision: index })
        }
      }
    }
  }

  /** Send all requests again: the leader or the term has changed, or a snapshot has replaced entries. */
  sendAll(): void {
    const leader = this.#replica.leader
    if (leader === null) return
    for (const open of Array.from(this.#open.values())) this.#send(open, leader)
  }

  /** This peer was removed at this index. It receives no more entries, so it cannot respond. */
  removed(index: number): void {
    for (const open of [...this.#open.values(), ...this.#withoutSerial]) {
      const { asked, doubts } = open
      const why = this.#replica.describeQuorum()
      if ('change' in asked && asked.change.kind === 'rm-peer' && asked.change.peerId === this.#replica.peerId) {
        this.#done(open, { outcome: null, revision: index })
      } else this.#fail(open, doubts === 0 ? new RefusedError(why) : mayHaveTakenEffect(open, why))
    }
  }

  /** At every tick of the clock: end what takes too long, and send again what was not taken. */
  tick(): void {
    if (this.count === 0) return
    const nowMs = this.#replica.clock.nowMs()
    const leader = this.#replica.leader
    for (const open of [...this.#open.values(), ...this.#withoutSerial]) {
      if (nowMs >= open.deadlineMs) this.#fail(open, this.#timeout(open))
      else if (leader !== null && open.serial > 0 && nowMs >= open.retryAtMs) this.#send(open, leader)
    }
  }

  /** End all requests and accept no new ones. A request that certainly has no effect fails with `cause`. */
  close(cause: Error): void {
    this.#closed ??= cause
    for (const open of [...this.#open.values(), ...this.#withoutSerial]) {
      this.#fail(open, open.doubts === 0 ? cause : mayHaveTakenEffect(open, cause.message, cause))
    }
  }

  /** The state remembers the responses of a limited number of writes. More of them wait here until the oldest ends. */
  #begin(): void {
    while (this.#closed === null) {
      const [open] = this.#withoutSerial
      if (open === undefined) return
      const isFull = this.#serials.next - this.#lowWater > LOG_LIMITS.maxOpenRequests
      if (isFull && 'fingerprint' in open.asked) return
      try {
        open.serial = this.#serials.take()
      } catch (err) {
        this.#fail(open, toError(err))
        return
      }
      this.#withoutSerial.shift()
      this.#open.set(open.serial, open)
      const leader = this.#replica.leader
      if (leader !== null) this.#send(open, leader)
    }
  }

  /** All requests up to this serial have ended. Changes of the membership do not count: the state does not remember their serials. */
  get #lowWater(): number {
    for (const [serial, { asked }] of this.#open) if ('fingerprint' in asked) return serial - 1
    return this.#serials.next - 1
  }

  #send(open: Open, leader: PeerId): void {
    const { asked, serial } = open
    const { peerId, storage } = this.#replica
    const { storageId } = storage.identity
    const requestId = {
      peerId,
      storageId,
      startedMs: this.#startedMs,
      serial,
      lowWater: Math.min(this.#lowWater, serial - 1),
    }
    open.attempt += 1
    open.doubts += 1
    open.retryAtMs = Infinity
    const { attempt } = open
    this.#sendTo(leader, { ...asked, requestId }, (response) => this.#responded(open, attempt, response))
  }

  #responded(open: Open, attempt: number, response: LeaderResponse): void {
    if (this.#open.get(open.serial) !== open) return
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
        this.#repeat(open, response.detail)
    }
  }

  /** Send the request again after a pause. */
  #repeat(open: Open, why: string): void {
    const growth = Math.min(4, 1 + open.attempt / 4)
    open.detail = why
    open.retryAtMs = this.#replica.clock.nowMs() + this.#replica.retryDelayMs * growth * (0.5 + this.#replica.random())
  }

  #refused(open: Open, error: Error): void {
    const { asked, doubts } = open
    const isRemoval = 'change' in asked && asked.change.kind.startsWith('rm-')
    if (doubts > 0 && isRemoval && error instanceof NotFoundError) {
      this.#done(open, { outcome: null, revision: this.#replica.peerset.newest.index }) // An earlier attempt has removed it.
      return
    }
    const why = `an earlier attempt was proposed, and a later one was refused (${error.message})`
    this.#fail(open, doubts === 0 ? error : mayHaveTakenEffect(open, why, error))
  }

  #decided(open: Open, outcome: OperationOutcome, revision: number): void {
    const reason = outcome.kind === 'refused' ? outcome.reason : ''
    if (reason === REFUSALS.serialOfAnotherRequest || reason === REFUSALS.serialForgotten) {
      const why = 'the cluster knows requests of this peer that its database does not know'
      this.#replica.driver.halt(new DataLossError(`${why}. Was an old copy of its data directory put back?`))
    } else if (reason === REFUSALS.notMember || reason === REFUSALS.tooManyOpen) {
      // This attempt has no effect, and the state does not keep its response. If this peer stays removed, `removed` ends the request.
      open.doubts -= 1
      this.#repeat(open, reason)
    } else {
      this.#done(open, { outcome, revision })
    }
  }

  #find({ peerId, storageId, startedMs, serial }: RequestId): Open | undefined {
    const { storage } = this.#replica
    const isOwn =
      peerId === this.#replica.peerId && storageId === storage.identity.storageId && startedMs === this.#startedMs
    return isOwn ? this.#open.get(serial) : undefined
  }

  #done(open: Open, responded: Responded): void {
    this.#forget(open)
    open.resolve(responded)
    this.#begin()
  }

  #fail(open: Open, error: Error): void {
    this.#forget(open)
    open.reject(error)
    this.#begin()
  }

  #forget(open: Open): void {
    open.signal?.removeEventListener('abort', open.onAbort)
    if (open.serial === 0) this.#withoutSerial = this.#withoutSerial.filter((other) => other !== open)
    else this.#open.delete(open.serial)
  }

  #timeout(open: Open): Error {
    const seconds = this.#replica.limits.leaderWaitMs / 1000
    const why = this.#replica.describeQuorum()
    if (open.doubts > 0) {
      return new CommitOutcomeUnknownError(
        `the ${nameOf(open)} was not confirmed within ${seconds} s (${why}) and may have taken effect; check whether it has, or repeat it`,
      )
    }
    const last = open.detail === '' ? '' : ` (last: ${open.detail})`
    return new NoLeaderError(
      `the ${nameOf(open)} found no leader within ${seconds} s: ${why}${last}; nothing has changed, so you can repeat it`,
    )
  }
}

function nameOf({ asked }: Open): string {
  return 'change' in asked ? 'change of the membership' : 'write'
}

function mayHaveTakenEffect(open: Open, why: string, cause?: Error): Error {
  return new CommitOutcomeUnknownError(`the ${nameOf(open)} may have taken effect: ${why}`, { cause })
}

/** Three hours of 100 000 requests per second. 2^53 serials last for eight million starts. */
const SERIALS_PER_BLOCK = 2 ** 30

/**
 * Numbers for the requests of this peer. Together with the peer id and the storage id, a serial names one request for good.
 *
 * The log database reserves a block of serials before the first of them is used. So no serial is used twice, whatever this peer has applied, and
 * whatever its clock says.
 */
export class Serials {
  readonly #reserve: ConsensusStorage['reserveSerials']
  #next = 1
  /** The first serial that is not reserved. */
  #end = 1
  #reserving: Promise<void> | null = null

  constructor(reserve: ConsensusStorage['reserveSerials']) {
    this.#reserve = reserve
  }

  /** The serial that `take` returns next. */
  get next(): number {
    return this.#next
  }

  /** Reserve a block above this serial; before the first `take`. */
  async reserveAbove(above: number): Promise<void> {
    this.#reserving ??= this.#reserveBlock(above).finally(() => {
      this.#reserving = null
    })
    await this.#reserving
  }

  /** @throws {OverloadedError} the disk has not responded for long. */
  take(): number {
    // If the write fails, the peer halts, and all requests end.
    if (this.#end - this.#next < SERIALS_PER_BLOCK / 2) this.reserveAbove(0).catch(() => {})
    if (this.#next >= this.#end) {
      throw new OverloadedError('the disk of this peer does not answer; nothing was proposed, try again later')
    }
    this.#next += 1
    return this.#next - 1
  }

  async #reserveBlock(above: number): Promise<void> {
    const first = await this.#reserve({ count: SERIALS_PER_BLOCK, above })
    invariant(first >= this.#end, () => `serials are given out once: ${first} after ${this.#end}`)
    if (first > this.#end) this.#next = first
    this.#end = first + SERIALS_PER_BLOCK
  }
}

export type RequestKind = keyof typeof ADDED_IN_VERSION

/** @throws {RefusedError} this peer was removed, or a member is too old for this kind of request. */
export function checkWritable(replica: Replica, kind: RequestKind | undefined): void {
  if (replica.peerset.relation === 'removed') throw new RefusedError(`nothing was changed: ${replica.describeQuorum()}`)
  // An older leader would not understand a newer request. The common version of the committed members never becomes lower.
  const version = kind && ADDED_IN_VERSION[kind]
  const why = version === undefined ? null : whyTooOld(membershipOrNone(replica.meta.membership).members, version)
  if (why !== null) throw new RefusedError(why)
}
