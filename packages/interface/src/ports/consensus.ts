/** The replicated pinset, for the other parts of a peer. */
import type { CID } from 'multiformats/cid'

import type { Domain, DomainChange } from '../domain.ts'
import type { PinsetChange } from '../events.ts'
import type { AbortOptions, PinManyOptions, ReadOptions, RemoveOptions, Startable, Written } from '../options.ts'
import type { MemberStatus } from '../peer.ts'
import type { Membership, MembershipAt, MultiaddrText, PeerId, ReplicationFactors, SettingsChange } from '../peer.ts'
import type {
  IndexedRequest,
  OwnerUsage,
  PinRecord,
  PinRequest,
  PinRequestId,
  PinWriteOptions,
  RequestSelection,
  StoredRequest,
  UnpinWriteOptions,
} from '../pins/pin-request.ts'
import type { Pin, PinUpdate } from '../pins/pin.ts'
import type { SizeSum } from '../pins/usage.ts'
import type { MemberSettingsChange } from '../suffrage.ts'
import type { UserChange, UserDirectory, UserOutcome } from '../user.ts'
import type { Visibility } from '../visibility.ts'
import type { UnappliedEntries } from './unapplied.ts'

/** The operation changed nothing, because somebody else has changed the pin. */
export interface ConflictOutcome {
  readonly kind: 'conflict'
  /** The current index of the pin. 0: the pin does not exist. */
  readonly modifiedIndex: number
}

/** The idempotency key is so old that the cluster may have forgotten it. The operation changed nothing. */
export interface ExpiredOutcome {
  readonly kind: 'expired'
}

/** The state of the pinset does not allow the operation. It changed nothing. */
export interface RefusedOutcome {
  readonly kind: 'refused'
  readonly reason: string
}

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

/** What a committed unpin operation did. Only `unpinned` has changed the pinset; `pin` has the options of the removed requests. */
export type UnpinOutcome =
  | { readonly kind: 'unpinned'; readonly pin: Pin }
  | { readonly kind: 'not-pinned' }
  | RefusedOutcome
  | ConflictOutcome
  | ExpiredOutcome

/** All pins were recorded or removed, except the refused ones. */
export interface PinManyOutcome {
  readonly kind: 'pinned-many'
  readonly refused: readonly { readonly cid: CID; readonly reason: string }[]
}

/** The result of a write that is certainly in the log. */
export interface Committed<Outcome> {
  readonly outcome: Outcome
  /** The log index of the decision. A read with this `minRevision` sees it. */
  readonly revision: number
}

/** The records of some CIDs at one revision. */
export interface FoundPins {
  readonly revision: number
  /** In the order of the CIDs. Undefined: not pinned. */
  readonly records: readonly (PinRecord | undefined)[]
}

/** Narrows a list of pins. */
export type PinSelection =
  /** Pins that this peer has to hold, without the pins that all peers hold. Reads the whole pinset: 5 µs for each pin. */
  | { readonly by: 'allocation'; readonly peerId: PeerId }
  /** Pins that may contain this ASCII text, in small or capital letters. Leaves out most others, and reads the whole pinset. */
  | { readonly by: 'text'; readonly text: string }
  /** Pins that have a request with this name, or of this owner. Uses an index. */
  | { readonly by: 'name'; readonly name: string }
  | { readonly by: 'owner'; readonly owner: string }
  /** Pins that have a request which expires before this time, the earliest first. Uses an index too. `after` has no effect. */
  | { readonly by: 'due'; readonly beforeMs: number }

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
  /** All peers that are in the allocations of a pin. Some may have left the cluster. */
  readonly allocatedPeers: readonly PeerId[]
  /** How many pins this peer has to hold: pins that are allocated to it, and pins that all peers hold. */
  held(peerId: PeerId): { readonly allocated: number; readonly everywhere: number } & SizeSum
  /** Pins in the order of their CID bytes. */
  pins(options?: PinsOptions): AsyncIterable<PinRecord>
  /** The records of these CIDs, in order. Undefined: not pinned. */
  find(cids: readonly CID[]): Promise<readonly (PinRecord | undefined)[]>
  /** Reads only an index. `find` gives the options. */
  requests(select: RequestSelection, options?: AbortOptions): AsyncIterable<IndexedRequest>
  /** An unknown owner uses nothing and has no quota. */
  usage(owner: string): Promise<OwnerUsage>
  /** All owners that have requests or a quota, sorted by name. */
  usages(options?: AbortOptions): AsyncIterable<OwnerUsage>
  /** Releases the view. `await using` calls this, too. */
  close(): Promise<void>
}

/** Whether this peer belongs to its cluster. */
export type PeerRelation =
  /** This peer is in the newest membership of its log. */
  | 'member'
  /** This peer was a member, and knows that it was removed. */
  | 'removed'
  /** This peer has no membership yet. It waits to be added, or for the first snapshot or entries. */
  | 'joining'

/**
 * The Raft role of a peer. A `pre-candidate` asks whether it could win an election. A `learner` has no vote. A `halted`
 * peer serves only local reads.
 *
 * @see https://github.com/ongardie/dissertation, sections 3.3, 4.2.1 and 9.6
 */
export type ConsensusRole = 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'learner' | 'halted'

/** The state of consensus as this peer sees it. Reads only memory. */
export interface ClusterStatus {
  /** In hex. Null: this peer does not belong to a cluster yet. */
  readonly clusterId: string | null
  readonly epoch: number
  readonly peerId: PeerId
  readonly relation: PeerRelation
  /** True if this peer has no leader, because another one has gone on alone with `pinset cluster recover`. */
  readonly isLeftBehind: boolean
  readonly role: ConsensusRole
  readonly leader: PeerId | null
  readonly term: number
  readonly commitIndex: number
  readonly appliedIndex: number
  /** The head of the hash chain at `appliedIndex`, in hex. */
  readonly head: string
  /** The digest of the state at `appliedIndex`, in hex. */
  readonly stateDigest: string
  readonly membershipIndex: number
  /** True if the newest membership in the log is not committed yet. */
  readonly pending: boolean
  readonly members: readonly MemberStatus[]
  /**
   * Numbers of voters: needed for a decision, and reachable now. `tolerates` is the number of members that may fail, whichever they are. In the status
   * of `Cluster`, it also counts members that relay for others.
   */
  readonly quorum: { readonly size: number; readonly reachable: number; readonly tolerates: number }
  /** One for each pair of members, unless this peer hears neither of the two. Missing if this peer is alone, or not a member. */
  readonly links?: readonly MemberLink[]
  /** For pins without factors of their own. */
  readonly replication: ReplicationFactors
  /** For added content. Missing: private. */
  readonly visibility?: Visibility | undefined
  /** The secret was changed, and not all members have the new one yet. Until then, the old one works, too. */
  readonly secretIsChanging: boolean
  /** Why this peer has halted. Null: it takes part. */
  readonly haltedReason: string | null
  /** Missing if this peer writes no backups. */
  readonly backup?: BackupStatus
  /** Missing if there are none. */
  readonly ipfsDisconnections?: readonly IpfsDisconnection[]
  /** Missing if there are none. Those of other members may be ten seconds old. */
  readonly ipfsProblems?: readonly IpfsProblem[]
}

/** How two members are connected. */
export interface MemberLink {
  readonly peerIds: readonly [PeerId, PeerId]
  readonly state: 'direct' | 'relayed' | 'down'
  /** The member that relays. Only in the state `relayed`. */
  readonly relay?: PeerId
  /** Why the last direct dial has failed, for people. Only for links of this peer that are not direct. */
  readonly problem?: string
}

/** A member whose IPFS node does not work, has damaged or missing copies, or is the node of another member too. */
export interface IpfsProblem {
  readonly peerId: PeerId
  /** A sentence for people, which says what to do. */
  readonly message: string
}

/** Two members whose IPFS nodes run, but cannot connect. So they cannot exchange content. */
export interface IpfsDisconnection {
  /** The two members. */
  readonly peerIds: readonly PeerId[]
  /** Names the machines and their ports, and says what to do. */
  readonly message: string
}

/** The backups that this peer writes of the pinset. */
export interface BackupStatus {
  /** When the newest backup was written, in Unix milliseconds. Null: there is none. */
  readonly lastMs: number | null
  /** Why the last attempt has failed. Null: it has not. */
  readonly failure: string | null
}

/**
 * Work that exactly one peer has to do. Runs on the leader. `signal` is aborted when this peer stops to lead in this term. A leader task that throws is
 * started again after a pause.
 */
export type LeaderTask = (leading: { readonly term: number; readonly signal: AbortSignal }) => Promise<void>

/** The events of `Consensus.events`, by name. */
export interface ConsensusEvents {
  'leader:change': { readonly leader: PeerId | null; readonly term: number }
  'membership:change': MembershipAt
  /** The settings at the applied revision, after any of them or a member has changed. */
  'settings:change': Omit<Membership, 'members'>
  /**
   * Pins that one batch of log entries has changed, as they are after the batch. Listeners may miss events, so they also have to compare with the
   * pinset.
   */
  'pin:apply': {
    readonly revision: number
    /** New pins, and pins with other options or allocations. */
    readonly pinned: readonly Pin[]
    /** The pins in `pinned` that had other allocations before. */
    readonly moved: readonly Pin[]
    readonly unpinned: readonly CID[]
    /** Every single change, also those that a later change of the same batch has replaced. */
    readonly changes: readonly PinsetChange[]
  }
  /** A snapshot at this revision has replaced the whole state. */
  'snapshot:install': { readonly revision: number }
  'status:change': ClusterStatus
  /**
   * The database of this peer must not be used again, because it has lost data that this peer had confirmed, and a leader can replace it. Restart
   * the peer. It then joins the cluster with a new database.
   */
  'database:abandon': { readonly reason: string }
}

/** Typed events. Listeners are called synchronously, after the new state is readable. They must not throw. */
export interface Emitter<Events> {
  /** Adds a listener. @returns a function that removes the listener. */
  on<Name extends keyof Events>(name: Name, listener: (event: Events[Name]) => void): () => void
}

/** The replicated pinset. Every method works on every peer. Followers forward writes to the leader. */
export interface Consensus extends Startable {
  readonly events: Emitter<ConsensusEvents>

  /**
   * Records a pin request. Resolves when it is applied on this peer.
   *
   * With `createdMs`, it replaces exactly that request. Without, it changes the options of the owner's newest request with this name and CID, and
   * cancels its successor. If there is no such request, it adds one. A quota gives the outcome `refused`.
   *
   * @param request - already validated. The leader adds allocations and time.
   * @param options.signal - ends the waiting, not the operation, which may still be committed.
   * @throws {NoLeaderError} when there was no leader in time. Nothing was proposed.
   * @throws {OverloadedError} when too many writes wait, here or on the leader. Nothing was proposed.
   * @throws {InvalidRequestError} when the pin cannot be recorded. Nothing was proposed.
   * @throws {RefusedError} when this peer was removed. Nothing was proposed.
   * @throws {CommitOutcomeUnknownError} when the pin was proposed, but the result is unknown. Repeat the call with the same idempotency key.
   */
  logPin(request: PinRequest, options?: PinWriteOptions): Promise<Committed<PinOutcome>>
  /**
   * Records many requests for different CIDs as one operation, with much less work than single calls. If a request is invalid, throws the same
   * errors as `logPin`, and records none. Requests that the state refuses, for example for a quota, are listed in `refused`; the others are recorded.
   *
   * @param pins - within `PIN_MANY_LIMITS`.
   */
  logPins(pins: readonly PinRequest[], options?: PinManyOptions): Promise<Committed<PinManyOutcome | RefusedOutcome>>
  /** Removes requests for a CID. The pin ends with its last request. Throws the same errors as `logPin`. */
  logUnpin(cid: CID, options?: UnpinWriteOptions): Promise<Committed<UnpinOutcome>>
  /**
   * Removes single requests, or all requests for a CID, as one operation. Ignores what does not exist. A CID may come only once, and 100 ids fit.
   * Has the same limits as `logPins`, and throws the same errors.
   */
  logUnpins(
    removed: readonly (CID | PinRequestId)[],
    options?: PinManyOptions & Pick<UnpinWriteOptions, 'owner'>,
  ): Promise<Committed<PinManyOutcome | RefusedOutcome>>
  /** Records sizes and new allocations. Ignores CIDs that are not pinned. Has the same limits as `logPins`, and throws the same errors. */
  logUpdates(
    updates: readonly PinUpdate[],
    options?: PinManyOptions,
  ): Promise<Committed<PinManyOutcome | RefusedOutcome>>
  /**
   * Adds the peer at this address as a learner. It may become a voter when it has caught up. It is safe to repeat the call.
   *
   * @throws {PeerUnreachableError} when no peer responds at the address.
   * @throws {InvalidRequestError} when another peer responds at the address.
   * @throws {RefusedError} when the peer belongs to another cluster, or still takes part with another database.
   * @throws {NoLeaderError} {CommitOutcomeUnknownError} as `logPin`.
   */
  addPeer(address: MultiaddrText, options?: AbortOptions): Promise<Written & { readonly peerId: PeerId }>
  /**
   * Removes a peer from the membership. Resolves when this is committed.
   *
   * @throws {NotFoundError} when the peer is not a member.
   * @throws {RefusedError} when the peer is the last voter, or too few of the other voters are reachable. Nothing was proposed.
   * @throws {NoLeaderError} {CommitOutcomeUnknownError} as `logPin`.
   */
  rmPeer(peerId: PeerId, options?: RemoveOptions): Promise<Written>
  /**
   * Changes the settings of a member. Resolves when this is committed. A member loses its vote at once, and gets a vote when it has caught up.
   *
   * @throws the same errors as `rmPeer`.
   */
  changeMember(peerId: PeerId, settings: MemberSettingsChange, options?: AbortOptions): Promise<Written>

  /**
   * Changes a setting that all members share. Resolves when the change is applied on this peer. Other replication factors do not change existing
   * pins.
   *
   * @throws {NotFoundError} when there is no such invitation.
   * @throws {RefusedError} when there are too many invitations, or the last change of the secret is not finished.
   * @throws {NoLeaderError} {CommitOutcomeUnknownError} as `logPin`.
   */
  changeSettings(change: SettingsChange, options?: AbortOptions): Promise<Written>

  /**
   * Adds or removes a user, or sets a quota. Resolves when the change is applied on this peer.
   *
   * @returns the outcome `refused` if the name of a new user is in use, or the user to remove does not exist.
   * @throws {NoLeaderError} {CommitOutcomeUnknownError} as `logPin`.
   */
  logUserChange(change: UserChange, options?: AbortOptions): Promise<Committed<UserOutcome>>

  /** The users in the applied state. Reads only memory, so it works without a quorum. */
  users(): UserDirectory
  /**
   * Adds, replaces or removes a domain. Resolves when the change is applied on this peer.
   *
   * @returns the outcome `refused` if the domain serves another name and may not be replaced, or the domain to remove does not exist.
   * @throws {NoLeaderError} {CommitOutcomeUnknownError} as `logPin`.
   */
  logDomainChange(change: DomainChange, options?: AbortOptions): Promise<Committed<UserOutcome>>
  /** The domains in the applied state, by host name. Reads only memory. */
  domains(): ReadonlyMap<string, Domain>
  /** The settings at the applied revision. Reads only memory. */
  settings(): Omit<Membership, 'members'>

  /**
   * On the leader: lets this voter lead, or the one with the newest log if `to` is null. Returns the new leader, if it is known.
   *
   * @throws {RefusedError} when that peer cannot lead now.
   */
  transferLeadership(to: PeerId | null): Promise<PeerId | null>
  /** Runs this leader task whenever this peer leads. Writes of a leader task must use its signal. Then only the leader of the current term makes them. */
  whileLeading(leaderTask: LeaderTask): void
  /** The leader that this peer knows. Null: none, for example during an election. */
  leader(): PeerId | null
  /** Resolves when this peer is a member, knows a leader, and has applied all entries that were committed at the time of the call. */
  ready(options?: AbortOptions): Promise<void>
  /** The changes that this peer may have lost from its state in a crash. Needs no quorum. Only the first call reads the log. */
  unapplied(): Promise<UnappliedEntries>
  /** Reads the pins of these CIDs at one revision, as new as the options require. @throws the same errors as `state`. */
  find(cids: readonly CID[], options?: ReadOptions): Promise<FoundPins>
  /**
   * Opens a view of the whole pinset at one revision, as new as the options require. The caller must close it.
   *
   * @throws {RevisionTimeoutError} when this peer did not reach the revision in time.
   * @throws {NoLeaderError} when the read is `linearizable` and no leader has confirmed it in time.
   * @throws {OverloadedError} when too many views are open.
   * @example
   * ```ts
   * await using view = await cluster.state()
   * for await (const { pin } of view.pins()) console.log(pin.name)
   * ```
   */
  state(options?: ReadOptions): Promise<PinsetView>
  /** The newest membership in the log of this peer. It may not be committed yet. Reads only memory. */
  peers(): MembershipAt
  /**
   * Limits for the present time, in Unix milliseconds, from the clocks of the voters. A recent jump of this peer's clock widens them. Code that deletes
   * something by its date uses `passedMs`. Both are infinite until a majority have sent their time.
   */
  time(): { readonly passedMs: number; readonly latestMs: number }
  /** The role, the log indexes and the quorum, as this peer sees them. Reads only memory. */
  status(): ClusterStatus
}
