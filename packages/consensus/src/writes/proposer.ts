import { type Member, OverloadedError, type PinRecord, RefusedError } from '@pinset/interface'
/**
 * Takes requests on the leader, completes them, and puts all waiting requests into one log entry.
 *
 * It proposes an entry when no write is under way, or when the entry is full. An entry contains at most one operation for each CID. The index of the
 * entry is the revision of the pin, so a conditional write must find only one state of the pin at each revision.
 */
import { bytesKey } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import {
  cidsOf,
  encodeBatch,
  encodeOperation,
  type Envelope,
  type Operation,
  rememberOperations,
} from '../codec/entry-codec.ts'
import { IDEMPOTENCY_LIMITS } from '../codec/limits.ts'
import { errorToResponse, type LeaderResponse, type ProposedOperation } from '../codec/rpc-messages.ts'
import { readRows } from '../driver/applier.ts'
import { turnScheduler } from '../driver/ticker.ts'
import { decodePinRecord, pinRowKey } from '../machine/rows.ts'
import { agreedVersion } from '../membership/quorum.ts'
import type { MemberClocks } from '../peers/member-clocks.ts'
import type { PinsetConsensusComponents, Scheduler } from '../ports.ts'
import type { Replica } from '../replica.ts'
import { toError } from '../waiting.ts'
import { completePin, type CompletionContext, pinsToRead } from './complete-pin.ts'

interface Incomplete {
  readonly asked: ProposedOperation
  /** The present pins that the leader needs to complete the request. */
  readonly cids: readonly CID[]
  readonly respond: (response: LeaderResponse) => void
}

interface Taken {
  readonly operation: Operation
  readonly bytes: Uint8Array
  readonly respond: (response: LeaderResponse) => void
}

const NO_PINS: ReadonlyMap<string, PinRecord> = new Map()
const MAX_REQUESTS_PER_READ = 256
/** Some hundred operations: a peer applies them in a few milliseconds. One larger operation has an entry for itself. */
const MAX_ENTRY_BYTES = 32 * 1024
/** The bytes before each operation in an entry. */
const OVERHEAD_BYTES = 4

export class Proposer {
  readonly #replica: Replica
  readonly #clocks: MemberClocks
  readonly #allocate: PinsetConsensusComponents['allocate']
  /** Requests that wait until the present pins are read. */
  #incomplete: Incomplete[] = []
  readonly #scheduler: Scheduler
  #isReading = false
  #waiting: Taken[] = []
  #waitingBytes = 0
  #closed = ''

  constructor(
    replica: Replica,
    clocks: MemberClocks,
    { allocate, scheduler = turnScheduler }: Pick<PinsetConsensusComponents, 'allocate' | 'scheduler'>,
  ) {
    this.#scheduler = scheduler
    this.#replica = replica
    this.#clocks = clocks
    this.#allocate = allocate
    replica.driver.onTurnBegins(() => this.#proposeWaiting())
  }

  /** Take a request. `respond` is called once: when it is in the log, or when it certainly is not. */
  submit(asked: ProposedOperation, respond: (response: LeaderResponse) => void): void {
    const queued = this.#waiting.length + this.#incomplete.length
    if (queued >= this.#replica.limits.maxQueuedOperations) {
      respond({ kind: 'not-now', detail: `${queued} operations wait on the leader` })
      return
    }
    const cids = this.#pinsToRead(asked)
    if (cids.length === 0) {
      this.#accept(asked, NO_PINS, respond)
      return
    }
    this.#incomplete.push({ asked, cids, respond })
    if (this.#isReading) return
    this.#isReading = true
    // Other requests come in the same turn. One entry for all of them costs only one sync.
    this.#scheduler.schedule(() => void this.#readPins())
  }

  /** Nothing more is proposed here. */
  close(detail: string): void {
    this.#closed = detail
    for (const { respond } of this.#waiting.splice(0)) respond({ kind: 'not-now', detail })
  }

  #pinsToRead({ request }: ProposedOperation): readonly CID[] {
    if (request.kind !== 'pin' && request.kind !== 'pin-many') return []
    const { replication } = this.#replica.peerset.newest.membership
    if (request.kind === 'pin') return pinsToRead(request.pin, replication)
    return request.pins.flatMap((pin) => pinsToRead(pin, replication))
  }

  /** Complete requests whose present pins have to be read. */
  async #readPins(): Promise<void> {
    while (this.#incomplete.length > 0) {
      const requests = this.#incomplete.splice(0, MAX_REQUESTS_PER_READ)
      try {
        const pins = await this.#presentPins(requests)
        for (const { asked, respond } of requests) this.#accept(asked, pins, respond)
      } catch (err) {
        for (const { respond } of requests) respond({ kind: 'not-now', detail: toError(err).message })
      }
    }
    this.#isReading = false
  }

  async #presentPins(requests: readonly Incomplete[]): Promise<ReadonlyMap<string, PinRecord>> {
    const { conditions, clock, limits, storage } = this.#replica
    const cids = requests.flatMap((request) => request.cids)
    // An updated pin must be found, even if it was recorded a moment ago. For allocations, older pins are good enough.
    const isUpdate = requests.some(({ asked: { request } }) => request.kind === 'pin' && request.pin.pinUpdate !== null)
    const commitIndex = isUpdate ? this.#replica.status().commitIndex : 0
    // A new leader knows what is committed once it has applied an entry of its own term.
    const isUpToDate = (): boolean =>
      !this.#replica.isLeader ||
      (this.#replica.meta.appliedTerm === this.#replica.term && this.#replica.appliedIndex >= commitIndex)
    if (!(await conditions.until(isUpToDate, { deadlineMs: clock.nowMs() + limits.leaderWaitMs })))
      throw new Error('the leader has not applied its log yet')
    const values = await readRows(storage, cids.map(pinRowKey))
    return new Map(
      values.flatMap((value, at) =>
        value === undefined ? [] : [[bytesKey((cids[at] as CID).bytes), decodePinRecord(value)]],
      ),
    )
  }

  #accept(
    asked: ProposedOperation,
    pins: ReadonlyMap<string, PinRecord>,
    respond: (response: LeaderResponse) => void,
  ): void {
    const { isLeader, driver } = this.#replica
    if (!isLeader || this.#closed !== '') {
      respond({ kind: 'not-now', detail: this.#closed || 'this peer does not lead' })
      return
    }
    try {
      const operation = this.#operationOf(asked, pins)
      const bytes = encodeOperation(operation)
      this.#waiting.push({ operation, bytes, respond })
      this.#waitingBytes += bytes.length + OVERHEAD_BYTES
    } catch (err) {
      respond(errorToResponse(toError(err)))
      return
    }
    driver.wake()
  }

  #operationOf({ request, ...asked }: ProposedOperation, pins: ReadonlyMap<string, PinRecord>): Operation {
    const { membership } = this.#replica.peerset.newest
    const { members } = membership
    const nowMs = this.#clocks.nowMs()
    const envelope: Envelope = { ...asked, timeMs: nowMs }
    const refusal = admitProposal(envelope, {
      members,
      idempotencyKeys: this.#replica.idempotencyKeys,
    })
    if (refusal !== null) throw refusal
    const version = agreedVersion(members)
    const completion: CompletionContext = {
      nowMs,
      defaults: membership.replication,
      find: (cid) => pins.get(bytesKey(cid.bytes)),
      allocate: this.#allocate,
    }
    if (request.kind === 'pin') return { ...request, version, envelope, pin: completePin(request.pin, completion) }
    if (request.kind !== 'pin-many') return { ...request, version, envelope }
    return { ...request, version, envelope, pins: request.pins.map((pin) => completePin(pin, completion)) }
  }

  /** Propose what waits, at the beginning of a turn of the driver. */
  #proposeWaiting(): void {
    const { driver } = this.#replica
    while (this.#waiting.length > 0 && (driver.persisterFree || this.#isFull())) this.#propose(this.#take())
  }

  #isFull(): boolean {
    return this.#waitingBytes >= MAX_ENTRY_BYTES
  }

  /** The operations of the next entry. */
  #take(): readonly Taken[] {
    const cids = new Set<string>()
    let bytes = 0
    let count = 0
    for (const { operation, bytes: encoded } of this.#waiting) {
      const own = cidsOf(operation).map(({ bytes: cid }) => bytesKey(cid))
      const size = bytes + encoded.length + OVERHEAD_BYTES
      if (count > 0 && (size > MAX_ENTRY_BYTES || own.some((cid) => cids.has(cid)))) break
      for (const cid of own) cids.add(cid)
      bytes = size
      count += 1
    }
    this.#waitingBytes -= bytes
    return this.#waiting.splice(0, count)
  }

  #propose(taken: readonly Taken[]): void {
    const data = encodeBatch(taken.map(({ bytes }) => bytes))
    rememberOperations(
      data,
      taken.map(({ operation }) => operation),
    )
    const tell = (response: LeaderResponse): void => {
      for (const each of taken) each.respond(response)
    }
    this.#replica.driver.propose(data, {
      done: () => tell({ kind: 'taken' }),
      dropped: ({ detail }) => tell({ kind: 'not-now', detail }),
    })
  }
}

/** The reason why the leader must not propose an operation. Null when it may. */
export function admitProposal(
  { requestId, idempotencyKey }: Envelope,
  { members, idempotencyKeys }: { readonly members: readonly Member[]; readonly idempotencyKeys: number },
): OverloadedError | RefusedError | null {
  const { peerId, storageId } = requestId
  if (!members.some((member) => member.peerId === peerId && member.storageId === storageId)) {
    return new RefusedError(
      `${peerId} with the database ${storageId} is not a member of this cluster; add it, or ask a member`,
    )
  }
  if (idempotencyKey !== null && idempotencyKeys >= IDEMPOTENCY_LIMITS.maxKeys) {
    return new OverloadedError(
      `${idempotencyKeys} idempotency keys are kept and no more fit; repeat later, or without a key`,
    )
  }
  return null
}
