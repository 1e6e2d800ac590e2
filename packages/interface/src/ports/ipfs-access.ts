/** What an IPFS node must know to keep private content inside of the cluster. */
import type { CID } from 'multiformats/cid'

import type { AbortOptions } from '../options.ts'
import type { PinMode } from '../pins/pin.ts'
import type { PinsetPosition } from './consensus.ts'

/**
 * What the pinset says about a CID.
 *
 * - `unpinned`: a private pin was removed. The node remembers that.
 * - `foreign`: the CID is not pinned, and no member has it as private content. So the node may look for it outside.
 * - `not-public`: the CID has no decided pin, and its past is unknown. The node forgets only its public pin.
 */
export interface IpfsRoot {
  readonly cid: CID
  readonly state: 'public' | 'private' | 'unpinned' | 'foreign' | 'not-public'
  readonly mode: PinMode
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
export interface AccessChanges extends Omit<SetRootsOptions, 'signal'> {
  readonly roots: readonly IpfsRoot[]
  readonly part: RootsPart
}

/** The options of `IpfsAccess.setRoots`. */
export interface SetRootsOptions extends AbortOptions {
  /** Only with `first` and `last`: the node fetches public pins, but neither serves nor announces them. */
  readonly isOnHold?: boolean
  /** With these roots, the node has all changes up to this position. It stores both in one transaction. */
  readonly position?: PinsetPosition | undefined
}

/**
 * What a node knows about a block.
 *
 * - `in-private-pin`: the block is below a pin that is not public, or below a removed private pin.
 * - `foreign`: it came from outside, or was in a removed public pin.
 * - `private`: the node has or had the block, and nothing says that the block is public.
 * - `undecided`: the same, but the node has not got all public pins yet.
 */
export type Provenance = 'in-private-pin' | 'private' | 'foreign' | 'unknown' | 'undecided'

/** The limit for the blocks in one `BlockList`, and how long a complete list stays valid. */
export const BLOCK_LIST_LIMITS = { maxBlocks: 4096, validMs: 500 } as const

/** One page of all blocks that a node has, had or has seen a link to. The provenance of other blocks is `unknown`. */
export interface BlockList {
  /** The CRC-32 of each multihash. */
  readonly checksums: readonly number[]
  /** The next page begins after this position. */
  readonly position: string
  /**
   * No block is left. For `validMs`, the node stores only the blocks of pins: uploads and reads from other nodes wait.
   */
  readonly isComplete: boolean
}

/** Only the built-in node has this port. After its start, nothing is public until the part `first` or `last`. */
export interface IpfsAccess {
  /**
   * The node forgets the deny rules, and nothing is public until the part `first` or `last`.
   *
   * @returns the stored position. Undefined: the node needs the whole pinset.
   */
  beginRoots(options?: AbortOptions): Promise<PinsetPosition | undefined>
  /** Stores all these roots, or none. After a failure, nothing is public until the caller begins again. */
  setRoots(roots: readonly IpfsRoot[], part: RootsPart, options?: SetRootsOptions): Promise<void>
  /** Ends the hold that `setRoots` has begun. */
  resume(options?: AbortOptions): Promise<void>
  /** Replaces these rows of `Denylist.rows`. An empty text removes a row. */
  setDenyRows(rows: readonly (readonly [key: string, text: string])[], options?: AbortOptions): Promise<void>
  /** One value for each CID, in order. Asks no other node. */
  provenance(cids: readonly CID[], options?: AbortOptions): Promise<readonly Provenance[]>
  /**
   * Returns the next page of the blocks that the node knows.
   *
   * @param after - the position of the last page. With any other text, the list begins again.
   */
  listBlocks(after: string, options?: AbortOptions): Promise<BlockList>
  /** Some of the recursive public pins that contain this CID, as the node knows them. Asks no other node. */
  publicPins(cid: CID, options?: AbortOptions): Promise<readonly CID[]>
  /** Blocks that somebody reads, and that no member sends. Waits up to ten seconds for one. */
  undecided(options?: AbortOptions): Promise<readonly CID[]>
}
