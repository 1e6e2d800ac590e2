/** Follows in rows, and the operation that changes them. */
import { FOLLOW_LIMITS, PUBLICATION_LIMITS, REQUEST_LIMITS } from '@pinset/interface'
import { createCodec, field, pb } from '@pinset/protocol'
import * as z from 'zod'

const name = field.text({ min: 1, max: FOLLOW_LIMITS.maxNameBytes })
const add = z.object({
  name,
  source: field.text({ min: 1, max: REQUEST_LIMITS.maxSourceBytes }),
  token: field.text({ max: FOLLOW_LIMITS.maxTokenBytes }),
  everyMs: field.int({ min: 1 }),
  keep: field.int(),
  keepRemovedMs: field.int(),
  isPublicList: z.boolean(),
  maxBytes: field.int(),
  origins: field.list(field.text({ max: REQUEST_LIMITS.maxSourceBytes }), FOLLOW_LIMITS.maxOrigins),
})
const record = z.object({
  name: field.text({ max: 128 }),
  sequence: field.id(/^\d{1,20}$/),
  expiresMs: field.int(),
  bytes: field.bytes({ max: PUBLICATION_LIMITS.maxRecordBytes }),
})
const accept = z.object({ name, revision: field.int(), records: field.list(record, FOLLOW_LIMITS.maxRecords) })

export const followRow = createCodec('follow row', pb.Follow, add.extend(accept.shape))
export const followChange = field.oneof({ add, accept, remove: ['name', name] })
