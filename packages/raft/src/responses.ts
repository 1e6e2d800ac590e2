/** The leader handles the responses of its followers. */
import { advanceCommit } from './commit.ts'
import type { Progress } from './progress.ts'
import { confirmReads } from './reads.ts'
import type { Core, LeaderState } from './state.ts'
import type { AppendEntriesResponse, HeartbeatResponse, NodeId } from './types.ts'

export function handleAppendResponse(core: Core, message: AppendEntriesResponse): void {
  const { role } = core
  if (role.role !== 'leader') return
  const progress = role.progress.get(message.from)
  if (progress === undefined) return

  // A node cannot have more of this log than the leader. Counting it could commit entries that do not exist.
  const { outcome } = message
  if (outcome.kind === 'accepted' && outcome.matchIndex > core.log.lastIndex) return

  hear(core, role, progress, message.readRound)
  if (outcome.kind === 'accepted') {
    accepted(core, role, progress, outcome.matchIndex)
  } else {
    // The terms of both logs show which entries cannot be the same. So there is at most one more attempt for each term.
    const { hint } = outcome
    const candidate = hint.term > 0 ? core.log.lastAtMost(hint.index, hint.term).index : hint.index
    if (progress.reject(outcome.rejectedIndex, candidate)) role.dirty = true
  }

  conclude(core, role)
}

/** Each response to a heartbeat makes the leader send again, because earlier messages may be lost (P13). */
export function handleHeartbeatResponse(core: Core, message: HeartbeatResponse): void {
  const { role } = core
  if (role.role !== 'leader') return
  const progress = role.progress.get(message.from)
  if (progress === undefined) return

  hear(core, role, progress, message.readRound)
  progress.wantedIndex = message.wantedIndex

  const { flow } = progress
  if (flow.kind === 'probe') {
    flow.paused = false
    role.dirty = true
  } else if (flow.kind === 'replicate' && progress.matchIndex < core.log.lastIndex) {
    flow.nudge = true
    role.dirty = true
  }

  conclude(core, role)
}

/** Messages to this node were lost. Send one message at a time until it responds. */
export function handleUnreachable(core: Core, node: NodeId): void {
  const { role } = core
  if (role.role !== 'leader') return

  const progress = role.progress.get(node)
  if (progress?.flow.kind === 'replicate') {
    progress.becomeProbe()
    role.dirty = true
  }
}

function accepted(core: Core, leader: LeaderState, progress: Progress, matchIndex: number): void {
  const isNews = progress.accept(matchIndex)

  const { flow } = progress
  switch (flow.kind) {
    case 'probe':
      // The common entry is found. A lower index would come from an old response.
      if (matchIndex === progress.matchIndex) progress.becomeReplicate()
      break
    case 'replicate':
      progress.inflights.freeTo(matchIndex)
      break
    case 'snapshot':
      if (progress.wantedIndex !== undefined) break
      // The node does not need the snapshot any more: the leader's log has the next entries for it.
      if (isNews && progress.matchIndex >= core.log.base.index) {
        progress.snapshotFailures = 0
        progress.becomeReplicate()
      }
  }

  leader.dirty = true
  if (isNews && matchIndex > core.commitIndex) advanceCommit(core, leader)
}

/** Any response in this term shows that the node still accepts this leader, even a rejection. */
function hear(core: Core, leader: LeaderState, progress: Progress, readRound: number): void {
  progress.heardTick = core.now
  if (readRound > progress.ackedRound && readRound <= leader.reads.round) progress.ackedRound = readRound
}

/** Releases the reads that this response has confirmed, unless it has ended the leadership. */
function conclude(core: Core, leader: LeaderState): void {
  if (core.role !== leader) return
  confirmReads(core, leader)
}
