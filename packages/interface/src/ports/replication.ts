/** What every replicated state machine has: members, a leader and a status. */
import type { AbortOptions, AddPeerOptions, RemoveOptions, Startable, Written } from '../options.ts'
import type {
  Membership,
  MembershipAt,
  MultiaddrText,
  PeerId,
  ReplicaMemberStatus,
  SharedSettingsChange,
} from '../peer.ts'
import type { MemberSettingsChange } from '../suffrage.ts'

/** The result of a write that is certainly in the log. */
export interface Committed<Outcome> {
  readonly outcome: Outcome
  /** The log index of the entry that decided the outcome. A read with this `minRevision` sees it. */
  readonly revision: number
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
export type ConsensusRole = (typeof CONSENSUS_ROLES)[number]

/** All values of `ConsensusRole`. */
export const CONSENSUS_ROLES = ['follower', 'pre-candidate', 'candidate', 'leader', 'learner', 'halted'] as const

/** The Raft role and the log position that a member reports. */
export interface MemberLog {
  readonly peerId: PeerId
  readonly role: ConsensusRole
  readonly term: number
  /** The index of the last entry in its log. */
  readonly lastIndex: number
  /**
   * How many committed entries it has not applied yet. Measured against the highest commit index of all responding
   * members.
   */
  readonly lag: number
  /** The index up to which a snapshot has replaced its log. Null: it has the whole log. */
  readonly snapshotIndex: number | null
}

/** The state of consensus as this peer sees it. Reads only memory. */
export interface ReplicaStatus {
  /** In hex. Null: this peer does not belong to a cluster yet. */
  readonly clusterId: string | null
  /** 1, or the time of the last recovery or restore, in Unix milliseconds. */
  readonly epoch: number
  readonly peerId: PeerId
  readonly relation: PeerRelation
  /** True if this peer has no leader, because another peer has recovered the cluster without it. */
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
  readonly members: readonly ReplicaMemberStatus[]
  /**
   * The state of the quorum.
   *
   * - `size`: the number of voters that a decision needs.
   * - `reachable`: the number of voters that are reachable now, and have no obstacle.
   * - `tolerates`: how many members may fail in the worst case, without stopping writes.
   */
  readonly quorum: { readonly size: number; readonly reachable: number; readonly tolerates: number }
  /** The secret was changed, and not all members have the new one yet. Until then, the old one works, too. */
  readonly secretIsChanging: boolean
  /** Why this peer has halted. Null: it takes part. */
  readonly haltedReason: string | null
}

/**
 * A backup file begins with these bytes, in Latin-1. The first byte is not ASCII, so it tells a backup from a text
 * file. A gzip stream follows.
 */
export const BACKUP_SIGNATURE = '\u0089pinset backup\n'

/**
 * Work that exactly one peer has to do. Runs on the leader. `signal` is aborted when this peer loses the leadership of
 * this term. A leader task that throws is started again after a pause.
 */
export type LeaderTask = (leading: { readonly term: number; readonly signal: AbortSignal }) => Promise<void>

/** The events of `Replication.events`, by name. */
export interface ReplicaEvents {
  'leader:change': { readonly leader: PeerId | null; readonly term: number }
  'membership:change': MembershipAt
  /** The settings at the applied revision, after any of them or a member has changed. */
  'settings:change': Omit<Membership, 'members'>
  /** The entries up to this revision are applied. No read shows them before this event. */
  'entries:apply': { readonly revision: number }
  /** A snapshot or a rollback at this revision has replaced the whole state. */
  'snapshot:install': { readonly revision: number }
  'status:change': ReplicaStatus
  /**
   * The database of this peer must not be used again, because it has lost data that this peer had confirmed, and a
   * leader can replace it. Restart the peer. It then joins the cluster with a new database.
   */
  'database:abandon': { readonly reason: string }
  /** The state is damaged, and this peer has halted. Stop it and start it again; it then gets an intact state. */
  'state:damage': { readonly reason: string }
}

/** Typed events. Listeners are called synchronously, after the new state is readable. They must not throw. */
export interface Emitter<Events> {
  /**
   * Adds a listener.
   *
   * @returns a function that removes the listener.
   */
  on<Name extends keyof Events>(name: Name, listener: (event: Events[Name]) => void): () => void
}

/** The members and the leader of a cluster. Every method works on every peer. */
export interface Replication extends Startable {
  readonly events: Emitter<ReplicaEvents>

  /**
   * Adds the peer at this address as a learner. It may become a voter when it has caught up. It is safe to repeat the
   * call.
   *
   * @throws {PeerUnreachableError} when no peer responds at the address.
   * @throws {InvalidRequestError} when another peer responds at the address.
   * @throws {RefusedError} when the peer belongs to another cluster, or still takes part with another database.
   * @throws {NoLeaderError} when no leader was found in time. Nothing has changed.
   * @throws {CommitOutcomeUnknownError} when the change was not confirmed. It may have taken effect.
   */
  addPeer(address: MultiaddrText, options?: AddPeerOptions): Promise<Written & { readonly peerId: PeerId }>
  /**
   * Removes a peer from the membership. Resolves when this is committed.
   *
   * @throws {NotFoundError} when the peer is not a member.
   * @throws {RefusedError} when the peer is the last voter, or too few of the other voters are reachable. Nothing was
   *   proposed.
   * @throws {NoLeaderError} when no leader was found in time. Nothing has changed.
   * @throws {CommitOutcomeUnknownError} when the change was not confirmed. It may have taken effect.
   */
  rmPeer(peerId: PeerId, options?: RemoveOptions): Promise<Written>
  /**
   * Changes the settings of a member. Resolves when this is committed. A member loses its vote at once, and gets a vote
   * when it has caught up.
   *
   * @throws the same errors as `rmPeer`.
   */
  changeMember(peerId: PeerId, settings: MemberSettingsChange, options?: AbortOptions): Promise<Written>

  /**
   * Changes a setting that all members share. Resolves when the change is applied on this peer.
   *
   * @throws {NotFoundError} when there is no such invitation.
   * @throws {RefusedError} when there are too many invitations, or the last change of the secret is not finished.
   * @throws {NoLeaderError} when no leader was found in time. Nothing has changed.
   * @throws {CommitOutcomeUnknownError} when the change was not confirmed. It may have taken effect.
   */
  changeSettings(change: SharedSettingsChange, options?: AbortOptions): Promise<Written>

  /** The settings at the applied revision, with the secret. Reads only memory. */
  settings(): Omit<Membership, 'members'>

  /**
   * Transfers the leadership to the voter `to`. If `to` is null, the voter with the newest log gets it. Call this on
   * the leader.
   *
   * @returns the new leader, or null if it is not known yet.
   * @throws {RefusedError} when that peer cannot lead now.
   */
  transferLeadership(to: PeerId | null): Promise<PeerId | null>
  /**
   * Runs this leader task whenever this peer leads, once it has applied all writes of earlier leaders. The task must
   * pass its signal to each write, so that its writes end with the term.
   */
  whileLeading(leaderTask: LeaderTask): void
  /** The leader that this peer knows. Null: none, for example during an election. */
  leader(): PeerId | null
  /** Whether this peer knows that its state differs from that of other voters. */
  isDiverged(): boolean
  /**
   * If a majority of the voters has another state, saves the state of this peer in its folder `backups`, and replaces
   * it by a snapshot of the leader. The peer keeps its log and its vote.
   *
   * @param options.signal - ends the wait for the snapshot, which has no time limit.
   * @returns false if no difference is known, and nothing has changed.
   * @throws {RefusedError} when no state has a majority. Nothing has changed.
   * @throws {NoLeaderError} when there was no leader in time. Nothing has changed.
   */
  repair(options?: AbortOptions): Promise<boolean>
  /**
   * Resolves when this peer is a member, knows a leader, and has applied all entries that were committed at the time of
   * the call.
   */
  ready(options?: AbortOptions): Promise<void>
  /**
   * The newest membership in the log of this peer. It may not be committed yet. It contains the secret, so show
   * `status()` to people instead.
   */
  peers(): MembershipAt
  /**
   * A lower and an upper bound for the current time, in Unix milliseconds, from the clocks of the voters. A recent jump
   * of this peer's clock may widen the bounds.
   *
   * - `passedMs`: this time has certainly passed. Use it to decide whether something has expired.
   * - `latestMs`: any later time must come from a wrong clock.
   *
   * They are −Infinity and Infinity until a majority of the voters have sent their time.
   */
  time(): { readonly passedMs: number; readonly latestMs: number }
  /** The role, the log indexes and the quorum, as this peer sees them. Reads only memory. */
  status(): ReplicaStatus
  /** The index of the last entry in the log. */
  lastIndex(): number
  /** The index up to which a snapshot has replaced the log. Null: this peer has the whole log. */
  snapshotIndex(): number | null
}
