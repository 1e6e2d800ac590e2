/** The methods of the client for pin requests, names, versions, domains and follows. */
import type {
  DomainResult,
  DomainStatus,
  FollowStatus,
  NewFollow,
  NewPublication,
  PublicationResult,
  PublicationStatus,
} from '@pinset/endpoints'
import type {
  AbortOptions,
  DenyChange,
  ListedName,
  ListedRequest,
  ReadOptions,
  RemovedRequest,
  RequestChange,
  RequestResult,
  UndeleteOptions,
  VersionOptions,
  Written,
} from '@pinset/interface'

import type { Operation } from './operation.ts'
import type { CidInput } from './options.ts'

/** The options of `requests`. */
export interface RequestFilters extends ReadOptions {
  /** Only the versions of this name. Quick, even in a large pinset. Empty: only requests without a name. */
  readonly name?: string | undefined
  /**
   * Empty: the administrators.
   *
   * @default all owners that the caller may see
   */
  readonly owner?: string | undefined
  readonly cid?: CidInput | undefined
  /**
   * The highest number of requests.
   *
   * @default all
   */
  readonly limit?: number | undefined
}

/** The options of `names`. */
export interface NameFilters extends ReadOptions {
  /** Only names that contain this text, in any case, and CIDs without a name that begin with it. */
  readonly search?: string | undefined
  /** The names of each of these CIDs, at most 1,000. Other versions do not count. Not with `search` or `after`. */
  readonly cids?: readonly CidInput[] | undefined
  /** The last line of the page before. It need not exist any more. */
  readonly after?: Pick<ListedName, 'name' | 'owner' | 'cid'> | undefined
  /**
   * The highest number of lines.
   *
   * @default all
   */
  readonly limit?: number | undefined
}

/** The options of `prune`. */
export interface PruneOptions extends AbortOptions, Pick<VersionOptions, 'owner'> {
  /**
   * How many complete versions stay.
   *
   * @default 1
   */
  readonly keep?: number | undefined
  /** Only list the versions. */
  readonly dryRun?: boolean | undefined
}

/** The options of `rollback`. */
export interface RollbackOptions extends AbortOptions, Pick<VersionOptions, 'owner' | 'ifNewest'> {
  /** @default the last complete version with other content than the newest */
  readonly version?: number | undefined
}

/** The options of `publish`. */
export interface PublishOptions extends AbortOptions, Pick<VersionOptions, 'owner'> {
  /** A host name, such as `www.example.org`. */
  readonly domain: string
  /** Also publish if the domain serves another name. */
  readonly replace?: boolean | undefined
  /** Skip the check for files such as `.env`. */
  readonly allowSecrets?: boolean | undefined
}

/** The methods for pin requests. The requests of one owner with one name are the versions of this name. */
export interface RequestCalls {
  /**
   * Lists requests at one revision: by name and owner, the newest version first. Requests without a name come last.
   *
   * @example
   *   for await (const { version, cid } of client.requests({ name: 'site' })) console.log(`site@${version} ${cid}`)
   */
  requests(filters?: RequestFilters): AsyncIterable<ListedRequest>
  /**
   * Lists each name once, with its newest version: in the order of the UTF-8 bytes, and then by owner. CIDs without a
   * name come last.
   *
   * @example
   *   for await (const { name, versions } of client.names({ limit: 100 })) console.log(name, versions)
   */
  names(filters?: NameFilters): AsyncIterable<ListedName>
  /**
   * Changes the given options of a request. A new `keep` of the newest version also prunes its name. A write; needs
   * the scope `pin`.
   *
   * @returns the changed request, and the revision of the change.
   * @throws {NotFoundError} when the caller has no request with this id.
   */
  changeRequest(id: string, change: RequestChange, options?: AbortOptions): Promise<RequestResult>
  /**
   * Removes one request. Its CID stays pinned while it has other requests. A write; needs the scope `pin`.
   *
   * @param options - with `successor`, the id of another request: the call returns at once, but the request stays
   *   until enough peers have verified the content of the successor.
   * @returns the request, and the revision of the change.
   * @throws {NotFoundError} when the caller has no request with this id.
   */
  rmRequest(id: string, options?: AbortOptions & { readonly successor?: string | undefined }): Promise<RequestResult>
  /** Lists the requests that were removed in the last 7 days. For each owner, the last removal comes first. */
  removed(filters?: Omit<RequestFilters, 'limit'>): AsyncIterable<RemovedRequest>
  /**
   * Brings back a removed request, in its old place among the versions. It is safe to repeat the call. A write; needs
   * the scope `pin`.
   *
   * @example
   *   for await (const removed of client.removed({ name: 'photos' })) await client.undelete(removed)
   *
   * @returns the restored request, and the revision of the change.
   * @throws {NotFoundError} when there is no such removal, or no peer has the whole content.
   * @throws {RefusedError} when the name has no place for it; then give another `name`.
   */
  undelete(
    removed: Pick<RemovedRequest, 'id' | 'owner'>,
    options?: UndeleteOptions & AbortOptions,
  ): Promise<RequestResult>
  /**
   * Removes the old versions of a name, and reports them. They stay until enough peers have verified the newest
   * complete version, which is their `successor`. A write; needs the scope `pin`.
   *
   * @throws {NotFoundError} when the name has no version.
   */
  prune(name: string, options?: PruneOptions): Operation<ListedRequest>
  /**
   * Adds a new version with the content of an old one, and returns it. Pass `version` or `ifNewest` to make it safe to
   * repeat the call. A write; needs the scope `pin`.
   *
   * @throws {NotFoundError} when there is no such version.
   * @throws {ApiError} with the code `ERR_CONFLICT` when `ifNewest` does not match.
   */
  rollback(name: string, options?: RollbackOptions): Promise<RequestResult>
  /**
   * Gives all versions another name. The settings, the domains and the IPNS key move with them; the ids of the requests
   * change. Repeat an interrupted call. A write; needs the scope `pin`.
   *
   * @throws {NotFoundError} when the name has no version.
   * @throws {RefusedError} when the new name is in use.
   */
  rename(name: string, to: string, options?: AbortOptions & Pick<RequestFilters, 'owner'>): Promise<Written>
  /** Lists the published names by domain, each with the version that the asked peer serves. Works without a quorum. */
  domains(filters?: AbortOptions & Pick<RequestFilters, 'name' | 'owner'>): AsyncIterable<DomainStatus>
  /**
   * Serves a name under a domain, on the public gateway of every peer. The newest version and all later versions
   * become public. It is safe to repeat the call. A write; needs the scope `admin`.
   *
   * @example
   *   await client.publish('site', { domain: 'www.example.org' })
   *
   * @returns what the domain serves now, and the revision of the change.
   * @throws {InvalidRequestError} when `domain` is not a host name.
   * @throws {NotFoundError} when the name has no version.
   * @throws {RefusedError} when the domain serves another name, or the name has no complete version.
   */
  publish(name: string, options: PublishOptions): Promise<DomainResult>
  /**
   * Removes a domain, and returns what it served. The versions stay pinned and public. A write; needs the scope
   * `admin`.
   *
   * @throws {NotFoundError} when the domain is not published.
   */
  unpublish(domain: string, options?: AbortOptions): Promise<DomainResult>
  /** Lists the IPNS names of the cluster. Needs the scope `read` or `admin`. */
  publications(options?: AbortOptions): AsyncIterable<PublicationStatus>
  /**
   * Publishes a name or the list of public pins with IPNS. The newest version of a name and all later versions become
   * public. It is safe to repeat the call. A write; needs the scope `admin`.
   *
   * @returns the publication with its IPNS name, and the revision of the change.
   * @throws {NotFoundError} when the name has no version.
   * @throws {RefusedError} when the key publishes another name, or the name has no complete version.
   * @throws {OnHoldError} when the cluster is on hold after a restore.
   */
  addPublication(publication: NewPublication, options?: AbortOptions): Promise<PublicationResult>
  /**
   * Returns the private key of an IPNS name: the file for `ipfs key import`, in base64. Needs the scope `admin`.
   *
   * @throws {NotFoundError} when the IPNS name is not published.
   */
  exportKey(ipnsName: string, options?: AbortOptions): Promise<string>
  /**
   * Ends a publication and deletes its key. A write; needs the scope `admin`.
   *
   * @throws {NotFoundError} when the IPNS name is not published.
   * @throws {RefusedError} when `deleteKey` is false.
   */
  rmPublication(ipnsName: string, options: AbortOptions & { readonly deleteKey: boolean }): Promise<Written>
  /** Lists the follows by name, each with its last success and its problem. Needs the scope `read` or `admin`. */
  follows(options?: AbortOptions): AsyncIterable<FollowStatus>
  /**
   * Makes the cluster keep a copy of a name or a list. Resolves before the content is copied. For an existing follow,
   * it changes only the given options. A write; needs the scope `admin`.
   *
   * @throws {SourceError} when the source cannot be read now.
   * @throws {NotFoundError} when the name of the source has no record.
   * @throws {RefusedError} when the name is in use, or there are too many follows.
   * @throws {OnHoldError} when the cluster is on hold after a restore.
   */
  addFollow(follow: NewFollow, options?: AbortOptions): Promise<Written>
  /**
   * Ends a follow. Its pins stay, unless `removePins` is set. That also works after the follow has ended. A write;
   * needs the scope `admin`.
   *
   * @throws {NotFoundError} when there is no such follow, and no pin to remove.
   */
  rmFollow(name: string, options?: AbortOptions & { readonly removePins?: boolean | undefined }): Promise<Written>
  /** Lists the deny rules. Needs the scope `admin`. */
  denyRules(options?: AbortOptions): AsyncIterable<{ readonly rule: string }>
  /**
   * Adds or removes up to 64 KiB of deny rules. A write; needs the scope `admin`.
   *
   * @throws {NotFoundError} when none of the rules to remove exists.
   */
  changeDenyRules(change: DenyChange, options?: AbortOptions): Promise<Written>
}
