/** The requests of one owner with one name are the versions of this name. They are ordered by their dates. */
import type { CID } from 'multiformats/cid'

import type { WriteOptions, Written } from '../options.ts'
import type { PeerId } from '../peer.ts'
import type { NameSettings, OwnedName } from '../pins/name.ts'
import type { PinRequest, PinRequestId, StoredRequest } from '../pins/pin-request.ts'
import type { UploadFacts, WriterRights } from '../pins/pin-write.ts'
import type { PinOptions } from '../pins/pin.ts'
import type { RemovedFilter, RemovedRequest, UndeleteOptions } from '../pins/removed.ts'
import type { Visibility } from '../visibility.ts'
import type { PinOutcome } from './consensus.ts'
import type { Committed } from './replication.ts'

/** A pin request, as lists show it, with the retention and the source of its name. */
export interface ListedRequest
  extends
    Omit<StoredRequest, 'successor' | 'bytes' | 'holders' | 'inheritedVisibility'>,
    Pick<NameSettings, 'keep' | 'source'> {
  /** The CID, a hyphen and 16 hexadecimal digits. Only a rename changes it. */
  readonly id: PinRequestId
  /** The visibility that its name gives to new versions. Missing: not chosen. */
  readonly nameVisibility?: NameSettings['visibility']
  /** The id of another request. The cluster removes this request when the content of the other one is verified. */
  readonly successor: string | null
  /** The size of all blocks. Null: not known yet. */
  readonly bytes: number | null
  /** The peers that must have the content, for all requests of this CID. Empty: all peers, unless it is sharded. */
  readonly allocations: readonly PeerId[]
  /** True: each peer keeps only parts of the content. Otherwise missing. */
  readonly isSharded?: boolean
}

/**
 * One name of one owner, with the fields of its newest version. All unnamed requests for one CID count as one
 * name.
 */
export interface ListedName extends Pick<
  ListedRequest,
  'name' | 'owner' | 'id' | 'cid' | 'createdMs' | 'isPartial' | 'bytes' | 'allocations' | 'isSharded'
> {
  /** The number of requests, from 1. */
  readonly versions: number
  /** The visibility of the content: public if any request for this CID is public. */
  readonly visibility: Visibility
}

/** The options of a request that IPFS Cluster does not have. */
export interface VersionOptions {
  /**
   * `ADMIN_OWNER`: the administrators. Only an administrator may name another owner.
   *
   * @default the owner of the caller
   */
  readonly owner?: string | undefined
  /** See `NameSettings.keep`. */
  readonly keep?: number | undefined
  /** See `NameSettings.source`. At most 1 KiB. */
  readonly source?: string | undefined
  /** Add the version even if its `source` differs from the `source` of the name. Otherwise it is refused. */
  readonly isNewSource?: boolean | undefined
  /** See `PinRequest.isPartial`. A partial version never replaces another version. */
  readonly isPartial?: boolean | undefined
  /** Add the version only if the newest version of the name has this CID. Null: only if the name has no version. */
  readonly ifNewest?: CID | null | undefined
}

/** A CID, and only the options that the caller has chosen. Replication factors of 0 count as not chosen. */
export interface VersionRequest extends Partial<PinOptions>, VersionOptions, Pick<PinRequest, 'holders' | 'version'> {
  readonly cid: CID
  /**
   * Inserts the version at this date, in Unix milliseconds, for example in an import. Its options then do not become
   * settings, and it replaces no other version.
   */
  readonly createdMs?: number | undefined
  /** See `PinRequest.bytes`. */
  readonly bytes?: number | undefined
}

/** The options of a write that adds a version. */
export interface VersionWriteOptions extends Omit<WriteOptions, 'idempotencyKey'>, UploadFacts, WriterRights {
  /** Add the version even if it is empty, or has less than half of the bytes of the newest version. */
  readonly allowEmpty?: boolean | undefined
  /**
   * Reads a block of the version from its source, to find out whether the version is empty.
   *
   * @default reads only the blocks that this peer stores
   */
  readonly getBlock?: ((cid: CID) => Promise<Uint8Array>) | undefined
  /** Remove these requests once the new one is verified. The retention does not count them. Needs `pinUpdate`. */
  readonly replaces?: readonly StoredRequest[] | undefined
}

/** What `addVersion` did. Only `pinned` is a success. */
export type VersionOutcome =
  | Exclude<PinOutcome, { readonly kind: 'pinned' }>
  | (Extract<PinOutcome, { readonly kind: 'pinned' }> & {
      /** The number of the version. 0: the request has no name. */
      readonly version: number
      /** False: the newest version had this CID already. */
      readonly isAdded: boolean
      /** The CID was pinned before. */
      readonly wasPinned: boolean
      /** The settings of the name afterwards. */
      readonly settings: NameSettings | undefined
    })
  /** `ifNewest` does not match. Null: the name has no version. */
  | { readonly kind: 'not-newest'; readonly newest: CID | null }

/** The options that `changeRequest` can change. `expireAtMs: null` removes the expiry. */
export type RequestChange = Partial<Omit<PinOptions, 'name' | 'pinUpdate'>> & Pick<VersionOptions, 'keep' | 'source'>

/** The options of a write that selects a request by its id. */
export interface RequestWriteOptions extends Pick<WriteOptions, 'actor' | 'signal'> {
  /** Restrict the write to this owner. A request of another owner is treated as not found. */
  readonly onlyOwner?: string | undefined
}

/** A request after a write. */
export interface RequestResult extends Written {
  readonly request: ListedRequest
}

/**
 * Names and versions. All methods work correctly on a peer that lags behind. They throw the same errors as
 * `PinLog.logPin`.
 */
export interface ClusterVersions {
  /**
   * Makes a CID the newest version of its name, and applies the retention. A given visibility, retention, source or
   * number of copies becomes a setting of the name. An option that is neither given nor a setting is inherited from the
   * owner's request for `pinUpdate`, or else from the newest version. The expiry and the visibility `public` are never
   * inherited in this way.
   *
   * If the newest version has this CID, it gets the given options instead. So it is safe to repeat the call. Weaker
   * options make a new version, and the old version keeps its options. Without a name, the owner's newest unnamed
   * request for this CID counts as the newest version.
   *
   * A _label_ is the exception: the name has no settings, and the call gives no visibility, retention or source. As in
   * IPFS Cluster, the options then belong to this version alone. A new CID inherits no copies and no metadata, and the
   * CID of the newest version also gets weaker options, such as an earlier expiry.
   *
   * @example
   *   const { outcome } = await cluster.addVersion({ cid, name: 'site', keep: 5 })
   *   if (outcome.kind === 'pinned') console.log(`site@${outcome.version}`)
   *
   * @throws {NotFoundError} when the owner has no request for `pinUpdate`.
   * @throws {RefusedError} when the version may replace others by mistake: see `isNewSource` and `allowEmpty`. Also
   *   when an option of a label would have no effect, because another request of the owner is stronger.
   */
  addVersion(request: VersionRequest, options?: VersionWriteOptions): Promise<Committed<VersionOutcome>>
  /**
   * Adds a new version with the content of an old one.
   *
   * @param target - without `version`: the last complete version with other content than the newest.
   * @throws {NotFoundError} when there is no such version.
   */
  rollback(
    target: OwnedName & Pick<VersionOptions, 'ifNewest'> & { readonly version?: number | undefined },
    options?: Pick<WriteOptions, 'actor' | 'signal'>,
  ): Promise<Committed<VersionOutcome>>
  /**
   * Gives all versions another name. The settings, and the rows of extensions that refer to the name, move with them.
   *
   * With more than 100 versions, the rename is not atomic. After an interruption, the oldest versions may have the new
   * name already. Repeat the call to move the rest.
   *
   * @throws {NotFoundError} when the name has no version.
   * @throws {RefusedError} when the new name is in use.
   */
  rename(
    target: OwnedName & { readonly to: string },
    options?: Pick<WriteOptions, 'actor' | 'signal'>,
  ): Promise<Written>
  /**
   * Schedules the removal of each version that `keep` newer versions can replace, and yields these versions. Each gets
   * a successor, and is removed when this successor is verified. With `dryRun`, nothing changes.
   *
   * Only a complete version with a later date, which does not expire earlier, can replace another.
   *
   * @throws {NotFoundError} when the name has no version.
   */
  prune(
    target: OwnedName & { readonly keep: number; readonly dryRun?: boolean | undefined },
    options?: Pick<WriteOptions, 'actor' | 'signal'>,
  ): AsyncIterable<ListedRequest>
  /**
   * Changes the given options. `keep` and `source` become settings of the name, and so do the visibility and the
   * replication factors if the request is the newest version. `keep` also prunes the name.
   *
   * @throws {NotFoundError} when there is no such request.
   * @throws {RefusedError} when the cluster does not accept the new options.
   */
  changeRequest(id: string, change: RequestChange, options?: RequestWriteOptions): Promise<RequestResult>
  /**
   * Removes a request at once. With `options.successor`, the request stays until the content of that request is
   * verified.
   *
   * @throws {NotFoundError} when there is no such request.
   * @throws {RefusedError} when the request must stay, for example because its successor is missing or partial.
   */
  rmRequest(
    id: string,
    options?: RequestWriteOptions & { readonly successor?: string | undefined },
  ): Promise<RequestResult>
}

/** The requests that were removed in the last 7 days. The cluster remembers about 100,000 for each owner. */
export interface ClusterRemoved {
  /** Lists the removed requests, except those that were added again. For each owner, the latest removal comes first. */
  removed(filter?: RemovedFilter): AsyncIterable<RemovedRequest>
  /**
   * Restores a removed request with its old date and options, but without an expiry. It is private, unless `visibility`
   * says otherwise. It replaces no version, and changes no setting of its name. It is safe to repeat the call.
   *
   * @throws {NotFoundError} when there is no such removal, or no member has the whole content. If a garbage collection
   *   deletes the content during the call, the request is restored although this error is thrown.
   * @throws {RefusedError} when the name has as many versions as it keeps, is used for other content now, or is public
   *   while the request is not. Also when a deny rule blocks the content.
   * @throws the same errors as `Cluster.pin`.
   */
  undelete(
    target: Pick<RemovedRequest, 'id' | 'owner'> & UndeleteOptions,
    options?: Pick<WriteOptions, 'actor' | 'signal'>,
  ): Promise<RequestResult>
}
