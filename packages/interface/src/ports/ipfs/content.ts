/** The port that reads blocks and resolves paths. */
import type { CID } from 'multiformats/cid'

import type { AbortOptions } from '../../options.ts'
import type { MultiaddrText, PeerId } from '../../peer.ts'

/** Reads content, checks its hashes, and fetches missing blocks from other nodes. */
export interface IpfsContent {
  /**
   * Returns a reader for the DAG of `root`, if the caller may read it. Reads no block yet. Dispose of the reader after
   * use.
   *
   * @throws {NotFoundError} when the caller may not read it.
   */
  open(root: CID, options?: OpenOptions): Promise<DagReader>
  /**
   * Yields one frame for each CID, in order: a length of four bytes (big-endian), and the block. The frame of a missing
   * or damaged block is empty.
   */
  blocks(cids: readonly CID[], options?: BlocksOptions): AsyncIterable<Uint8Array>
  /**
   * For each CID, in order: whether the node stores its whole DAG. A block with known damage counts as missing. Fetches
   * nothing. Garbage collection may delete unpinned blocks right afterwards.
   */
  has(cids: readonly CID[], options?: HasOptions): Promise<readonly boolean[]>
  /**
   * The CID at a path such as `/ipfs/CID/album` or `/ipns/NAME`.
   *
   * @throws {NotFoundError} when the path does not exist.
   */
  resolve(path: string, options?: ResolveOptions): Promise<CID>
}

/** The options of `IpfsContent.open`. The signal ends all reads of the `DagReader`. */
export interface OpenOptions extends AbortOptions {
  /**
   * Read only blocks that the IPFS node stores, and never ask other nodes.
   *
   * @default false
   */
  readonly offline?: boolean | undefined
  /**
   * The built-in node asks only the nodes of members.
   *
   * @default false
   */
  readonly onlyMembers?: boolean | undefined
  /**
   * The caller reads only the root block, and follows no links. So a direct public pin is enough to allow a public
   * read.
   *
   * @default false
   */
  readonly isOneBlock?: boolean | undefined
  /** The gateways among these addresses are asked first. Give them only for public content. */
  readonly origins?: readonly MultiaddrText[] | undefined
  /**
   * Read only from the gateways in `origins`. A walk of the DAG then reveals no link that these gateways have not sent.
   */
  readonly onlyOrigins?: boolean | undefined
  /** The idle timeout for blocks that have to come from other nodes. */
  readonly waitMs?: number | undefined
}

/**
 * Reads the blocks of one DAG for one request. Dispose of it after the last read; this ends the reads that are pending.
 */
export interface DagReader extends Disposable {
  /**
   * The bytes of a block, with a checked hash. Do not change them, because other readers share them. Calls in the same
   * turn of the event loop become one request to the IPFS node. The caller limits its concurrent calls.
   *
   * @param cid - the root, or a link in a block of this reader. The reader does not check this, so never pass a CID
   *   from a client.
   * @throws {NotStoredError} with `offline`, at once, when the node does not store the block.
   * @throws {IpfsError} when the block is damaged, or does not arrive in time.
   */
  readonly getBlock: (cid: CID) => Promise<Uint8Array>
}

/** The options of `IpfsContent.blocks`. */
export interface BlocksOptions extends Pick<OpenOptions, 'offline' | 'signal' | 'waitMs'> {
  /** The pin that contains the blocks. The peer checks this pin if a block is damaged. */
  readonly pin?: CID | undefined
  /**
   * The caller checks the hashes. So the peer may skip this check, and send a damaged block as it is. Ask for such a
   * block again without this option.
   */
  readonly unchecked?: boolean | undefined
  /** Only blocks of the DAG of this CID are read. Other blocks look like missing ones. */
  readonly within?: CID | undefined
}

/** The greatest number of CIDs in one request for blocks. */
export const MAX_BLOCKS_ASKED = 128

/** The options of `IpfsContent.has`. */
export interface HasOptions extends AbortOptions {
  /**
   * Ask only for the block of each CID, and not for the blocks that it links to.
   *
   * @default false
   */
  readonly blocks?: boolean | undefined
  /**
   * A peer also asks the other members. It is enough if one of them has the block, or the whole DAG.
   *
   * @default false
   */
  readonly members?: boolean | undefined
  /**
   * Like `blocks`, but a block counts only if it has matched its hash within this time. The node reads the other stored
   * blocks now, and records their damage.
   */
  readonly checkedWithinMs?: number | undefined
  /**
   * A DAG counts only if this many members keep it inside of a pin. A peer asks all members, and ignores the other
   * options.
   *
   * Each member that does not respond lowers this number by one, but not below 1. A Kubo cannot tell which pins contain
   * a DAG, so it counts if it has the root block. If all members use Kubo, one holder is enough.
   */
  readonly pinnedCopies?: number | undefined
  /** A peer asks only this member, and fails if the member does not respond. */
  readonly peer?: PeerId | undefined
  /** With `checkedWithinMs`: the pin that contains the blocks. A Kubo has no index that tells which pin is damaged. */
  readonly pin?: CID | undefined
}

/** The greatest number of CIDs in one request that asks which content is stored. */
export const MAX_CIDS_ASKED = 512

/** The options of `IpfsContent.resolve`. */
export interface ResolveOptions extends AbortOptions {
  /** Gateways to ask first, as HTTP or HTTPS URLs. */
  readonly origins?: readonly string[] | undefined
  /**
   * Whether the gateways in `origins` may use plain HTTP or a private address.
   *
   * @default false
   */
  readonly allowsPrivate?: boolean | undefined
  /**
   * Ask only the gateways in `origins` for IPNS records.
   *
   * @default false
   */
  readonly onlyOrigins?: boolean | undefined
  /** Gets the headers with which the first gateway responds. */
  readonly onHeaders?: ((headers: Readonly<Record<string, unknown>>) => void) | undefined
}

/** An entry of a UnixFS directory. */
export interface IpfsLink {
  readonly name: string
  readonly cid: CID
  readonly kind: 'file' | 'directory' | 'symlink' | 'unknown'
  /** The size of a file. 0 for other entries. */
  readonly contentBytes: number
}
