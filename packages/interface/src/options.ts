/** Options and results that several packages use. */
import type { VoteSetting } from './suffrage.ts'

/** The options of every call that waits. */
export interface AbortOptions {
  /** Aborts the wait. A change that was already proposed may still be committed. */
  readonly signal?: AbortSignal | undefined
}

/**
 * The consistency of a read: how up to date its result must be. By default, a follower may lag behind the leader.
 *
 * @example
 *   const { revision } = await client.pin(cid)
 *   await otherClient.get(cid, { minRevision: revision }) // sees the pin, on any peer
 */
export interface ReadOptions extends AbortOptions {
  /** Wait until this peer has applied the log up to this revision (a log index). */
  readonly minRevision?: number | undefined
  /**
   * `local`: read the state that this peer has applied. `linearizable`: see every write that completed before the read
   * began.
   *
   * @default 'local'. Without `minRevision`, the HTTP API first calls `Cluster.catchUp`.
   */
  readonly consistency?: 'local' | 'linearizable' | undefined
}

/** The options of a change of one pin. */
export interface WriteOptions extends AbortOptions {
  /** Change the pin only if its `modifiedIndex` is still this. `NOT_PINNED_INDEX`: only if the pin does not exist. */
  readonly ifModifiedIndex?: number | undefined
  /** A UUIDv7. A write with the same key within 15 minutes changes nothing and returns the first response again. */
  readonly idempotencyKey?: string | undefined
  /** The name of the user who asked for the change. It is kept in the log. */
  readonly actor?: string | undefined
}

/** The result of a write. */
export interface Written {
  /** A read with this `minRevision` sees the change. */
  readonly revision: number
}

/** Options of a write that changes many pins. */
export interface PinManyOptions extends Pick<WriteOptions, 'actor' | 'signal'> {
  /**
   * Write only pins that exist and have not changed after this revision. 0: write only pins that do not exist. The
   * other pins are refused.
   */
  readonly ifUnchangedSince?: number | undefined
}

/** The options for adding a peer. */
export interface AddPeerOptions extends AbortOptions {
  /**
   * `off`: the peer gets the log, but no vote until `changeMember` allows it.
   *
   * @default 'auto'
   */
  readonly vote?: VoteSetting
}

/** The options for the removal of a peer. */
export interface RemoveOptions extends AbortOptions {
  /**
   * Remove the peer even if nothing can be written afterwards until other voters are back.
   *
   * @default false
   */
  readonly force?: boolean
}

/** A component with a lifecycle. Call `start` at most once, and `stop` any number of times. */
export interface Startable {
  /** Starts the component. Call `stop` afterwards, even if this call fails. */
  start(options?: AbortOptions): Promise<void>
  /** Resolves when the work has ended and its resources are closed. */
  stop(): Promise<void>
}
