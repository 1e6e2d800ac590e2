/** Pin requests: the reasons why a CID is kept. */
import type { CID } from 'multiformats/cid'

import type { WriteOptions } from '../options.ts'
import type { PeerId } from '../peer.ts'
import type { Visibility } from '../visibility.ts'
import type { NameConditions, NameSettings } from './name.ts'
import type { Pin, PinOptions } from './pin.ts'
import type { Shard } from './shard.ts'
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
  /** Unix milliseconds. Missing or 0: a new request gets the time of the leader. */
  readonly createdMs?: number | undefined
  /** The number of this version. Missing or 0: it follows the previous version. */
  readonly version?: number | undefined
  /** Some files could not be read when the content was added. */
  readonly isPartial?: boolean | undefined
  /** The id of another request. The cluster removes this request when the content of the successor is verified. */
  readonly successor?: PinRequestId | undefined
  /**
   * The `keep` of the name when its retention set `successor`. The request stays if the name keeps more by now.
   * Missing: the removal does not depend on the name.
   */
  readonly causedByKeep?: number | undefined
  /** Sets `Pin.bytes`. Quotas count it, so it must not come from a user. */
  readonly bytes?: number | undefined
  /**
   * Peers whose IPFS nodes have the content. They get the allocations of a new pin. For an upload with `bytes`, they
   * may have another version instead, and the allocator only prefers them. Unlike `userAllocations`, it is not stored.
   */
  readonly holders?: readonly PeerId[] | undefined
  /**
   * The visibility of the name, for a request without `visibility`. It can publish an upload, but no other private
   * content. It is not stored.
   */
  readonly inheritedVisibility?: Visibility | undefined
}

/** The owner of the pins that the cluster makes for its own use. Exports and imports leave them out. */
export const INTERNAL_OWNER = 'pinset:internal'

/** A request in the replicated pinset. Its replication factors are never 0. */
export interface StoredRequest extends PinRequest {
  /** Empty: the administrators. */
  readonly owner: string
  /**
   * Unix milliseconds. Never changes. The cluster gives each
   * request of an owner a later millisecond than the one before. Equal times come from imported dates, from one list of
   * pins, or from more than 1,000 requests per second for a long time.
   */
  readonly createdMs: number
  /** The number among the versions of its name, from 1. 0: the request has no name. */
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

/** The options for recording one pin request. */
export interface PinWriteOptions extends WriteOptions, NameConditions {
  /**
   * Add a request, even if the owner has one with this name and CID. `createdMs` is then the earliest time that it may
   * get.
   */
  readonly isNew?: boolean | undefined
  /** The caller decides again after a conflict. So `idempotencyKey` does not store a conflict as its result. */
  readonly isAttempt?: boolean | undefined
  /** The content was just uploaded to this peer, which may have the only copy. The write always counts as a change. */
  readonly isUpload?: boolean
  /** The member that has the whole upload, so the others need not ask. Only the log keeps it. */
  readonly holder?: PeerId | undefined
  /** The planner has chosen `holders`, and has reserved their room. The leader replaces only those that are lost. */
  readonly isPlanned?: boolean | undefined
  /**
   * Sets the shards of the pin, unless the pin has some. They must cover the DAG, so they must not come from a user.
   */
  readonly shards?: readonly Shard[] | undefined
  /** For an upload: the known paths of its root, for the check for files such as `.env`. They are not stored. */
  readonly paths?: readonly string[] | undefined
  /** A feature of the cluster writes for itself, so it may add requests of a reserved owner. No API passes this on. */
  readonly isFeature?: boolean | undefined
  /**
   * The caller has the scope `add`. The write must not change the retention or the visibility of what exists. It makes
   * new content public only if `defaultVisibility` is `public`.
   */
  readonly onlyAdds?: boolean | undefined
  /** See `User.visibility`. It never publishes a private pin of the owner. */
  readonly defaultVisibility?: Visibility | undefined
  /**
   * The request before it was completed from the pinset. `idempotencyKey` belongs to this request, because a repetition
   * may be completed differently.
   */
  readonly original?: (PinRequest & Pick<WriteOptions, 'ifModifiedIndex'>) | undefined
}

/** Says which requests for a CID are removed. By default: all. */
export interface UnpinWriteOptions extends WriteOptions {
  /** Only the requests of this owner. */
  readonly owner?: string | undefined
  /** Only this request. */
  readonly requestId?: PinRequestId | undefined
  /**
   * Remove nothing, with the outcome `conflict`, unless this other request exists and is not removed too. Such a
   * replacement also respects `PinRequest.causedByKeep`.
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
 * What an index knows of a request. These fields identify it. `successor` is only there in a selection by successor.
 */
export type IndexedRequest = Pick<StoredRequest, 'cid' | 'owner' | 'name' | 'createdMs' | 'successor'>

/** Selects requests through an index. */
export type RequestSelection =
  /** The newest first. Both limits are exclusive. */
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

/** What the requests of one owner use, and may use. */
export interface OwnerUsage extends SizeSum {
  readonly owner: string
  /** The part of `bytes` that is large metadata of the requests, and not content. Missing: none. */
  readonly metadataBytes?: number
  /** What `bytes` leaves out because the pins share blocks. Missing: nothing, or nobody has measured it. */
  readonly sharedBytes?: number
  /** The number of requests. */
  readonly pins: number
  /** Null: no limit. */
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

/** The reasons of a `RefusedOutcome` that a quota has caused. */
export const QUOTA_REFUSALS = Object.freeze({
  pins: 'the owner has as many pins as the quota allows; remove pins, or ask an administrator for a higher quota',
  bytes: 'the pin does not fit into the quota of its owner; remove pins, or ask an administrator for a higher quota',
})

/** All requests for one CID share a row of the state. */
export const REQUEST_LIMITS = Object.freeze({
  maxSourceBytes: 1024,
  /** About 2,500 requests without metadata. */
  maxBytesPerCid: 184 * 1024,
  /** So one user cannot fill the row. The administrators have no such limit. */
  maxBytesPerCidAndOwner: 32 * 1024,
})
