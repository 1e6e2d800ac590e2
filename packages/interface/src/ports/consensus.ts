/** The replicated pinset, for the other parts of a peer. */
import type { CID } from 'multiformats/cid'

import type { AbortOptions, PinManyOptions, ReadOptions, WriteOptions, Written } from '../options.ts'
import type { PeerId } from '../peer.ts'
import type { PinDefaults } from '../pins/defaults.ts'
import type { NameConditions, NameSettings, OwnedName, RenameStep } from '../pins/name.ts'
import type {
  AllocationSum,
  IndexedRequest,
  OwnerUsage,
  PinRecord,
  PinRequest,
  PinRequestId,
  RequestSelection,
  StoredRequest,
  UnpinWriteOptions,
} from '../pins/pin-request.ts'
import type { LogPinOptions } from '../pins/pin-write.ts'
import type { Pin, PinAmendment } from '../pins/pin.ts'
import type { StoredContent } from '../pins/shard.ts'
import type { SizeSum } from '../pins/usage.ts'
import type { QuotaChange } from '../user.ts'
import type { Visibility } from '../visibility.ts'
import type { ClusterStatus } from './cluster-status.ts'
import type { Committed, Emitter, ReplicaEvents, Replication } from './replication.ts'
import type { UnappliedEntries } from './unapplied.ts'

/** The operation changed nothing, because somebody else has changed the pin. */
export interface ConflictOutcome {
  readonly kind: 'conflict'
  /** The current `modifiedIndex` of the pin. 0: the pin does not exist. */
  readonly modifiedIndex: number
}

/** The idempotency key is so old that the cluster may have forgotten it. The operation changed nothing. */
export interface ExpiredOutcome {
  readonly kind: 'expired'
}

/** Says which rule has refused an operation. Codes never change. */
export type RefusalCode =
  // The request contradicts the pin.
  | 'recursive-to-direct'
  | 'publishes-more'
  | 'publishes-part'
  // Shards.
  | 'is-shard'
  | 'shards-everywhere'
  | 'shards-on-named-peers'
  | 'shards-lack-peers'
  // Limits and deny rules.
  | 'too-many-requests'
  | 'pin-quota'
  | 'byte-quota'
  | 'denied'
  // The conditions of a list or a rename.
  | 'changed-meanwhile'
  | 'name-conflict'
  // Idempotency keys.
  | 'key-of-another-request'
  | 'key-ahead'
  // An extension has refused its own command.
  | 'extension'

/** Why an operation was refused. Decide by the `code`, and show the `reason` to people. */
export interface Refusal {
  readonly code: RefusalCode
  readonly reason: string
}

/** The state of the pinset does not allow the operation. It changed nothing. */
export interface RefusedOutcome extends Refusal {
  readonly kind: 'refused'
}

/** The outcome of a command that has no result of its own. */
export type ChangeOutcome = { readonly kind: 'done' } | RefusedOutcome

/** What a committed pin operation did. Only `pinned` is a success. `changed` is false if an equal request existed. */
export type PinOutcome =
  | {
      readonly kind: 'pinned'
      /** The pin as the owner of the request sees it: without the names and options of other owners. */
      readonly pin: Pin
      readonly request: StoredRequest
      readonly modifiedIndex: number
      readonly changed: boolean
    }
  | RefusedOutcome
  | ConflictOutcome
  | ExpiredOutcome

/**
 * What a committed unpin operation did. Only `unpinned` has changed the pinset; `pin` has the options of the removed
 * requests.
 */
export type UnpinOutcome =
  | { readonly kind: 'unpinned'; readonly pin: Pin }
  | { readonly kind: 'not-pinned' }
  | RefusedOutcome
  | ConflictOutcome
  | ExpiredOutcome

/** All pins were recorded or removed, except the refused ones. */
export interface PinManyOutcome {
  readonly kind: 'pinned-many'
  readonly refused: readonly (Refusal & { readonly cid: CID })[]
}

/** The records of some CIDs at one revision. */
export interface FoundPins {
  readonly revision: number
  /** In the order of the CIDs. Undefined: not pinned. */
  readonly records: readonly (PinRecord | undefined)[]
}

/**
 * A point in the history of a pinset. Store both fields, because revisions are reused after a recovery or a restore.
 */
export interface PinsetPosition {
  /**
   * Identifies the cluster, its epoch, and the state database of this peer. So a position is valid only on this peer.
   */
  readonly history: string
  readonly revision: number
}

/** Narrows a list of pins. */
export type PinSelection =
  /** Pins that are allocated to `peerId`, without the pins for all peers. Reads the whole pinset: 5 µs for each pin. */
  | { readonly by: 'allocation'; readonly peerId: PeerId }
  /**
   * Pins that contain this ASCII text, ignoring case. The result may have false positives, so check each pin. Reads the
   * whole pinset.
   */
  | { readonly by: 'text'; readonly text: string }
  /** Pins whose CID begins with this text. Reads only a range of the pinset. */
  | { readonly by: 'cid'; readonly prefix: string }
  /** Pins that have a request with this name, or of this owner. Uses an index. */
  | { readonly by: 'name'; readonly name: string }
  | { readonly by: 'owner'; readonly owner: string }
  /**
   * Pins that have a request which expires before this time, the earliest first. Uses an index too. `after` has no
   * effect.
   */
  | { readonly by: 'due'; readonly beforeMs: number }
  /** Pins that have shards. Reads one key of an index for each shard. */
  | { readonly by: 'sharded' }

/** The options of `PinsetView.pins`. */
export interface PinsOptions extends AbortOptions {
  readonly select?: PinSelection
  /** Begin after this CID. */
  readonly after?: CID
  readonly limit?: number
}

/** A read-only view of the pinset at one revision. The caller must close it. */
export interface PinsetView extends AsyncDisposable {
  readonly revision: number
  /** The number of pins. */
  readonly count: number
  /** How many of these pins exist only as shards of other pins. */
  readonly shardCount: number
  /** All peers that are in the allocations of a pin. Some may have left the cluster. */
  readonly allocatedPeers: readonly PeerId[]
  /**
   * Counts the pins that a peer has to keep. `allocated` and `allocatedBytes` cover the pins that are allocated to it.
   * `everywhere` counts the pins for all peers. `bytes` and `unknownSizes` cover both kinds.
   */
  assignedTo(
    peerId: PeerId,
  ): { readonly allocated: number; readonly allocatedBytes: number; readonly everywhere: number } & SizeSum
  /** Pins in the order of their CID bytes. */
  pins(options?: PinsOptions): AsyncIterable<PinRecord>
  /** The same pins, in pages of a few hundred, which is faster for long lists. No page is empty. */
  pages(options?: PinsOptions): AsyncIterable<readonly PinRecord[]>
  /** The records of these CIDs, in order. Undefined: not pinned. */
  find(cids: readonly CID[]): Promise<readonly (PinRecord | undefined)[]>
  /** Yields the selected requests. Reads only an index; `find` gives their options. */
  requests(select: RequestSelection, options?: AbortOptions): AsyncIterable<IndexedRequest>
  /** The settings of these names, in order. Undefined: the name has none. */
  settings(names: readonly OwnedName[]): Promise<readonly (NameSettings | undefined)[]>
  /**
   * Whether the stored `version` of the newest request of a name is known to be right. It may be wrong after an import,
   * for example. If the result is false, count the older versions to get the number.
   */
  isNumbered(newest: IndexedRequest): Promise<boolean>
  /** The usage and the quota of an owner. An unknown owner uses nothing and has no quota. */
  usage(owner: string): Promise<OwnerUsage>
  /** The pins of this owner, summed by their allocations, in no particular order. Reads only counters. */
  allocations(owner: string): Promise<readonly AllocationSum[]>
  /**
   * The number of stored pins, by their allocations. Reads only counters. The pins for all peers have one sum. The
   * others have a sum for each owner, so a pin with two owners counts twice.
   */
  allocationSums(options?: AbortOptions): AsyncIterable<Pick<AllocationSum, 'allocations' | 'pins'>>
  /** All owners that have requests or a quota, sorted by name. */
  usages(options?: AbortOptions): AsyncIterable<OwnerUsage>
  /** Releases the view. `await using` calls this, too. */
  close(): Promise<void>
}

/** The new record of one CID. */
export interface PinChange {
  readonly cid: CID
  /** Undefined: the CID is not pinned. */
  readonly record: PinRecord | undefined
  /** The record before the change. Undefined: there was none, or it is not known. */
  readonly before?: PinRecord | undefined
  /** See `ContentLocation.holder`. */
  readonly holder?: PeerId | undefined
  /** The content was just uploaded to a peer. */
  readonly isUpload?: boolean | undefined
  /**
   * The change comes from a holder's report about its copy. Only the size has changed, or requests without a visibility
   * have become `private`.
   */
  readonly isReport?: boolean | undefined
}

/** A change that a log entry has made on this peer. `PinsetChange` describes the further fields. */
export interface AppliedChange extends PinChange {
  readonly revision: number
  readonly owners: readonly string[]
  /** The user who has asked for the change, or `UNKNOWN_ACTOR`. */
  readonly actor: string
}

/** The listeners of `Consensus.followChanges`. They run on Raft's thread, so they must be quick. */
export interface ChangeListeners {
  /** Gets the changes of one batch of log entries, in order: at least one. A change without `before` is a new pin. */
  onChanges(changes: readonly AppliedChange[], revision: number): void
  /** A snapshot or a rollback has replaced the pinset. Any pin may have changed, and `onChanges` does not say which. */
  onReset(revision: number): void
  /** Called instead of `onChanges` after a batch that has changed no pin. */
  onAdvance?(revision: number): void
}

/** The events of `Consensus.events`, by name. For the changes of pins, see `Consensus.followChanges`. */
export interface ConsensusEvents extends ReplicaEvents {
  'status:change': ClusterStatus
}

/** The options of a change of a stored request. */
export interface RewriteOptions extends Pick<WriteOptions, 'actor' | 'signal'> {
  /** From a read on this peer. The outcome is `conflict` if the pin has changed since then, or the request is gone. */
  readonly ifModifiedIndex: number
}

/**
 * The writes that set the options of pin requests, and so can publish content. Only the visibility gate gets them.
 *
 * The second way to publish is `Consensus.logUpdates`: the provenance `foreign` publishes a request without a
 * visibility.
 */
export interface PinLog {
  /**
   * Records a pin request. Resolves when it is applied on this peer.
   *
   * With `createdMs`, it replaces exactly that request. Without `createdMs`, it changes the options of the owner's
   * newest request with this name and CID, and cancels its successor. If there is no such request, it adds one. A
   * request that exceeds a quota gets the outcome `refused`.
   *
   * @param request - already validated. The leader adds allocations and time.
   * @param options.signal - ends the waiting, not the operation, which may still be committed.
   * @throws {NoLeaderError} when there was no leader in time. Nothing was proposed.
   * @throws {OverloadedError} when too many writes wait, here or on the leader. Nothing was proposed.
   * @throws {InvalidRequestError} when the pin cannot be recorded. Nothing was proposed.
   * @throws {RefusedError} when this peer was removed. Nothing was proposed.
   * @throws {CommitOutcomeUnknownError} when the pin was proposed, but the result is unknown. Repeat the call with the
   *   same idempotency key.
   */
  logPin(request: PinRequest, options?: LogPinOptions): Promise<Committed<PinOutcome>>
  /**
   * Records many requests for different CIDs as one operation, with much less work than single calls. If a request is
   * invalid, none is recorded. Requests that the state refuses, for example for a quota, are listed in `refused`; the
   * others are recorded.
   *
   * @param pins - within `PIN_MANY_LIMITS`.
   * @param options.shards - only for a list of one pin.
   * @throws the same errors as `logPin`.
   */
  logPins(
    pins: readonly PinRequest[],
    options?: PinManyOptions & NameConditions & Pick<LogPinOptions, 'shards'>,
  ): Promise<Committed<PinManyOutcome | RefusedOutcome>>
}

/**
 * The replicated pinset, without the writes of `PinLog`. Every method works on every peer. Followers forward writes to
 * the leader.
 */
export interface Consensus extends Replication {
  readonly events: Emitter<ConsensusEvents>

  /** The status of the replica, with the defaults for pins and the pins of each member. Reads only memory. */
  status(): ClusterStatus
  /** Whether any pin has shards. Reads only memory. */
  hasShards(): boolean
  /** The default replication factors. Unlike `status`, this is cheap enough to call for each pin. */
  defaultReplication(): ClusterStatus['replication']
  /**
   * Changes these defaults for new pins. Existing pins do not change.
   *
   * @throws the same errors as `PinLog.logPin`.
   */
  logDefaults(defaults: Partial<PinDefaults>, options?: AbortOptions): Promise<Written>
  /**
   * The visibility for added content. Undefined: nobody has chosen one, so it is private. This peer may be behind, so
   * it returns `public` only after a linearizable read.
   *
   * @throws the same errors as `state`.
   */
  defaultVisibility(options?: AbortOptions): Promise<Visibility | undefined>

  /** Whether a name has settings, as far as this peer knows. This is cheaper than a view. */
  hasSettings(name: OwnedName, options?: AbortOptions): Promise<boolean>

  /**
   * Sets or removes the successor of a stored request. Its options stay as they are.
   *
   * @throws the same errors as `PinLog.logPin`.
   */
  logSuccessor(
    id: PinRequestId,
    change: Pick<PinRequest, 'causedByKeep' | 'successor'>,
    options: RewriteOptions,
  ): Promise<Committed<PinOutcome>>
  /**
   * Records the shards and the size of the pin of a stored request. The options of the request stay as they are.
   *
   * @throws the same errors as `PinLog.logPin`.
   */
  logShards(
    id: PinRequestId,
    content: Pick<StoredContent, 'bytes' | 'shards'>,
    options: RewriteOptions,
  ): Promise<Committed<PinOutcome>>
  /**
   * Removes requests for a CID. The pin is removed together with its last request.
   *
   * @throws the same errors as `PinLog.logPin`.
   */
  logUnpin(cid: CID, options?: UnpinWriteOptions): Promise<Committed<UnpinOutcome>>
  /**
   * Removes single requests, or all requests for a CID, as one operation. Ignores what does not exist.
   *
   * @param removed - within `PIN_MANY_LIMITS`, which is enough for 100 request ids. Each CID may appear only once.
   * @throws the same errors as `PinLog.logPin`.
   */
  logUnpins(
    removed: readonly (CID | PinRequestId)[],
    options?: PinManyOptions & Pick<UnpinWriteOptions, 'owner'>,
  ): Promise<Committed<PinManyOutcome | RefusedOutcome>>
  /**
   * Records sizes and new allocations. Ignores CIDs that are not pinned.
   *
   * @param updates - within `PIN_MANY_LIMITS`.
   * @throws the same errors as `PinLog.logPin`.
   */
  logUpdates(
    updates: readonly PinAmendment[],
    options?: PinManyOptions,
  ): Promise<Committed<PinManyOutcome | RefusedOutcome>>
  /**
   * Moves versions to another name, atomically.
   *
   * @param options - `names` must have the old and the new name, from a linearizable read.
   * @throws {RefusedError} when a row of an extension refers to the new name.
   * @throws the same errors as `PinLog.logPin`.
   */
  logRename(
    step: RenameStep,
    options: NameConditions & Pick<WriteOptions, 'actor' | 'signal'>,
  ): Promise<Committed<ChangeOutcome | ConflictOutcome>>
  /**
   * Changes the quota of an owner. A quota below the usage removes nothing.
   *
   * @throws the same errors as `PinLog.logPin`.
   */
  logQuota(owner: string, quota: QuotaChange, options?: AbortOptions): Promise<Written>
  /**
   * True after a restore or a recovery, until somebody resumes the cluster. Its state may lack changes, so it signs
   * nothing, serves no outsider, and deletes nothing by itself. Reads only memory.
   */
  isOnHold(): boolean
  /**
   * The entries that were in the log when this peer started, but not in the state. They may have been applied before a
   * crash that lost the last writes of the state. Needs no quorum. Only the first call reads the log.
   */
  unapplied(): Promise<UnappliedEntries>
  /**
   * Reports the changes of the pinset from now on. To continue from a stored position, use a `ChangeFeed`.
   *
   * @returns a function that ends the subscription.
   */
  followChanges(listeners: ChangeListeners): () => void
  /** The position of the applied state. Reads only memory. */
  position(): PinsetPosition
  /**
   * The CIDs that may have changed after a position, up to the present one. Reads only the log after that position.
   *
   * @returns each CID once. Null: the log does not have all these changes, or there are more than 100,000. Then read
   *   the whole pinset.
   */
  changedPins(after: PinsetPosition, options?: AbortOptions): Promise<readonly CID[] | null>
  /**
   * Reads the pins of these CIDs at one revision, as new as the options require.
   *
   * @throws the same errors as `state`.
   */
  find(cids: readonly CID[], options?: ReadOptions): Promise<FoundPins>
  /**
   * A read barrier: waits until this peer has applied every write that completed before the call.
   *
   * @returns the applied revision.
   * @throws the same errors as a linearizable `state`.
   */
  waitForSync(options?: AbortOptions): Promise<number>
  /**
   * Waits until this peer has applied the log up to this revision. Does not ask the leader.
   *
   * @returns the applied revision, which may be later.
   * @throws the same errors as `state` with `minRevision`.
   */
  waitForRevision(minRevision: number, options?: AbortOptions): Promise<number>
  /**
   * Opens a view of the whole pinset at one revision, as new as the options require. The caller must close it.
   *
   * @example
   *   await using view = await cluster.state()
   *   for await (const { pin } of view.pins()) console.log(pin.name)
   *
   * @throws {RevisionTimeoutError} when this peer did not reach the revision in time.
   * @throws {DivergedError} when the read is `linearizable` and this peer knows that its state differs.
   * @throws {NoLeaderError} when the read is `linearizable` and no leader has confirmed it in time.
   * @throws {OverloadedError} when too many views are open.
   */
  state(options?: ReadOptions): Promise<PinsetView>
}
