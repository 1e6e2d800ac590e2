/** The domains under which names are published. */
import type { Domain, DomainChange, ChangeOutcome } from '@pinset/interface'
import type { Rows, Table } from '@pinset/replica'

import { domainRow } from '../codec/domain-codec.ts'
import { REFUSALS, refused } from './refusals.ts'

/** By host name. A visitor of a site needs no disk, and a crash must not bring back a removed domain. */
export const DOMAINS: Table<Domain> = { name: 'domain', inMemory: true, sync: true, ...domainRow }

export function changeDomain(rows: Rows, change: DomainChange): ChangeOutcome {
  if (change.kind === 'unpublish') {
    if (rows.get(DOMAINS, change.domain) === undefined) return refused(REFUSALS.unknownDomain)
    rows.set(DOMAINS, change.domain, undefined)
  } else {
    const { domain, replace } = change
    const { owner, name } = (replace ? undefined : rows.get(DOMAINS, domain.domain)) ?? domain
    if (owner !== domain.owner || name !== domain.name) return refused(REFUSALS.domainInUse)
    rows.set(DOMAINS, domain.domain, domain)
  }
  return { kind: 'done' }
}
