/**
 * After a crash, the log may have an acknowledged entry that revokes access, while the state lacks it. Until a leader
 * has committed or replaced this entry, the peer must not grant the access.
 */
import type { Website } from '@pinset/api'
import type { ExtensionHost } from '@pinset/consensus/internal'
import { NoLeaderError, type OwnedName, type UnappliedEntries } from '@pinset/interface'
import { ANY_DENY_RULE } from '@pinset/privacy'
import type { Table } from '@pinset/replica'
import type { CID } from 'multiformats/cid'
import { raceSignal } from 'race-signal'

import type { FeatureTables, FeatureWebsite, GrantingExtension } from './feature.ts'
import type { ServedVersions } from './versions/served-versions.ts'

interface Granted<Value> {
  readonly rows: ReadonlyMap<string, Value>
  /** One of the rows that were left out, if there are any. */
  readonly omittedKey: string | undefined
}

/** Returns the reads of tables for features. See `FeatureTables`. */
export function withoutRevocableRows(
  host: Pick<ExtensionHost, 'all' | 'range'>,
  unapplied: Pick<UnappliedEntries, 'mayChange'>,
  extensions: readonly Pick<GrantingExtension, 'grants' | 'name'>[],
): FeatureTables {
  const extensionNames = new Map(extensions.flatMap(({ name, grants }) => grants.map((table) => [table.name, name])))
  /** By the applied rows, which are a new map after each change. */
  const cache = new WeakMap<object, Granted<unknown>>()

  function all<Value>(table: Table<Value>): ReadonlyMap<string, Value> {
    const applied = host.all(table)
    const name = extensionNames.get(table.name)
    if (name === undefined) return applied

    const isRevocable = (key: string): boolean => unapplied.mayChange({ kind: 'extension', name, key })
    const cached = cache.get(applied) as Granted<Value> | undefined
    // The unapplied entries are decided all at once, so one omitted key shows whether the cache is current.
    if (cached !== undefined && (cached.omittedKey === undefined || isRevocable(cached.omittedKey))) return cached.rows

    const omittedKey = [...applied.keys()].find(isRevocable)
    const rows = omittedKey === undefined ? applied : new Map([...applied].filter(([key]) => !isRevocable(key)))
    cache.set(applied, { rows, omittedKey })
    return rows
  }

  return {
    all,
    allApplied: (table) => host.all(table),
    async range(table, options) {
      if (!extensionNames.has(table.name)) return await host.range(table, options)

      // This comes first, because a removal may be applied while the page is read.
      const granted = all(table)
      const page = await host.range(table, options)
      return { ...page, rows: page.rows.filter(({ key }) => granted.has(key)) }
    },
  }
}

/**
 * Returns the website for the public gateway. After its start, the peer first waits up to five seconds to catch up.
 * Applied deny rules are not checked here, because the gateway checks them for each path.
 */
export function createWebsite(
  website: FeatureWebsite,
  served: Pick<ServedVersions, 'choose' | 'started'>,
  unapplied: Pick<UnappliedEntries, 'mayChange'>,
): Website {
  return {
    name: website.host,
    async resolve({ signal }) {
      await served.started
      const name = website.findName()
      const version = name && (await raceSignal(served.choose(name), signal)).served
      if (!name || !version) return undefined

      requireNoTakedown(unapplied, name, version.cid)
      return version
    },
  }
}

/** @throws {NoLeaderError} when an unapplied entry may take this version of a name down. */
export function requireNoTakedown(
  unapplied: Pick<UnappliedEntries, 'mayChange'>,
  { owner, name }: OwnedName,
  cid: CID,
): void {
  const mayBeTakenDown =
    unapplied.mayChange(ANY_DENY_RULE) ||
    unapplied.mayChange({ kind: 'name', owner, name }) ||
    unapplied.mayChange({ kind: 'pin', cid })
  if (mayBeTakenDown) throw notUpToDate()
}

export function notUpToDate(): NoLeaderError {
  return new NoLeaderError('this peer is not up to date; use another peer')
}
