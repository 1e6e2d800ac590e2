/** Entries, messages, inputs and effects. */

/** A node is a member of the cluster. Other packages call it a peer. */
export type NodeId = string
/** A safe integer ≥ 0. */
export type Term = number
/** Position in the log. The first entry has index 1; 0 means "before the first entry". */
export type Index = number

export interface EntryId {
  readonly term: Term
  readonly index: Index
}

/**
 * `noop` is the first entry of each leader, `operations` is for the state machine, and `membership` contains a whole
 * membership.
 */
export type EntryKind = 'noop' | 'operations' | 'membership'

export interface Entry extends EntryId {
  readonly kind: EntryKind
  /** Raft does not read these bytes. Do not change them. */
  readonly data: Uint8Array
}

/** Term and vote are written together, before the node sends a message that depends on them. */
export interface HardState {
  readonly term: Term
  readonly vote: NodeId | null
}

/** Voters form majorities. Learners only get the entries. Both lists are sorted, and no node is in both. */
export interface RaftMembership {
  readonly voters: readonly NodeId[]
  readonly learners: readonly NodeId[]
}

/** What was before the first entry of the log: the last removed entry, and the membership that was in use there. */
export interface LogBase extends EntryId {
  /** Data of the membership entry; empty if there was none. */
  readonly membership: Uint8Array
  /** Index of the membership entry, ≤ `index`; 0 if there was none. */
  readonly membershipIndex: Index
}

/** A state at one index. It can replace the log and the state of another node. */
export interface SnapshotMeta extends LogBase {
  /** Each snapshot has its own id. An interrupted transfer of the same snapshot can be resumed. */
  readonly id: string
}

// ---- messages ----

interface MessageBase {
  readonly from: NodeId
  readonly to: NodeId
  /** The term of the sender. In a `preVote`, the term that the sender wants to start. */
  readonly term: Term
}

export interface AppendEntries extends MessageBase {
  readonly kind: 'appendEntries'
  /** The entry before `entries`. The receiver must have it. */
  readonly prev: EntryId
  readonly entries: readonly Entry[]
  readonly commitIndex: Index
  /** The newest round of reads. The response repeats it. */
  readonly readRound: number
}

export interface AppendEntriesResponse extends MessageBase {
  readonly kind: 'appendEntriesResponse'
  readonly readRound: number
  readonly outcome:
    | { readonly kind: 'accepted'; readonly matchIndex: Index }
    /** `hint` is the newest entry that the leader may also have. */
    | { readonly kind: 'rejected'; readonly rejectedIndex: Index; readonly hint: EntryId }
}

export interface Heartbeat extends MessageBase {
  readonly kind: 'heartbeat'
  /** Only up to the last entry that the receiver has confirmed. */
  readonly commitIndex: Index
  readonly readRound: number
}

export interface HeartbeatResponse extends MessageBase {
  readonly kind: 'heartbeatResponse'
  readonly readRound: number
  /** The sender has lost its state. It wants a snapshot with at least this index. */
  readonly wantedIndex?: Index | undefined
}

export interface RequestVote extends MessageBase {
  readonly kind: 'requestVote' | 'preVote'
  readonly last: EntryId
  /** The leader transfers its leadership, so vote although there is a leader. */
  readonly transfer: boolean
}

export interface RequestVoteResponse extends MessageBase {
  readonly kind: 'requestVoteResponse' | 'preVoteResponse'
  readonly granted: boolean
}

export interface InstallSnapshot extends MessageBase {
  readonly kind: 'installSnapshot'
  readonly snapshot: SnapshotMeta
}

export interface TimeoutNow extends MessageBase {
  readonly kind: 'timeoutNow'
  /** Campaign only if the log has all entries up to this one. */
  readonly last: EntryId
}

/** `installSnapshot` begins a stream of its own. All other messages share one stream. */
export type Message =
  | AppendEntries
  | AppendEntriesResponse
  | Heartbeat
  | HeartbeatResponse
  | RequestVote
  | RequestVoteResponse
  | InstallSnapshot
  | TimeoutNow

// ---- inputs ----

export type Input =
  /** `passive`: other members say that this node was removed, so it must not campaign. */
  | { readonly kind: 'tick'; readonly passive?: boolean }
  | { readonly kind: 'message'; readonly message: Message }
  /** Append an entry. The response, `accepted` or `dropped`, has the same `context`. */
  | { readonly kind: 'propose'; readonly data: Uint8Array; readonly context: number }
  /** Append a membership entry. The newest membership must be at `expectedIndex`, and must be committed. */
  | {
      readonly kind: 'proposeMembership'
      readonly data: Uint8Array
      readonly expectedIndex: Index
      readonly context: number
    }
  | { readonly kind: 'readIndex'; readonly context: number }
  /** Transfer the leadership. Null: to the voter with the most entries. */
  | { readonly kind: 'transfer'; readonly to: NodeId | null; readonly context: number }
  | { readonly kind: 'campaign' }
  /** All `persist` operations up to `seq` are on disk. */
  | { readonly kind: 'persisted'; readonly seq: number }
  /** A write or sync has failed. The node halts for ever. */
  | { readonly kind: 'persistFailed' }
  /** The state is wrong. Keep the log, apply nothing more, and get a snapshot. */
  | { readonly kind: 'discardState' }
  /** The state machine has applied the entries up to `index`. */
  | { readonly kind: 'applied'; readonly index: Index }
  /**
   * The state is on disk up to `index`, so the log may be compacted up to there. A leader keeps the entries that
   * working nodes still need, but none up to `forcedIndex`.
   */
  | { readonly kind: 'compact'; readonly index: Index; readonly forcedIndex?: Index }
  /** The response to one of `loads`. Respond to all of them: meanwhile, the core does not compact the log. */
  | { readonly kind: 'entriesLoaded'; readonly request: number; readonly entries: readonly Entry[] }
  /** The host has opened a snapshot for a follower. If the next `Ready` has no `installSnapshot` for it, close it. */
  | { readonly kind: 'snapshotOpened'; readonly to: NodeId; readonly snapshot: SnapshotMeta }
  /** The response to one of `snapshotsNeeded`. `received`: the follower has the whole snapshot. */
  | { readonly kind: 'snapshotSent'; readonly to: NodeId; readonly received: boolean }
  /** The whole snapshot is on disk, next to the state in use. */
  | { readonly kind: 'snapshotReceived'; readonly snapshot: SnapshotMeta }
  | { readonly kind: 'snapshotReceiveFailed'; readonly snapshot: SnapshotMeta }
  | { readonly kind: 'unreachable'; readonly node: NodeId; readonly cause: UnreachableCause }

/** `dropped`: messages to the node were lost. `closed`: also, there is no connection to the node now. */
export type UnreachableCause = 'dropped' | 'closed'

// ---- effects ----

/** A write to the log on disk. Write the operations in the order of `seq`, each one completely or not at all. */
export interface PersistOp {
  readonly seq: number
  readonly hardState?: HardState
  /** First delete all entries from this index on. They are not committed. */
  readonly truncateFrom?: Index
  /** Write these entries after the last one. */
  readonly entries?: readonly Entry[]
  /** Delete all entries up to this one. */
  readonly compact?: LogBase
  /** Switch to the received snapshot. Delete all entries; with `keepEntries`, only those up to the snapshot. */
  readonly installSnapshot?: { readonly snapshot: SnapshotMeta; readonly keepEntries: boolean }
  /** The commit index when this operation was created. */
  readonly commitIndex?: Index
}

export type DropReason =
  /** This node does not lead. */
  | 'not-leader'
  /** Too much waits already, or the leadership is being transferred. */
  | 'busy'
  /** The request is not allowed now. */
  | 'refused'
  | 'halted'

/** What the host has to do. */
export interface Ready {
  /** Write these operations in order. Several may share one sync. */
  readonly persist: readonly PersistOp[]
  /** Send at once. */
  readonly send: readonly Message[]
  /**
   * Messages of `send` that only report a commit. They may wait for a moment, because the next message reports it too.
   */
  readonly notices: readonly AppendEntries[]
  /** Send each message once operation `seq` is on disk. Keep the order of messages to one node. */
  readonly sendAfter: readonly { readonly seq: number; readonly message: Message }[]
  /** Apply these entries. They are committed, and follow the last ones. */
  readonly apply: readonly Entry[]
  /** The log has switched to this snapshot. Open its state, then report `applied`. */
  readonly restore: SnapshotMeta | null
  /** Proposals that are in the log now. They are not committed yet. */
  readonly accepted: readonly { readonly context: number; readonly id: EntryId }[]
  /** Requests that certainly have no effect. */
  readonly dropped: readonly {
    readonly context: number
    readonly reason: DropReason
    readonly leader: NodeId | null
    readonly detail: string
  }[]
  /** Serve these reads once `index` is applied. */
  readonly reads: readonly { readonly context: number; readonly index: Index }[]
  /** Transfers of the leadership that have ended, successful or not. `leader` leads now. */
  readonly transferred: readonly { readonly context: number; readonly leader: NodeId | null }[]
  /** Read these entries from disk, and report `entriesLoaded` with at least one entry. */
  readonly loads: readonly {
    readonly request: number
    readonly from: Index
    readonly to: Index
    readonly maxBytes: number
  }[]
  /**
   * These followers need a snapshot. Open one for each and report `snapshotOpened`. At the end, report `snapshotSent`.
   */
  readonly snapshotsNeeded: readonly { readonly to: NodeId }[]
  /**
   * Take this snapshot instead of an earlier one, and report `snapshotReceived` or `snapshotReceiveFailed`. Refuse any
   * other snapshot.
   */
  readonly receive: { readonly from: NodeId; readonly snapshot: SnapshotMeta } | null
  /** Null if role, term and leader are the same as before. */
  readonly soft: SoftState | null
  /** Null if the newest membership in the log is the same as before. */
  readonly membership: {
    readonly index: Index
    readonly membership: RaftMembership
    readonly data: Uint8Array
    /** The earlier memberships in the log, because several may have arrived at once. */
    readonly before?: readonly { readonly index: Index; readonly data: Uint8Array }[]
  } | null
}

/** A `pre-candidate` asks whether it could win. A `halted` node has a failed disk, or has lost entries. */
export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'halted'

export interface SoftState {
  readonly role: Role
  readonly term: Term
  readonly leader: NodeId | null
}

// ---- settings and start ----

export interface RaftInit {
  readonly id: NodeId
  /**
   * Election timeout in ticks. Each timeout is a random number from this one to less than twice as many.
   *
   * @default 20
   */
  readonly electionTicks?: number
  /** @default 2 */
  readonly heartbeatTicks?: number
  /**
   * A node with an empty log gets a snapshot, even if the leader still has all entries. A newer state machine may
   * compute another state from old entries.
   *
   * @default false
   */
  readonly startFromSnapshot?: boolean
  /**
   * Entries per message.
   *
   * @default 1024
   */
  readonly maxEntriesPerMessage?: number
  /**
   * Bytes of entries per message. A larger entry is sent alone.
   *
   * @default 262144
   */
  readonly maxBytesPerMessage?: number
  /**
   * Messages that a follower has not confirmed yet.
   *
   * @default 64
   */
  readonly maxInflightMessages?: number
  /**
   * Bytes that a follower has not confirmed yet.
   *
   * @default 4194304
   */
  readonly maxInflightBytes?: number
  /**
   * Bytes of proposals that are not committed yet. Above this limit, new proposals are dropped as `busy`.
   *
   * @default 16777216
   */
  readonly maxUncommittedBytes?: number
  /**
   * Bytes of entries that the state machine has got and not applied yet.
   *
   * @default 1048576
   */
  readonly maxApplyingBytes?: number
  /**
   * Bytes of recent entries kept in memory.
   *
   * @default 4194304
   */
  readonly maxCachedBytes?: number
  /**
   * Reads that may wait for a response.
   *
   * @default 65536
   */
  readonly maxPendingReads?: number
  /** Returns a random number from 0 to less than 1. Raft uses no other randomness. */
  readonly random: () => number
  /** Reads the voters and learners from the data of a membership entry. Throws if the data is not valid. */
  readonly decodeMembership: (data: Uint8Array) => RaftMembership
}

/** What was on disk when the node started. */
export interface RaftBoot {
  readonly hardState: HardState
  readonly base: LogBase
  /** The first entry of each term in the log, ascending. */
  readonly termRuns: readonly EntryId[]
  readonly lastIndex: Index
  /** All membership entries of the log, ascending. */
  readonly memberships: readonly { readonly index: Index; readonly data: Uint8Array }[]
  /** The newest `commitIndex` that was written. */
  readonly commitIndex: Index
  /** The state machine has applied the entries up to here. 0 with a compacted log: the state is lost. */
  readonly appliedIndex: Index
}
