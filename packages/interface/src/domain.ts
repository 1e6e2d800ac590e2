/** A domain is a host name under which the public gateway of every peer serves the versions of one name. */
import type { CID } from 'multiformats/cid'

import type { AbortOptions, WriteOptions, Written } from './options.ts'

/** A published name. */
export interface Domain {
  /** A host name in lower-case ASCII, without a port and without a dot at its end, such as `www.example.org`. */
  readonly domain: string
  /** Empty: the administrators. */
  readonly owner: string
  readonly name: string
}

/** The version of a name that a peer serves. */
export interface ServedVersion {
  readonly cid: CID
  /** The number that `pinset versions` shows. */
  readonly version: number
}

/** A domain, and what one peer serves there now. */
export interface DomainStatus extends Domain {
  /** Null: visitors get an error. */
  readonly served: ServedVersion | null
  /** Why the newest version is not served, for people. Empty: it is served. */
  readonly problem: string
}

/**
 * The argument of `Domains.publish`. `domain` may have capital letters, letters outside ASCII, and a dot at its end.
 */
export interface NewDomain extends Domain {
  /** Also publish if the domain serves another name. */
  readonly replace?: boolean | undefined
}

/** A domain after a write. */
export interface DomainResult extends Written {
  readonly domain: DomainStatus
}

/** The domains of a cluster. The reads need no quorum. The writes throw the same errors as `Consensus.logPin`. */
export interface Domains {
  /** Sorted by domain. Reads only memory. */
  list(): readonly Domain[]
  /**
   * Reads only memory.
   *
   * @param host - may be the header `Host` of a request: case, a port and a dot at the end are ignored.
   */
  find(host: string): Domain | undefined
  /**
   * The version that this peer serves: the newest one that is complete, has not expired, and has a verified copy. The
   * result includes every change that this peer has applied. Most calls read only memory. After the start of the peer,
   * it waits up to five seconds until the peer has caught up.
   *
   * @param host - as for `find`.
   * @returns undefined if the host is not published, if there is no such version, or if that version is private.
   */
  resolve(host: string, options?: AbortOptions): Promise<ServedVersion | undefined>
  /** Like `resolve`, but also says why the newest version is not served. */
  status(domain: Domain, options?: AbortOptions): Promise<DomainStatus>
  /**
   * Serves a name under a domain, and makes its newest version public. Later versions and rollbacks inherit this. It is
   * safe to repeat the call.
   *
   * @throws {InvalidRequestError} when `domain` is not a host name that Pinset can serve.
   * @throws {NotFoundError} when the name has no version.
   * @throws {RefusedError} when the domain serves another name, when the name has no complete version, or when there
   *   are too many domains.
   */
  publish(domain: NewDomain, options?: Pick<WriteOptions, 'actor' | 'signal'>): Promise<DomainResult>
  /**
   * Removes a domain. The versions stay pinned and public. The result says what the domain served before.
   *
   * @throws {NotFoundError}
   */
  unpublish(domain: string, options?: AbortOptions): Promise<DomainResult>
}

/** The argument of `Consensus.logDomainChange`. */
export type DomainChange =
  | { readonly kind: 'publish'; readonly domain: Domain; readonly replace: boolean }
  | { readonly kind: 'unpublish'; readonly domain: string }

/** Each peer keeps all domains in memory. The length is that of DNS (RFC 1035, section 2.3.4). */
export const DOMAIN_LIMITS = Object.freeze({ maxDomains: 10_000, maxDomainBytes: 253 })
