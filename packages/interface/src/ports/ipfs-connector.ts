/** The interface between a peer and its IPFS node. */
import type { CID } from 'multiformats/cid'

import type { AbortOptions } from '../options.ts'
import type { MultiaddrText, PeerId } from '../peer.ts'
import type { PinMode, PinOptions } from '../pins/pin.ts'
import type { StoredContent } from '../pins/shard.ts'
import type { CollectGarbageOptions, IpfsCopies, IpfsStoreHealth } from './ipfs-copies.ts'

/** The libp2p peer id and the addresses of an IPFS node. They differ from those of its Pinset peer. */
export interface IpfsIdentity {
  readonly id: string
  /** Addresses where other IPFS nodes reach this node, each with a `/p2p/` part. */
  readonly addresses: readonly MultiaddrText[]
  /**
   * Addresses that siblings dial in addition to the tunnel, because a tunnel may be unable to reach this node. Missing:
   * tunnels always reach it.
   */
  readonly directAddresses?: readonly MultiaddrText[]
  /**
   * True if the node serves all its blocks to outsiders, as a Kubo does. Tell users, because nothing on it is private.
   */
  readonly servesEverybody?: true
}

/** The result of a health check of an IPFS node. */
export interface IpfsState {
  readonly identity: IpfsIdentity
  readonly store: IpfsStoreHealth
  /** The disk usage. Undefined if the node has not reported it in time. */
  readonly storage: IpfsStorage | undefined
  /** Why the node cannot store blocks although it is below its limit, and what to do. Its copies still count. */
  readonly writeError?: string | undefined
  /** Set while a read of a stored block has hung for over a minute. The node then counts as not working. */
  readonly readError?: string | undefined
  /** Why routing fails, if all routing servers and the DHT have failed recently. Always missing for a Kubo. */
  readonly routingError?: string | undefined
  /** The node has neither a routing server nor the DHT. Always missing for a Kubo. */
  readonly isRoutingOff?: boolean | undefined
  /** The node has no routing, and is connected only to members. Always missing for a Kubo. */
  readonly isAlone?: boolean | undefined
}

/** The IPFS node of another member. */
export interface IpfsSibling extends IpfsIdentity {
  /** The local end of the tunnel to this node, without a `/p2p/` part. */
  readonly tunnel: MultiaddrText
}

/** A pin of the IPFS node. */
export interface IpfsPin {
  readonly mode: PinMode
  /** This cluster has made or adopted the pin. */
  readonly isOwn: boolean
  /** `IpfsCopies.adopt` can take the pin over, or has done so. */
  readonly isAdoptable: boolean
}

/** A file, symbolic link or directory to add. Directories come before their content. */
export interface AddEntry {
  /** Relative, with `/` between names. See `pathFromBytes` for names that are not UTF-8. */
  readonly path: string
  /** Only a file has content. */
  readonly content?: AsyncIterable<Uint8Array>
  /** Only a symbolic link has a target. */
  readonly linkTarget?: string
  readonly attributes?: FileAttributes | undefined
}

/**
 * The content type of a CAR file.
 *
 * @see https://ipld.io/specs/transport/car/
 */
export const CAR_TYPE = 'application/vnd.ipld.car'

/** The blocks that an upload has sent to the IPFS node. */
export interface ImportStats {
  readonly blocks: number
  readonly blockBytes: number
}

/** The date and the permissions of a file. They are stored only with the options `preserveMtime` and `preserveMode`. */
export interface FileAttributes {
  /** When the file was changed. Stored in whole seconds. */
  readonly mtimeMs: number
  /**
   * The fraction of this second, from 0 to 999 999 999.
   *
   * @default 0
   */
  readonly mtimeNanoseconds?: number | undefined
  /**
   * The permissions, such as 0o600. Stored as given, like Kubo. Without them, readers use 0o644 for a file and 0o755
   * for a directory.
   */
  readonly mode?: number | undefined
}

/** Hash functions that all IPFS nodes know. */
export const HASH_NAMES = ['sha2-256', 'sha2-512', 'sha3-256', 'sha3-512', 'blake2b-256', 'blake3'] as const
/**
 * The multicodec name of a hash function.
 *
 * @see https://github.com/multiformats/multicodec
 */
export type HashName = (typeof HASH_NAMES)[number]

/**
 * The sets of defaults for new CIDs.
 *
 * @see https://specs.ipfs.tech/ipips/ipip-0499/
 */
export const PROFILE_NAMES = ['unixfs-v0-2015', 'unixfs-v1-2025'] as const
/** The name of a set of defaults for new CIDs. */
export type ProfileName = (typeof PROFILE_NAMES)[number]

/**
 * How files become blocks. The same options give the same CIDs as `ipfs add` of a Kubo without `Import` settings.
 *
 * @see https://specs.ipfs.tech/unixfs/
 */
export interface UnixfsOptions {
  /**
   * Gives the CIDs of a Kubo with this profile. Other options override it. `unixfs-v1-2025` has CIDs of version 1, raw
   * leaves of 1 MiB, and 1 024 links.
   *
   * @default the values of `unixfs-v0-2015`, but `hash` and `cidVersion` change the defaults of `cidVersion` and `rawLeaves`
   */
  readonly profile?: ProfileName | undefined
  /** @default 0, like `ipfs-cluster-ctl add` */
  readonly cidVersion?: 0 | 1 | undefined
  /** @default true if `cidVersion` is 1 and no dates or permissions are stored */
  readonly rawLeaves?: boolean | undefined
  /**
   * How files are cut into blocks: `size-N`, `rabin-MIN-AVG-MAX`, `rabin-AVG` or `buzhash`.
   *
   * @default 'size-262144'
   */
  readonly chunker?: string | undefined
  /**
   * The tree of the blocks of a file. `trickle` is for reading from the beginning to the end.
   *
   * @default 'balanced'
   */
  readonly layout?: 'balanced' | 'trickle' | undefined
  /**
   * The hash function of the CIDs. All except `sha2-256` need `cidVersion` 1, which is then the default.
   *
   * @default 'sha2-256'
   */
  readonly hash?: HashName | undefined
  /**
   * The most links in one block of a file, from 2 to 65 536.
   *
   * @default 174
   */
  readonly maxFileLinks?: number | undefined
  /**
   * A directory with more entries is sharded. So is any directory of more than 256 KiB.
   *
   * @default 0: no limit
   */
  readonly maxDirectoryLinks?: number | undefined
  /**
   * The most links in one block of a sharded directory: a power of 2 from 8 to 1 024.
   *
   * @default 256
   */
  readonly maxHamtFanout?: number | undefined
  /**
   * Store the dates of files and directories. The same file with another date then has another CID. Excludes
   * `rawLeaves`.
   *
   * @default false
   */
  readonly preserveMtime?: boolean | undefined
  /**
   * Store the permissions of files and directories. Excludes `rawLeaves`.
   *
   * @default false
   */
  readonly preserveMode?: boolean | undefined
  /**
   * Give the date and permissions of a small file a block of their own, so that a change does not store the content
   * again. Such a file has another CID than in Kubo. The REST API always does this, and the IPFS proxy never.
   *
   * @default false
   */
  readonly separateAttributes?: boolean | undefined
}

/** How the entries of an upload become content. */
export interface AddOptions extends UnixfsOptions, AbortOptions {
  /**
   * `car`: each file is an archive of blocks with any number of roots. All blocks are stored first, and then each root
   * must be complete, with blocks of this upload or of earlier ones. The options about CIDs and directories apply only
   * to `unixfs`.
   *
   * @default 'unixfs'
   */
  readonly format?: 'unixfs' | 'car' | undefined
  /**
   * If the CAR files have several roots, add one block that links to them. This block is then the only root.
   *
   * @default false
   */
  readonly joinsRoots?: boolean | undefined
  /**
   * Put everything into one new directory.
   *
   * @default false
   */
  readonly wrapWithDirectory?: boolean | undefined
  /**
   * False: leave out directories without entries, except roots.
   *
   * @default true
   */
  readonly emptyDirectories?: boolean | undefined
  /**
   * An estimate of the new bytes in the upload. If it exceeds the capacity of the whole store, the upload is refused at
   * once. A smaller estimate need not fit into the free space, because the node may have some of the blocks. The node
   * then refuses the upload only if it would have to delete removed content, and that would not free enough space.
   */
  readonly expectedBytes?: number | undefined
  /**
   * Whether the node may delete removed content to make space for this upload. If not, an upload that does not fit
   * fails with a `NoSpaceError`. A Kubo never deletes anything for an upload.
   *
   * @default true
   */
  readonly mayReclaim?: boolean | undefined
  /** An outsider has sent these CAR files, so a pin without a visibility publishes them. Clients cannot set this. */
  readonly isForeign?: boolean | undefined
  /**
   * Wraps the stream of blocks on its way to the IPFS node, for example to count the bytes. It must yield the same
   * bytes, and may throw to end the upload.
   */
  readonly meter?: (chunks: AsyncIterable<Uint8Array>) => AsyncIterable<Uint8Array>
  /** Called once, when the IPFS node has stored all blocks. */
  readonly onImported?: (stats: ImportStats) => void
  /** Called during the upload, with the number of bytes that have been read of this file. */
  readonly onProgress?: (path: string, bytes: number) => void
}

/** The options of `Cluster.createImportStream`. */
export interface ImportOptions extends AddOptions {
  /**
   * The options that the pins of the roots will get. With a replication factor, the blocks may go to other members.
   * Then pin each root with its `AddedEntry.placement`.
   *
   * @default this peer stores all blocks
   */
  readonly pin?: (Partial<PinOptions> & { readonly owner?: string | undefined }) | undefined
  /**
   * With `pin`: make shards of about this size at most. 0: of any size.
   *
   * @default shards only for content that fits on too few members
   */
  readonly shardBytes?: number | undefined
  /** Identifies an upload that has several CAR files. All files with the same id go to the same members. */
  readonly uploadId?: string | undefined
  /** See `IpfsAddOptions.onPartLease`. By default, the leases on this peer end with the upload. */
  readonly onPartLease?: (lease: Lease) => void
  /**
   * Says what `expectedBytes` means.
   *
   * - True: it is the size of the whole upload, over all its requests, including blocks that are stored but not pinned.
   *   If this size fits, nodes may delete removed content for the upload at once.
   * - False: the client sends only the blocks that the members lack, and the upload may use only free space. After a
   *   `NoSpaceError`, the client measures the whole size and retries.
   *
   * @default the peer looks for an upper limit of the size when the unused space runs out
   */
  readonly isCounted?: boolean | undefined
  /** The free quota of the owner. The upload reserves no more than this for each copy. */
  readonly maxNewBytes?: number | undefined
  /**
   * Receives a handle that protects the content from garbage collection. Dispose of it after the last root is pinned.
   * Without this callback, the protection ends with the stream.
   */
  readonly onProtected?: (protection: AsyncDisposable) => void
}

/**
 * Protects the content of one upload from garbage collection. Call either `release` or `abandon`. A restart of the
 * built-in node ends its leases.
 */
export interface Lease {
  readonly roots: readonly CID[]
  /** Ends the lease now. Never rejects: if the node fails, the call works like `abandon`. */
  release(): Promise<void>
  /**
   * Lets the lease expire. The connector ends it after ten minutes, but not before `IpfsCopies.reconciled` is called.
   */
  abandon(): void
}

/** The blocks of one upload. */
export interface BlockImport extends Pick<AddOptions, 'expectedBytes' | 'isForeign' | 'mayReclaim'> {
  /** CAR sections, without a header. A chunk is valid until the next one is asked for. */
  readonly sections: AsyncIterable<Uint8Array>
  /** Returns the roots of the upload. The node calls this after it has read the last section. */
  readonly roots: () => readonly CID[]
  /** True if the sections are known to contain all blocks of the roots. */
  readonly isComplete: boolean
  readonly signal: AbortSignal
}

/** The result of `ImportBlocks`: how much was imported, and the lease that protects it. */
export interface ImportedBlocks extends ImportStats {
  /** Undefined if there are no roots. */
  readonly lease: Lease | undefined
}

/**
 * Stores the blocks, and leases the DAGs of the roots. Fetches nothing.
 *
 * @throws {IncompleteDagError} when a root lacks blocks afterwards.
 */
export type ImportBlocks = (upload: BlockImport) => Promise<ImportedBlocks>

/** The options of `IpfsConnector.add`. */
export interface IpfsAddOptions extends AddOptions {
  /**
   * Receives the lease before the first root is yielded, and must end it. Without this callback, the lease ends with
   * the stream.
   */
  readonly onLease?: (lease: Lease) => void
  /**
   * Receives a lease for imported blocks that may not form complete DAGs yet, and must end it. Only a Kubo makes this
   * lease, because its garbage collection also deletes recent uploads.
   */
  readonly onPartLease?: (lease: Lease) => void
  /** Called for each root of a CAR file that lacks blocks. Yields those that other peers have, as CAR sections. */
  readonly gather?: (root: CID) => AsyncIterable<Uint8Array>
  /** Asked before `gather`. If it returns false, the upload fails instead. */
  readonly mayGather?: () => boolean
  /** Replaces the import into this node. The function may store the blocks on other members, or call `importHere`. */
  readonly route?: ((upload: BlockImport, importHere: ImportBlocks) => Promise<ImportedBlocks>) | undefined
}

/** A file or directory that was imported. The directory of `wrapWithDirectory` has an empty `path`. */
export interface AddedEntry {
  readonly path: string
  readonly cid: CID
  /** The size of the file. 0 for a directory and for an archive. */
  readonly contentBytes: number
  /** Bytes of all blocks of the entry. For the root of an archive: of all blocks of the upload. */
  readonly dagBytes: number
  /**
   * For the root of an archive: the blocks of the upload that none of its roots links to. No pin of the upload keeps
   * them.
   */
  readonly droppedBlocks?: number
  /**
   * Replaces `droppedBlocks` if the DAG continues outside of the upload, or is very large: the number of blocks that
   * could not be traced to a root.
   */
  readonly uncheckedBlocks?: number
  /** For a root: which members store its blocks. Pass it to the pin request. See `ImportOptions.pin`. */
  readonly placement?: StoredContent | undefined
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
   * a DAG, so there the root block is enough. If all members use Kubo, one holder is enough.
   */
  readonly pinnedCopies?: number | undefined
  /** A peer asks only this member, and fails if the member does not respond. */
  readonly peer?: PeerId | undefined
  /** With `checkedWithinMs`: the pin that contains the blocks. A Kubo has no index that tells which pin is damaged. */
  readonly pin?: CID | undefined
}

/** The greatest number of CIDs in one request that asks which content is stored. */
export const MAX_CIDS_ASKED = 512

/** An entry of a UnixFS directory. */
export interface IpfsLink {
  readonly name: string
  readonly cid: CID
  readonly kind: 'file' | 'directory' | 'symlink' | 'unknown'
  /** The size of a file. 0 for other entries. */
  readonly contentBytes: number
}

/** The result of a garbage collection. */
export interface IpfsGarbage {
  readonly blocks: number
  /** Some of the deleted blocks, at most `MAX_GARBAGE_LISTED`. */
  readonly cids: readonly CID[]
  /** Null if the node does not report it. */
  readonly freedBytes: number | null
}

/** The greatest number of CIDs in the result of a garbage collection. */
export const MAX_GARBAGE_LISTED = 1000

/** The greatest number of ids that `IpfsConnector.neighbours` returns. */
export const MAX_NEIGHBOURS_LISTED = 1000

/** The advice for a public pin without origins, whose content no member has ever had. */
export const CHECK_THE_CID = 'Check the CID, or name a node that has the content: `pinset pin add CID --origin ADDRESS`'

/** Replaces `CHECK_THE_CID` on a peer without routing. */
export const ROUTING_IS_OFF =
  'Routing is off, so this peer does not search the IPFS network. Run `pinset config ipfs.routing default` and restart the peer, or name a node that has the content: `pinset pin add CID --origin ADDRESS`'

/** The error of a pin begins with this text if the peer has no space for it. */
export const DOES_NOT_FIT = 'The pin does not fit on this peer.'

/**
 * The error of a pin of unknown size that fits into the quota of none of its owners. It names no owner, because all
 * owners of the CID see it.
 */
export const OVER_QUOTA =
  'The pin does not fit into the quota of its owner. Remove pins, or ask an administrator for a larger quota. Then the pin continues by itself.'

/** The disk usage of an IPFS node. */
export interface IpfsStorage {
  readonly usedBytes: number
  /** Bytes that the node can still store. */
  readonly freeBytes: number
  /** The part of `usedBytes` that no pin needs, and that the node deletes to make room. Missing: none. */
  readonly reclaimableBytes?: number
  /** Names the setting that limits `freeBytes`, for people. Missing if the disk is the limit. */
  readonly limit?: string
}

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

/** A request for the RPC API of the IPFS node, as a client has sent it. */
export interface IpfsCall extends AbortOptions {
  /** The command and its options, such as `cat?arg=CID`. */
  readonly command: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: AsyncIterable<Uint8Array>
}

/** The response of the IPFS node, which may be an error. */
export interface IpfsResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  /** The body, with backpressure. The iterator throws if the response is cut off. */
  readonly bytes: AsyncIterable<Uint8Array>
  /** Returns the HTTP trailers. Call this after the last byte of the body. */
  readonly trailers: () => Readonly<Record<string, string>>
}

/** The verified record of an IPNS key. */
export interface NameRecord {
  /** In the form `k51…`. */
  readonly name: string
  readonly sequence: bigint
  readonly expiresMs: number
  readonly bytes: Uint8Array
}

/** The present value of a name. */
export interface ResolvedName {
  /** `/ipfs/CID`, perhaps with a path below the CID. */
  readonly path: string
  /** One record for each IPNS key on the way, in order. */
  readonly records: readonly NameRecord[]
}

/** Direct access to the RPC API of a Kubo, for its clients. */
export interface IpfsRpc {
  /**
   * Sends the request as it is. Has no time limit.
   *
   * @throws {IpfsError} when the node does not respond.
   */
  call(request: IpfsCall): Promise<IpfsResponse>
}

/**
 * Controls one IPFS node, which may also have other users.
 *
 * Every call ends when its signal is aborted, and with an error when the node is silent for too long. Every call may
 * throw `StoppedError`, and `IpfsError` if the node fails, is unreachable or cannot find the content. The message says
 * what to do.
 */
export interface IpfsConnector extends IpfsContent, IpfsCopies {
  /** Aborts all running calls. */
  stop(): Promise<void>
  /** The id and the addresses of the node. This also shows whether the node runs. */
  id(options?: AbortOptions): Promise<IpfsIdentity>
  /**
   * The identity, the health and the disk usage of the node. Cheap enough for every health check.
   *
   * @param options.measuresSpace - count the reclaimable bytes now. Otherwise their number may be some minutes old.
   * @throws {IpfsError} also when the folder of the blocks is gone, or its disk does not work.
   */
  state(options?: AbortOptions & { readonly measuresSpace?: boolean }): Promise<IpfsState>
  /**
   * The pin of each CID, in order, whoever has made it. Reads no block.
   *
   * @throws {IpfsError} when a Kubo is too old to tell the names of pins.
   */
  findPins(cids: readonly CID[], options?: AbortOptions): Promise<readonly (IpfsPin | undefined)[]>

  /**
   * Imports content. A directory comes after its content, and the roots come last.
   *
   * A lease protects the content from garbage collection. Each upload has its own, and no other call ends it.
   *
   * @throws {IncompleteDagError} when a root of a CAR file lacks blocks.
   */
  add(entries: AsyncIterable<AddEntry>, options?: IpfsAddOptions): AsyncIterable<AddedEntry>
  /** Deletes the blocks that no pin, no wanted root and no lease of an upload needs. May take hours. */
  collectGarbage(options?: CollectGarbageOptions): Promise<IpfsGarbage>

  /**
   * Follows the IPNS keys and DNSLink domains of a path such as `/ipns/NAME/album`. Reads no block, and has no cache.
   *
   * @throws {NotFoundError} when a key has no record, or a domain has no link.
   * @throws {SourceError} when no server responds, the records are expired or wrongly signed, a value is empty, or the
   *   names form a loop.
   */
  resolveName(path: string, options?: ResolveOptions): Promise<ResolvedName>
  /**
   * Sends a signed record to the routing servers and the DHT, and then asks them for the record of its key.
   *
   * @returns their best record, which may be another one. Undefined: routing is off.
   * @throws {SourceError} when nobody takes the record, or nobody has a record afterwards.
   */
  publishRecord(record: NameRecord, options?: AbortOptions): Promise<NameRecord | undefined>

  /** The ids of connected IPFS nodes, at most `MAX_NEIGHBOURS_LISTED`. */
  neighbours(options?: AbortOptions): Promise<readonly string[]>
  /**
   * Sets the IPFS nodes of all other members. The node stays connected to them. It forgets the list when it restarts.
   * The built-in node gives private content only to them, and closes its connections to former members.
   *
   * @param options.kubos - the ids of the Kubos of present and former members. They may store private uploads, so
   *   blocks from them never count as foreign.
   */
  setSiblings(
    siblings: readonly IpfsSibling[],
    options?: AbortOptions & { readonly kubos?: readonly string[] },
  ): Promise<void>
}
