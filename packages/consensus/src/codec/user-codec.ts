/** Users in rows, and the operation that changes users and quotas. */
import { type QuotaChange, USER_LIMITS } from '@pinset/interface'
import { createCodec, field, pb } from '@pinset/protocol'
import { logField } from '@pinset/replica/internal'
import * as z from 'zod'

const { hash, optionalVisibility, timeMs } = logField
const name = field.text({ min: 1, max: USER_LIMITS.maxNameBytes })
const user = z.object({
  name,
  tokenHash: hash,
  scope: field.word(pb.Scope),
  createdMs: timeMs,
  expireAtMs: timeMs.nullable(),
  owner: field.text({ max: USER_LIMITS.maxNameBytes }),
  passwordSalt: field.bytes({ min: 16, max: 16 }).nullable(),
  visibility: optionalVisibility,
})
export const userRow = createCodec('user row', pb.User, user)

const limit = field.int({ min: -1 }).nullable()
const toLimit = (value: number | null | undefined): number | null => (value === undefined ? null : (value ?? -1))
const quota = field.mapped(z.object({ maxPins: limit, maxBytes: limit }), {
  encode: ({ maxPins, maxBytes }: QuotaChange) => ({ maxPins: toLimit(maxPins), maxBytes: toLimit(maxBytes) }),
  decode: ({ maxPins, maxBytes }) => ({
    ...(maxPins !== null && { maxPins: maxPins < 0 ? null : maxPins }),
    ...(maxBytes !== null && { maxBytes: maxBytes < 0 ? null : maxBytes }),
  }),
})

export const userChange = field.oneof({
  'add-user': z.object({ user, quota, expired: field.list(name, USER_LIMITS.maxExpiredPerChange) }),
  'rm-user': ['name', name],
  'set-quota': z.object({ owner: name, quota }),
})
