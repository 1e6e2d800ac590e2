/** Pin requests: the reasons why a CID is kept. */
import type { CID } from 'multiformats/cid'

import type { WriteOptions } from '../options.ts'
import type { PeerId } from '../peer.ts'
import type { Visibility } from '../visibility.ts'
import type { NameSettings } from './name.ts'
import type { Pin, PinOptions } from './pin.ts'
import type { SizeSum } from './usage.ts'

/**
 * The CID of a request, a hyphen, and 16 hexadecimal digits. `requestIdOf` computes it, so it survives an export and
 * import.
 */
export type PinRequestId = string

/**
 * Asks the cluster to keep a CID. The requests of one owner and name are the _versions_ of this name, in the order of
 * `createdMs`.
 */
export interface PinRequest extends PinOptions {
  readonly cid: CID
  /** The name of a user. Missing or empty: the administrators. */
  readonly owner?: string | undefined
  /** Unix milliseconds. Missing or `UNDATED`: a new request gets the time of the leader. */
  readonly createdMs?: number | undefined
  /** The number of this version. Missing or `UNNUMBERED`: the number after that of the previous version. */
  readonly version?: number | undefined
  /** The version lacks some files, because they could not be read when the content was added. */
  readonly isPartial?: boolean | undefined
  /** The id of another request. The cluster removes this request when the content of the successor is verified. */
  readonly successor?: PinRequestId | undefined
  /**
   * The value of `NameSettings.keep` at the time when retention set `successor`. If `keep` was raised since then, the
   * request is not removed. Missing: the removal does not depend on the retention.
   */
  readonly causedByKeep?: number | undefined
  /** The size of the content, which becomes `Pin.bytes`. Quotas rely on it, so it must not come from a user. */
  readonly bytes?: number | undefined
  /**
   * Peers whose IPFS nodes have the content. A new pin is allocated to them. For an upload with `bytes`, they are only
   * a preference, because they may store only another version of the content. Unlike `userAllocations`, this list is
   * not stored.
   */
  readonly holders?: readonly PeerId[] | undefined
  /**
   * The visibility that a request without `visibility` inherits from its name. An inherited `public` can publish an
   * upload, but no other private content. This field is not stored.
   */
  readonly inheritedVisibility?: Visibility | undefined
}

/** The owner of the administrators' pins. People call this owner `local`. */
export const ADMIN_OWNER = ''

/** The `version` of a request that has no version number, such as a pin without a name. */
export const UNNUMBERED = 0

/** The `createdMs` of a request whose writer has given no date. */
export const UNDATED = 0

/** The `modifiedIndex` of a CID that is not pinned. As `ifModifiedIndex`, it means "only if the CID is not pinned". */
export const NOT_PINNED_INDEX = 0

/** Lower than the revision of every write. It means that nothing was written, or that a peer has no pinset. */
export const NO_REVISION = 0

/** The owner of the pins that the cluster makes for its own use. Exports and imports leave them out. */
export const INTERNAL_OWNER = 'pinset:internal'

/** A request in the replicated pinset. Its replication factors are never `DEFAULT_FACTOR`. */
export interface StoredRequest extends PinRequest {
  /** `ADMIN_OWNER`: the administrators. */
  readonly owner: string
  /**
   * When the request was created, in Unix milliseconds. It never changes.
   *
   * The requests of one owner normally have different times. Equal times come from imported dates, from one list of
   * pins, or from more than 1,000 requests per second for a long time.
   */
  readonly createdMs: number
  /**
   * The _unique time_ of the request is this much later than `createdMs`. Missing: 0. No other request of the owner has
   * this time, so clients can paginate by it. It never changes, but an export does not have it.
   */
  readonly uniqueOffsetMs?: number | undefined
  /** The number among the versions of its name, from 1, or `UNNUMBERED`. */
  readonly version: number
  readonly isPartial: boolean
  /** See `Pin.isForeign`. Only a request without a visibility has it. */
  readonly isForeign?: boolean | undefined
  readonly bytes?: undefined
}

/** A line of an export. An import ignores the allocations. */
export interface ExportedRequest extends StoredRequest {
  readonly allocations: readonly PeerId[]
  /** See `ListedPin.nameSettings`. */
  readonly nameSettings?: NameSettings | undefined
}

/** A pin with its requests, and the log index of its last change. */
export interface PinRecord {
  readonly pin: Pin
  /** At least one, in the order of their last writes. */
  readonly requests: readonly StoredRequest[]
  /** The log index of the entry that last wrote this pin. `ifModifiedIndex` is compared with it. */
  readonly modifiedIndex: number
  /**
   * The log index of the entry that made this pin, if it is not `modifiedIndex`. Views of one owner may leave it out.
   */
  readonly createdIndex?: number | undefined
}

/** Says which requests for a CID are removed. By default: all. */
export interface UnpinWriteOptions extends WriteOptions {
  /** Only the requests of this owner. */
  readonly owner?: string | undefined
  /** Only this request. */
  readonly requestId?: PinRequestId | undefined
  /**
   * Remove only if this other request exists and stays. Otherwise the outcome is `conflict`. With this option, the
   * removal also checks `PinRequest.causedByKeep`.
   */
  readonly ifRequestExists?: PinRequestId | undefined
}

/** The options of the removal of one pin. */
export interface UnpinOptions extends UnpinWriteOptions {
  /**
   * A pinned CID that replaces this pin. The call returns at once, but the old requests stay in the pinset until enough
   * peers have verified all bytes of the successor. If the successor is removed before that, the old requests stay.
   * Such a call refuses `idempotencyKey`.
   */
  readonly successor?: CID | undefined
}

/**
 * The fields of a request that an index stores. They identify the request. Only a selection by successor returns
 * `successor`, and only a selection by owner returns `uniqueOffsetMs`.
 */
export type IndexedRequest = Pick<
  StoredRequest,
  'cid' | 'owner' | 'name' | 'createdMs' | 'successor' | 'uniqueOffsetMs'
>

/** Selects requests through an index. */
export type RequestSelection =
  /** The requests of one owner, the latest unique time first. `beforeMs` and `afterMs` are exclusive limits for it. */
  | {
      readonly by: 'owner'
      readonly owner: string
      readonly beforeMs?: number | undefined
      readonly afterMs?: number | undefined
    }
  /**
   * Requests that have a name. Sorted by name, then by owner, then the newest first. Without `name`, the whole index is
   * read, also for one owner.
   */
  | {
      readonly by: 'name'
      readonly name?: string | undefined
      /** With `name` and `owner`: only older requests. */
      readonly beforeMs?: number | undefined
      readonly owner?: string | undefined
      /** Without `name`: leave out the names before this one. */
      readonly fromName?: string | undefined
    }
  /** Requests that wait for this successor, or for any. Sorted by successor. */
  | { readonly by: 'successor'; readonly successor?: PinRequestId | undefined }

/** The usage and the quota of one owner. */
export interface OwnerUsage extends SizeSum {
  readonly owner: string
  /** The part of `bytes` that is large metadata of the requests, and not content. Missing: none. */
  readonly metadataBytes?: number
  /**
   * The bytes that were deducted from `bytes`, because the owner's pins share blocks. Missing: none, or not measured.
   */
  readonly sharedBytes?: number
  /** The number of requests. */
  readonly pins: number
  /** The quota: the limits for `pins` and for `bytes`. Null: no limit. */
  readonly maxPins: number | null
  readonly maxBytes: number | null
}

/** The pins of one owner that have the same allocations. */
export interface AllocationSum extends SizeSum {
  /** Sorted. Empty: the pins for all peers, and the sharded pins. */
  readonly allocations: readonly PeerId[]
  /** The number of CIDs, at least 1. */
  readonly pins: number
}

/** Size limits for pin requests. All requests for one CID are stored in one row of the state, so they share a limit. */
export const REQUEST_LIMITS = Object.freeze({
  maxSourceBytes: 1024,
  /** About 2,500 requests without metadata. */
  maxBytesPerCid: 184 * 1024,
  /** The limit for one owner, so that one user cannot fill the row. It does not apply to the administrators. */
  maxBytesPerCidAndOwner: 32 * 1024,
})
