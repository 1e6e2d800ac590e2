/**
 * The state of a node.
 *
 * base ≤ applied ≤ handed out ≤ committed ≤ last index, and only entries on disk are handed out. A node that has
 * lost its state may have applied less than the base.
 */
import type { RaftLog } from './log.ts'
import type { MembershipAt } from './membership-history.ts'
import type { Outbox } from './outbox.ts'
import type { Persistence } from './persistence.ts'
import type { Progress } from './progress.ts'
import type { ReadQueue } from './read-queue.ts'
import type { Settings } from './settings.ts'
import type { Entry, Index, NodeId, SnapshotMeta, SoftState, Term } from './types.ts'
import type { Wait } from './wait.ts'

interface FollowerState {
  readonly role: 'follower'
  leader: NodeId | null
  /** Since the last message of the leader, or since this node has voted. */
  elapsedTicks: number
  timeoutTicks: number
}

interface PreCandidateState {
  readonly role: 'pre-candidate'
  elapsedTicks: number
  readonly timeoutTicks: number
  readonly votes: Map<NodeId, boolean>
}

interface CandidateState {
  readonly role: 'candidate'
  elapsedTicks: number
  readonly timeoutTicks: number
  readonly votes: Map<NodeId, boolean>
  /** This node's own vote counts once this operation is on disk (P49). */
  readonly selfVoteSeq: number
}

export interface Transfer {
  readonly to: NodeId
  readonly context: number
  ticksLeft: number
  /** Since the last heartbeat, the leader has told this node to campaign. */
  hasAskedToCampaign: boolean
}

export interface LeaderState {
  readonly role: 'leader'
  /** Index of this leader's first entry. When it is committed, all earlier entries are committed too. */
  readonly firstOwnIndex: Index
  /** All other nodes that get entries, sorted by id. */
  progress: Map<NodeId, Progress>
  readonly reads: ReadQueue
  transfer: Transfer | null
  heartbeatElapsedTicks: number
  /** Measures the time of a commit: at `tick`, the log ended with `index`, and `bytes` had to go to all nodes. */
  commitRound: { readonly index: Index; readonly tick: number; readonly bytes: number }
  /** Sizes of the leader's own uncommitted entries, oldest first. */
  readonly uncommitted: number[]
  uncommittedBytes: number
  /** There may be something to send. */
  dirty: boolean
}

interface HaltedState {
  readonly role: 'halted'
  readonly reason: string
}

export type RoleState = FollowerState | PreCandidateState | CandidateState | LeaderState | HaltedState

interface ApplyState {
  appliedIndex: Index
  /** The last entry that the state machine got. */
  handedOutIndex: Index
  outstandingBytes: number
  /** What the state machine got and has not applied yet: last index and bytes of each batch, oldest first. */
  readonly outstanding: { readonly lastIndex: Index; readonly bytes: number }[]
  /** Entries from disk that are applied next. */
  staged: readonly Entry[]
  loadRequest: number
}

export interface LoadRequest {
  readonly from: Index
  readonly to: Index
  /** Null: for apply. */
  readonly node: NodeId | null
}

/** A snapshot for this node, from the first message to its use. */
type SnapshotReceipt =
  | { readonly kind: 'receiving'; readonly from: NodeId; readonly snapshot: SnapshotMeta }
  /** Complete. The switch waits until no entries are being read from the old log. */
  | { readonly kind: 'received'; readonly from: NodeId; readonly snapshot: SnapshotMeta }
  /** Operation `seq` writes the switch to disk. */
  | { readonly kind: 'installing'; readonly snapshot: SnapshotMeta; readonly seq: number }
  /** The switch is on disk, and the state machine opens the new state. */
  | { readonly kind: 'restoring'; readonly snapshot: SnapshotMeta }

export interface Core {
  readonly id: NodeId
  readonly settings: Settings
  readonly log: RaftLog
  readonly persistence: Persistence
  readonly outbox: Outbox
  /** Ticks since the start. */
  now: number
  term: Term
  vote: NodeId | null
  role: RoleState
  commitIndex: Index
  readonly apply: ApplyState
  /** How long this node has waited for a write of its log. */
  readonly writeWait: Wait
  /** How long this node has waited for its state machine. */
  readonly applyWait: Wait
  /** How long this node has had no leader in the present term. */
  readonly electionWait: Wait
  /** How many terms this node has entered since it last knew a leader. */
  termsWithoutLeader: number
  readonly loads: Map<number, LoadRequest>
  nextLoad: number
  receipt: SnapshotReceipt | null
  /** This node waits for a snapshot, see `lost-state.ts`. */
  isStateLost: boolean
  /** This node has transferred its leadership, and waits to learn who leads now. */
  handover: { readonly context: number; ticksLeft: number } | null
  /** The last time that the connection to the leader has closed. */
  lostLeader: { readonly id: NodeId; readonly term: Term; readonly tick: number } | null
  emittedSoft: SoftState
  emittedMembership: MembershipAt | null
}

/** The leader of the current term, if this node knows it. */
export function leaderOf(core: Core): NodeId | null {
  switch (core.role.role) {
    case 'follower':
      return core.role.leader
    case 'leader':
      return core.id
    case 'pre-candidate':
    case 'candidate':
    case 'halted':
      return null
  }
}

/** Whether a snapshot is replacing log and state. Meanwhile, nothing is applied and this node does not campaign. */
export function isInstalling(core: Core): boolean {
  return core.receipt !== null && core.receipt.kind !== 'receiving'
}

/** The voters of the membership in use. */
export function votersOf(core: Core): readonly NodeId[] {
  return core.log.memberships.current?.membership.voters ?? NO_NODES
}

const NO_NODES: readonly NodeId[] = Object.freeze([])

/**
 * The state of this leader. If this node does not lead, drop the request and return null.
 *
 * While the leadership is being transferred, only reads are allowed.
 */
export function leaderOrDrop(core: Core, context: number, request: 'read' | 'change'): LeaderState | null {
  const { role } = core
  if (role.role !== 'leader') {
    drop(core, context, role.role === 'halted' ? 'halted' : 'not-leader', 'this node does not lead')
    return null
  }
  if (request === 'change' && core.isStateLost) {
    drop(core, context, 'busy', 'this node has no state, and leads only until another voter takes over')
    return null
  }
  if (request === 'change' && role.transfer !== null) {
    drop(core, context, 'busy', `leadership is being handed over to ${role.transfer.to}`)
    return null
  }
  return role
}

/** Responds to a request of the host that has no effect. */
export function drop(
  core: Core,
  context: number,
  reason: 'not-leader' | 'busy' | 'refused' | 'halted',
  detail: string,
): void {
  core.outbox.dropped({ context, reason, leader: leaderOf(core), detail })
}
