/** The status of pins on the IPFS node of a peer. It is local and not replicated. */
import type { CID } from 'multiformats/cid'

import type { MultiaddrText, PeerId } from './peer.ts'
import type { ShardCounts } from './pins/shard.ts'
import type { Visibility } from './visibility.ts'

/** The statuses of IPFS Cluster, as its API prints them. */
export const PIN_STATUSES = [
  'undefined',
  'cluster_error',
  'pin_error',
  'unpin_error',
  'pinned',
  'pinning',
  'unpinning',
  'unpinned',
  'remote',
  'pin_queued',
  'unpin_queued',
  'unexpectedly_unpinned',
] as const

/**
 * The status of a pin on one peer, with the names of IPFS Cluster.
 *
 * - `pin_queued`, `pinning`, `pinned`: the steps of fetching the content. Only `pinned` is a complete copy.
 * - `unpin_queued`, `unpinning`, `unpinned`: the steps of removing a pin.
 * - `pin_error`, `unpin_error`: the last attempt has failed.
 * - `remote`: the pin is allocated only to other peers.
 * - `cluster_error`: the peer could not be asked.
 */
export type PinStatus = (typeof PIN_STATUSES)[number]

/** The size of a complete copy on one peer, and the time of its last check. */
export interface CompleteCopy {
  /** The size of the blocks. A block counts once for each block that links to it. */
  readonly bytes: number
  /** The time of the oldest check of a block, in Unix milliseconds. Every block matched its hash then or later. */
  readonly checkedMs: number
}

/** The `checkedMs` of a copy whose blocks were not checked yet. It is older than every check. */
export const NEVER_CHECKED_MS = 0

/** The states of a copy. See `Copy`. */
export const COPY_STATES = ['complete', 'fetching', 'damaged', 'missing'] as const

/**
 * Whether the content of a pin is on a peer.
 *
 * - `complete`: all blocks matched their hashes, and no damage is known. Lists of all pins leave out the size and the
 *   time.
 * - `fetching`: the peer has not had all blocks yet.
 * - `damaged`: some blocks are lost or do not match their hashes.
 * - `missing`: the IPFS node has lost the pin.
 *
 * The peer repairs a damaged or missing copy by itself. Until then, its `PinStatus` is `pin_error`.
 */
export interface Copy extends Partial<CompleteCopy> {
  readonly state: (typeof COPY_STATES)[number]
}

/** The progress of fetching one pin. */
export interface PinProgress {
  readonly blocks: number
  readonly bytes: number
  /** The size of the whole pin, if it is known. */
  readonly totalBytes?: number
}

/** The number of pins with each status on a peer. A missing status means 0. */
export interface PinCounts {
  readonly byStatus: { readonly [Status in PinStatus]?: number }
  /** Of the pins with `pin_error`: those with a damaged copy, and those with a missing copy. Left out if 0. */
  readonly damaged?: number
  readonly missing?: number
  /** Bytes fetched so far of all pins that are being fetched. */
  readonly arrivingBytes: number
  /** The total size of these pins, if it is known. */
  readonly arrivingTotalBytes?: number
}

/**
 * How many pins lack copies. Only complete copies on members that respond count. Each number counts pins, not copies.
 */
export interface CopyCounts {
  /** All pins. */
  readonly total: number
  /** Pins that lack at least one copy: the unfinished pins, and the pins that one of `silentPeers` has to keep. */
  readonly incomplete: number
  /** Members that have to keep pins, but do not respond, or whose IPFS node or pin tracker has stopped. */
  readonly silentPeers: readonly PeerId[]
  /** Pins that at least one member that responds still has to fetch. */
  readonly unfinished: number
  /** Pins whose last attempt has failed on at least one member. */
  readonly failed: number
  /** Pins without any complete copy. */
  readonly withoutCopy: number
  /** Of the pins without a copy: those that are allocated only to `silentPeers`. */
  readonly unreachable: number
  /**
   * Pins with only one reachable copy, because the other members are away or use the same IPFS node. Missing if the
   * responding members use more than one IPFS node, or if there are too many pins to look at.
   */
  readonly onOneDisk?: number | undefined
  /** True if a pin has no copy because it exceeds a quota or the space of a peer. Otherwise missing. */
  readonly lacksRoom?: boolean | undefined
  /** True if a pin is still allocated to a removed peer, so it is incomplete. Otherwise missing. */
  readonly hasRemovedHolder?: boolean | undefined
  /**
   * False if there were too many pins to look at, or if a member is behind. Then all numbers except `total` may be too
   * low.
   */
  readonly isExact: boolean
}

/**
 * Whether a machine can be taken away safely, together with its disk.
 *
 * - `may-go`: the cluster needs neither its vote nor its copies.
 * - `votes`: the other voters would have no quorum. `last-copy` takes precedence over this verdict.
 * - `last-copy`: it may have the only copy of a pin.
 * - `few-copies`: a pin that should have three or more copies would keep only one.
 * - `unknown`: the copies could not be counted.
 */
export const DEPARTURE_VERDICTS = ['may-go', 'votes', 'last-copy', 'few-copies', 'unknown'] as const
/** One of `DEPARTURE_VERDICTS`. */
export type DepartureVerdict = (typeof DEPARTURE_VERDICTS)[number]

/** The current fault tolerance of the cluster, and which machines can be taken away safely. */
export interface Departures {
  /**
   * How many machines may fail in the worst case. `votes`: without stopping writes. `copies`: without losing content.
   * `copies` is missing if there is no content, or if the copies could not be counted.
   */
  readonly tolerates: { readonly votes: number; readonly copies?: number | undefined }
  /**
   * Some pins were stored in the cluster before, but no member that responds has their content now. Missing: not known.
   */
  readonly hasUnreachablePins?: boolean | undefined
  /** Each verdict assumes that all other members stay. */
  readonly members: readonly { readonly peerId: PeerId; readonly name: string; readonly verdict: DepartureVerdict }[]
}

/** The codes in `PinInfo.errorCode`. */
export const PIN_ERROR_CODES = [
  'ERR_NOT_ARRIVED',
  'ERR_NO_SPACE',
  'ERR_QUOTA_EXCEEDED',
  'ERR_INCOMPLETE_DAG',
  'ERR_PEER_REMOVED',
  'ERR_IPFS',
] as const

/**
 * Why the work for a pin has failed, for programs.
 *
 * - `ERR_NOT_ARRIVED`: no node has sent the content.
 * - `ERR_NO_SPACE`: the pin does not fit on the peer.
 * - `ERR_QUOTA_EXCEEDED`: the pin fits into the quota of none of its owners.
 * - `ERR_INCOMPLETE_DAG`: the peer keeps an incomplete copy until other peers have verified theirs.
 * - `ERR_PEER_REMOVED`: the peer is no longer a member, and no other peer has taken over its copy.
 * - `ERR_IPFS`: any other failure of the IPFS node.
 */
export type PinErrorCode = (typeof PIN_ERROR_CODES)[number]

/** The status of one pin on one peer. */
export interface PinInfo {
  readonly peerId: PeerId
  readonly peerName: string
  readonly ipfsPeerId: string
  readonly ipfsAddresses: readonly MultiaddrText[]
  readonly status: PinStatus
  /** When the pin got this status, in Unix milliseconds. */
  readonly timestampMs: number
  /** `NO_ERROR` unless the status is an error. */
  readonly error: string
  /** Missing if the error has no code. A newer peer may have further codes. */
  readonly errorCode?: PinErrorCode | (string & {})
  /**
   * Only if nobody is known to have the content: lets a client give its own advice. `fact` is `error` without the
   * advice. A newer peer may have further codes.
   */
  readonly diagnosis?: { readonly code: 'unknown-content' | 'routing-off' | (string & {}); readonly fact: string }
  readonly attemptCount: number
  /** Always false. The field exists because IPFS Cluster has it. */
  readonly priorityPin: boolean
  /** Only while the content is being fetched. */
  readonly progress?: PinProgress
  /** Missing if the peer keeps no copy, or cannot tell. */
  readonly copy?: Copy
}

/**
 * The status of one pin on every peer. A peer that does not respond has the status `cluster_error`. A removed peer has
 * this status too, until another peer replaces it in the allocations.
 */
export interface GlobalPinInfo {
  readonly cid: CID
  readonly name: string
  readonly allocations: readonly PeerId[]
  readonly origins: readonly MultiaddrText[]
  /** See `PinOptions.visibility`. */
  readonly visibility?: Visibility | undefined
  /** See `Pin.isForeign`. */
  readonly isForeign?: boolean | undefined
  /** See `Pin.bytes`. Missing: not known yet. */
  readonly bytes?: number | undefined
  readonly createdMs: number
  readonly metadata: Readonly<Record<string, string>>
  readonly peers: readonly PinInfo[]
  /**
   * The members that may be away and do not respond. Their copies are unknown. They are also in `peers` only if
   * `allocations` names them. Missing if there are none.
   */
  readonly away?: readonly Pick<PinInfo, 'peerId' | 'peerName'>[] | undefined
  /**
   * Only for a sharded pin. Then `allocations`, `peers` and `away` describe the shard with the worst copies: an
   * unfinished or unreachable shard, or else the shard with the fewest complete copies.
   */
  readonly shards?: ShardCounts | undefined
  /** No member is known to have the content, the pin has no origins, and the responding peer has routing off. */
  readonly needsRouting?: boolean | undefined
  /** The revision of the pinset that was read. Only known on the peer that has read it. */
  readonly revision?: number
}

/** The `error` of a status or a report, if nothing has failed. IPFS Cluster's JSON has the same value. */
export const NO_ERROR = ''

/** The value of `problem` for a background task that has not failed. */
export const NO_PROBLEM = ''
