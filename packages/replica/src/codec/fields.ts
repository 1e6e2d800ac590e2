/** Field types that several messages share. */
import { INVITATION_LIMITS } from '@pinset/interface'
import { field, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

import { LOG_LIMITS } from './limits.ts'

export const { hash, peerId } = field
export const storageId = field.id(/^[\w-]{1,64}$/)
export const clusterId = field.id(/^[0-9a-f]{64}$/)
export const index = field.int()
/** Unix milliseconds. */
export const timeMs = field.int()
export const memberName = field.text({ max: LOG_LIMITS.maxMemberNameBytes })
/** Empty: for everybody. */
export const invitedName = field.text({ max: INVITATION_LIMITS.maxNameBytes })

export const address = field.text({ min: 1, max: LOG_LIMITS.maxAddressBytes })
export const addresses = field.list(address, LOG_LIMITS.maxAddressesPerMember)

/** A peer id, as a plain text. */
const plainPeerId: z.ZodType<string, string> = peerId
export const submitter = z.object({ peerId: plainPeerId, storageId, startedMs: timeMs, lowWater: field.int() })

export const requestId = submitter.extend({ serial: field.int({ min: 1 }) }).check((context) => {
  const { serial, lowWater } = context.value
  const max = lowWater + LOG_LIMITS.maxSerialWindow
  if (serial <= lowWater || serial > max) {
    field.refuse(context, `${serial} is not an integer from ${lowWater + 1} to ${max}`, 'serial')
  }
})
/** Identifies one request for ever. log.proto describes the fields. */
export type RequestId = ValueOf<typeof requestId>

export function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}

export function bytesEqual(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0
}
