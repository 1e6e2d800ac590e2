/** The leader sends entries and heartbeats. It does not wait for its own disk. */
import { isHeard } from './health.ts'
import { requestLoad } from './loading.ts'
import { nodesOf } from './membership-history.ts'
import type { Progress } from './progress.ts'
import { entryBytes, firstEntries, LOAD_MESSAGES } from './settings.ts'
import type { Core, LeaderState } from './state.ts'
import type { AppendEntries, Entry, Index } from './types.ts'

const MAX_PROBE_BYTES = 1024

/** Sends to each node everything that it needs, within the limits. */
export function replicate(core: Core, leader: LeaderState): void {
  leader.dirty = false
  if (leader.reads.unsent) broadcastHeartbeat(core, leader)

  const shared = new SharedSlices(core)
  for (const progress of leader.progress.values()) replicateTo(core, leader, progress, shared)
  forgetRemoved(core, leader)
}

/** Sends nothing more to removed nodes, once their removal is committed. */
export function forgetRemoved(core: Core, leader: LeaderState): void {
  const { current } = core.log.memberships
  if (current === null || current.index > core.commitIndex) return

  const members = new Set(nodesOf(current.membership))
  for (const id of leader.progress.keys()) {
    if (!members.has(id)) leader.progress.delete(id)
  }
}

export function broadcastHeartbeat(core: Core, leader: LeaderState): void {
  leader.reads.markSent()
  for (const progress of leader.progress.values()) {
    // The node may have different entries above its match index (P4).
    const commitIndex = Math.min(progress.matchIndex, core.commitIndex)
    core.outbox.send({
      kind: 'heartbeat',
      from: core.id,
      to: progress.id,
      term: core.term,
      commitIndex,
      readRound: leader.reads.round,
    })
    progress.sentCommit = Math.max(progress.sentCommit, commitIndex)
  }
}

function replicateTo(core: Core, leader: LeaderState, progress: Progress, shared: SharedSlices): void {
  for (;;) {
    const { flow } = progress
    if (flow.kind === 'snapshot' || (flow.kind === 'probe' && flow.paused)) return

    // The log does not have what this node needs next.
    const startsFromSnapshot = progress.nextIndex === 1 && core.settings.startFromSnapshot
    if (startsFromSnapshot || progress.nextIndex <= core.log.base.index || isSnapshotDue(core, progress)) {
      askForSnapshot(core, progress)
      return
    }

    // The next index is only a guess, and all further messages would be rejected with it. So send only one.
    if (flow.kind === 'probe') {
      core.outbox.send(nextAppend(core, leader, progress, entriesForProbe(core, progress, shared)))
      return
    }

    // Send without waiting for responses, until the window is full.
    const entries = progress.inflights.full ? NO_ENTRIES : entriesFor(core, progress, shared)
    if (entries.length > 0) {
      core.outbox.send(nextAppend(core, leader, progress, entries))
      continue
    }

    // An empty message shows whether earlier messages were lost, or reports a newer commit.
    if (flow.nudge) core.outbox.send(nextAppend(core, leader, progress, NO_ENTRIES))
    else if (progress.wantsCommit(core.commitIndex)) core.outbox.notify(nextAppend(core, leader, progress, NO_ENTRIES))
    return
  }
}

const NO_ENTRIES: readonly Entry[] = Object.freeze([])

/** The next message for this node. It counts as sent. */
function nextAppend(core: Core, leader: LeaderState, progress: Progress, entries: readonly Entry[]): AppendEntries {
  const { id: to, nextIndex } = progress
  const { id: from, term, commitIndex } = core
  const prev = core.log.idAt(nextIndex - 1)

  let bytes = 0
  for (const entry of entries) bytes += entryBytes(entry)
  progress.sent(entries.length, bytes, commitIndex)
  return { kind: 'appendEntries', from, to, term, prev, entries, commitIndex, readRound: leader.reads.round }
}

/** A probe is repeated after each heartbeat. With many entries, the repetitions would fill a slow line. */
function entriesForProbe(core: Core, progress: Progress, shared: SharedSlices): readonly Entry[] {
  const entries = entriesFor(core, progress, shared)
  return entries.reduce((bytes, entry) => bytes + entryBytes(entry), 0) > MAX_PROBE_BYTES ? NO_ENTRIES : entries
}

/** The next entries for a node. If they are not in memory, there are none until the host has read them from disk. */
function entriesFor(core: Core, progress: Progress, shared: SharedSlices): readonly Entry[] {
  const { log, settings } = core
  const from = progress.nextIndex
  if (from > log.lastIndex) return NO_ENTRIES

  // Usually the node is nearly up to date, and needs entries that are still in memory.
  if (from >= log.cachedFrom) {
    progress.staged = NO_ENTRIES
    return shared.from(from)
  }

  // A node that is far behind has its own buffer, so it does not push the newest entries out of the cache.
  const first = progress.staged[0]?.index ?? Infinity
  if (from >= first && from < first + progress.staged.length) {
    return firstEntries(progress.staged, from - first, settings.maxEntriesPerMessage, settings.maxBytesPerMessage)
  }

  progress.staged = NO_ENTRIES
  if (progress.loadRequest === 0) {
    const to = Math.min(log.cachedFrom - 1, log.lastIndex)
    progress.loadRequest = requestLoad(
      core,
      { from, to, node: progress.id },
      settings.maxBytesPerMessage * LOAD_MESSAGES,
    )
  }
  return NO_ENTRIES
}

/** A node without a state gets entries until this leader can send the snapshot that the node wants. */
function isSnapshotDue(core: Core, progress: Progress): boolean {
  return (progress.wantedIndex ?? Infinity) <= core.apply.appliedIndex && maySendSnapshot(core, progress)
}

function maySendSnapshot(core: Core, progress: Progress): boolean {
  if (core.isStateLost || (progress.wantedIndex ?? 0) > core.apply.appliedIndex) return false

  // Do not send a whole state to a node that does not respond.
  const isResponding = progress.heardTick >= 0 && isHeard(core, progress)
  return isResponding && core.now >= progress.snapshotRetryTick
}

function askForSnapshot(core: Core, progress: Progress): void {
  if (!maySendSnapshot(core, progress)) {
    if (progress.flow.kind === 'replicate') progress.becomeProbe()
    return
  }

  progress.becomeSnapshot(0)
  core.outbox.snapshotNeeded({ to: progress.id })
}

/** Followers that need the same entries get the same array. */
class SharedSlices {
  readonly #core: Core
  #from: Index = 0
  #entries: readonly Entry[] = NO_ENTRIES

  constructor(core: Core) {
    this.#core = core
  }

  from(from: Index): readonly Entry[] {
    if (this.#from !== from) {
      const { log, settings } = this.#core
      this.#entries = log.slice(from, settings.maxEntriesPerMessage, settings.maxBytesPerMessage)
      this.#from = from
    }
    return this.#entries
  }
}
