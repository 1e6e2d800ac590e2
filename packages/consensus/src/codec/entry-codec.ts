/**
 * The content of log entries, and the operations in them.
 *
 * Every field is checked when it is decoded, because other peers may send damaged or newer data. An operation that is unknown here, or has a
 * newer version, is an `UpgradeRequiredError`. It is never skipped.
 */
import { CorruptError } from '@pinset/interface'
import { createCodec, field, type MessageCodec, pb, type ValueOf } from '@pinset/protocol'
import type { Entry } from '@pinset/raft'
import type { CID } from 'multiformats/cid'
import * as z from 'zod'

import { domainChange } from './domain-codec.ts'
import { actor, hash, idempotencyKey, index, requestId, timeMs } from './fields.ts'
import { LOG_LIMITS, OPERATION_VERSION, UpgradeRequiredError } from './limits.ts'
import { decodeMembershipEntry, type MembershipEntry } from './membership-codec.ts'
import { loggedRequest, manyPins, type PinsetRequest, removal, removals, updates } from './pin-codec.ts'
import { userChange } from './user-codec.ts'

const envelope = z.object({
  requestId,
  idempotencyKey: field.single('value', idempotencyKey).nullable(),
  timeMs,
  ifModifiedIndex: index.nullable(),
  fingerprint: hash,
  actor,
  isNew: z.boolean(),
  isUpload: z.boolean(),
  ifNameUnchangedSince: index.nullable(),
})
/** Who asked for an operation, when, and under which condition. log.proto describes the fields. */
export type Envelope = ValueOf<typeof envelope>

export type Operation = PinsetRequest & { readonly version: number; readonly envelope: Envelope }

/** The CIDs that a request may change. */
export function cidsOf(request: PinsetRequest): readonly CID[] {
  switch (request.kind) {
    case 'pin':
      return [request.pin.cid]
    case 'unpin':
      return [request.removal.cid]
    case 'pin-many':
      return request.pins.map(({ cid }) => cid)
    case 'unpin-many':
      return request.removals.map(({ cid }) => cid)
    case 'update-many':
      return request.updates.map(({ cid }) => cid)
    case 'user':
    case 'domain':
      return []
  }
}

const maxOperation = { maxBytes: LOG_LIMITS.maxOperationBytes }
const operationKind = field.word(pb.OperationKind)
const version = field.int({ min: 1 })
const common = z.object({ kind: operationKind, version, envelope })

const header = createCodec(
  'operation',
  pb.OperationHeader,
  z.object({ kind: field.int({ min: 1 }), version }),
  maxOperation,
)
const MESSAGES = {
  pin: createCodec('operation', pb.PinOperation, common.extend({ pin: loggedRequest }), maxOperation),
  unpin: createCodec('operation', pb.UnpinOperation, common.extend({ removal }), maxOperation),
  'pin-many': createCodec('operation', pb.PinManyOperation, common.extend({ pins: manyPins }), maxOperation),
  'unpin-many': createCodec('operation', pb.UnpinManyOperation, common.extend({ removals }), maxOperation),
  'update-many': createCodec('operation', pb.UpdateManyOperation, common.extend({ updates }), maxOperation),
  user: createCodec('operation', pb.UserOperation, common.extend({ change: userChange }), maxOperation),
  domain: createCodec('operation', pb.DomainOperation, common.extend({ change: domainChange }), maxOperation),
} as Record<Operation['kind'], MessageCodec<Operation>>

/** @throws {InvalidRequestError} a field is invalid, or the operation is larger than 32 KiB. */
export function encodeOperation(operation: Operation): Uint8Array {
  return MESSAGES[operation.kind].encode(operation)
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
  return MESSAGES[kind].decode(bytes)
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
