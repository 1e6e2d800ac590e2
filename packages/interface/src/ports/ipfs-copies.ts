/** The part of the port that keeps pins. Only the pin tracker changes them. */
import type { CID } from 'multiformats/cid'

import type { IpfsError, NoSpaceError, NotArrivedError } from '../errors.ts'
import type { AbortOptions } from '../options.ts'
import type { MultiaddrText } from '../peer.ts'
import type { Pin, PinMode } from '../pins/pin.ts'
import type { CompleteCopy, PinProgress } from '../status.ts'
import type { AccessChanges, Provenance } from './ipfs-access.ts'

/** The fields of a pin that an IPFS node needs. */
export type WantedPin = Pick<Pin, 'cid' | 'mode' | 'name'>

/** A pin whose copy the node may have checked before. */
export interface PinToCheck extends WantedPin {
  /** The caller has recorded damage in this copy. So no stored check of a Kubo counts. */
  readonly isDamaged?: boolean | undefined
}

/** A pin to make. */
export interface PinToMake extends PinToCheck {
  /**
   * Turn a recursive pin of this cluster into a direct one. Without this, it stays recursive. The first block is
   * protected meanwhile.
   */
  readonly mayWeaken?: boolean | undefined
  /** The log still needs a report, so the result should have the optional fields of `PinnedCopy`. */
  readonly needsFacts?: boolean | undefined
}

/** A pin of `NodeBatch.pins`. */
export interface StoredPin extends PinToMake {
  /** Also pin an incomplete copy, if the node can. It may have the only sound copy of some blocks. */
  readonly keepsIncomplete?: boolean | undefined
}

/** A pin of `NodeBatch.fetches`. */
export interface FetchedPin extends PinToMake, Pick<Pin, 'visibility'> {
  /** Addresses of IPFS nodes and gateways that are likely to have the content. No gateway hears of a private pin. */
  readonly origins?: readonly MultiaddrText[] | undefined
  /** The pin is a shard of this public root. Outsiders announce the root, and do not have the list of the shard. */
  readonly shardOf?: CID | undefined
  /** An older version of the content. If it is pinned on the node, the node reads and fetches only what differs. */
  readonly oldVersion?: CID | null | undefined
  /** With this, the node refuses content that cannot fit before it fetches more than some blocks near the root. */
  readonly size?: ExpectedSize | undefined
}

/** What is known about the size of a DAG before its fetch. */
export interface ExpectedSize {
  /** The size in the pinset. */
  readonly knownBytes?: number | undefined
  /** The estimate of a member. If so many bytes fit, no block has to be read. */
  readonly estimatedBytes?: number | undefined
  /** Do not believe the sizes that the blocks declare. */
  readonly ignoresDeclared?: boolean | undefined
}

/** The options for `NodeBatch.fetches`. */
export interface FetchOptions extends AbortOptions {
  /** The ids of members' IPFS nodes that have just said that they have the first blocks. The node asks them first. */
  readonly sources?: readonly string[] | undefined
  /** Called while blocks arrive, with the totals of the call so far. */
  readonly onProgress?: (progress: PinProgress) => void
  /**
   * Called with a sentence for people about the search for nodes that have the content. With Kubo, it tells only why
   * origins have failed. An empty text takes the last sentence back.
   */
  readonly onSearch?: (found: string) => void
}

/** A copy that `IpfsCopies.apply` has pinned. The node adds only facts that cost it no further read. */
export interface PinnedCopy extends CompleteCopy {
  /** No block counts twice in `bytes`. */
  readonly isExact?: boolean | undefined
  /** A user or an outsider has given the first block to this node, so its report needs no question to the members. */
  readonly knowsProvenance?: boolean | undefined
}

/** The result of one pin of `NodeBatch.fetches`. */
export type Fetched = PinnedCopy | NoSpaceError | NotArrivedError | IpfsError

/** The changes of one call of `IpfsCopies.apply`, in the order in which the node makes them. */
export interface NodeBatch {
  /** Only for a node with `IpfsAccess`. */
  readonly access?: AccessChanges | undefined
  /** Pins the content that the node stores completely, within its storage limit. Fetches nothing. */
  readonly pins?: readonly StoredPin[] | undefined
  /** Removes the pins that this cluster has made or adopted. */
  readonly unpins?: readonly CID[] | undefined
  /**
   * Fetches missing and damaged blocks, verifies them, and pins. Give one pin of any size, or many of some megabytes.
   * A pin fails with `NotArrivedError` when no block has come for two minutes.
   */
  readonly fetches?: readonly FetchedPin[] | undefined
}

/** The options of `IpfsCopies.apply`. The signal also ends the downloads. */
export interface ApplyOptions extends FetchOptions {
  /**
   * Check stored DAGs of any size, and throw if an error leaves open whether one is stored. Otherwise a Kubo reads only
   * a few megabytes of each, because other pins wait.
   */
  readonly isThorough?: boolean | undefined
  /**
   * The `sources` are only a guess. The node takes what they send at once, up to these bytes, and asks nobody else. A
   * Kubo cannot do that, so it pins only what it stores.
   */
  readonly guessedBytes?: number | undefined
}

/** The results for the lists of a `NodeBatch`, in their order. */
export interface AppliedBatch {
  /** Undefined: no verified copy is pinned now. */
  readonly pinned: readonly (PinnedCopy | undefined)[]
  /** `kept` where a Kubo has a pin of somebody else, and an error where it refuses. */
  readonly unpinned: readonly ('unpinned' | 'kept' | IpfsError)[]
  /**
   * Undefined only after a wrong guess. Rejects when the node fails or the signal is aborted; then some pins may have
   * been made.
   */
  readonly fetched: Promise<readonly (Fetched | undefined)[]>
}

/** How the tracker has to treat a kind of node. */
export interface NodePolicy {
  /** The pause between two comparisons of all pins. Infinity if no other program can change them. */
  readonly comparePauseMs: number
  /** Multiplies the longest pause between searches for absent content. 1 if only a search finds added content. */
  readonly searchPauseFactor: number
  /** The node measures its storage at once, so it may be asked after each change. */
  readonly isStorageCheap: boolean
  /** The node asks no outsider for a private pin. */
  readonly hidesPrivatePins: boolean
  /** The node knows all pins that contain a damaged block. */
  readonly tracesDamage: boolean
  /** The node may collect garbage without asking the peer, which has the unfinished pins. */
  readonly collectsByItself: boolean
  /** A garbage collection does not wait for the running downloads. */
  readonly collectsDuringFetches: boolean
  /** A garbage collection names the downloads that have filled the node. See `WantedRoots.find`. */
  readonly namesTooLarge: boolean
}

/**
 * The content of one pin on the node.
 *
 * - `complete`: the node has the pin, and no damage is known. `checkedMs` is 0 if the blocks of a Kubo were not checked
 *   yet.
 * - `damaged`: the node has the pin, but a block is missing or does not match its hash.
 * - `missing`: the node has no pin, or only a direct one for a recursive pin.
 *
 * Only a pin that this cluster has made counts. Other users of a Kubo may remove their pins at any time.
 *
 * `isInDoubt`: since its check, a Kubo may have restarted, or found damage in a shared block. No release may rest on
 * it.
 */
export type IpfsCopy =
  | ({ readonly state: 'complete'; readonly isInDoubt?: true } & CompleteCopy)
  | { readonly state: 'damaged' }
  | { readonly state: 'missing' }

/** What a node stores of a DAG, with or without a pin. */
export interface DagStat {
  /** `root`: it has the first block. If the question needs only the root, the node may have the other blocks too. */
  readonly has: 'nothing' | 'root' | 'all'
  /** From the index or from the first block. Nothing proves this number, so it must not admit a pin under a quota. */
  readonly estimatedBytes?: number | undefined
  /** The exact size of a complete DAG. Each block counts once, as in `ipfs dag stat`. */
  readonly bytes?: number | undefined
  /** Of the first block, if the question needs it. A Kubo cannot tell. */
  readonly provenance?: Provenance | undefined
}

/** The distinct blocks that exactly these roots contain. */
export interface OverlapGroup {
  /** Indexes into the list of roots, in ascending order. */
  readonly roots: readonly number[]
  readonly bytes: number
}

/** The limit for the roots of `IpfsCopies.overlap`. */
export const MAX_OVERLAP_ROOTS = 4096

/** The options of `IpfsCopies.stat`. */
export interface StatOptions extends AbortOptions {
  /**
   * How much the node must find out. It tells more if that costs nothing. For `completeness` and `size`, a Kubo reads
   * all blocks. The built-in node walks its index only for `size`.
   *
   * For `pin`, the built-in node has a DAG only if a recursive pin contains it. A Kubo has no index that could tell, so
   * it responds as for `root`.
   *
   * @default 'root'
   */
  readonly needs?: 'root' | 'provenance' | 'completeness' | 'size' | 'pin' | undefined
}

/** The health of the blocks of a node. */
export interface IpfsStoreHealth {
  /** Changes whenever the node may have lost pins or blocks, for example after a restart. */
  readonly instance: string
  /** Pins with known damage, at most `MAX_DAMAGED_LISTED`. */
  readonly damagedPins: readonly CID[]
  /** Blocks that this instance has found damaged or missing. Includes repaired blocks. */
  readonly damagedBlocks: number
  /**
   * Counts the changes of the pins, durably. A lower count or another id shows that the node may lack pins. Missing
   * for a Kubo.
   */
  readonly pinChanges?: { readonly indexId: string; readonly atStart: number; readonly now: number } | undefined
}

/** The limit for the CIDs in a list of damaged pins or blocks. */
export const MAX_DAMAGED_LISTED = 1000

/** The options of `IpfsCopies.verify`. */
export interface VerifyOptions extends AbortOptions {
  /** Skip blocks that were checked after this time, in Unix milliseconds. So an interrupted check resumes. */
  readonly sinceMs: number
  /** @default no limit */
  readonly maxBytesPerSecond?: number | undefined
  /** How long to search other nodes for a damaged block. */
  readonly repairTimeoutMs: number
  /**
   * The node may skip the blocks that the pin shares with these complete DAGs. Then the copy keeps the time of its last
   * full check.
   */
  readonly bases?: readonly CID[] | undefined
  /** Called while blocks are read, with the bytes of this call so far. */
  readonly onProgress?: ((progress: { readonly bytes: number }) => void) | undefined
}

/** What a check of stored blocks has found. */
export interface IpfsVerification {
  /** Blocks that were read. */
  readonly blocks: number
  /** Damaged or missing blocks that came again from other nodes. */
  readonly repaired: number
  /** Damaged or missing blocks that no other node has sent, at most `MAX_DAMAGED_LISTED`. */
  readonly lost: readonly CID[]
}

/**
 * Keeps pins on the node. A method with a list takes up to `MAX_CIDS_ASKED` items, and returns one result for each, in
 * order.
 *
 * Calls for one CID take effect in their order. After its signal is aborted, a call begins no further change.
 */
export interface IpfsCopies {
  readonly policy: NodePolicy
  /** What is known about these pins. Reads at most the first block of each. */
  copies(pins: readonly PinToCheck[], options?: AbortOptions): Promise<readonly IpfsCopy[]>
  /**
   * Gives the node a batch of changes. Resolves when the downloads have begun and the other changes are made.
   *
   * @throws when the node fails or the signal is aborted. Some changes may have been made.
   */
  apply(batch: NodeBatch, options?: ApplyOptions): Promise<AppliedBatch>
  /** The CIDs of all pins that this cluster has made or adopted, in pages and in any order. Leases are no pins. */
  ownPins(options?: AbortOptions): AsyncIterable<readonly CID[]>
  /**
   * Takes over the pins of a Kubo that have this mode and no name, durably.
   *
   * @returns true for these, also if they were adopted before.
   */
  adopt(pins: readonly Omit<WantedPin, 'name'>[], options?: AbortOptions): Promise<readonly boolean[]>

  /** What the node stores of each DAG. Asks no other node. */
  stat(cids: readonly CID[], options?: StatOptions): Promise<readonly DagStat[]>
  /**
   * Connects to the origins, and asks them whether they have the first blocks. Takes at most two seconds; a slower dial
   * goes on for the next call.
   */
  askOrigins(
    pins: readonly Pick<Pin, 'cid' | 'origins' | 'visibility'>[],
    options?: AbortOptions,
  ): Promise<readonly boolean[]>
  /**
   * The size of stored content in bytes. Each block counts once, as in `ipfs dag stat`. Fetches nothing. A Kubo reads
   * all blocks for this.
   *
   * @returns undefined for content that is not complete on the node.
   */
  sizes(pins: readonly Omit<WantedPin, 'name'>[], options?: AbortOptions): Promise<readonly (number | undefined)[]>
  /** Like `sizes`, but also for incomplete content: the bytes of the blocks that the node has. */
  storedBytes(pins: readonly Omit<WantedPin, 'name'>[], options?: AbortOptions): Promise<readonly number[]>
  /**
   * The stored bytes of these DAGs, grouped by the roots that contain them. A missing root is in no group. Fetches
   * nothing. The built-in node reads only its index, and a Kubo needs one call for each distinct block.
   *
   * If there are too many groups for one message, the smallest ones count once for each of their roots.
   *
   * @throws {InvalidRequestError} when the comparison needs too much memory.
   */
  overlap(roots: readonly CID[], options?: AbortOptions): Promise<readonly OverlapGroup[]>
  /**
   * Reads and hashes the blocks of a pin, follows their links, and fetches damaged and missing blocks from other nodes.
   * May take hours.
   */
  verify(pin: WantedPin, options: VerifyOptions): Promise<IpfsVerification & { readonly copy: IpfsCopy }>
  /**
   * Reads and hashes many small DAGs with one call. Afterwards, `copies` shows the time of each check that has passed.
   * Repairs nothing, and may end at the first damage. Undefined for a Kubo.
   */
  recheck?(
    roots: readonly CID[],
    options: Pick<VerifyOptions, 'maxBytesPerSecond' | 'signal' | 'sinceMs'>,
  ): Promise<void>
  /**
   * Says that the node has all pins that it should have. Before this, the built-in node collects no garbage, and
   * abandoned leases stay.
   *
   * @throws {IpfsError} when the built-in node has restarted since it had this `instance`.
   */
  reconciled(instance: string, options?: AbortOptions): Promise<void>
  /** Undefined for a Kubo: it may collect garbage at any time, and gives no notice. */
  readonly ownCollections?: OwnCollections | undefined
}

/**
 * The roots that a garbage collection must keep although the node has no pin for them, with all stored blocks below.
 */
export interface WantedRoots {
  /**
   * The built-in node asks this about the blocks of each step, just before it deletes them.
   *
   * @param tooLarge - those of `cids` whose fetch has just failed for lack of space. The peer does not know that yet.
   * @returns for each CID the mode in which it is wanted, or undefined. Both versions of a CID count.
   */
  find(cids: readonly CID[], tooLarge: readonly CID[]): Promise<readonly (PinMode | undefined)[]>
  /** All these roots, in pages. A Kubo needs them before it begins, because it cannot pause. */
  list(): AsyncIterable<readonly WantedPin[]>
}

/** The options of a garbage collection. If `wanted` throws, the collection ends with this error. */
export interface CollectGarbageOptions extends AbortOptions {
  /** @default only pins and leases keep blocks */
  readonly wanted?: WantedRoots | undefined
}

/**
 * The garbage collections that the built-in node wants by itself. Each one waits until the peer has pinned the stored
 * content that has to stay.
 */
export interface OwnCollections {
  /** Resolves when a collection waits. */
  next(options: { readonly signal: AbortSignal }): Promise<void>
  /** Lets the waiting collection run, and resolves at its end. The signal ends the collection too. */
  run(options: CollectGarbageOptions): Promise<void>
  /** Ends the waiting collection without any deletion. So the writes that need its space fail at once. */
  refuse(options: { readonly signal: AbortSignal }): Promise<void>
}
