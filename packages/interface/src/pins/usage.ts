/** Sums of the sizes of pins. */
import type { PeerId } from '../peer.ts'

/** The total size of a set of pins. */
export interface SizeSum {
  /**
   * The size of one copy of each CID. Blocks that several CIDs share count for each of them, so the disks may need
   * less.
   */
  readonly bytes: number
  /** CIDs whose size is not known, because no peer has had all their blocks yet. `bytes` leaves them out. */
  readonly unknownSizes: number
}

/** What a report of the usage can be grouped by. */
export const USAGE_GROUPS = ['name', 'owner', 'peer'] as const
/** One of `USAGE_GROUPS`. */
export type UsageGroup = (typeof USAGE_GROUPS)[number]

/**
 * The size of the pins of one name, owner or peer. "By name" and the like say for which `UsageGroup` a field is set.
 */
export interface Usage extends SizeSum {
  /** By name: the name; empty for the requests without one. By peer: the name of the peer. */
  readonly name?: string
  /** By name and by owner. `ADMIN_OWNER`: the administrators. */
  readonly owner?: string
  /** By peer. */
  readonly peerId?: PeerId
  /** The number of requests. By peer: the number of CIDs that it has to keep. */
  readonly pins: number
  /** By owner: the quota in bytes, if there is one. */
  readonly maxBytes?: number
  /**
   * By peer: all that its IPFS node stores, also garbage. Missing if the peer does not respond, or the caller sees only
   * one owner.
   */
  readonly diskBytes?: number
  /** By peer: the part of `diskBytes` that no pin needs. Missing if `diskBytes` is, and for a Kubo. */
  readonly reclaimableBytes?: number
  /** By peer: what its IPFS node can still store. Missing if `diskBytes` is. */
  readonly freeBytes?: number
}
