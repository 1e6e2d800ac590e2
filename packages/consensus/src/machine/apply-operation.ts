/**
 * Applies one operation to the pinset and decides its outcome.
 *
 * The checks have this order: the peer that received the request is a member, the request id, the idempotency key, `ifModifiedIndex`, the
 * operation itself. The state keeps the outcome: a repeated request gets the same response and changes nothing.
 */
import type { Membership, PinManyOutcome, PinOutcome } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { cidsOf, type Envelope, type Operation } from '../codec/entry-codec.ts'
import { bytesEqual } from '../codec/fields.ts'
import { decodePin, type KeyedOutcome, type LoggedRequest, type OperationOutcome } from '../codec/pin-codec.ts'
import type { ChangingRows } from './changing-rows.ts'
import { changeDomain } from './domain-table.ts'
import type { IdempotencyTable } from './idempotency-table.ts'
import type { Admittance, OriginTable } from './origin-table.ts'
import type { OwnerTable } from './owner-table.ts'
import { replacedBy, requestToStore } from './pin-row.ts'
import { pinned, type PinTable, type Writing } from './pin-table.ts'
import {
  type AppliedOperation,
  decodeNameRow,
  encodeNameRow,
  type FinishedRequest,
  KEPT_FINGERPRINT_BYTES,
  nameRowKey,
  recordOfRow,
  REFUSALS,
  refused,
} from './rows.ts'
import { changeUsers } from './user-table.ts'

const REASONS: readonly string[] = Object.values(REFUSALS)

/** The state while a list of entries is applied. */
export interface MachineRun {
  readonly rows: ChangingRows
  readonly origins: OriginTable
  readonly idempotency: IdempotencyTable
  readonly owners: OwnerTable
  readonly pins: PinTable
  members: Membership
}

/** @param index - of the entry that contains the operation. */
export function applyOperation(run: MachineRun, index: number, operation: Operation): AppliedOperation {
  const { requestId, timeMs } = operation.envelope
  run.idempotency.passTime(timeMs)
  const isMember = run.members.members.some(
    (member) => member.peerId === requestId.peerId && member.storageId === requestId.storageId,
  )
  if (!isMember) return decided(operation, index, refused(REFUSALS.notMember))
  const admittance = run.origins.admit(requestId)
  if (admittance.kind === 'forgotten') return decided(operation, index, refused(REFUSALS.serialForgotten))
  if (admittance.kind === 'full') return decided(operation, index, refused(REFUSALS.tooManyOpen))
  if (admittance.kind === 'answered') return repeatRequest(run, index, operation, admittance)

  const applied = applyNewRequest(run, index, operation)
  const { outcome } = applied
  run.origins.respond(requestId, responseToKeep(applied), outcome.kind === 'unpinned' ? outcome.pin : null)
  return applied
}

function applyNewRequest(run: MachineRun, index: number, operation: Operation): AppliedOperation {
  const { envelope } = operation
  const known = run.idempotency.lookUp(envelope)
  if (known !== null) return { operation, revision: index, repeated: false, ...known }
  if (operation.kind === 'domain') return decided(operation, index, changeDomain(run.rows, operation.change))
  if (operation.kind === 'user')
    return decided(operation, index, changeUsers(run.rows, run.owners, operation.change, envelope.timeMs))
  const writing = writingOf(run, index, envelope)
  if (operation.kind !== 'pin' && operation.kind !== 'unpin')
    return decided(operation, index, changeMany(run, operation, writing))
  const outcome = changeOne(run, operation, writing)
  run.idempotency.add(envelope, index, outcome)
  return decided(operation, index, outcome)
}

function decided(operation: Operation, revision: number, outcome: OperationOutcome): AppliedOperation {
  return { operation, outcome, revision, repeated: false }
}

/** All new requests of one owner in one operation get the same creation time. */
function writingOf({ owners }: MachineRun, index: number, { actor, isNew, isUpload, timeMs }: Envelope): Writing {
  const times = new Map<string, number>()
  const createdMs = (owner: string): number => {
    if (!times.has(owner)) times.set(owner, owners.nextCreatedMs(owner, timeMs))
    return times.get(owner) as number
  }
  return { index, actor, isNew, isUpload, createdMs }
}

type SingleOperation = Extract<Operation, { readonly kind: 'pin' | 'unpin' }>
type ManyOperation = Extract<Operation, { readonly kind: `${string}-many` }>

function changeOne({ pins, rows }: MachineRun, operation: SingleOperation, writing: Writing): KeyedOutcome {
  const { ifModifiedIndex, ifNameUnchangedSince } = operation.envelope
  if (ifModifiedIndex !== null) {
    const modifiedIndex = pins.get(cidsOf(operation)[0] as CID)?.modifiedIndex ?? 0
    if (modifiedIndex !== ifModifiedIndex) return { kind: 'conflict', modifiedIndex }
  }
  if (operation.kind === 'unpin') return pins.remove(operation.removal, writing)
  if (operation.pin.name === '') return pins.put(operation.pin, writing)
  const name = rows.at(nameRowKey(operation.pin))
  if (ifNameUnchangedSince !== null && name.value !== undefined) {
    const { modifiedIndex } = decodeNameRow(name.value)
    if (modifiedIndex > ifNameUnchangedSince) return { kind: 'conflict', modifiedIndex }
  }
  const outcome = pins.put(operation.pin, writing)
  if (outcome.kind === 'pinned' && outcome.changed) name.value = encodeNameRow({ modifiedIndex: writing.index })
  return outcome
}

function changeMany(run: MachineRun, operation: ManyOperation, writing: Writing): PinManyOutcome {
  const { pins, members } = run
  const since = operation.envelope.ifModifiedIndex
  const refusals: { cid: CID; reason: string }[] = []
  /** See `PinManyOptions.ifUnchangedSince`. */
  const mayChange = ({ cid }: { readonly cid: CID }): boolean => {
    if (since === null) return true
    const row = pins.get(cid)
    const isAllowed = row === undefined ? since === 0 || operation.kind !== 'pin-many' : row.modifiedIndex <= since
    if (!isAllowed) refusals.push({ cid, reason: REFUSALS.changedMeanwhile })
    return isAllowed
  }
  if (operation.kind === 'pin-many') {
    for (const pin of operation.pins.filter(mayChange)) {
      const outcome = pins.put(pin, writing)
      if (outcome.kind === 'refused') refusals.push({ cid: pin.cid, reason: outcome.reason })
    }
  } else if (operation.kind === 'unpin-many') {
    for (const removal of operation.removals.filter(mayChange)) pins.remove(removal, writing)
  } else for (const update of operation.updates.filter(mayChange)) pins.update(update, members, writing)
  return { kind: 'pinned-many', refused: refusals }
}

/** What the row of the origin keeps of an outcome. */
function responseToKeep({ operation, outcome, revision }: AppliedOperation): FinishedRequest {
  const refusal = outcome.kind === 'pinned-many' ? outcome.refused[0] : outcome.kind === 'refused' ? outcome : undefined
  const isUnchanged = outcome.kind === 'pinned' && !outcome.changed
  return {
    kind: outcome.kind,
    revision,
    modifiedIndex: isUnchanged || outcome.kind === 'conflict' ? outcome.modifiedIndex : 0,
    reason: refusal === undefined ? 0 : REASONS.indexOf(refusal.reason) + 1,
    fingerprint: shortFingerprint(operation),
    createdMs: outcome.kind === 'pinned' ? outcome.request.createdMs : 0,
  }
}

/** Tells requests with the same id apart. */
function shortFingerprint({ envelope: { fingerprint, requestId } }: Operation): Uint8Array {
  const short = Uint8Array.from(fingerprint.subarray(0, KEPT_FINGERPRINT_BYTES))
  const view = new DataView(short.buffer)
  view.setBigUint64(0, view.getBigUint64(0) ^ BigInt(requestId.startedMs))
  return short
}

/** Repeat the response to a request that has finished before. */
function repeatRequest(
  run: MachineRun,
  index: number,
  operation: Operation,
  { request, removed }: Admittance & { kind: 'answered' },
): AppliedOperation {
  const isSame = bytesEqual(request.fingerprint, shortFingerprint(operation))
  const outcome = isSame ? firstOutcome(run, operation, request, removed) : null
  if (outcome === null) return decided(operation, index, refused(REFUSALS.serialOfAnotherRequest))
  return { operation, outcome, revision: request.revision, repeated: true }
}

/** The outcome that the request had the first time. Null: the response does not belong to this operation. */
function firstOutcome(
  run: MachineRun,
  operation: Operation,
  request: FinishedRequest,
  removed: Uint8Array | undefined,
): OperationOutcome | null {
  const reason = REASONS[request.reason - 1] ?? `refused for reason ${request.reason}`
  switch (request.kind) {
    case 'pinned':
      return operation.kind === 'pin' ? pinnedBefore(run, operation.pin, request) : null
    case 'unpinned':
      return operation.kind === 'unpin' && removed !== undefined ? { kind: 'unpinned', pin: decodePin(removed) } : null
    case 'not-pinned':
      return operation.kind === 'unpin' ? { kind: 'not-pinned' } : null
    case 'conflict':
      return { kind: 'conflict', modifiedIndex: request.modifiedIndex }
    case 'refused':
      return refused(reason)
    case 'expired':
      return { kind: 'expired' }
    case 'done':
      return operation.kind === 'user' || operation.kind === 'domain' ? { kind: 'done' } : null
    case 'pinned-many': {
      if (operation.kind === 'pin' || operation.kind === 'unpin') return null
      // The state keeps only the first refusal. So every pin that the operation has not visibly written counts as refused.
      const isWritten = (cid: CID): boolean => {
        const row = run.pins.get(cid)
        return row === undefined ? operation.kind !== 'pin-many' : row.modifiedIndex === request.revision
      }
      const cids = request.reason === 0 ? [] : cidsOf(operation).filter((cid) => !isWritten(cid))
      return { kind: 'pinned-many', refused: cids.map((cid) => ({ cid, reason })) }
    }
  }
}

/** Describes the request that an operation has written before. Others may have changed or removed it since. */
function pinnedBefore(run: MachineRun, given: LoggedRequest, first: FinishedRequest): PinOutcome {
  const changed = first.modifiedIndex === 0
  const modifiedIndex = changed ? first.revision : first.modifiedIndex
  const row = run.pins.get(given.cid)
  const found = replacedBy({ ...given, createdMs: first.createdMs }, row)
  const request = requestToStore(given, first.createdMs, row, found)
  const requests = found && row?.requests.map((each) => (each === found ? request : each))
  return pinned(recordOfRow({ ...(row ?? given), requests: requests ?? [request], modifiedIndex }), request, changed)
}
