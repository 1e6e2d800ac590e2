/**
 * A pin that is too large for enough of the peers is split into _shards_, which are ordinary pins. See
 * docs/decisions/shards.md.
 */
import type { CID } from 'multiformats/cid'

import type { PeerId } from '../peer.ts'

/** The owner of the requests for shards. The name of each request is the CID of the sharded pin. */
export const SHARD_OWNER = 'pinset:shard'

/** The greatest number of shards of one pin, including its top. */
export const MAX_SHARDS = 256

/** A shard that is about to be pinned. */
export interface Shard {
  readonly cid: CID
  readonly bytes: number
  /** The peers that are planned to keep the shard. The leader adds peers if these are too few. */
  readonly holders: readonly PeerId[]
}

/** Where the members have stored content that is about to be pinned. */
export interface ContentLocation {
  /**
   * The member that stores the whole upload. Other peers fetch from it without asking who has the content. The value is
   * in the log entry, but not in the pinset.
   */
  readonly holder?: PeerId | undefined
  /** The `holders` of the request have reserved space for this content. The leader replaces only lost peers. */
  readonly isPlanned?: boolean | undefined
  /** The shards, which cover the whole DAG. They replace the present shards only in an upload. */
  readonly shards?: readonly Shard[] | undefined
}

/** The size and the location of content that members have stored, but not pinned yet. Pass it to the pin request. */
export interface StoredContent extends ContentLocation {
  /** For `PinRequest.bytes`. */
  readonly bytes: number
  /** For `PinRequest.holders`. */
  readonly holders: readonly PeerId[]
}

/** The part of a sharded pin that one peer has to keep. */
export interface ShardHolder {
  readonly peerId: PeerId
  /** The number of its shards, and their size. */
  readonly total: number
  readonly bytes: number
  /**
   * The number of these shards that are complete on the peer, and the bytes that have arrived. 0 if it has not
   * responded.
   */
  readonly complete: number
  readonly arrivedBytes: number
}

/** The state of all shards of a pin, without its top. With `local`, only the copies of one peer count. */
export interface ShardCounts {
  readonly total: number
  /** The shards that have all their copies. */
  readonly complete: number
  /** The shards of which no peer that responds has a copy, and their size. Empty with `local`. */
  readonly missing: readonly CID[]
  readonly missingBytes: number
  /** Some of the files and folders that have blocks in these shards. See `PinStatusOptions.missingPaths`. */
  readonly missingPaths?: readonly string[] | undefined
  readonly holders: readonly ShardHolder[]
}
