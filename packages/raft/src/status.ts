/** The status of a node, for logs, metrics and tests. */
import { findOverdue, type Health, healthOf } from './health.ts'
import { leaderOf, type Core } from './state.ts'
import type { EntryId, Index, LogBase, NodeId, RaftMembership, Role, Term } from './types.ts'

export interface ProgressStatus {
  readonly id: NodeId
  readonly state: 'probe' | 'replicate' | 'snapshot'
  readonly matchIndex: Index
  readonly nextIndex: Index
  /** Messages with entries that the node has not confirmed. */
  readonly inflight: number
  readonly inflightBytes: number
  /** Only heartbeats are sent now. */
  readonly paused: boolean
  readonly health: Health
  /** How long the node has responded without taking the entries that it lacks. */
  readonly waitedTicks: number
  /** Index of the snapshot that is being sent; null if there is none. */
  readonly pendingSnapshot: Index | null
}

export interface RaftStatus {
  readonly id: NodeId
  readonly role: Role
  readonly term: Term
  readonly vote: NodeId | null
  readonly leader: NodeId | null
  readonly commitIndex: Index
  readonly appliedIndex: Index
  readonly durableIndex: Index
  readonly lastId: EntryId
  readonly base: LogBase
  /** The newest membership in the log; null before the first one. */
  readonly membership: {
    readonly index: Index
    readonly membership: RaftMembership
    readonly data: Uint8Array
    readonly committed: boolean
  } | null
  /** A snapshot that this node is getting. */
  readonly receipt: {
    readonly kind: 'receiving' | 'received' | 'installing' | 'restoring'
    readonly index: Index
  } | null
  /** The other nodes, sorted by id. Only a leader knows this. */
  readonly progress: readonly ProgressStatus[]
  readonly pendingReads: number
  readonly uncommittedBytes: number
  /** The node that this leader wants to take over. */
  readonly transferTo: NodeId | null
  readonly cachedBytes: number
  /** The work of this node that takes too long; null if there is none. */
  readonly overdue: 'write' | 'apply' | null
  /** How long the present write of the log has taken so far. */
  readonly waitedTicks: number
  /** Why this node has halted; null if it has not. */
  readonly halted: string | null
}

export function statusOf(core: Core): RaftStatus {
  const { role, log, receipt } = core
  const leader = role.role === 'leader' ? role : null
  const current = log.memberships.current

  return {
    id: core.id,
    role: role.role,
    term: core.term,
    vote: core.vote,
    leader: leaderOf(core),
    commitIndex: core.commitIndex,
    appliedIndex: core.apply.appliedIndex,
    durableIndex: core.persistence.durableIndex,
    lastId: log.lastId,
    base: log.base,
    membership: current === null ? null : { ...current, committed: current.index <= core.commitIndex },
    receipt: receipt === null ? null : { kind: receipt.kind, index: receipt.snapshot.index },
    progress: progressOf(core),
    pendingReads: leader?.reads.pending ?? 0,
    uncommittedBytes: leader?.uncommittedBytes ?? 0,
    transferTo: leader?.transfer?.to ?? null,
    cachedBytes: log.cachedBytes,
    overdue: findOverdue(core),
    waitedTicks: core.writeWait.ticks,
    halted: role.role === 'halted' ? role.reason : null,
  }
}

function progressOf(core: Core): readonly ProgressStatus[] {
  const { role } = core
  if (role.role !== 'leader') return []
  return [...role.progress.values()].map((progress) => ({
    id: progress.id,
    state: progress.flow.kind,
    matchIndex: progress.matchIndex,
    nextIndex: progress.nextIndex,
    inflight: progress.inflights.count,
    inflightBytes: progress.inflights.bytes,
    paused: progress.paused,
    health: healthOf(core, progress),
    waitedTicks: progress.wait.ticks,
    pendingSnapshot: progress.flow.kind === 'snapshot' && progress.flow.index > 0 ? progress.flow.index : null,
  }))
}
