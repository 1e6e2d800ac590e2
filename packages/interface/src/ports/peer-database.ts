/** The database of a peer, without the Raft log. `consensus` uses it, and `storage` implements it. */
import type { StreamIdentity } from './admission.ts'
import type { StateMeta, StateReceiver, StateStore } from './state-store.ts'

/** The ids of a database and of its cluster. The cluster id never changes once the peer has joined. */
export interface DatabaseIdentity extends StreamIdentity {
  /** The members when the peer joined the cluster, encoded by consensus. Empty if the peer created the cluster. */
  readonly admission: Uint8Array
}

/** How a peer that has lost its database finds its cluster again. */
export interface KnownCluster {
  readonly clusterId: string
  readonly epoch: number
  /** The addresses of the other members. */
  readonly addresses: readonly string[]
  /**
   * Whether the other voters can add this peer again with a new database. False if they have no majority without it.
   */
  readonly canRejoin: boolean
}

/** The open database of one peer, without the Raft log. `openStorage` of `@pinset/storage` returns one. */
export interface PeerDatabase {
  readonly identity: DatabaseIdentity
  /** The state in use. `adoptState` and `replaceState` replace this object. */
  readonly state: StateStore
  /** The cluster that this peer must join again, because its old database is not used any more. Null: none. */
  readonly rejoin: KnownCluster | null
  /**
   * Records the cluster of this database. Resolves once the record is on disk. A second call for the same cluster and
   * epoch replaces the admission.
   *
   * @throws {RefusedError} when the database belongs to another cluster or epoch.
   */
  bind(cluster: { readonly clusterId: string; readonly epoch: number; readonly admission: Uint8Array }): Promise<void>
  /**
   * Reserves `count` consecutive serial numbers for the ids of writes. They are greater than `above`, and were never
   * reserved before.
   *
   * @returns the first number, once the reservation is on disk.
   */
  reserveSerials(reservation: { readonly count: number; readonly above: number }): Promise<number>
  /** Begins to receive a new state. The present one stays in use. Deletes what an earlier receiver has written. */
  receiveState(): Promise<StateReceiver>
  /**
   * Switches to the received state, and deletes the old one once its snapshots are closed. Call this after the log has
   * recorded the switch.
   */
  adoptState(): Promise<void>
  /**
   * Builds a new state beside the present one, and switches to it. The entries of the log stay. After a failure or a
   * crash, one of the two states is in use. Do not write to the present state meanwhile.
   *
   * @param writeRows - writes all rows, and returns the meta data of the new state.
   * @returns false if the log has switched to a received state first.
   */
  replaceState(writeRows: (state: Pick<StateReceiver, 'write'>) => Promise<StateMeta>): Promise<boolean>
  /**
   * Records that the state is damaged. The next start replaces it by an empty state, and keeps the log. This call works
   * even after the database has failed.
   */
  markStateDamaged(): Promise<void>
  /** Whether the last run knew that the present state differs from that of other voters. */
  readonly wasDiverged: boolean
  /** Records whether the state differs from that of other voters. The next start reads this as `wasDiverged`. */
  markDiverged(isDiverged: boolean): Promise<void>
  /** Stores the cluster outside the database, in case the database is lost. Resolves once it is on disk. */
  rememberCluster(cluster: KnownCluster): Promise<void>
  /**
   * Records that this database may only be read from now on.
   *
   * @returns the cluster that this peer must join again with a new database. Null: the cluster cannot add this peer
   *   again, and nothing has changed.
   */
  abandon(): Promise<KnownCluster | null>
  /**
   * Allows the next start to replace the abandoned database by a new one. Call this once a leader is known that can add
   * this peer again. Does nothing unless `abandon` has succeeded.
   */
  allowReplacement(): Promise<void>
  /**
   * Sets the listener for the first failed write, or the first read that finds damage. It is called at once if this has
   * already happened. Nothing is written afterwards. After a `DataLossError`, the database must never be used again.
   * After a `DamagedStateError`, only the state has to be replaced.
   */
  onFailure(listener: (failure: Error) => void): void
  /** Waits for the writes that are under way, and closes all snapshots. Further calls do nothing. */
  close(): Promise<void>
}
