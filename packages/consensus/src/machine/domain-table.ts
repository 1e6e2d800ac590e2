/** The domains under which names are published: how an operation changes their rows, and their copy in memory. */
import type { Domain, DomainChange, Row, RowKey, StateSnapshot, StateWrite, UserOutcome } from '@pinset/interface'

import { domainRow } from '../codec/domain-codec.ts'
import type { ChangingRows } from './changing-rows.ts'
import { REFUSALS, refused } from './rows.ts'

/** The only row that `changeDomain` reads. */
export function rowOfDomainChange(change: DomainChange): RowKey {
  return { table: 'domain', key: Buffer.from(change.kind === 'publish' ? change.domain.domain : change.domain) }
}

export function changeDomain(rows: ChangingRows, change: DomainChange): UserOutcome {
  const row = rows.at(rowOfDomainChange(change))
  if (change.kind === 'unpublish') {
    if (row.value === undefined) return refused(REFUSALS.unknownDomain)
    row.value = undefined
  } else {
    const { owner, name } = row.value === undefined || change.replace ? change.domain : domainRow.decode(row.value)
    if (owner !== change.domain.owner || name !== change.domain.name) return refused(REFUSALS.domainInUse)
    row.value = domainRow.encode(change.domain)
  }
  return { kind: 'done' }
}

/** All rows of the table `domain`, so that a visitor of a site needs no disk. */
export class DomainCache {
  readonly byHost = new Map<string, Domain>()

  /** @throws {CorruptError} */
  static async load(snapshot: StateSnapshot): Promise<DomainCache> {
    const cache = new DomainCache()
    for await (const rows of snapshot.rows({ table: 'domain' })) for (const row of rows) cache.#put(row)
    return cache
  }

  apply({ puts, deletes }: StateWrite): void {
    for (const row of deletes) if (row.table === 'domain') this.byHost.delete(Buffer.from(row.key).toString())
    for (const row of puts) if (row.table === 'domain') this.#put(row)
  }

  #put({ value }: Row): void {
    const domain = domainRow.decode(value)
    this.byHost.set(domain.domain, domain)
  }
}
