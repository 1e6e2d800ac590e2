/**
 * Applies one operation to the pinset and decides its outcome.
 *
 * The checks have this order: the peer that received the request is a member, the request id, the idempotency key, `ifModifiedIndex`, the
 * operation itself. The state keeps the outcome: a repeated request gets the same response and changes nothing.
 */
import {
  type Membership,
  type Pin,
  PIN_LIMITS,
  type PinManyOutcome,
  type PinOutcome,
  type PinsetChange,
  type RefusedOutcome,
} from '@pinset/interface'
import { addRequest, keepRequests, removeRequest } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { Envelope, Operation } from '../codec/entry-codec.ts'
import { bytesEqual } from '../codec/fields.ts'
import { LOG_LIMITS } from '../codec/limits.ts'
import { encodePinContent, encodePinRequest, type KeyedOutcome, type OperationOutcome } from '../codec/pin-codec.ts'
import type { IdempotencyTable } from './idempotency-table.ts'
import type { ChangingRows, LoadedRow } from './loaded-rows.ts'
import type { Admittance, OriginTable } from './origin-table.ts'
import type { PinChange } from './pin-index.ts'
import {
  type AppliedOperation,
  type FinishedRequest,
  decodePinRow,
  encodePinRow,
  KEPT_FINGERPRINT_BYTES,
  pinOfRow,
  type PinRow,
  pinRowKey,
  REFUSALS,
  refused,
} from './rows.ts'

const REASONS: readonly string[] = Object.values(REFUSALS)
/** A pin must fit into an operation, because the leader writes it again when it reallocates the pin. */
const MAX_CONTENT_BYTES = LOG_LIMITS.maxOperationBytes - 1024

type Mutable<Value> = { -readonly [Key in keyof Value]: Value[Key] }

/** The state while a list of entries is applied. */
export interface MachineRun {
  readonly rows: ChangingRows
  readonly origins: OriginTable
  readonly idempotency: IdempotencyTable
  members: Membership
  pinCount: number
  /** The changed pins by row. */
  readonly changes: Map<LoadedRow, PinChange & { readonly cid: CID }>
  /** All changes of pins in the order of the log. */
  readonly history: Mutable<PinsetChange>[]
  /** The user who asked for the present operation. Empty: not known. */
  actor: string
}

/** @param index - of the entry that contains the operation. */
export function applyOperation(run: MachineRun, index: number, operation: Operation): AppliedOperation {
  const { actor, requestId, timeMs } = operation.envelope
  run.actor = actor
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
  if (operation.kind === 'pin-many') return decided(operation, index, pinMany(run, index, operation))
  if (operation.kind === 'unpin-many') return decided(operation, index, unpinMany(run, index, operation))
  const outcome = changePinset(run, index, operation)
  run.idempotency.add(envelope, index, outcome)
  return decided(operation, index, outcome)
}

function decided(operation: Operation, revision: number, outcome: OperationOutcome): AppliedOperation {
  return { operation, outcome, revision, repeated: false }
}

type PinManyOperation = Extract<Operation, { readonly kind: 'pin-many' }>
type UnpinManyOperation = Extract<Operation, { readonly kind: 'unpin-many' }>

function pinMany(run: MachineRun, index: number, { pins, envelope }: PinManyOperation): PinManyOutcome {
  const { ifModifiedIndex } = envelope
  const refused = pins.flatMap((pin) => {
    const row = run.rows.at(pinRowKey(pin.cid))
    const current = readPin(row)
    const given = { pin: withDate(pin, current, envelope), content: encodePinContent(pin) }
    if (current !== null && isStored(given, current)) return []
    if (isChanged(current, ifModifiedIndex)) return { cid: pin.cid, reason: REFUSALS.changedMeanwhile }
    const outcome = putPin(run, index, given, row, current, waysToStore(ifModifiedIndex))
    return outcome.kind === 'refused' ? { cid: pin.cid, reason: outcome.reason } : []
  })
  return { kind: 'pinned-many', refused }
}

function unpinMany(run: MachineRun, index: number, { cids, envelope }: UnpinManyOperation): PinManyOutcome {
  const refused = cids.flatMap((cid) => {
    const row = run.rows.at(pinRowKey(cid))
    const current = readPin(row)
    if (current === null) return []
    if (isChanged(current, envelope.ifModifiedIndex)) return { cid, reason: REFUSALS.changedMeanwhile }
    deletePin(run, index, pinOfRow(current), row, current)
    return []
  })
  return { kind: 'pinned-many', refused }
}

/** The pins that a repeated operation could not record. @param revision - at which it was applied the first time. */
function refusedPins(
  run: MachineRun,
  { pins, envelope }: PinManyOperation,
  revision: number,
): PinManyOutcome['refused'] {
  const { ifModifiedIndex } = envelope
  return pins.flatMap((pin) => {
    const current = readPin(run.rows.at(pinRowKey(pin.cid)))
    if (current?.modifiedIndex === revision) return []
    const given = { pin: withDate(pin, current, envelope), content: encodePinContent(pin) }
    if (current !== null && isStored(given, current)) return []
    if (isChanged(current, ifModifiedIndex)) return { cid: pin.cid, reason: REFUSALS.changedMeanwhile }
    const stored = pinToStore(pin, current, waysToStore(ifModifiedIndex))
    return 'reason' in stored ? { cid: pin.cid, reason: stored.reason } : []
  })
}

/** The pins that exist after a repeated operation. Somebody else has changed them before it, or pinned them again after it. */
function presentPins(run: MachineRun, { cids }: UnpinManyOperation): PinManyOutcome['refused'] {
  return cids.flatMap((cid) =>
    run.rows.get(pinRowKey(cid)) === undefined ? [] : { cid, reason: REFUSALS.changedMeanwhile },
  )
}

/** Whether the condition of an operation on many pins forbids to write this one. See `PinManyOptions.ifUnchangedSince`. */
function isChanged(current: PinRow | null, ifUnchangedSince: number | null): boolean {
  if (ifUnchangedSince === null) return false
  return current === null ? ifUnchangedSince > 0 : current.modifiedIndex > ifUnchangedSince
}

/** Whoever names the revision of existing pins knows their requests, too. */
function waysToStore(ifUnchangedSince: number | null): StoreMode {
  return ifUnchangedSince === null || ifUnchangedSince === 0 ? 'keep-requests' : 'replace'
}

function changePinset(
  run: MachineRun,
  index: number,
  operation: Exclude<Operation, PinManyOperation | UnpinManyOperation>,
): KeyedOutcome {
  const cid = operation.kind === 'pin' ? operation.pin.cid : operation.cid
  const row = run.rows.at(pinRowKey(cid))
  const current = readPin(row)
  const modifiedIndex = current?.modifiedIndex ?? 0
  const { ifModifiedIndex, isUpload, serviceRequest, timeMs } = operation.envelope
  if (ifModifiedIndex !== null && ifModifiedIndex !== modifiedIndex) return { kind: 'conflict', modifiedIndex }
  if (operation.kind === 'pin') {
    const given = { pin: withDate(operation.pin, current, operation.envelope), content: operation.content, isUpload }
    return putPin(run, index, given, row, current, serviceRequest === '' ? 'keep-requests' : 'add-request')
  }
  if (current === null) return { kind: 'not-pinned' }
  const pin = pinOfRow(current)
  const rest = serviceRequest === '' ? null : removeRequest(pin, serviceRequest, timeMs)
  if (rest === pin) return { kind: 'not-pinned' }
  if (rest === null) deletePin(run, index, pin, row, current)
  else storePin(run, index, { pin: rest, content: encodePinContent(rest) }, row, current)
  return { kind: 'unpinned', pin }
}

function deletePin(run: MachineRun, index: number, { cid, name }: Pin, row: LoadedRow, current: PinRow): void {
  row.value = undefined
  run.pinCount -= 1
  auditLog(run, row, current, { kind: 'unpin', revision: index, cid, name })
}

interface EncodedPin {
  readonly pin: Pin
  readonly content: Uint8Array
  /** Peers must learn of an upload, so it is a change even if the pin stays the same. */
  readonly isUpload?: boolean
}

/** The leader has decided whether the pin gets another date. If not, the operation has the date 0. */
function withDate(pin: Pin, current: PinRow | null, { timeMs }: Envelope): Pin {
  return pin.timestampMs === 0 ? { ...pin, timestampMs: current?.timestampMs ?? timeMs } : pin
}

function isStored({ pin, content, isUpload = false }: EncodedPin, current: PinRow): boolean {
  return !isUpload && pin.timestampMs === current.timestampMs && bytesEqual(current.content, content)
}

function putPin(
  run: MachineRun,
  index: number,
  given: EncodedPin,
  row: LoadedRow,
  current: PinRow | null,
  mode: StoreMode,
): PinOutcome {
  if (current !== null && isStored(given, current)) return unchanged(current)
  const pin = pinToStore(given.pin, current, mode)
  if ('reason' in pin) return pin
  const stored = pin === given.pin ? given : { ...given, pin, content: encodePinContent(pin) }
  if (current !== null && isStored(stored, current)) return unchanged(current)
  storePin(run, index, stored, row, current)
  return { kind: 'pinned', pin, modifiedIndex: index, changed: true }
}

function storePin(
  run: MachineRun,
  index: number,
  { pin, content, isUpload = false }: EncodedPin,
  row: LoadedRow,
  current: PinRow | null,
): void {
  if (current === null) run.pinCount += 1
  row.value = encodePinRow({ content, timestampMs: pin.timestampMs, modifiedIndex: index })
  const isNew = current === null
  auditLog(run, row, current, { kind: 'pin', revision: index, pin, isNew, ...(isUpload && { isUpload }) })
}

function unchanged(current: PinRow): PinOutcome {
  return { kind: 'pinned', pin: pinOfRow(current), modifiedIndex: current.modifiedIndex, changed: false }
}

/** What happens to the requests of the Pinning Service that the present pin has. */
type StoreMode = 'keep-requests' | 'add-request' | 'replace'

/** The pin with the requests and the visibility that it must have, or why it is refused. */
function pinToStore(pin: Pin, current: PinRow | null, mode: StoreMode): Pin | RefusedOutcome {
  const present = current && pinOfRow(current)
  if (pin.mode === 'direct' && present?.mode === 'recursive') return refused(REFUSALS.recursiveToDirect)
  const given = pin.visibility === undefined && present?.visibility ? { ...pin, visibility: present.visibility } : pin
  const stored =
    present === null || mode === 'replace'
      ? given
      : (mode === 'add-request' ? addRequest : keepRequests)(given, present)
  const fits =
    stored === pin ||
    (Object.keys(stored.metadata).length <= PIN_LIMITS.maxMetadataEntries &&
      encodePinContent(stored).length <= MAX_CONTENT_BYTES)
  return fits ? stored : refused(REFUSALS.tooManyRequests)
}

function auditLog(run: MachineRun, row: LoadedRow, current: PinRow | null, change: Mutable<PinsetChange>): void {
  const earlier = run.changes.get(row)
  const before = earlier === undefined ? current && pinOfRow(current) : earlier.before
  const [cid, after] = change.kind === 'pin' ? [change.pin.cid, change.pin] : [change.cid, null]
  run.changes.set(row, { cid, before, after })
  if (run.actor !== '') change.actor = run.actor
  const last = run.history.at(-1)
  if (last?.revision === change.revision) last.more = true
  run.history.push(change)
}

function readPin({ value }: LoadedRow): PinRow | null {
  return value === undefined ? null : decodePinRow(value)
}

/** What the row of the origin keeps of an outcome. */
function responseToKeep({ operation, outcome, revision }: AppliedOperation): FinishedRequest {
  const isUnchanged = outcome.kind === 'pinned' && !outcome.changed
  return {
    kind: outcome.kind,
    revision,
    modifiedIndex: isUnchanged || outcome.kind === 'conflict' ? outcome.modifiedIndex : 0,
    reason: outcome.kind === 'refused' ? REASONS.indexOf(outcome.reason) + 1 : 0,
    fingerprint: shortFingerprint(operation),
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
  switch (request.kind) {
    case 'pinned': {
      if (operation.kind !== 'pin') return null
      const changed = request.modifiedIndex === 0
      const modifiedIndex = changed ? request.revision : request.modifiedIndex
      const pin = pinAt(run, modifiedIndex, operation.pin) ?? withDate(operation.pin, null, operation.envelope)
      return { kind: 'pinned', pin, modifiedIndex, changed }
    }
    case 'unpinned':
      return operation.kind === 'unpin' && removed !== undefined
        ? { kind: 'unpinned', pin: pinOfRow(decodePinRow(removed)) }
        : null
    case 'not-pinned':
      return operation.kind === 'unpin' ? { kind: 'not-pinned' } : null
    case 'conflict':
      return { kind: 'conflict', modifiedIndex: request.modifiedIndex }
    case 'refused':
      return refused(REASONS[request.reason - 1] ?? `refused for reason ${request.reason}`)
    case 'expired':
      return { kind: 'expired' }
    case 'pinned-many':
      if (operation.kind === 'pin-many')
        return { kind: 'pinned-many', refused: refusedPins(run, operation, request.revision) }
      return operation.kind === 'unpin-many' ? { kind: 'pinned-many', refused: presentPins(run, operation) } : null
  }
}

/** The pin that this request wrote at this index, with its first allocations. Null when the pin was changed since. */
function pinAt(run: MachineRun, modifiedIndex: number, request: Pin): Pin | null {
  const row = readPin(run.rows.at(pinRowKey(request.cid)))
  if (row?.modifiedIndex !== modifiedIndex) return null
  const pin = pinOfRow(row)
  // An old entry can have several operations on one CID. They have the same index.
  return bytesEqual(encodePinRequest(pin), encodePinRequest(request)) ? pin : null
}
