/** What the public gateway serves under `/ipns/`. Features find names and records, and this file checks them. */
import type { PublicRouting } from '@pinset/api'
import type { UnappliedEntries } from '@pinset/interface'
import { readDenylist } from '@pinset/privacy'
import { raceSignal } from 'race-signal'

import type { PeerParts, FeatureParts } from './feature.ts'
import { requireNoTakedown } from './grants.ts'
import { versionToContent } from './public-list/list-paths.ts'

export function createPublicRouting(
  { cluster, consensus, reports, served }: PeerParts,
  parts: readonly FeatureParts[],
  unapplied: Pick<UnappliedEntries, 'mayChange'>,
): PublicRouting {
  return {
    nodes: () => reports.current.flatMap(({ ipfs }) => ipfs ?? []),

    async resolve(root, { signal }) {
      const name = parts.map((each) => each.findName?.(root)).find((found) => found !== undefined)
      if (name === undefined) return undefined

      const [versions, choice] = await raceSignal(Promise.all([served.candidates(name), served.choose(name)]), signal)
      const version = versions.find(({ cid }) => cid.equals(choice.served?.cid))
      return version && (await versionToContent(cluster.content, version, signal))
    },

    async findRecord(ipnsName) {
      await served.started
      if (readDenylist(consensus).deniesName(ipnsName)) return undefined

      const known = await Promise.all(parts.map(async (each) => (await each.findRecords?.(ipnsName)) ?? []))
      const records = known.find(({ length }) => length > 0)
      for (const record of records ?? []) {
        const isValid = record.bytes.length > 0 && record.expiresMs > Date.now()
        const versions = isValid ? await served.candidates(record) : []
        for (const { cid } of versions) requireNoTakedown(unapplied, record, cid)
        if (versions.length > 0) return record
      }
      return undefined
    },
  }
}
