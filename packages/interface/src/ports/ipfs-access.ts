/** What an IPFS node must know to keep private content inside of the cluster. */
import type { CID } from 'multiformats/cid'

import type { AbortOptions } from '../options.ts'
import type { Pin, PinMode } from '../pins/pin.ts'
import type { PinsetPosition } from './consensus.ts'

/**
 * What the pinset says about a CID.
 *
 * - `foreign`: a public pin whose blocks all came from outside. The node remembers that beyond its removal.
 * - `unpinned`: a private pin was removed. The node remembers that.
 * - `not-public`: anything else. The node forgets only its public pin.
 */
export interface IpfsRoot {
  readonly cid: CID
  readonly state: 'public' | 'private' | 'unpinned' | 'foreign' | 'not-public'
  readonly mode: PinMode
  /** For a public pin with shards: its first shard, which has the blocks above the pieces. */
  readonly top?: CID | undefined
  /** The pin is public only as a shard of other pins. */
  readonly isShard?: boolean | undefined
}

/**
 * The place of a list of roots in the messages to a node.
 *
 * - `first`: the node forgets all public pins, its position and the deny rules. Then it serves the pins that it gets.
 * - `next`: a page of the pinset, or of the changes that the node has missed.
 * - `last`: the node has all missed changes and the deny rules, so it serves its stored public pins again. A node ignores
 *   this if it has restarted or failed since `beginRoots`.
 * - `changes`: new changes. The node announces their public pins.
 */
export type RootsPart = 'first' | 'next' | 'last' | 'changes'

/** The node stores all these roots, or none. After a failure, nothing is public until the caller begins again. */
export interface AccessChanges {
  readonly roots: readonly IpfsRoot[]
  readonly part: RootsPart
  /** Only with `first` and `last`: the node fetches public pins, but neither serves nor announces them. */
  readonly isOnHold?: boolean
  /** With these roots, the node has all changes up to this position. It stores both in one transaction. */
  readonly position?: PinsetPosition | undefined
}

/**
 * What a node knows about the source of one block. The first value that is true counts.
 *
 * - `foreign`: an outsider has sent its bytes, or it is in a foreign pin.
 * - `public`: it is in a public pin.
 * - `uploaded`: somebody has uploaded it to this node.
 * - `exposed`: outsiders know its CID, because a foreign block links to it, or because the node may search for it.
 * - `untraced`: the node has or had the block, or a link to it, and does not know its source. This counts as private.
 */
export type Provenance = (typeof PROVENANCES)[number]

/** All values of `Provenance`, the strongest first. */
export const PROVENANCES = ['foreign', 'public', 'uploaded', 'exposed', 'untraced', 'unknown'] as const

/** Only the built-in node has this port. After its start, nothing is public until the part `first` or `last`. */
export interface IpfsAccess {
  /**
   * The node forgets the deny rules, and nothing is public until the part `first` or `last`.
   *
   * @returns the stored position. Undefined: the node needs the whole pinset.
   */
  beginRoots(options?: AbortOptions): Promise<PinsetPosition | undefined>
  /** Ends the hold that `AccessChanges.isOnHold` has begun. */
  resume(options?: AbortOptions): Promise<void>
  /** Replaces these rows of `Denylist.rows`. An empty text removes a row. */
  setDenyRows(rows: readonly (readonly [key: string, text: string])[], options?: AbortOptions): Promise<void>
  /** Some of the recursive public pins that contain this CID, as the node knows them. Asks no other node. */
  publicPins(cid: CID, options?: AbortOptions): Promise<readonly CID[]>
  /**
   * The CIDs for which the node wants to ask outsiders, and has no permit. Waits up to ten seconds for one. The CIDs of
   * the last call count as refused from now on, unless they have got a permit.
   */
  takeSearchRequests(options?: AbortOptions): Promise<readonly CID[]>
  /** Lets the node send these CIDs to outsiders, until they get private pins. A permit publishes no byte. */
  permitSearch(cids: readonly CID[], options?: AbortOptions): Promise<void>
  /** For each pin: some of its blocks that are not foreign. Empty: the copy is complete, and all its blocks are. */
  findUnproven(pins: readonly Pick<Pin, 'cid' | 'mode'>[], options?: AbortOptions): Promise<readonly (readonly CID[])[]>
  /** Records that another member knows these blocks as foreign. */
  markForeign(cids: readonly CID[], options?: AbortOptions): Promise<void>
  /**
   * Gets the unproven blocks of a complete copy from outsiders again, along the links of foreign blocks.
   *
   * @throws {IpfsError} when no outsider has sent a block for a while.
   */
  fetchUnproven(pin: Pick<Pin, 'cid' | 'mode' | 'origins'>, options?: AbortOptions): Promise<void>
}
