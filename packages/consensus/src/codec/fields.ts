/** Field types that several messages of this package share. */
import { ALL_PEERS, PIN_LIMITS, PIN_MANY_LIMITS, type QuotaChange, USER_LIMITS } from '@pinset/interface'
import { cidOfRequestId } from '@pinset/model'
import { field } from '@pinset/protocol'
import { LOG_LIMITS, logField } from '@pinset/replica/internal'
import * as z from 'zod'

/** The CIDs of one request. */
export const cids = field.list(field.cid, PIN_MANY_LIMITS.maxPins)
/** The user who asked for a command, or `UNKNOWN_ACTOR`. */
export const actor = field.text({ max: USER_LIMITS.maxNameBytes })
/** Empty: the administrators. The character 0 separates the parts of index keys. */
export const owner = actor.refine((name) => !name.includes('\0'), 'contains the character 0')
export const pinRequestId = field.text().refine((id) => cidOfRequestId(id) !== null, 'not the id of a pin request')

export const origins = field.list(logField.address, PIN_LIMITS.maxOrigins)

export const replicationFactor = field.int({ min: ALL_PEERS, max: LOG_LIMITS.maxMembers })

const VISIBILITIES = [undefined, 'private', 'public'] as const
export const optionalVisibility = field
  .mapped(field.int({ max: 2 }), {
    decode: (number) => VISIBILITIES[number],
    encode: (value: (typeof VISIBILITIES)[number]) => VISIBILITIES.indexOf(value),
  })
  .optional()

/** Missing in a command: this default stays. Missing in the row: nobody has chosen it. */
export const pinDefaults = z.object({
  replication: optional(z.object({ min: replicationFactor, max: replicationFactor })),
  visibility: optionalVisibility,
})

/** An `optional` field, whose missing value is undefined instead of null. */
export function optional<Value, Input>(
  schema: z.ZodType<Value, Input>,
): z.ZodOptional<z.ZodType<Value | undefined, Input | null>> {
  return field
    .mapped(schema.nullable(), { decode: (value) => value ?? undefined, encode: (value?: Value) => value ?? null })
    .optional()
}

const limit = field.int({ min: -1 }).nullable()
const toLimit = (value: number | null | undefined): number | null => (value === undefined ? null : (value ?? -1))

/** A message with the fields of `QuotaChange` in pin.proto. */
export const quotaChange = field.mapped(z.object({ maxPins: limit, maxBytes: limit }), {
  encode: ({ maxPins, maxBytes }: QuotaChange) => ({ maxPins: toLimit(maxPins), maxBytes: toLimit(maxBytes) }),
  decode: ({ maxPins, maxBytes }) => ({
    ...(maxPins !== null && { maxPins: maxPins < 0 ? null : maxPins }),
    ...(maxBytes !== null && { maxBytes: maxBytes < 0 ? null : maxBytes }),
  }),
})
