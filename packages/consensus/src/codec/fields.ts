/** Field types that several messages of this package share. */
import {
  CorruptError,
  INVITATION_LIMITS,
  InvalidRequestError,
  type MultiaddrText,
  type PeerId,
  PIN_LIMITS,
  PIN_MANY_LIMITS,
  USER_LIMITS,
} from '@pinset/interface'
import { field, type FieldType, message, type ValueOf } from '@pinset/protocol'

import { LOG_LIMITS } from './limits.ts'

const NAME = /^[A-Za-z0-9_-]+$/

export const peerId = field.id<PeerId>(NAME, LOG_LIMITS.maxPeerIdBytes)
export const storageId = field.id(NAME, LOG_LIMITS.maxStorageIdBytes)
export const clusterId = field.id(/^[0-9a-f]{64}$/, 64)
export const cid = field.cid(PIN_LIMITS.maxCidBytes)
/** The CIDs of one operation. */
export const cids = field.list(cid, PIN_MANY_LIMITS.maxPins)
export const index = field.uint()
/** Unix milliseconds. */
export const timeMs = field.uint()
/** SHA-256. */
export const hash = field.bytes({ min: 32, max: 32 })
/** −1: all peers. */
export const replicationFactor = field.sint({ min: -1, max: LOG_LIMITS.maxMembers })
export const memberName = field.text({ max: LOG_LIMITS.maxMemberNameBytes })
export const userName = field.text({ min: 1, max: USER_LIMITS.maxNameBytes })
/** Empty: for everybody. */
export const invitedName = field.text({ max: INVITATION_LIMITS.maxNameBytes })
/** The user who asked for an operation. Empty: not known. */
export const actor = field.text({ max: USER_LIMITS.maxNameBytes })
/** The id of the only request of the Pinning Service API that an operation adds or removes. Empty: the operation changes the pin itself. */
export const serviceRequest = field.text({ max: 32 })

const address = field.text({ min: 1, max: LOG_LIMITS.maxAddressBytes })
export const addresses = field.list<MultiaddrText>(address, LOG_LIMITS.maxAddressesPerMember)
export const origins = field.list<MultiaddrText>(address, PIN_LIMITS.maxOrigins)

const KEY_TEXT = /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/i

/** A UUID of version 7. Its first 48 bits are the client's time in milliseconds. */
export const idempotencyKey = field.converted(field.bytes({ min: 16, max: 16 }), { read: checkKey, write: checkKey })

function checkKey(key: Uint8Array): Uint8Array {
  if ((key[6] ?? 0) >>> 4 !== 7 || (key[8] ?? 0) >>> 6 !== 2) throw field.refusal('not a UUID of version 7')
  return key
}

/** @throws {InvalidRequestError} the text is not a UUIDv7. */
export function parseIdempotencyKey(text: string): Uint8Array {
  if (!KEY_TEXT.test(text)) {
    throw new InvalidRequestError(
      `the idempotency key ${JSON.stringify(text.slice(0, 64))} is not a UUID of version 7; make a new key for each request, and send the same key when you retry`,
    )
  }
  return Uint8Array.from(Buffer.from(text.replaceAll('-', ''), 'hex'))
}

/** The client's time, in Unix milliseconds. */
export function idempotencyKeyTimeMs(key: Uint8Array): number {
  return Buffer.from(key.buffer, key.byteOffset, 6).readUIntBE(0, 6)
}

/** Identifies one request for ever. */
export const requestId = message(
  'request id',
  {
    /** The origin: the peer that received the request from its client. */
    peerId: [1, peerId as FieldType<string>],
    storageId: [2, storageId],
    /**
     * When the origin was started, in Unix milliseconds. If an old copy of its database was put back, it uses some serials again. This time tells such
     * requests apart, even equal ones.
     */
    startedMs: [5, timeMs],
    /** Counts the requests of this origin and database, from 1. No serial is used twice. */
    serial: [3, field.uint({ min: 1 })],
    /** The origin needs no answer any more for serials up to this one. Less than `serial`. */
    lowWater: [4, field.uint()],
  },
  {
    check: ({ serial, lowWater }) => {
      if (serial <= lowWater || serial - lowWater > LOG_LIMITS.maxSerialWindow)
        throw new CorruptError(
          `serial: ${serial} is not an integer from ${lowWater + 1} to ${lowWater + LOG_LIMITS.maxSerialWindow}`,
        )
    },
  },
)
export type RequestId = ValueOf<typeof requestId>

export function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}

/** A key for maps and sets: one character per byte. */
export function bytesKey(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')
}

export function bytesEqual(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0
}
