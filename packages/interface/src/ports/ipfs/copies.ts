/** The part of `IpfsConnector` that manages the pins of the node. Only the pin tracker changes these pins. */
import type { CID } from 'multiformats/cid'

import type { IpfsError, NoSpaceError, NotArrivedError } from '../../errors.ts'
import type { AbortOptions } from '../../options.ts'
import type { MultiaddrText } from '../../peer.ts'
import type { Pin, PinMode } from '../../pins/pin.ts'
import type { CompleteCopy, PinProgress } from '../../status.ts'
import type { AccessChanges, Provenance } from './access.ts'

/** The fields of a pin that an IPFS node needs. */
export type WantedPin = Pick<Pin, 'cid' | 'mode' | 'name'>

/** A pin whose copy the node may have checked before. */
export interface PinToCheck extends WantedPin {
  /** The caller knows that this copy is damaged. So the adapter for Kubo ignores its record of an earlier check. */
  readonly isDamaged?: boolean | undefined
}

/** A pin that the node should create, with the options that all kinds of pinning share. */
export interface PinToMake extends PinToCheck {
  /**
   * Allows the node to turn a recursive pin of this cluster into a direct pin. Without this option, the pin stays
   * recursive. The root block stays protected during the change.
   */
  readonly mayWeaken?: boolean | undefined
  /**
   * Asks for `isExact` and `knowsProvenance` in the result. The peer needs them to report the size and the provenance
   * of the pin to the log.
   */
  readonly needsReport?: boolean | undefined
}

/** A pin for content that the node may store already. See `NodeBatch.pins`. */
export interface PinWithoutFetch extends PinToMake {
  /** Also pin an incomplete copy, if the node can. It may have the only undamaged copy of some blocks. */
  readonly keepsIncomplete?: boolean | undefined
}

/** A pin of `NodeBatch.fetches`. */
export interface PinToFetch extends PinToMake, Pick<Pin, 'visibility'> {
  /**
   * Addresses of IPFS nodes and gateways that are likely to have the content. No gateway is asked for a private pin.
   */
  readonly origins?: readonly MultiaddrText[] | undefined
  /**
   * The pin is a shard of this public root. Outsiders announce only the root, and do not have the block that lists the
   * content of the shard.
   */
  readonly shardOf?: CID | undefined
  /** An older version of the content. If it is pinned on the node, the node reads and fetches only what differs. */
  readonly oldVersion?: CID | null | undefined
  /** Lets the node fail early if the content cannot fit. It then fetches only a few blocks near the root. */
  readonly size?: ExpectedSize | undefined
}

/** What is known about the size of a DAG before its fetch. */
export interface ExpectedSize {
  /** The size in the pinset. */
  readonly knownBytes?: number | undefined
  /** The size as a member has estimated it. If this size fits, the node reads no block to check the space. */
  readonly estimatedBytes?: number | undefined
  /** Do not refuse the content because of the sizes that its blocks declare. They may be wrong. */
  readonly ignoresDeclared?: boolean | undefined
}

/** The options for `NodeBatch.fetches`. */
export interface FetchOptions extends AbortOptions {
  /** The ids of members' IPFS nodes that have just reported the root blocks of these pins. The node asks them first. */
  readonly holderNodes?: readonly string[] | undefined
  /** Called while blocks arrive, with the totals of the call so far. */
  readonly onProgress?: (progress: PinProgress) => void
  /**
   * Called with a sentence for people about the search for nodes that have the content. With Kubo, it tells only why
   * origins have failed. An empty string clears the last sentence.
   */
  readonly onSearch?: (found: string) => void
}

/** A copy that `IpfsCopies.apply` has pinned. The optional fields are set only if they need no further read. */
export interface PinnedCopy extends CompleteCopy {
  /** True if `bytes` is the exact size, because no block counts twice. */
  readonly isExact?: boolean | undefined
  /**
   * True if this node knows that the root block was uploaded or is foreign. So the peer can report the provenance
   * without asking other members.
   */
  readonly knowsProvenance?: boolean | undefined
}

/** The result of one pin of `NodeBatch.fetches`. */
export type Fetched = PinnedCopy | NoSpaceError | NotArrivedError | IpfsError

/** The changes of one call of `IpfsCopies.apply`, in the order in which the node makes them. */
export interface NodeBatch {
  /** Only for a node with `IpfsAccess`. */
  readonly access?: AccessChanges | undefined
  /** Pins the content that the node stores completely, within its storage limit. Fetches nothing. */
  readonly pins?: readonly PinWithoutFetch[] | undefined
  /** Removes the pins that this cluster has made or adopted. */
  readonly unpins?: readonly CID[] | undefined
  /**
   * Fetches missing and damaged blocks, verifies them, and pins. Pass either one pin of any size, or many small pins of
   * a few megabytes. A pin fails with `NotArrivedError` when no block has come for two minutes.
   */
  readonly fetches?: readonly PinToFetch[] | undefined
}

/** The options of `IpfsCopies.apply`. The signal also ends the downloads. */
export interface ApplyOptions extends FetchOptions {
  /**
   * Check stored DAGs of any size, and throw if an error makes the result uncertain. Without this option, a Kubo reads
   * only a few megabytes of each DAG, so that other pins are not delayed.
   */
  readonly isThorough?: boolean | undefined
  /**
   * Makes the fetch speculative: the `holderNodes` may not have the content. The node accepts up to this many bytes
   * that they send at once, and asks nobody else. A Kubo cannot do that, so it pins only what it stores.
   */
  readonly speculativeBytes?: number | undefined
}

/** The results for the lists of a `NodeBatch`, in their order. */
export interface AppliedBatch {
  /** The copy for each item of `pins`. Undefined: no verified copy is pinned now. */
  readonly pinned: readonly (PinnedCopy | undefined)[]
  /**
   * The result for each item of `unpins`. `kept`: the pin belongs to another user of the Kubo. An error: the Kubo has
   * refused.
   */
  readonly unpinned: readonly ('unpinned' | 'kept' | IpfsError)[]
  /**
   * The result for each item of `fetches`, once all have ended. Undefined: a speculative fetch did not get the content;
   * see `ApplyOptions.speculativeBytes`. Rejects when the node fails or the signal is aborted; then some pins may have
   * been made.
   */
  readonly fetched: Promise<readonly (Fetched | undefined)[]>
}

/** The capabilities of a kind of IPFS node. The pin tracker reads them, so it need not know the kind. */
export interface NodePolicy {
  /** The pause between two full reconciliations of the node's pins. Infinity if no other program can change them. */
  readonly reconcileIntervalMs: number
  /**
   * Multiplies the maximum backoff for a pin whose content was not found. 1 if the peer learns of added content only by
   * searching again.
   */
  readonly maxBackoffFactor: number
  /** The node reports its disk usage quickly, so the peer may ask after each change. */
  readonly isStorageCheap: boolean
  /** The node asks no outsider for a private pin. */
  readonly hidesPrivatePins: boolean
  /** The node knows all pins that contain a damaged block. */
  readonly tracesDamage: boolean
  /** The node may collect garbage without asking the peer. So it may delete the blocks of unfinished pins. */
  readonly collectsByItself: boolean
  /** A garbage collection does not wait for the running downloads. */
  readonly collectsDuringFetches: boolean
  /** A garbage collection tells the peer which downloads have failed for lack of space. See `WantedRoots.find`. */
  readonly reportsOversizedFetches: boolean
}

/**
 * The content of one pin on the node.
 *
 * - `complete`: the node has the pin, and no damage is known. On a Kubo, `checkedMs` may be `NEVER_CHECKED_MS`.
 * - `damaged`: the node has the pin, but a block is missing or does not match its hash.
 * - `missing`: the node has no pin, or only a direct one for a recursive pin.
 *
 * Only a pin that this cluster has made counts. Other users of a Kubo may remove their pins at any time.
 *
 * `needsRecheck`: the Kubo may have restarted since the check, or has found damage in a shared block. Verify such a
 * copy again before another copy or version is removed because of it.
 */
export type IpfsCopy =
  | ({ readonly state: 'complete'; readonly needsRecheck?: true } & CompleteCopy)
  | { readonly state: 'damaged' }
  | { readonly state: 'missing' }

/** What a node stores of a DAG, with or without a pin. */
export interface DagStat {
  /**
   * How much of the DAG the node stores. `root`: the root block. If `StatOptions.needs` asks only for the root, the
   * node may have the other blocks too.
   */
  readonly has: 'nothing' | 'root' | 'all'
  /**
   * An estimate of the size, from the index or from the root block. It is not verified, so do not check a quota with
   * it.
   */
  readonly estimatedBytes?: number | undefined
  /** The exact size of a complete DAG. Each block counts once, as in `ipfs dag stat`. */
  readonly bytes?: number | undefined
  /** The provenance of the root block, if `StatOptions.needs` asks for it. Always missing for a Kubo. */
  readonly provenance?: Provenance | undefined
}

/** The size of the distinct blocks that are in the DAGs of all these roots, and in no DAG of the other roots. */
export interface OverlapGroup {
  /** Indexes into the list of roots, in ascending order. */
  readonly roots: readonly number[]
  readonly bytes: number
}

/** The greatest number of roots in one call of `IpfsCopies.overlap`. */
export const MAX_OVERLAP_ROOTS = 4096

/** The options of `IpfsCopies.stat`. */
export interface StatOptions extends AbortOptions {
  /**
   * How much the node must find out. It returns more if that costs nothing. For `completeness` and `size`, a Kubo reads
   * all blocks. The built-in node walks its index only for `size`.
   *
   * For `pin`, the built-in node reports a DAG only if a recursive pin contains it. A Kubo has no index that could
   * tell, so it responds as for `root`.
   *
   * @default 'root'
   */
  readonly needs?: 'root' | 'provenance' | 'completeness' | 'size' | 'pin' | undefined
}

/** The health of the blocks of a node. */
export interface IpfsStoreHealth {
  /** An id that changes whenever the node may have lost pins or blocks, for example after a restart. */
  readonly instance: string
  /** Pins with known damage, at most `MAX_DAMAGED_LISTED`. */
  readonly damagedPins: readonly CID[]
  /** Blocks that this instance has found damaged or missing. Includes repaired blocks. */
  readonly damagedBlocks: number
  /**
   * A durable counter of the changes of the pins: its value at the start of the node, and now. If it has gone back, or
   * `indexId` has changed, the node may have lost pins. Missing for a Kubo.
   */
  readonly pinChanges?: { readonly indexId: string; readonly atStart: number; readonly now: number } | undefined
}

/** The greatest number of CIDs in a list of damaged pins or blocks. */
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
  /** Returns the known state of the copy of each pin. Reads at most the first block of each. */
  copies(pins: readonly PinToCheck[], options?: AbortOptions): Promise<readonly IpfsCopy[]>
  /**
   * Gives the node a batch of changes. Resolves when the downloads have begun and the other changes are made.
   *
   * @throws when the node fails or the signal is aborted. Some changes may have been made.
   */
  apply(batch: NodeBatch, options?: ApplyOptions): Promise<AppliedBatch>
  /** The CIDs of all pins that this cluster has made or adopted, in pages and in any order. Leases are left out. */
  ownPins(options?: AbortOptions): AsyncIterable<readonly CID[]>
  /**
   * Takes over the pins of a Kubo that have this mode and no name, durably.
   *
   * @returns for each pin, whether the cluster has adopted it, now or earlier.
   */
  adopt(pins: readonly Omit<WantedPin, 'name'>[], options?: AbortOptions): Promise<readonly boolean[]>

  /** What the node stores of each DAG. Asks no other node. */
  stat(cids: readonly CID[], options?: StatOptions): Promise<readonly DagStat[]>
  /**
   * Returns, for each pin, whether one of its origins has the root block. Takes at most two seconds. A slower dial
   * continues in the background, so that the next call can use the connection.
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
   * Tells the node that reconciliation is complete: it has all pins that it should have. Before this call, the built-in
   * node collects no garbage, and abandoned leases stay.
   *
   * @throws {IpfsError} when the built-in node has restarted since it had this `instance`.
   */
  reconciled(instance: string, options?: AbortOptions): Promise<void>
  /**
   * Lets the peer control the garbage collections that the node starts. Undefined for a Kubo, which may collect garbage
   * at any time without notice.
   */
  readonly ownCollections?: OwnCollections | undefined
}

/**
 * Additional roots for the mark phase of a garbage collection. The node has no pins for them, but must keep them and
 * all stored blocks below them.
 */
export interface WantedRoots {
  /**
   * Returns which of these blocks are wanted roots. The built-in node calls this for each batch, just before it deletes
   * the blocks.
   *
   * @param tooLarge - those of `cids` whose fetch has just failed for lack of space. The peer does not know that yet.
   * @returns for each CID the mode in which it is wanted, or undefined. A CIDv0 and its CIDv1 count as the same root.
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
 * The garbage collections that the built-in node requests by itself. Each one waits until the peer has pinned the
 * stored content that has to stay.
 */
export interface OwnCollections {
  /** Resolves when the node has requested a collection, and waits for `run` or `refuse`. */
  next(options: { readonly signal: AbortSignal }): Promise<void>
  /** Lets the waiting collection run, and resolves at its end. The signal ends the collection too. */
  run(options: CollectGarbageOptions): Promise<void>
  /** Ends the waiting collection without any deletion. So the writes that need its space fail at once. */
  refuse(options: { readonly signal: AbortSignal }): Promise<void>
}
