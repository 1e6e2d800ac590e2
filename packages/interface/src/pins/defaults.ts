import type { Visibility } from '../visibility.ts'

/** The replication factor of a pin that all peers keep. As in IPFS Cluster, it is −1. */
export const ALL_PEERS = -1

/** The replication factor of a request that leaves the choice to its name or to the cluster. As in IPFS Cluster. */
export const DEFAULT_FACTOR = 0

/** How many peers keep a copy of a pin: at least `min` and at most `max`. Both may be `ALL_PEERS`. */
export interface ReplicationFactors {
  readonly min: number
  readonly max: number
}

/** The replication factors of a pin that every peer keeps. */
export const EVERYWHERE: ReplicationFactors = Object.freeze({ min: ALL_PEERS, max: ALL_PEERS })

/** The options that the cluster gives to pins without their own. */
export interface PinDefaults {
  /** For pins without factors of their own. */
  readonly replication: ReplicationFactors
  /** For added content without a visibility of its own. Missing: private. */
  readonly visibility?: Visibility | undefined
}
