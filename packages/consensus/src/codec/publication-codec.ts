/** Publications in rows, and the operation that changes them. */
import { PIN_LIMITS, PUBLICATION_LIMITS, USER_LIMITS } from '@pinset/interface'
import { createCodec, field, pb } from '@pinset/protocol'
import * as z from 'zod'

const ipnsName = field.text({ min: 1, max: 128 })
const sequence = field.id(/^\d{1,20}$/)
const add = z.object({
  ipnsName,
  owner: field.text({ max: USER_LIMITS.maxNameBytes }),
  name: field.text({ min: 1, max: PIN_LIMITS.maxNameBytes }),
  isList: z.boolean(),
  privateKey: field.text({ min: 1, max: PUBLICATION_LIMITS.maxKeyBytes }),
})
const max = PUBLICATION_LIMITS.maxRecordBytes
const signed = { record: field.bytes({ max }), value: field.text({ max }), sequence, expiresMs: field.int() }
const sign = z.object({ ipnsName, ifSequence: sequence, ...signed })
const row = add.extend({ revision: field.int(), ...signed })

export const publicationRow = createCodec('publication row', pb.Publication, row)
export const publicationChange = field.oneof({ add, sign, remove: ['ipnsName', ipnsName] })
