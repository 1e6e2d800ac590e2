/** Field types that several messages of this package share. */
import { INVITATION_LIMITS, InvalidRequestError, PIN_LIMITS, PIN_MANY_LIMITS, USER_LIMITS } from '@pinset/interface'
import { cidOfRequestId } from '@pinset/model'
import { field, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

import { LOG_LIMITS } from './limits.ts'

export const { cid, hash, peerId } = field
export const storageId = field.id(/^[\w-]{1,64}$/)
export const clusterId = field.id(/^[0-9a-f]{64}$/)
/** The CIDs of one operation. */
export const cids = field.list(cid, PIN_MANY_LIMITS.maxPins)
export const index = field.int()
/** Unix milliseconds. */
export const timeMs = field.int()
/** −1: all peers. */
export const replicationFactor = field.int({ min: -1, max: LOG_LIMITS.maxMembers })
export const memberName = field.text({ max: LOG_LIMITS.maxMemberNameBytes })
/** Empty: for everybody. */
export const invitedName = field.text({ max: INVITATION_LIMITS.maxNameBytes })
/** The user who asked for an operation. Empty: not known. */
export const actor = field.text({ max: USER_LIMITS.maxNameBytes })
/** Empty: the administrators. The character 0 separates the parts of index keys. */
export const owner = actor.refine((name) => !name.includes('\0'), 'contains the character 0')
export const pinRequestId = field.text().refine((id) => cidOfRequestId(id) !== null, 'not the id of a pin request')

const address = field.text({ min: 1, max: LOG_LIMITS.maxAddressBytes })
export const addresses = field.list(address, LOG_LIMITS.maxAddressesPerMember)
export const origins = field.list(address, PIN_LIMITS.maxOrigins)

const KEY_TEXT = /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/i

/** A UUID of version 7. Its first 48 bits are the client's time in milliseconds. */
export const idempotencyKey = field
  .bytes({ min: 16, max: 16 })
  .refine((key) => (key[6] ?? 0) >>> 4 === 7 && (key[8] ?? 0) >>> 6 === 2, 'not a UUID of version 7')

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

/** A peer id, as a plain text. */
const origin: z.ZodType<string, string> = peerId

export const requestId = z
  .object({
    peerId: origin,
    storageId,
    startedMs: timeMs,
    serial: field.int({ min: 1 }),
    lowWater: field.int(),
  })
  .check((context) => {
    const { serial, lowWater } = context.value
    const max = lowWater + LOG_LIMITS.maxSerialWindow
    if (serial <= lowWater || serial > max)
      field.refuse(context, `${serial} is not an integer from ${lowWater + 1} to ${max}`, 'serial')
  })
/** Identifies one request for ever. log.proto describes the fields. */
export type RequestId = ValueOf<typeof requestId>

export function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}

export function bytesEqual(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0
}

const VISIBILITIES = [undefined, 'private', 'public'] as const
export const optionalVisibility = field
  .mapped(field.int({ max: 2 }), {
    decode: (number) => VISIBILITIES[number],
    encode: (value: (typeof VISIBILITIES)[number]) => VISIBILITIES.indexOf(value),
  })
  .optional()

/** An `optional` field, whose missing value is undefined instead of null. */
export function optional<Value, Input>(
  schema: z.ZodType<Value, Input>,
): z.ZodOptional<z.ZodType<Value | undefined, Input | null>> {
  return field
    .mapped(schema.nullable(), { decode: (value) => value ?? undefined, encode: (value?: Value) => value ?? null })
    .optional()
}
