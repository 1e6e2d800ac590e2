/**
 * The content of log entries, and the operations in them.
 *
 * Every field is checked when it is decoded, because other peers may send damaged or newer data. An operation that is unknown here, or has a
 * newer version, is an `UpgradeRequiredError`. It is never skipped.
 */
import { CorruptError, type Pin } from '@pinset/interface'
import { field, message, type ValueOf } from '@pinset/protocol'
import type { Entry } from '@pinset/raft'
import type { CID } from 'multiformats/cid'

import { actor, cid, cids, hash, idempotencyKey, index, requestId, serviceRequest, timeMs } from './fields.ts'
import { LOG_LIMITS, OPERATION_VERSION, UpgradeRequiredError } from './limits.ts'
import { decodeMembershipEntry, type MembershipEntry } from './membership-codec.ts'
import { decodePinContent, encodePinContent, manyPins } from './pin-codec.ts'

/** These numbers are on disk. Never change or reuse one. */
const OPERATION_NUMBERS = Object.freeze({ pin: 1, unpin: 2, 'pin-many': 8, 'unpin-many': 18 })
const KINDS = Object.keys(OPERATION_NUMBERS) as readonly Operation['kind'][]

const envelope = message('envelope', {
  requestId: [2, requestId],
  idempotencyKey: [3, field.optional(field.part('key', idempotencyKey))],
  /** The leader's clock when it proposed the operation. */
  timeMs: [4, timeMs],
  /**
   * Change the pin only if its revision is this one. 0: only if the pin does not exist. Null: always. An operation on many pins changes those whose
   * revision is not newer.
   */
  ifModifiedIndex: [5, field.optional(index)],
  /** SHA-256 of the client's request. It differs when a request id or an idempotency key is used for another request. */
  fingerprint: [6, hash],
  actor: [7, actor],
  serviceRequest: [8, serviceRequest],
  /** See `WriteOptions.isUpload`. */
  isUpload: [9, field.bool],
})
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
/** Every version of every operation has these fields. */
const head = { number: [1, field.uint({ min: 1 })], version: [2, field.uint({ min: 1 })] } as const
const known = { ...head, envelope: [3, envelope] } as const
const pinBody = message('body', { content: [1, field.bytes({ min: 1 })], timestampMs: [2, timeMs] })

const anyOperation = message('operation', head, maxOperation)
const pinMessage = message('operation', { ...known, body: [4, pinBody] }, maxOperation)
const unpinMessage = message('operation', { ...known, cid: [4, field.part('cid', cid)] }, maxOperation)
const manyMessage = message('operation', { ...known, pins: [4, manyPins] }, maxOperation)
const unpinManyMessage = message('operation', { ...known, cids: [4, cids] }, maxOperation)

/** @throws {InvalidRequestError} a field is invalid, or the operation is larger than 32 KiB. */
export function encodeOperation(operation: Operation): Uint8Array {
  const number = OPERATION_NUMBERS[operation.kind]
  const { version, envelope } = operation
  switch (operation.kind) {
    case 'pin': {
      const body = { content: operation.content, timestampMs: operation.pin.timestampMs }
      return pinMessage.encode({ number, version, envelope, body })
    }
    case 'unpin':
      return unpinMessage.encode({ number, version, envelope, cid: operation.cid })
    case 'pin-many':
      return manyMessage.encode({ number, version, envelope, pins: operation.pins })
    case 'unpin-many':
      return unpinManyMessage.encode({ number, version, envelope, cids: operation.cids })
  }
}

/** @throws {UpgradeRequiredError} {CorruptError} */
export function decodeOperation(bytes: Uint8Array): Operation {
  const { number, version } = anyOperation.decode(bytes)
  const kind = KINDS.find((each) => OPERATION_NUMBERS[each] === number)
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
    case 'unpin': {
      const { envelope, cid } = unpinMessage.decode(bytes)
      return { kind, version, envelope, cid }
    }
    case 'pin-many': {
      const { envelope, pins } = manyMessage.decode(bytes)
      return { kind, version, envelope, pins }
    }
    case 'unpin-many': {
      const { envelope, cids } = unpinManyMessage.decode(bytes)
      return { kind, version, envelope, cids }
    }
  }
}

const batch = message(
  'batch',
  { operations: [1, field.list(field.bytes({ min: 1 }), LOG_LIMITS.maxBatchOperations)] },
  {
    maxBytes: LOG_LIMITS.maxBatchBytes,
    check: ({ operations }) => {
      if (operations.length === 0) throw new CorruptError('operations: none')
    },
  },
)

/** The data of an `operations` entry. @throws {InvalidRequestError} there are more than 1 000 operations or 256 KiB, or none. */
export function encodeBatch(operations: readonly Uint8Array[]): Uint8Array {
  // Copy the bytes out of the encoder's large buffer. Otherwise the log would keep that buffer in memory.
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
