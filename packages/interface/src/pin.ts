/** Pins and their options. The names and meanings of the fields are those of `api.Pin` in IPFS Cluster. */
import type { CID } from 'multiformats/cid'

import type { MultiaddrText, PeerId } from './peer.ts'
import type { Visibility } from './visibility.ts'

/** `recursive`: all blocks. `direct`: only the first block. */
export type PinMode = 'recursive' | 'direct'

/** The options that a user can choose. */
export interface PinOptions {
  /** The number of peers that must have the content. −1: all peers. 0: the default of the cluster. */
  readonly replicationFactorMin: number
  readonly replicationFactorMax: number
  /** At most 255 bytes of UTF-8. Empty: no name. */
  readonly name: string
  readonly mode: PinMode
  /** Peers that the user prefers for the allocation. */
  readonly userAllocations: readonly PeerId[]
  /** Unix time in milliseconds after which the pin may be removed. Null: never. */
  readonly expireAtMs: number | null
  readonly metadata: Readonly<Record<string, string>>
  /** The pin whose options and allocations should be copied, or null. */
  readonly pinUpdate: CID | null
  /** Addresses of IPFS nodes that have the content, each with a `/p2p/` part. */
  readonly origins: readonly MultiaddrText[]
  /**
   * Missing in a request: an existing pin keeps its visibility. A new pin is private if its content was added to the
   * cluster, and public if it comes from outside. Missing in the pinset: public, as in IPFS Cluster.
   */
  readonly visibility?: Visibility | undefined
}

/** A validated pin, before the leader adds the allocations. */
export interface PinRequest extends PinOptions {
  readonly cid: CID
  /** The date that the pin gets, in Unix milliseconds. Missing or 0: a new pin gets the time of the leader, and an existing pin keeps its date. */
  readonly timestampMs?: number
}

/** A pin in the replicated pinset. */
export interface Pin extends PinRequest {
  /** The peers that must have the content. Empty: all peers (`replicationFactorMax` is −1). */
  readonly allocations: readonly PeerId[]
  /**
   * When the content was added, in Unix milliseconds. It orders the pins that have the same name, so changes of options or allocations keep it. An upload
   * and `pinUpdate` renew it, and an imported list brings its own.
   */
  readonly timestampMs: number
}

/** A pin with the log index of its last change. */
export interface PinRecord {
  readonly pin: Pin
  /** The log index of the entry that last wrote this pin. `ifModifiedIndex` is compared with it. */
  readonly modifiedIndex: number
}

/** The options of a pin if the user chooses nothing. The cluster then decides how many peers hold the pin. */
export const DEFAULT_PIN_OPTIONS: PinOptions = Object.freeze({
  replicationFactorMin: 0,
  replicationFactorMax: 0,
  name: '',
  mode: 'recursive',
  userAllocations: [],
  expireAtMs: null,
  metadata: Object.freeze({}),
  pinUpdate: null,
  origins: [],
})

/** Limits for the options of a pin. An operation has at most 32 KiB in the log. */
export const PIN_LIMITS = Object.freeze({
  maxNameBytes: 255,
  maxMetadataEntries: 64,
  maxMetadataKeyBytes: 128,
  maxMetadataValueBytes: 1024,
  maxOrigins: 20,
  maxUserAllocations: 64,
  /** A cluster has at most this many peers. */
  maxReplicationFactor: 64,
  maxCidBytes: 128,
})

/** Limits for one operation that records many pins. With these limits, each peer needs only a few milliseconds to apply it. */
export const PIN_MANY_LIMITS = Object.freeze({
  maxPins: 500,
  /** CIDs, names and options together. Neighbours with the same options need them only once. */
  maxBytes: 20 * 1024,
})
