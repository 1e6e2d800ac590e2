/** The names that the public gateway knows: publications, domains and follows. */
import type { ExtensionHost } from '@pinset/consensus'
import type { Consensus, Follow, OwnedName, PublicRouting } from '@pinset/interface'
import { parseContentAddress, parseKey, versionToRoot } from '@pinset/model'
import { raceSignal } from 'race-signal'

import { readDenylist } from '../deny/deny-table.ts'
import { hostToDomain } from '../domains/host-name.ts'
import type { ServedVersions } from '../domains/served-versions.ts'
import type { MemberReports } from '../members/member-reports.ts'

/** Visitors must not make a peer parse all sources for each request. */
const followedNames = new WeakMap<Follow, string | undefined>()

export function createPublicRouting(
  consensus: Consensus & ExtensionHost,
  served: ServedVersions,
  reports: MemberReports,
  follows: Pick<PublicRouting, 'findSchedule'>,
): PublicRouting {
  const findName = (text: string): OwnedName | undefined => {
    const follow = [...consensus.follows().values()].find((each) => findFollowedName(each) === text)
    return consensus.publications().get(text) ?? consensus.domains().get(text) ?? (follow && { ...follow, owner: '' })
  }
  return {
    nodes: () => reports.current.flatMap(({ ipfs }) => ipfs ?? []),
    findSchedule: (ipnsName) => follows.findSchedule(ipnsName),

    async resolve(text, options) {
      const name = findName(text)
      if (name === undefined) return undefined
      const [versions, choice] = await raceSignal(
        Promise.all([served.candidates(name), served.choose(name)]),
        options?.signal,
      )
      const version = versions.find(({ cid }) => cid.equals(choice.served?.cid))
      return version && { cid: versionToRoot(version), isList: versionToRoot(version) !== version.cid }
    },

    async findRecord(ipnsName) {
      if (readDenylist(consensus).deniesName(ipnsName)) return undefined
      const own = consensus.publications().get(ipnsName)
      const followed = [...consensus.follows().values()].flatMap(({ name, records }) =>
        records.flatMap((each) => (each.name === ipnsName ? { ...each, owner: '', name, record: each.bytes } : [])),
      )
      for (const each of own ? [own] : followed.sort((a, b) => Number(BigInt(b.sequence) - BigInt(a.sequence)))) {
        const isValid = each.record.length > 0 && each.expiresMs > Date.now()
        if (isValid && (await served.candidates(each)).length > 0) return each.record
      }
      return undefined
    },
  }
}

/**
 * The key or domain of a follow. Undefined unless it follows a whole name: a follow of `/ipns/NAME/docs` cannot serve
 * the rest of NAME.
 */
function findFollowedName(follow: Follow): string | undefined {
  if (!followedNames.has(follow)) {
    const { path, root = '' } = parseContentAddress(follow.source) ?? {}
    followedNames.set(follow, path === `/ipns/${root}` ? (parseKey(root) ?? hostToDomain(root)) : undefined)
  }
  return followedNames.get(follow)
}
