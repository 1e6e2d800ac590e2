/** Publishes names under domains. */
import {
  type AbortOptions,
  type Consensus,
  type Domain,
  DOMAIN_LIMITS,
  type Domains,
  type DomainStatus,
  InvalidRequestError,
  type ListedRequest,
  NoLeaderError,
  NotFoundError,
  type OwnedName,
  RefusedError,
} from '@pinset/interface'
import { countText, listRequests } from '@pinset/model'
import { raceSignal } from 'race-signal'

import { ANY_DENY_RULE } from '../deny/deny-table.ts'
import { rewriteRequest, type VersionComponents } from '../versions/request-store.ts'
import { noVersion } from '../versions/retention.ts'
import { hostToDomain, parseDomain } from './host-name.ts'
import { isWhole, type ServedVersions } from './served-versions.ts'

export interface DomainsComponents extends Pick<VersionComponents, 'pin'> {
  readonly consensus: Pick<Consensus, 'domains' | 'find' | 'logDomainChange' | 'state' | 'unapplied'>
  readonly served: ServedVersions
}

export function clusterDomains(components: DomainsComponents): Domains {
  const { consensus, served } = components
  const find = (host: string): Domain | undefined => consensus.domains().get(hostToDomain(host))
  const status = async (domain: Domain, options?: AbortOptions): Promise<DomainStatus> => ({
    ...domain,
    ...(await raceSignal(served.choose(domain), options?.signal)),
  })
  return {
    list: () => [...consensus.domains().values()].sort((a, b) => (a.domain < b.domain ? -1 : 1)),
    find,
    status,
    async resolve(host, options) {
      await served.started
      const domain = find(host)
      const version = domain && (await status(domain, options)).served
      if (!domain || !version) return undefined
      const unapplied = await consensus.unapplied()
      const mayBeTakenDown =
        unapplied.mayChange(ANY_DENY_RULE) ||
        unapplied.mayChange({ kind: 'domain', host: domain.domain }) ||
        unapplied.mayChange({ kind: 'name', owner: domain.owner, name: domain.name }) ||
        unapplied.mayChange({ kind: 'pin', cid: version.cid })
      if (mayBeTakenDown) throw new NoLeaderError('this peer is not up to date; use another peer')
      return version
    },

    async publish({ owner, name, replace = false, ...given }, options = {}) {
      const domain = { domain: parseDomain(given.domain), owner, name }
      if (name === '') throw new InvalidRequestError('only a name can be published; give the option name')
      await versionsToPublish(consensus, domain, options)
      if (!consensus.domains().has(domain.domain) && consensus.domains().size >= DOMAIN_LIMITS.maxDomains) {
        throw new RefusedError(
          `the cluster has the maximum of ${countText(DOMAIN_LIMITS.maxDomains, 'domain')}; remove one with \`pinset unpublish\``,
        )
      }
      // The domain comes first, so that a refused call makes nothing public.
      const written = await consensus.logDomainChange({ kind: 'publish', domain, replace }, options)
      if (written.outcome.kind === 'refused') throw inUse(domain.domain, consensus.domains().get(domain.domain))
      const revision = (await makePublic(components, domain, options)) ?? written.revision
      return { domain: await status(domain), revision }
    },

    async unpublish(text, options) {
      const host = parseDomain(text)
      await consensus.find([], { consistency: 'linearizable', signal: options?.signal })
      const found = consensus.domains().get(host)
      const domain = found && (await status(found))
      const written = domain && (await consensus.logDomainChange({ kind: 'unpublish', domain: host }, options))
      if (domain === undefined || written?.outcome.kind !== 'done') {
        throw new NotFoundError(
          `${host} is not published as a domain; see \`pinset publish\`, and add --ipns for an IPNS name`,
        )
      }
      return { domain, revision: written.revision }
    },
  }
}

/**
 * Makes the `versionsToPublish` public.
 *
 * @returns the revision of the last change.
 */
export async function makePublic(
  components: DomainsComponents,
  name: OwnedName,
  options: AbortOptions,
): Promise<number | undefined> {
  for (let revision: number | undefined; ;) {
    const left = await versionsToPublish(components.consensus, name, options)
    if (left.length === 0) return revision
    for (const { id } of left) {
      const changed = await rewriteRequest(components, id, (each) => ({ ...each, visibility: 'public' }), options)
      revision = changed?.revision ?? revision
    }
  }
}

/**
 * The versions that still have to become public: the newest whole version, which is served, and the newest version,
 * from which the next one inherits. A version without a visibility counts, because the next version would get the
 * default of the cluster.
 */
export async function versionsToPublish(
  consensus: Pick<Consensus, 'state'>,
  { owner, name }: OwnedName,
  { signal }: AbortOptions,
): Promise<readonly ListedRequest[]> {
  await using view = await consensus.state({ consistency: 'linearizable', signal })
  let newest: ListedRequest | undefined
  for await (const version of listRequests(view, { owner, name, signal })) {
    newest ??= version
    if (isWhole(version)) return [...new Set([newest, version])].filter(({ visibility }) => visibility !== 'public')
  }
  if (newest === undefined) throw noVersion(name)
  throw new RefusedError(`${JSON.stringify(name)} has no complete version; add the whole folder first`)
}

function inUse(host: string, present: OwnedName | undefined): RefusedError {
  const name = present === undefined ? 'another name' : JSON.stringify(present.name)
  const owner = present?.owner ? ` of ${present.owner}` : ''
  return new RefusedError(`${host} already serves ${name}${owner}; use --reassign to serve this name instead`)
}
