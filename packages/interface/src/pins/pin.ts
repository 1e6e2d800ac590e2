/** Pins and their options. The names and meanings of the fields are those of `api.Pin` in IPFS Cluster. */
import type { CID } from 'multiformats/cid'

import type { MultiaddrText, PeerId } from '../peer.ts'
import type { Visibility } from '../visibility.ts'
import { DEFAULT_FACTOR } from './defaults.ts'

/** `recursive`: all blocks. `direct`: only the first block. */
export type PinMode = 'recursive' | 'direct'

/** The `name` of a pin that has no name, and therefore no versions. */
export const UNNAMED = ''

/** The options that a user can choose. */
export interface PinOptions {
  /** The minimum and the maximum number of peers that keep a copy. Each may be `ALL_PEERS` or `DEFAULT_FACTOR`. */
  readonly replicationFactorMin: number
  readonly replicationFactorMax: number
  /** At most 1,024 bytes of UTF-8, or `UNNAMED`. */
  readonly name: string
  readonly mode: PinMode
  /** Peers that the user prefers for the allocation. */
  readonly userAllocations: readonly PeerId[]
  /** Unix time in milliseconds after which the pin may be removed. Null: never. */
  readonly expireAtMs: number | null
  readonly metadata: Readonly<Record<string, string>>
  /**
   * The CID of an older version that the owner pins, or null. The new pin is allocated to the peers of that version.
   * `addVersion` also copies the options of that version.
   */
  readonly pinUpdate: CID | null
  /**
   * Addresses of IPFS nodes that have the content, each with a `/p2p/` part, and of gateways. A URL such as
   * `https://HOST` is stored as a multiaddr.
   */
  readonly origins: readonly MultiaddrText[]
  /**
   * Missing in a request: an existing pin keeps its visibility. A new pin is private until a holder reports that its
   * content came from outside; see `Pin.isForeign`.
   */
  readonly visibility?: Visibility | undefined
  /** If this request makes content public, skip the check for files such as `.env`. This option is not stored. */
  readonly allowSecrets?: boolean | undefined
}

/** Who must keep the content of a pin. */
export type Placement =
  /** All peers, because `replicationFactorMax` is `ALL_PEERS`. */
  | { readonly kind: 'everywhere' }
  /** At least one peer. */
  | { readonly kind: 'peers'; readonly peers: readonly PeerId[] }
  /**
   * The content is split into shards, which are other pins. The first shard is the top. No peer keeps this pin itself.
   */
  | { readonly kind: 'shards'; readonly shards: readonly CID[] }

/**
 * A CID in the replicated pinset. It stays while it has requests, and has the strongest of their options. The name
 * and the metadata are those of the last written request that sets them.
 */
export interface Pin extends PinOptions {
  readonly cid: CID
  readonly placement: Placement
  /** When the newest request was created, in Unix milliseconds. */
  readonly timestampMs: number
  /** The size of the blocks, as in `CompleteCopy`. Missing until a peer has reported it. */
  readonly bytes?: number | undefined
  /** Outsiders have sent all its blocks, so the pin is public without a `visibility`. Only the cluster sets this. */
  readonly isForeign?: boolean | undefined
}

/** A change that the cluster makes to a pin by itself: its size, its allocations or its provenance. */
export interface PinAmendment {
  readonly cid: CID
  /** The measured size of the pin. A new size causes no event, and does not change `modifiedIndex`. */
  readonly bytes?: number | undefined
  /** Missing or empty: the allocations stay. */
  readonly allocations?: readonly PeerId[] | undefined
  /**
   * Where the content came from. It affects only requests without a visibility: `foreign` sets their `isForeign`, and
   * `uploaded` makes them private. `modifiedIndex` does not change, and only `foreign` causes an event.
   */
  readonly provenance?: 'foreign' | 'uploaded' | undefined
  /** The amendment is refused if the pin has another mode by now. A size or a provenance is true only for one mode. */
  readonly ifMode?: PinMode | undefined
}

/** The options of a pin if the user chooses nothing. The cluster then decides how many peers keep the pin. */
export const DEFAULT_PIN_OPTIONS: PinOptions = Object.freeze({
  replicationFactorMin: DEFAULT_FACTOR,
  replicationFactorMax: DEFAULT_FACTOR,
  name: UNNAMED,
  mode: 'recursive',
  userAllocations: [],
  expireAtMs: null,
  metadata: Object.freeze({}),
  pinUpdate: null,
  origins: [],
})

/** Limits for the options of a pin. An operation has at most 32 KiB in the log. */
export const PIN_LIMITS = Object.freeze({
  maxNameBytes: 1024,
  maxMetadataEntries: 64,
  maxMetadataKeyBytes: 128,
  maxMetadataValueBytes: 8192,
  maxOrigins: 20,
  maxUserAllocations: 64,
  /** A cluster has at most this many peers. */
  maxReplicationFactor: 64,
  /** The hash of a CID, or the data of an identity CID, as in Kubo. */
  maxDigestBytes: 128,
  /** A whole CID: `maxDigestBytes` plus the longest prefix (version, codec, hash function and length). */
  maxCidBytes: 149,
})

/**
 * Limits for one operation that records many pins. With these limits, each peer needs only a few milliseconds to apply
 * it.
 */
export const PIN_MANY_LIMITS = Object.freeze({
  maxPins: 500,
  /** The size of all CIDs, names and options. Consecutive pins with equal options store these options only once. */
  maxBytes: 20 * 1024,
})
