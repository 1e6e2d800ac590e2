import type { PeerDatabase } from '@pinset/interface'
import type { Entry, NodeId, RaftLogStore } from '@pinset/raft'

import type { CheckOptions } from './key-value.ts'

/** Everything that a peer keeps on disk. */
export interface Storage extends PeerDatabase {
  readonly log: RaftLogStore
  /** Why this start has replaced the database of the peer; null if it has not. */
  readonly setAside: string | null
  /** Why this start has replaced the state by an empty one; undefined if it has not. */
  readonly stateDamage: string | undefined
  /**
   * True if a write has failed, unless the database was deleted or replaced. When the disk accepts writes again, close
   * and open the storage.
   */
  readonly hasFailedWrite: boolean
  /** Slowly compare the data on disk with its checksums. Damage is reported to `onFailure`, not thrown. */
  check(options: CheckOptions): Promise<void>
  /**
   * Makes this empty database the first one of a new cluster. After a crash, this has happened completely or not at
   * all. The caller must then close and open the storage.
   */
  found(cluster: NonNullable<StorageInit['cluster']>): Promise<void>
  /**
   * Goes on without the other members: the log ends with this membership, in a new term and a new epoch, and all
   * entries are committed. After a crash, this has happened completely or not at all. If the log is damaged, a new one
   * begins after the state. The caller must then close and open the storage.
   *
   * @param next.epoch - later than the present one.
   * @param next.membership - the data of the entry. `voter` is its only voter.
   */
  beginEpoch(next: { readonly epoch: number; readonly membership: Uint8Array; readonly voter: NodeId }): Promise<void>
}

export interface StorageInit {
  /** A new random id. */
  readonly storageId: string
  /** The new cluster that this peer creates; null if the peer will join a cluster. */
  readonly cluster: {
    readonly clusterId: string
    readonly epoch: number
    /** The first entry of the log: a membership. */
    readonly entry: Entry
  } | null
}
