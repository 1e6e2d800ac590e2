/** Options that several packages use. */
import type { CID } from 'multiformats/cid'

/** The options of every call that waits. */
export interface AbortOptions {
  /** Ends the waiting. If something was already proposed, it may still be committed. */
  readonly signal?: AbortSignal | undefined
}

/**
 * How new the result of a read must be. By default, a follower may lag behind the leader.
 *
 * @example
 * ```ts
 * const { revision } = await client.pin(cid)
 * await otherClient.get(cid, { minRevision: revision }) // sees the pin, on any peer
 * ```
 */
export interface ReadOptions extends AbortOptions {
  /** Wait until this peer has applied the log up to this revision (a log index). */
  readonly minRevision?: number | undefined
  /**
   * `local`: read the state that this peer has applied. `linearizable`: see every write that completed before the read began.
   *
   * @default 'local'
   */
  readonly consistency?: 'local' | 'linearizable' | undefined
}

/** The options of a change of one pin. */
export interface WriteOptions extends AbortOptions {
  /** Change the pin only if its `modifiedIndex` is still this. 0: only if the pin does not exist. */
  readonly ifModifiedIndex?: number | undefined
  /** A UUIDv7. A write with the same key within 15 minutes changes nothing and returns the first response again. */
  readonly idempotencyKey?: string | undefined
  /** The name of the user who asked for the change. It is kept in the log. */
  readonly actor?: string | undefined
  /**
   * The id of a request of the Pinning Service API. The write adds only this request to the present pin, or removes only this request. All other
   * writes keep the requests of a pin.
   */
  readonly serviceRequest?: string
  /**
   * The content of the pin was just uploaded to this peer, which may have the only copy. The write always counts as a change. The pin gets the time of
   * the leader, unless the request has a date.
   */
  readonly isUpload?: boolean
}

/** The options of the removal of one pin. */
export interface UnpinOptions extends WriteOptions {
  /**
   * A pinned CID that replaces this pin. The call returns at once, but the old pin stays in the pinset until enough peers
   * have verified all bytes of the successor. If the successor is removed before that, the old pin stays.
   * Repeating such a call is safe, so `idempotencyKey` is ignored.
   */
  readonly successor?: CID | undefined
}

/** Options of a write that records many pins. */
export interface PinManyOptions extends Pick<WriteOptions, 'actor' | 'signal'> {
  /**
   * Write only pins that exist and have not changed after this revision, and replace them completely, also their requests of the Pinning Service API.
   * 0: write only pins that do not exist. The other pins are refused.
   */
  readonly ifUnchangedSince?: number | undefined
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

/** `start` may be called once, `stop` any number of times. */
export interface Startable {
  /** Begins the work. Call `stop` afterwards, even if this fails. */
  start(options?: AbortOptions): Promise<void>
  /** Resolves when the work has ended and its resources are closed. */
  stop(): Promise<void>
}
