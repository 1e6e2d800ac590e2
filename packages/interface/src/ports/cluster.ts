/** A running peer, for the HTTP API and other programs. */
import type { CID } from 'multiformats/cid'

import type { ClusterEvent, PinsetChange, WatchOptions } from '../events.ts'
import type { Invitations } from '../invitation.ts'
import type { AbortOptions, ReadOptions, RemoveOptions, Written } from '../options.ts'
import type { MultiaddrText, PeerId } from '../peer.ts'
import type { ReplicationFactors } from '../pins/defaults.ts'
import type { ClusterDenylist } from '../pins/denylist.ts'
import type { NameSettings } from '../pins/name.ts'
import type { PinRequest, UnpinOptions } from '../pins/pin-request.ts'
import type { LogPinOptions, PinWriteOptions, WriterRights } from '../pins/pin-write.ts'
import type { PinOptions } from '../pins/pin.ts'
import type { CopyCounts, Departures, GlobalPinInfo, PinCounts, PinStatus } from '../status.ts'
import type { Users } from '../user.ts'
import type { ClusterVisibility, Visibility } from '../visibility.ts'
import type { AddSource } from './add-source.ts'
import type { ClusterStatus } from './cluster-status.ts'
import { type Consensus, type PinOutcome, type RefusalCode, type UnpinOutcome } from './consensus.ts'
import type { IpfsGarbage } from './ipfs/connector.ts'
import type { IpfsContent } from './ipfs/content.ts'
import type { IpfsVerification } from './ipfs/copies.ts'
import type { IpfsIdentity, IpfsStorage } from './ipfs/state.ts'
import type { AddedEntry, ImportOptions } from './ipfs/uploads.ts'
import type { Committed, MemberLog } from './replication.ts'
import type { ClusterRemoved, ClusterVersions, VersionOptions, VersionWriteOptions } from './versions.ts'

/** A peer and its IPFS node, as the peer describes them. */
export interface PeerInfo {
  readonly id: PeerId
  readonly name: string
  readonly addresses: readonly MultiaddrText[]
  readonly version: string
  readonly rpcProtocol: string
  readonly clusterPeers: readonly PeerId[]
  readonly clusterPeersAddresses: readonly MultiaddrText[]
  /** Null if the IPFS node did not respond. `ipfsError` then has the reason. */
  readonly ipfs: IpfsIdentity | null
  readonly ipfsError: string
  /** Why the peer cannot store content, and what to do. Missing if it can. */
  readonly writeError?: string
  /** Null if it is not known. */
  readonly storage: IpfsStorage | null
  /** Properties that the operator has given to this peer, such as `site: berlin`. */
  readonly tags: Readonly<Record<string, string>>
  /**
   * The URL of the public gateway, such as `http://127.0.0.1:9098`. Missing if it is off, or the peer did not respond.
   */
  readonly gateway?: string
  /** Null if the peer did not respond. */
  readonly pins: PinCounts | null
  /**
   * The revision up to which the peer knows which of its pins are unfinished. Missing while it still reconciles missed
   * changes or lost copies, if it did not respond, and in the HTTP API.
   */
  readonly revision?: number
  /** Why this peer did not respond, or `NO_ERROR`. */
  readonly error: string
}

/** The identity of the peer that responds at an address. See `ClusterPeers.identify`. */
export interface PeerIdentity {
  readonly peerId: PeerId
  readonly name: string
  /** In hex. Null: the peer belongs to no cluster yet. */
  readonly clusterId: string | null
}

/** The connections of one member. */
export interface PeerConnections {
  readonly peerId: PeerId
  readonly name: string
  /** The id of its IPFS node. Empty: not known. */
  readonly ipfsId: string
  /** The members to which it is connected. */
  readonly members: readonly PeerId[]
  /** Ids of IPFS nodes to which its IPFS node is connected. */
  readonly ipfsNodes: readonly string[]
}

/** A problem that this peer has noticed. Without `message`, the member has stopped responding to this peer. */
export interface Alert {
  readonly peerId: PeerId
  readonly triggeredMs: number
  /** Describes the problem for people. Set for an `IpfsDisconnection`, and together with `kind` or `feature`. */
  readonly message?: string
  /**
   * `copies`: the member has damaged or missing copies. `ipfs`: its IPFS node does not work, or another member uses it
   * too. `progress`: the member has an `Obstacle`.
   */
  readonly kind?: 'copies' | 'ipfs' | 'progress'
  /** Only for a `FeatureProblem`, instead of `kind`. */
  readonly feature?: string
}

/** What is left to do before a peer can be removed. */
export interface RemovalProgress {
  /** Pins that must still be reallocated. */
  readonly pins: number
  /**
   * Pins that the peer still has to hand over. If `pins` and `copies` are 0, the other peers are checking their copies.
   */
  readonly copies: number
  /** The size of the pins that the other peers still have to fetch, as far as it is known. */
  readonly queuedBytes: number
  /** The bytes that the other peers together have read and hashed since the removal began. */
  readonly checkedBytes: number
  /** Why one of these copies has failed, for people. The peers keep trying. */
  readonly problem?: string | undefined
}

/** The difference between the current allocations of all pins and new ones. */
export interface RebalancePlan {
  /** Pins that are reallocated. */
  readonly pins: number
  /** Copies that peers have to make. */
  readonly copies: number
  /** The sum of the sizes of these copies. A peer fetches less if it has some of their blocks. */
  readonly bytes: number
  /** Copies whose size is not known. `bytes` leaves them out. */
  readonly unknownSizes: number
  /** How many pins each peer gets (or loses, if negative). */
  readonly changes: readonly { readonly peerId: PeerId; readonly pins: number }[]
}

/** The result of the garbage collection on one peer. */
export interface PeerGarbage extends IpfsGarbage {
  readonly peerId: PeerId
  readonly peerName: string
  /** Why the garbage collection failed, or `NO_ERROR`. */
  readonly error: string
}

/** The result of checking the stored content on one peer. */
export interface PeerVerification extends IpfsVerification {
  /** Pins that the IPFS node has lost. The peer fetches them again. */
  readonly missing: number
  readonly peerId: PeerId
  readonly peerName: string
  /** Why the check failed, or `NO_ERROR`. */
  readonly error: string
}

/** Whether the members have the same pinset. */
export interface PinsetAgreement {
  /** The revision at which the pinsets were compared. */
  readonly revision: number
  readonly pins: number
  readonly members: readonly {
    readonly peerId: PeerId
    readonly peerName: string
    /**
     * `same`: as most members. `different`: other pins at the same revision. `behind`: the peer has not applied the log
     * up to this revision. `unreachable`: the peer does not respond.
     */
    readonly pinset: 'same' | 'different' | 'behind' | 'unreachable'
  }[]
}

/** One pin request in the list that `pinMany` records. */
export interface ListedPin extends PinRequest {
  /**
   * Change nothing if the owner already has a recursive request for this CID, without an expiry and without a
   * successor.
   */
  readonly onlyIfAbsent?: boolean
  /**
   * The visibility `public` comes from the list, and not from the caller. Such a request never publishes content that
   * is private now, because the list may be old.
   */
  readonly staysPrivate?: boolean
  /** This is the present content of its name. It becomes the newest version, also if an older version has its CID. */
  readonly isNewest?: boolean | undefined
  /** For content that IPFS Cluster has split: the block that links to its shards. `adopt` takes their pins over too. */
  readonly shardIndex?: CID
  /** The settings for a name that has no versions yet. They never make the name public. */
  readonly nameSettings?: NameSettings | undefined
}

/** The options of `ClusterPins.pinMany`. */
export interface PinListOptions extends Pick<PinWriteOptions, 'actor' | 'signal'>, Pick<WriterRights, 'isFeature'> {
  /**
   * Refuse to change pins that somebody has changed after this revision. Unlike `PinManyOptions.ifUnchangedSince`, it
   * allows new pins, and does not count the writes of this list as changes.
   */
  readonly unchangedSince?: number | undefined
  /**
   * Remove the requests that are not in the list, unless somebody has changed their pin meanwhile. If a request of the
   * list is refused, remove nothing. If a request comes twice, only the first one counts.
   */
  readonly replace?: boolean | undefined
  /**
   * Also add and change versions of names that have settings. The settings stay. `replace` implies `merge`, except for
   * public names.
   */
  readonly merge?: boolean | undefined
  /** Only report what would change. */
  readonly dryRun?: boolean | undefined
  /**
   * Allocate each pin to the members whose IPFS nodes have pinned it, and take over these pins if they have no name.
   * Then the cluster removes them like its own. All members and their nodes must respond.
   */
  readonly adopt?: boolean | undefined
  /** Report the CIDs of the accepted pins in `PinManyProgress.pins`. */
  readonly cids?: boolean | undefined
  /** `replace` removes only the requests of this owner. The list must have no requests of other owners. */
  readonly onlyOwner?: string | undefined
}

/** What a list with `adopt` has found on the IPFS nodes. With `dryRun`, the numbers are a forecast. */
export interface AdoptionReport {
  /** Unnamed pins of the Kubos that the cluster has taken over. */
  readonly adopted: number
  /**
   * The adopted pins on peers outside of the allocations. They are removed when the allocated peers have verified their
   * copies.
   */
  readonly surplus: number
  /** CIDs that no member has pinned. */
  readonly absent: number
  /** Copies that peers have to fetch. */
  readonly copies: number
  /** The size of these copies, as their first blocks declare it. Shared blocks count each time. */
  readonly bytes: number
  /** Copies that `bytes` leaves out: no member has them, or measuring them takes too long. */
  readonly unmeasured: number
}

/** What a list would change: `+` a new request, `~` other options, `-` a removed request. */
export interface ListedChange {
  readonly change: '+' | '~' | '-'
  readonly cid: CID
  readonly name: string
  /** Missing: the administrators. */
  readonly owner?: string
}

/** The progress of recording a list of pins. */
export interface PinManyProgress<Request extends ListedPin = ListedPin> {
  /** The number of pins that were recorded or unpinned so far. */
  readonly recorded: number
  /** How many of them the list has changed. The others were already as in the list. */
  readonly changed: number
  /**
   * A read with this `minRevision` sees these pins. With `dryRun`: use this as `unchangedSince` when you record the
   * list.
   */
  readonly revision: number
  /** Requests that were refused since the last report. Only refusals by the state machine have a `code`. */
  readonly refused: readonly { readonly request: Request; readonly code?: RefusalCode; readonly reason: string }[]
  /** Only with `dryRun`: the changes since the last report. */
  readonly changes?: readonly ListedChange[]
  /** Only with `cids`: the accepted pins since the last report, also those that the pinset had already. */
  readonly pins?: readonly Pick<PinRequest, 'cid' | 'mode'>[]
  /** Only with `adopt`: the totals so far. */
  readonly adoption?: AdoptionReport
}

/** The same progress in the HTTP API, where a list has one pin per line. */
export interface PinListProgress extends Pick<
  PinManyProgress,
  'recorded' | 'changed' | 'revision' | 'changes' | 'pins' | 'adoption'
> {
  /**
   * The number of lines so far that need no pin: their pin has expired, is indirect, or belongs to a shard of IPFS
   * Cluster.
   */
  readonly skipped: number
  /** `cid` is missing if the line has no CID. */
  readonly refused: readonly { readonly line: number; readonly cid?: CID; readonly reason: string }[]
}

/** Which peers are asked for a status, and for how long. */
export interface PinStatusOptions extends ReadOptions {
  /** Ask only this peer. */
  readonly local?: boolean
  /** A slower member gets the status `cluster_error`. This can only shorten the default timeout of some seconds. */
  readonly peerTimeoutMs?: number | undefined
  /** Only for `status`: find `ShardCounts.missingPaths`. This may take some seconds. */
  readonly missingPaths?: boolean | undefined
}

/** The options of `ClusterPins.statusAll`. */
export interface StatusFilter extends PinStatusOptions {
  /** Only pins that have one of these statuses on at least one peer. */
  readonly statuses?: readonly PinStatus[]
  readonly cids?: readonly CID[]
  /**
   * Called for a peer that does not respond. A list with `statuses` then lacks the pins that are unfinished only on
   * that peer.
   */
  readonly onSilent?: ((peerId: PeerId) => void) | undefined
}

/**
 * The bytes that a peer has received and sent over one protocol since its start, without the overhead of encryption and
 * TCP.
 */
export interface Traffic {
  readonly receivedBytes: number
  readonly sentBytes: number
  /** The average rates over about the last 10 seconds. */
  readonly receivedBytesPerSecond: number
  readonly sentBytesPerSecond: number
}

/** The peers of a cluster. */
export interface ClusterPeers extends Pick<Consensus, 'changeMember'> {
  /** Describes this peer and its IPFS node. If the node is down, `ipfs` is null. */
  id(options?: AbortOptions): Promise<PeerInfo>
  /**
   * Yields a description of each member, and asks them in parallel. A member that does not respond is in the list, with
   * its error.
   */
  peers(options?: AbortOptions): AsyncIterable<PeerInfo>
  /** Returns the Raft role and the log position of each member that responds. Needs no quorum. */
  memberLogs(options?: AbortOptions): Promise<readonly MemberLog[]>
  /** The connections of all members. */
  connections(options?: AbortOptions): Promise<readonly PeerConnections[]>
  /**
   * Asks the peer at this address who it is. It need not be a member.
   *
   * @throws {PeerUnreachableError} when no peer responds at the address.
   */
  identify(address: MultiaddrText, options?: AbortOptions): Promise<PeerIdentity>
  /**
   * Adds the running peer at this address, such as `/ip4/10.0.0.2/tcp/9096/p2p/12D3KooW…`, and describes it.
   *
   * @throws the same errors as `Consensus.addPeer`.
   */
  addPeer(address: MultiaddrText, options?: AbortOptions): Promise<PeerInfo>
  /**
   * Drains a peer and then removes it: other peers first get its pins and their content. Yields the progress, and ends
   * when the peer is removed. With `force`, it does not wait for the drain.
   *
   * @throws {RefusedError} when the other voters would have no quorum, or too few peers would be left to keep some
   *   pins.
   */
  rmPeer(peerId: PeerId, options?: RemoveOptions): AsyncIterable<RemovalProgress>
  /**
   * Moves pins between peers so that their disks are equally full, and returns the plan. Resolves when the new
   * allocations are committed; the peers fetch the content afterwards. With `dryRun`, nothing changes.
   */
  rebalance(options: AbortOptions & { readonly dryRun: boolean }): Promise<RebalancePlan>
  /**
   * Transfers the leadership to the voter `to`. If `to` is null, the voter with the newest log gets it.
   *
   * @returns the new leader, or null if this peer does not know it yet.
   * @throws {RefusedError} when that peer cannot lead now.
   */
  transferLeadership(to: PeerId | null, options?: AbortOptions): Promise<PeerId | null>
}

/** The pins of a cluster, and their content. */
export interface ClusterPins extends Pick<Consensus, 'find' | 'state'> {
  /**
   * Sets the default replication factors, which new pins get if they have none of their own. Existing pins do not
   * change.
   *
   * @throws {RefusedError} when the cluster has fewer peers than `min`.
   */
  setReplication(factors: ReplicationFactors, options?: AbortOptions): Promise<Written>
  /** Sets the visibility of uploads that do not choose one. Existing pins do not change. */
  setDefaultVisibility(visibility: Visibility, options?: AbortOptions): Promise<Written>
  /**
   * Validates the options as `pin` would, and changes nothing. Call this before an upload, to fail early.
   *
   * @throws {InvalidRequestError} when an option is not valid.
   * @throws {RefusedError} when the cluster has too few peers for the replication factor.
   */
  checkPinOptions(options: PinOptions): void
  /**
   * Records a pin request, as `PinLog.logPin` does. Resolves when a majority has the pin on disk. The peers fetch
   * the content afterwards.
   *
   * The CID becomes the newest version of its name. If the name has settings, or gets `keep` or `source`, they work as
   * in `addVersion`. Otherwise, the options belong to this request alone.
   *
   * An expiry or a lower factor would have no effect beside a stronger request of the same owner for this CID. So the
   * call replaces such a request if it has the same name, or no name. A call without a name changes the owner's only
   * request, unless the name of that request has settings. If the stronger request must stay, the call throws a
   * `RefusedError`. A call with a name leaves the requests of other names alone.
   *
   * Check `outcome.kind`: only `pinned` means that the CID is pinned as requested.
   *
   * @example
   *   const { outcome } = await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid, name: 'photos' })
   *   if (outcome.kind !== 'pinned') throw new Error(`not pinned: ${outcome.kind}`)
   *
   * @throws the same errors as `PinLog.logPin`.
   */
  pin(
    request: PinRequest & Omit<VersionOptions, 'ifNewest'>,
    options?: PinWriteOptions & VersionWriteOptions & Pick<LogPinOptions, 'retriesOnConflict'>,
  ): Promise<Committed<PinOutcome>>
  /**
   * Pins many CIDs, with much less work than single calls. Consecutive requests with equal options are batched into one
   * operation. If a pin cannot be recorded, it is refused and the others are recorded.
   *
   * Each request updates the stored request with the same CID, owner, name and date, or else is added. A request
   * without a date updates the newest match. Dates before 1970 become the earliest date that can be stored. Nothing is
   * written for a request that is already as listed.
   *
   * The requests are read only as fast as they are recorded. If reading or recording fails, the last report has the
   * number of recorded pins, and then the error is thrown. It is safe to repeat the whole list.
   *
   * @throws the same errors as `PinLog.logPin`.
   */
  pinMany<Request extends ListedPin>(
    requests: AsyncIterable<Request>,
    options?: PinListOptions,
  ): AsyncIterable<PinManyProgress<Request>>
  /**
   * Removes a pin. A CID without a pin gives the outcome `not-pinned`. The content stays on the disks until a garbage
   * collection.
   *
   * @throws the same errors as `PinLog.logPin`.
   */
  unpin(cid: CID, options?: UnpinOptions): Promise<Committed<UnpinOutcome>>
  /**
   * Asks every member whether its IPFS node has the content. An unreachable member gets the status `cluster_error`.
   * With `local`, only this peer is asked.
   */
  status(cid: CID, options?: PinStatusOptions): Promise<GlobalPinInfo>
  /** Like `status`, for all pins that match the filter. */
  statusAll(filter?: StatusFilter): AsyncIterable<GlobalPinInfo>
  /**
   * Makes the members retry a failed pin now, without backoff, or verify and repair a complete copy. Waits up to two
   * seconds for the result, and returns the status. With `local`, only this peer does so.
   */
  recover(cid: CID, options?: AbortOptions & { readonly local?: boolean }): Promise<GlobalPinInfo>
  /**
   * Lets the members look for the missing content of these pins now, for example after an upload of their blocks. With
   * `dryRun`, the call only returns the result, and starts no search.
   *
   * @param options.shards - in the result, each sharded pin is followed by its shards without a copy.
   * @returns the CIDs of which no responding member has a verified copy yet.
   */
  retry(
    cids: readonly CID[],
    options?: AbortOptions & { readonly dryRun?: boolean | undefined; readonly shards?: boolean | undefined },
  ): Promise<readonly CID[]>

  /**
   * Returns a stream that imports content into the IPFS node of this peer while the caller reads it. Does not pin the
   * content: pass the CID of the root to `pin` before the stream ends. Afterwards, garbage collection may delete
   * content without a pin. To import and pin in one call, use `add` of the client.
   *
   * @example
   *   for await (const { cid } of cluster.createImportStream([{ path: 'hello.txt', content: 'hello' }]))
   *     await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid })
   *
   * @throws {NoSpaceError} when the disk is full.
   * @throws {IpfsError} when the IPFS node fails.
   */
  createImportStream(entries: AddSource, options?: ImportOptions): AsyncIterable<AddedEntry>
  /** Reads content through the IPFS node of this peer, which fetches missing blocks. */
  readonly content: IpfsContent
  /** Deletes unpinned content on every IPFS node. If a node fails, its error is in the list. May take hours. */
  collectGarbage(options?: AbortOptions & { readonly local?: boolean }): Promise<readonly PeerGarbage[]>
  /**
   * Checks the content of these pins, or of all pins, on every IPFS node. Damaged content is fetched again. May take
   * hours.
   */
  verifyContent(cids: readonly CID[], options?: AbortOptions): Promise<readonly PeerVerification[]>
  /** Compares the pinsets of all members at one revision, and returns which members agree. */
  verify(options?: AbortOptions): Promise<PinsetAgreement>
  /** Counts the pins that lack copies. Asks all members that are reachable. */
  copies(options?: AbortOptions): Promise<CopyCounts>
}

/**
 * A peer of a running cluster. All methods check their arguments and throw `InvalidRequestError` before they propose
 * anything.
 */
export interface Cluster
  extends ClusterDenylist, ClusterPeers, ClusterPins, ClusterRemoved, ClusterVersions, ClusterVisibility {
  readonly invitations: Invitations
  readonly users: Users
  /** The version of Pinset, such as `0.1.0`. */
  version(): string
  /** The latest alerts since this peer was started, the oldest first. At most 1,000 are kept. */
  alerts(): readonly Alert[]
  /** What this peer has exchanged with the others, by the names of the libp2p protocols. */
  traffic(): Readonly<Record<string, Traffic>>
  /**
   * Rotates the secret of the cluster, for example because a machine was stolen. Old invitations stop working as soon
   * as all members have the new secret.
   *
   * @throws {RefusedError} when the last change is not complete, because a member is away.
   */
  newSecret(options?: AbortOptions): Promise<Written>
  /** See `Replication.repair`. */
  repair(options?: AbortOptions): Promise<boolean>
  /** See `Consensus.isOnHold`. */
  isOnHold(): boolean
  /**
   * Streams a backup file with the replicated state of this peer at one revision. It contains keys, so keep it secret.
   * Needs no quorum.
   */
  backup(options?: AbortOptions): AsyncIterable<Uint8Array>
  /** The leader, the members and the quorum, as this peer sees them. Reads only memory. */
  clusterStatus(): ClusterStatus
  /**
   * The metrics of this peer in the text format of Prometheus. `names` selects the pin names that get the metric
   * `pinset_name_revision`.
   */
  metrics(options?: AbortOptions & { readonly names?: readonly string[] | undefined }): Promise<string>
  /**
   * Follows everything that happens in the cluster, until the signal is aborted.
   *
   * To keep a mirror of the pinset, list the pins first, with `state` on any peer. Then call this with `after` = the
   * revision of the list, on the same or another peer. No change is missing, and none comes twice.
   *
   * @throws {RevisionGoneError} when this peer does not know all changes since `after` any more, or when the caller
   *   reads too slowly. List the pins again.
   * @throws {RevisionTimeoutError} when this peer did not reach `after` in time.
   * @throws {StoppedError} when this peer stops.
   */
  watch(options?: WatchOptions): AsyncIterable<ClusterEvent>
  /**
   * The changes of the pinset between two revisions, in order. Reads only memory.
   *
   * @param until - the last revision, which this peer has applied.
   * @returns undefined if this peer does not know all these changes any more, or if `until` is before `after`.
   */
  changes(after: number, until: number): readonly PinsetChange[] | undefined
  /**
   * Asks all members, and returns which machines can be taken away safely now. The verdicts cover every write that was
   * acknowledged before the call. They reserve nothing, so take away only one machine at a time.
   */
  departures(options?: DepartureOptions): Promise<Departures>
  /** Whether the IPFS node of this peer has passed its last check. */
  hasWorkingNode(): boolean
  /** Resolves when the peer has a leader and has applied all committed entries. */
  ready(options?: AbortOptions): Promise<void>
  /**
   * A best-effort read barrier: after it returns true, local reads see every write that was acknowledged before the
   * call. It gives up after two seconds, or at once without a quorum. Never rejects.
   *
   * @returns false if it has given up. Local reads may then be stale, and may miss a pin that exists.
   */
  catchUp(options?: AbortOptions): Promise<boolean>
}

/** The options of `Cluster.departures`. */
export interface DepartureOptions extends AbortOptions {
  /**
   * If one of these members must stay only because other copies are missing, wait up to three seconds for those copies.
   */
  readonly waitsFor?: readonly PeerId[]
}
