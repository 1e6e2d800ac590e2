/**
 * Decides whether a node works. It is not enough to hear the node: one with a hanging disk still responds to
 * heartbeats.
 *
 * Stepping down, the choice of a successor, compaction and the status all ask this file. Slow disks are no fault if all
 * nodes have them, so most limits grow with the time of recent writes.
 */
import type { Progress } from './progress.ts'
import { hasQuorum } from './quorum.ts'
import { type Core, leaderOf, type LeaderState, votersOf } from './state.ts'
import type { Index } from './types.ts'
import type { Wait } from './wait.ts'

/** What a leader thinks of another node. */
export type Health =
  /** The node has all entries that were committed about one election timeout ago. */
  | 'caught-up'
  /** The leader has only just begun to send to the node, or the node is a little late. */
  | 'unknown'
  /** The node lacks older entries, or is getting a snapshot. */
  | 'behind'
  /** The node responds, but has taken no entry for a long time. */
  | 'stalled'
  /** The node has not responded within an election timeout. */
  | 'silent'

/** After this many election timeouts, a node is behind, and a write is overdue. */
export const BEHIND_AFTER_ELECTION_TIMEOUTS = 3
/** After this many election timeouts without an advance, a node no longer counts for a quorum. */
export const STALLED_AFTER_ELECTION_TIMEOUTS = 10
/** For this many election timeouts, the log waits for a node that stopped responding during a snapshot. */
const RESUME_WITHIN_ELECTION_TIMEOUTS = 60
/** An election costs about three writes in a row. So a smaller difference between two disks is not worth one. */
const MUCH_SLOWER_FACTOR = 4
/** What a slow but usual uplink sends in an election timeout: about 1 Mbit/s at a timeout of a second. */
const SLOW_LINE_BYTES = 100_000
/** A commit that takes this many election timeouts is too slow, whatever its size. */
const MAX_COMMIT_TIMEOUTS = 60

/** Lets one tick pass for this node, and for the nodes that it leads. */
export function tickHealth(core: Core): void {
  const { apply, persistence, role } = core
  core.writeWait.tick(persistence.durableSeq < persistence.handedOutSeq, stalledTicks(core))
  core.applyWait.tick(apply.appliedIndex < Math.min(core.commitIndex, persistence.durableIndex), stalledTicks(core))
  core.electionWait.tick(leaderOf(core) === null, stalledTicks(core))
  if (role.role !== 'leader') return

  if (core.commitIndex >= role.commitRound.index) {
    const bytes = role.uncommittedBytes * role.progress.size
    role.commitRound = { index: core.log.lastIndex, tick: core.now, bytes }
  }

  for (const progress of role.progress.values()) {
    // The transfer of a snapshot has its own time limits.
    if (isHeard(core, progress) && progress.flow.kind !== 'snapshot') {
      progress.wait.tick(progress.matchIndex < core.log.lastIndex, stalledTicks(core))
    }

    // Catching up is measured in rounds (thesis §4.2.1). So the size of a burst does not matter, only its time.
    if (progress.matchIndex >= progress.round.index) {
      progress.upToDateTick = progress.round.tick
      progress.round = { index: core.commitIndex, tick: core.now }
    }
  }
}

export function healthOf(core: Core, progress: Progress): Health {
  if (!isHeard(core, progress)) return 'silent'
  if (progress.flow.kind === 'snapshot') return 'behind'
  if (isStalled(core, progress.wait)) return 'stalled'
  if (core.now - (progress.upToDateTick ?? progress.sinceTick) >= allowedTicks(core, BEHIND_AFTER_ELECTION_TIMEOUTS)) {
    return 'behind'
  }

  const isRoundShort = core.now - progress.round.tick < allowedTicks(core, 1)
  return isRoundShort && progress.upToDateTick !== undefined ? 'caught-up' : 'unknown'
}

/** Whether the node has responded within an election timeout. A new node has the same time for its first response. */
export function isHeard(core: Core, progress: Progress): boolean {
  return core.now - Math.max(progress.heardTick, progress.sinceTick) < core.settings.electionTicks
}

/** Whether the leader can expect this node to confirm its entries. */
export function isWorking(core: Core, progress: Progress | undefined): progress is Progress {
  if (progress === undefined) return false
  const health = healthOf(core, progress)
  return health !== 'silent' && health !== 'stalled'
}

export function isStalled(core: Core, wait: Wait): boolean {
  return wait.ticks >= stalledTicks(core)
}

/** Whether this node has a state, and its state machine does not hang. */
export function hasWorkingState(core: Core): boolean {
  return !core.isStateLost && !isStalled(core, core.applyWait)
}

/** The work of this node that takes too long. */
export function findOverdue(core: Core): 'write' | 'apply' | null {
  if (core.writeWait.ticks >= Math.min(allowedTicks(core, BEHIND_AFTER_ELECTION_TIMEOUTS), stalledTicks(core))) {
    return 'write'
  }
  return isStalled(core, core.applyWait) ? 'apply' : null
}

/** Whether a write of this node has taken longer than a heartbeat interval so far. */
export function isWaitingForDisk(core: Core): boolean {
  return core.writeWait.ticks > core.settings.heartbeatTicks
}

/** Whether a majority of the voters works. A sole voter waits for its disk, because nobody else could lead. */
export function hasWorkingQuorum(core: Core, leader: LeaderState): boolean {
  const voters = votersOf(core)
  const countsItself = voters.length === 1 || !isStalled(core, core.writeWait)
  return hasQuorum(voters, (id) => (id === core.id ? countsItself : isWorking(core, leader.progress.get(id))))
}

/** Whether the other voters would be much faster without this leader, which waits for its own disk or state. */
export function isBottleneck(core: Core, leader: LeaderState): boolean {
  const wait = isStalled(core, core.applyWait) ? core.applyWait : core.writeWait
  const { ticks } = wait
  if (ticks < core.settings.electionTicks) return false

  return hasQuorum(votersOf(core), (id) => {
    const progress = leader.progress.get(id)
    if (!isWorking(core, progress)) return false

    // A leader whose disk or state hangs cannot send a snapshot. So the voter that needs one waits for this leader too.
    if (progress.flow.kind === 'snapshot') return isStalled(core, wait)
    if (progress.flow.kind === 'probe') return false
    return MUCH_SLOWER_FACTOR * Math.max(progress.wait.ticks, progress.wait.usualTicks) <= ticks
  })
}

/**
 * Whether a commit takes very long, although a majority without this leader keeps taking entries. Then the connections
 * of this leader may be too slow for the load, and only another leader can show that. A burst gets the time
 * that its bytes need on a slow line, because the other voters may have such a line too.
 */
export function hasSlowConnections(core: Core, leader: LeaderState): boolean {
  const { tick, bytes } = leader.commitRound
  const timeouts = Math.min(MAX_COMMIT_TIMEOUTS, STALLED_AFTER_ELECTION_TIMEOUTS + bytes / SLOW_LINE_BYTES)
  if (core.now - tick < allowedTicks(core, timeouts)) return false

  return hasQuorum(votersOf(core), (id) => {
    const progress = leader.progress.get(id)
    return isWorking(core, progress) && progress.flow.kind === 'replicate'
  })
}

/** The other nodes need the entries after this index (P37). Infinity: they need none, or cannot take them. */
export function neededAfter(core: Core, leader: LeaderState): Index {
  let lowest = Infinity
  for (const progress of leader.progress.values()) {
    const index = Math.max(progress.matchIndex, progress.snapshotIndex)
    const canUseLog = index > 0 && index >= core.log.base.index
    if (canUseLog && (isWorking(core, progress) || mayResumeSnapshot(core, progress))) lowest = Math.min(lowest, index)
  }
  return lowest
}

function mayResumeSnapshot(core: Core, progress: Progress): boolean {
  if (progress.snapshotIndex <= progress.matchIndex || isStalled(core, progress.wait)) return false
  return core.now - progress.heardTick < RESUME_WITHIN_ELECTION_TIMEOUTS * core.settings.electionTicks
}

/** This many election timeouts, and more if the disk of this node is slow. */
function allowedTicks(core: Core, timeouts: number): number {
  return timeouts * core.settings.electionTicks + MUCH_SLOWER_FACTOR * core.writeWait.usualTicks
}

function stalledTicks(core: Core): number {
  return STALLED_AFTER_ELECTION_TIMEOUTS * core.settings.electionTicks
}
