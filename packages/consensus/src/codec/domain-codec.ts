/** Domains in rows, and the operation that changes them. */
import { DOMAIN_LIMITS, PIN_LIMITS, USER_LIMITS } from '@pinset/interface'
import { createCodec, field, pb } from '@pinset/protocol'
import * as z from 'zod'

const host = field.text({ min: 1, max: DOMAIN_LIMITS.maxDomainBytes })
const domain = z.object({
  domain: host,
  owner: field.text({ max: USER_LIMITS.maxNameBytes }),
  name: field.text({ min: 1, max: PIN_LIMITS.maxNameBytes }),
})
export const domainRow = createCodec('domain row', pb.Domain, domain)

export const domainChange = field.oneof({
  publish: z.object({ domain, replace: z.boolean() }),
  unpublish: ['domain', host],
})
