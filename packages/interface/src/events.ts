/** What `Cluster.watch` reports. */
import type { CID } from 'multiformats/cid'

import type { AbortOptions } from './options.ts'
import type { MemberStatus, PeerId } from './peer.ts'
import type { PinRecord, StoredRequest } from './pins/pin-request.ts'
import type { Pin } from './pins/pin.ts'
import type { PinProgress, PinStatus } from './status.ts'

/** A change of the replicated pinset. */
export type PinsetChange = {
  /** The log index of the change, so it is the same on all peers. */
  readonly revision: number
  /**
   * True if the next event has the same revision. Do not resume from this revision yet, or you would miss that event.
   */
  readonly more?: boolean
  /** The name of the user who asked for the change. Missing: not known, or a peer has made the change by itself. */
  readonly actor?: string
  /** The owners whose requests have changed. Empty for new allocations. Missing in the HTTP API. */
  readonly owners?: readonly string[]
  /** The record before the change. Missing for a new pin, and in the HTTP API. */
  readonly before?: PinRecord
} & (
  | {
      /** A new pin, or a pin with other requests or allocations. */
      readonly kind: 'pin'
      readonly pin: Pin
      /** All requests after the change. Missing in the HTTP API. */
      readonly requests?: readonly StoredRequest[]
      readonly isNew: boolean
      /** The content was just uploaded to a peer. Missing: it was not. */
      readonly isUpload?: boolean
    }
  | { readonly kind: 'unpin'; readonly cid: CID; readonly name: string }
)

interface StatusChange {
  readonly peerId: PeerId
  readonly cid: CID
  /** `UNNAMED` if the pin has no name or was removed. */
  readonly name: string
  readonly status: PinStatus
  /** Why the last attempt has failed, or why no data arrives. Otherwise `NO_ERROR`. */
  readonly error: string
  /** Only while content arrives. */
  readonly progress?: PinProgress
  /** All requests for the CID. Missing if it has none, and in the HTTP API. */
  readonly requests?: readonly StoredRequest[]
}

/** Something that happened in the cluster. */
export type ClusterEvent =
  /** Always the first event. Every change of the pinset after this revision follows. */
  | { readonly kind: 'begin'; readonly revision: number }
  | PinsetChange
  /**
   * The status of a pin has changed on a peer: the content is arriving, is complete or was removed, or the work has
   * failed. While content arrives, the event comes about twice a second.
   */
  | (StatusChange & { readonly kind: 'status' })
  /** Like `status`, for one shard. `cid`, `name` and `requests` are those of the sharded pin. */
  | (StatusChange & { readonly kind: 'shard' })
  /**
   * The status of pins on this peer may have changed without `status` events: the stream has just begun, the peer was
   * restarted, its IPFS node stopped or started, or too many pins changed at once. If you need the status, read it
   * now.
   */
  | { readonly kind: 'missed'; readonly peerId: PeerId }
  /** The present members. Comes after `begin`, and again when a member or its reachability has changed. */
  | { readonly kind: 'members'; readonly members: readonly MemberStatus[] }
  /** The present leader. Comes after `begin`, and again when another peer leads. Null: there is no leader. */
  | { readonly kind: 'leader'; readonly leader: PeerId | null; readonly term: number }

/** The options of `Cluster.watch`. */
export interface WatchOptions extends AbortOptions {
  /**
   * Begin with the first change of the pinset after this revision.
   *
   * @default the present revision
   */
  readonly after?: number | undefined
}
