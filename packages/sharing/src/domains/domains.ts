/** Publishes names under domains. The reads need no quorum. The writes throw the same errors as `PinLog.logPin`. */
import {
  type Domain,
  domainInUseText,
  type DomainResult,
  type DomainStatus,
  hostToDomain,
  parseDomain,
} from '@pinset/endpoints'
import {
  type AbortOptions,
  InvalidRequestError,
  NotFoundError,
  RefusedError,
  UNNAMED,
  type WriteOptions,
} from '@pinset/interface'
import { countText } from '@pinset/model'
import { readDenylist } from '@pinset/privacy'
import { raceSignal } from 'race-signal'

import type { FeatureCaller, FeatureWebsite, PeerParts } from '../feature.ts'
import { notUpToDate } from '../grants.ts'
import { checkPublishable, makePublic } from '../versions/make-public.ts'
import { DENIED } from '../versions/name-problems.ts'
import { DOMAIN_EXTENSION, DOMAIN_LIMITS, DOMAINS } from './domain-table.ts'

/** `domain` may have capital letters, letters outside ASCII, and a dot at its end. */
interface NewDomain extends Domain {
  /** Also publish if the domain serves another name. */
  readonly replace?: boolean | undefined
  readonly allowSecrets?: boolean | undefined
}

type DomainsComponents = Pick<PeerParts, 'cluster' | 'consensus' | 'despiteHold' | 'gate' | 'served'>

export class Domains {
  readonly #peer: DomainsComponents

  constructor(peer: DomainsComponents) {
    this.#peer = peer
  }

  /** Yields the selected domains in alphabetical order, each with the version that this peer serves. */
  async *list(
    { owner, name }: { readonly owner: string | undefined; readonly name: string | undefined },
    options: AbortOptions,
  ): AsyncGenerator<DomainStatus> {
    const all = [...this.#peer.consensus.allApplied(DOMAINS).values()].sort((a, b) => (a.domain < b.domain ? -1 : 1))
    for (const each of all) {
      const isSelected = (owner ?? each.owner) === each.owner && (name ?? each.name) === each.name
      if (!isSelected) continue

      const status = await this.#describe(each, options)
      yield this.#peer.consensus.isOnHold() ? duringHold(status) : status
    }
  }

  /**
   * Returns the website of a host name, or undefined if it is not published.
   *
   * @param header - the header `Host` of a request. Case, a port and a dot at the end are ignored.
   */
  findWebsite(header: string): FeatureWebsite | undefined {
    const host = hostToDomain(header)
    if (!this.#peer.consensus.allApplied(DOMAINS).has(host)) return undefined
    return { host, findName: () => this.#findName(host) }
  }

  /**
   * Serves a name under a domain, and makes its newest version public. Later uploads inherit this. It is
   * safe to repeat the call.
   *
   * @returns what the domain serves now, and the revision of the last change.
   * @throws {InvalidRequestError} when `domain` is not a host name that Pinset can serve.
   * @throws {NotFoundError} when the name has no version.
   * @throws {RefusedError} when the domain serves another name, when the name has no complete version, or when there
   *   are too many domains.
   * @throws {OnHoldError} when the cluster is on hold.
   */
  async publish(
    { owner, name, replace = false, allowSecrets, ...given }: NewDomain,
    options: Pick<WriteOptions, 'actor' | 'signal'>,
  ): Promise<DomainResult> {
    const { consensus } = this.#peer
    const domain = { domain: parseDomain(given.domain), owner, name }
    if (name === UNNAMED) throw new InvalidRequestError('only a name can be published; give the option name')
    await checkPublishable(this.#peer, { owner, name, allowSecrets }, options)
    if (!consensus.all(DOMAINS).has(domain.domain) && consensus.all(DOMAINS).size >= DOMAIN_LIMITS.maxDomains) {
      throw new RefusedError(
        `the cluster has the maximum of ${countText(DOMAIN_LIMITS.maxDomains, 'domain')}; remove one with \`pinset unpublish\``,
      )
    }

    // The domain comes first, so that a refused call makes nothing public.
    const written = await consensus.logChange(DOMAIN_EXTENSION, { kind: 'publish', domain, replace }, options)
    if (written.outcome.kind === 'refused') {
      throw new RefusedError(domainInUseText(domain.domain, consensus.all(DOMAINS).get(domain.domain)))
    }

    const revision = (await makePublic(this.#peer, { owner, name, allowSecrets }, options)) ?? written.revision
    return { domain: await this.#describe(domain), revision }
  }

  /**
   * Removes a domain. The versions stay pinned and public. The result says what the domain served before.
   *
   * @throws {NotFoundError} when the domain is not published.
   */
  async unpublish(text: string, call: FeatureCaller): Promise<DomainResult> {
    const consensus = this.#peer.despiteHold(call)
    const options = { signal: call.signal }
    const host = parseDomain(text)

    await consensus.waitForSync(options)
    const found = consensus.all(DOMAINS).get(host)
    if (found === undefined) throw notPublished(host)

    const domain = await this.#describe(found)
    const written = await consensus.logChange(DOMAIN_EXTENSION, { kind: 'unpublish', domain: host }, options)
    if (written.outcome.kind === 'refused') throw notPublished(host)
    return { domain, revision: written.revision }
  }

  /** @throws {NoLeaderError} when an unapplied entry may remove the domain. A load balancer then asks another peer. */
  #findName(host: string): Domain | undefined {
    const { consensus } = this.#peer
    const domain = consensus.all(DOMAINS).get(host)
    if (domain === undefined && consensus.allApplied(DOMAINS).has(host)) throw notUpToDate()
    return domain
  }

  async #describe(domain: Domain, { signal }: AbortOptions = {}): Promise<DomainStatus> {
    const { consensus, served } = this.#peer
    const choice = await raceSignal(served.choose(domain), signal)

    const denylist = readDenylist(consensus)
    const isDenied =
      choice.served !== null && (denylist.denies(choice.served.cid) || denylist.deniesName(domain.domain))
    return { ...domain, ...choice, ...(isDenied && { served: null, problem: DENIED }) }
  }
}

/** The gateway serves nothing during the hold. People need to know what it will serve afterwards. */
function duringHold(status: DomainStatus): DomainStatus {
  if (status.served === null) return { ...status, problem: `the cluster is on hold, and ${status.problem}` }

  const problem = `the cluster is on hold; \`pinset cluster resume\` lets it serve version ${status.served.version}`
  return { ...status, served: null, problem }
}

function notPublished(host: string): NotFoundError {
  return new NotFoundError(`${host} is not a published domain; \`pinset publish\` lists the domains`)
}
