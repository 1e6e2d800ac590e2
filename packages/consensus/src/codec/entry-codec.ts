/**
 * The content of log entries, and the operations in them.
 *
 * Every field is checked when it is decoded, because other peers may send damaged or newer data. An operation that is unknown here, or has a
 * newer version, is an `UpgradeRequiredError`. It is never skipped.
 */
import { CorruptError, type Pin } from '@pinset/interface'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { Entry } from '@pinset/raft'
import type { CID } from 'multiformats/cid'
import * as z from 'zod'

import { actor, cid, cids, hash, idempotencyKey, index, requestId, serviceRequest, timeMs } from './fields.ts'
import { LOG_LIMITS, OPERATION_VERSION, UpgradeRequiredError } from './limits.ts'
import { decodeMembershipEntry, type MembershipEntry } from './membership-codec.ts'
import { decodePinContent, encodePinContent, manyPins } from './pin-codec.ts'

const envelope = z.object({
  requestId,
  idempotencyKey: field.single('value', idempotencyKey).nullable(),
  timeMs,
  ifModifiedIndex: index.nullable(),
  fingerprint: hash,
  actor,
  serviceRequest,
  isUpload: z.boolean(),
})
/** Who asked for an operation, when, and under which condition. log.proto describes the fields. */
export type Envelope = ValueOf<typeof envelope>

/** A pin in an operation may have the date 0: an existing pin keeps its date, and a new pin gets `envelope.timeMs`. */
export type Operation = { readonly version: number; readonly envelope: Envelope } & (
  | {
      readonly kind: 'pin'
      readonly pin: Pin
      /** `pin` without its time, encoded. The row of the pin stores these bytes. */
      readonly content: Uint8Array
    }
  | { readonly kind: 'unpin'; readonly cid: CID }
  | { readonly kind: 'pin-many'; readonly pins: readonly Pin[] }
  | { readonly kind: 'unpin-many'; readonly cids: readonly CID[] }
)

export function pinOperation(envelope: Envelope, pin: Pin, version: number): Operation {
  return { kind: 'pin', version, envelope, pin, content: encodePinContent(pin) }
}

/** The CIDs that an operation may change. */
export function cidsOf(operation: Operation): readonly CID[] {
  switch (operation.kind) {
    case 'pin':
      return [operation.pin.cid]
    case 'unpin':
      return [operation.cid]
    case 'pin-many':
      return operation.pins.map(({ cid }) => cid)
    case 'unpin-many':
      return operation.cids
  }
}

const maxOperation = { maxBytes: LOG_LIMITS.maxOperationBytes }
const operationKind = field.word(pb.OperationKind)
const version = field.int({ min: 1 })
const common = z.object({ kind: operationKind, version, envelope })
const body = z.object({ content: field.bytes({ min: 1 }), timestampMs: timeMs })

const header = createCodec(
  'operation',
  pb.OperationHeader,
  z.object({ kind: field.int({ min: 1 }), version }),
  maxOperation,
)
const pinMessage = createCodec('operation', pb.PinOperation, common.extend({ body }), maxOperation)
const unpinMessage = createCodec(
  'operation',
  pb.UnpinOperation,
  common.extend({ cid: field.single('value', cid) }),
  maxOperation,
)
const pinManyMessage = createCodec('operation', pb.PinManyOperation, common.extend({ pins: manyPins }), maxOperation)
const unpinManyMessage = createCodec('operation', pb.UnpinManyOperation, common.extend({ cids }), maxOperation)

/** @throws {InvalidRequestError} a field is invalid, or the operation is larger than 32 KiB. */
export function encodeOperation(operation: Operation): Uint8Array {
  switch (operation.kind) {
    case 'pin': {
      const { kind, version, envelope, content, pin } = operation
      return pinMessage.encode({ kind, version, envelope, body: { content, timestampMs: pin.timestampMs } })
    }
    case 'unpin':
      return unpinMessage.encode(operation)
    case 'pin-many':
      return pinManyMessage.encode(operation)
    case 'unpin-many':
      return unpinManyMessage.encode(operation)
  }
}

/** @throws {UpgradeRequiredError} {CorruptError} */
export function decodeOperation(bytes: Uint8Array): Operation {
  const { kind: number, version } = header.decode(bytes)
  const kind = operationKind.safeParse(number).data
  if (version > OPERATION_VERSION || kind === undefined) {
    throw new UpgradeRequiredError(
      `operation ${number} of version ${version} is unknown here (known up to version ${OPERATION_VERSION}); upgrade this peer, nothing after it is applied`,
    )
  }
  switch (kind) {
    case 'pin': {
      const { envelope, body } = pinMessage.decode(bytes)
      const { content, timestampMs } = body
      return { kind, version, envelope, pin: { ...decodePinContent(content), timestampMs }, content }
    }
    case 'unpin':
      return { ...unpinMessage.decode(bytes), kind }
    case 'pin-many':
      return { ...pinManyMessage.decode(bytes), kind }
    case 'unpin-many':
      return { ...unpinManyMessage.decode(bytes), kind }
  }
}

const operations = field
  .list(field.bytes({ min: 1 }), LOG_LIMITS.maxBatchOperations)
  .refine((all) => all.length > 0, 'none')
const batch = createCodec('batch', pb.Batch, z.object({ operations }), { maxBytes: LOG_LIMITS.maxBatchBytes })

/** The data of an `operations` entry. @throws {InvalidRequestError} there are more than 1 000 operations or 256 KiB, or none. */
export function encodeBatch(operations: readonly Uint8Array[]): Uint8Array {
  // Copy the bytes out of the encoder's shared buffer. Otherwise the log would keep that buffer in memory.
  return batch.encode({ operations }).slice()
}

/** @throws {UpgradeRequiredError} {CorruptError} */
export function decodeBatch(data: Uint8Array): readonly Operation[] {
  return batch.decode(data).operations.map(decodeOperation)
}

type EntryContent =
  | { readonly kind: 'noop' }
  | { readonly kind: 'operations'; readonly operations: readonly Operation[] }
  | { readonly kind: 'membership'; readonly membership: MembershipEntry }

export interface DecodedEntry {
  readonly entry: Entry
  readonly content: EntryContent
}

/** Entries that are decoded but not applied yet, by their data. So no entry is decoded twice. */
const decodedBefore = new WeakMap<Uint8Array, EntryContent>()

/** The leader calls this for the entries that it makes: it has the decoded operations already. */
export function rememberOperations(data: Uint8Array, operations: readonly Operation[]): void {
  decodedBefore.set(data, { kind: 'operations', operations })
}

/** The reason why an entry cannot be decoded, and must not be appended to the log. Null when all entries can be decoded. */
export function unreadable(entries: readonly Entry[]): Error | null {
  const { decoded, stopped } = decodeEntries(entries)
  for (const { entry, content } of decoded) decodedBefore.set(entry.data, content)
  return stopped
}

/** Decode entries up to the first one that cannot be decoded. `stopped` is the error of that entry, or null. */
export function decodeEntries(entries: readonly Entry[]): {
  readonly decoded: readonly DecodedEntry[]
  readonly stopped: Error | null
} {
  const decoded: DecodedEntry[] = []
  for (const entry of entries) {
    try {
      decoded.push({ entry, content: decodedBefore.get(entry.data) ?? decodeContent(entry) })
      decodedBefore.delete(entry.data)
    } catch (cause) {
      if (!(cause instanceof UpgradeRequiredError || cause instanceof CorruptError)) throw cause
      const why = `entry ${entry.index} of term ${entry.term}: ${cause.message}`
      const KindOfError = cause instanceof CorruptError ? CorruptError : UpgradeRequiredError
      return { decoded, stopped: new KindOfError(why, { cause }) }
    }
  }
  return { decoded, stopped: null }
}

function decodeContent({ kind, data }: Entry): EntryContent {
  switch (kind) {
    case 'noop':
      return { kind }
    case 'operations':
      return { kind, operations: decodeBatch(data) }
    case 'membership':
      return { kind, membership: decodeMembershipEntry(data) }
  }
}
