/** Publishes names under domains. The reads need no quorum. The writes throw the same errors as `PinLog.logPin`. */
import type { Website } from '@pinset/api'
import {
  type Domain,
  domainInUseText,
  type DomainResult,
  type DomainStatus,
  hostToDomain,
  parseDomain,
  type ServedVersion,
} from '@pinset/endpoints'
import {
  type AbortOptions,
  InvalidRequestError,
  NoLeaderError,
  NotFoundError,
  RefusedError,
  UNNAMED,
  type WriteOptions,
} from '@pinset/interface'
import { checkNotOnHold, countText } from '@pinset/model'
import { ANY_DENY_RULE, readDenylist } from '@pinset/privacy'
import { raceSignal } from 'race-signal'

import type { PeerParts } from '../feature.ts'
import { checkPublishable, makePublic } from '../versions/make-public.ts'
import { DENIED } from '../versions/name-problems.ts'
import { DOMAIN_EXTENSION, DOMAIN_LIMITS, DOMAINS } from './domain-table.ts'

/** `domain` may have capital letters, letters outside ASCII, and a dot at its end. */
interface NewDomain extends Domain {
  /** Also publish if the domain serves another name. */
  readonly replace?: boolean | undefined
  readonly allowSecrets?: boolean | undefined
}

export class Domains {
  readonly #peer: PeerParts

  constructor(peer: PeerParts) {
    this.#peer = peer
  }

  /** Yields the selected domains in alphabetical order, each with the version that this peer serves. */
  async *list(
    { owner, name }: { readonly owner: string | undefined; readonly name: string | undefined },
    options: AbortOptions,
  ): AsyncGenerator<DomainStatus> {
    const all = [...this.#peer.consensus.all(DOMAINS).values()].sort((a, b) => (a.domain < b.domain ? -1 : 1))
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
   * @param host - the header `Host` of a request. Case, a port and a dot at the end are ignored.
   */
  findWebsite(host: string): Website | undefined {
    const name = hostToDomain(host)
    if (!this.#peer.consensus.all(DOMAINS).has(name)) return undefined
    return { name, resolve: (options) => this.#resolve(name, options) }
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
    checkNotOnHold(consensus)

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
  async unpublish(text: string, options: AbortOptions): Promise<DomainResult> {
    const { consensus } = this.#peer
    const host = parseDomain(text)

    await consensus.waitForSync(options)
    const found = consensus.all(DOMAINS).get(host)
    if (found === undefined) throw notPublished(host)

    const domain = await this.#describe(found)
    const written = await consensus.logChange(DOMAIN_EXTENSION, { kind: 'unpublish', domain: host }, options)
    if (written.outcome.kind === 'refused') throw notPublished(host)
    return { domain, revision: written.revision }
  }

  /**
   * Returns the version that this peer serves, if any. After its start, the peer first waits up to five seconds to
   * catch up. Deny rules are not checked here, because the gateway checks them for each path.
   *
   * @throws {NoLeaderError} when an entry that this peer has not applied yet may take the website down.
   */
  async #resolve(host: string, options: AbortOptions): Promise<ServedVersion | undefined> {
    const { consensus, served } = this.#peer
    await served.started
    const domain = consensus.all(DOMAINS).get(host)
    const version = domain && (await raceSignal(served.choose(domain), options.signal)).served
    if (!domain || !version) return undefined

    const unapplied = await consensus.unapplied()
    const mayBeTakenDown =
      unapplied.mayChange(ANY_DENY_RULE) ||
      unapplied.mayChange({ kind: 'extension', name: DOMAIN_EXTENSION.name, key: host }) ||
      unapplied.mayChange({ kind: 'name', owner: domain.owner, name: domain.name }) ||
      unapplied.mayChange({ kind: 'pin', cid: version.cid })
    if (mayBeTakenDown) throw new NoLeaderError('this peer is not up to date; use another peer')
    return version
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
