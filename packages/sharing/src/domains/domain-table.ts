/** The domains under which names are published. */
import { refused } from '@pinset/consensus/internal'
import { type Domain, MAX_DOMAIN_BYTES } from '@pinset/endpoints'
import { type ChangeOutcome, PIN_LIMITS, USER_LIMITS } from '@pinset/interface'
import { createCodec, field, type ValueOf } from '@pinset/protocol'
import type { ApplyContext } from '@pinset/replica'
import * as z from 'zod'

import { pinset as pb } from '../../generated/messages.js'
import type { GrantingExtension, GrantTable } from '../feature.ts'

/** Each peer keeps all domains in memory. */
export const DOMAIN_LIMITS = Object.freeze({ maxDomains: 10_000 })

const host = field.text({ min: 1, max: MAX_DOMAIN_BYTES })
const domain = z.object({
  domain: host,
  owner: field.text({ max: USER_LIMITS.maxNameBytes }),
  name: field.text({ min: 1, max: PIN_LIMITS.maxNameBytes }),
})
const domainRow = createCodec('domain row', pb.Domain, domain)

const domainChange = field.oneof({
  publish: z.object({ domain, replace: z.boolean() }),
  unpublish: ['domain', host],
})
export type DomainChange = ValueOf<typeof domainChange>

/** By host name. In memory, so that visitors do not wait for the disk. */
export const DOMAINS: GrantTable<Domain> = { name: 'domain', inMemory: true, sync: true, ...domainRow }

export const DOMAIN_EXTENSION: GrantingExtension<DomainChange> = {
  name: 'domain',
  tables: [DOMAINS],
  namedTables: [DOMAINS],
  grants: [DOMAINS],
  codec: createCodec('domain change', pb.DomainChange, domainChange),
  apply: changeDomain,
  restricts: (change) => (change.kind === 'publish' ? change.domain.domain : change.domain),
}

function changeDomain(change: DomainChange, { rows }: ApplyContext): ChangeOutcome {
  if (change.kind === 'unpublish') {
    if (rows.get(DOMAINS, change.domain) === undefined) return refused('the domain is not published')

    rows.set(DOMAINS, change.domain, undefined)
    return { kind: 'done' }
  }

  const { domain: wanted, replace } = change
  const present = rows.get(DOMAINS, wanted.domain)
  if (present && !replace && !isSameName(present, wanted)) return refused('the domain serves another name')

  rows.set(DOMAINS, wanted.domain, wanted)
  return { kind: 'done' }
}

function isSameName(a: Domain, b: Domain): boolean {
  return a.owner === b.owner && a.name === b.name
}
