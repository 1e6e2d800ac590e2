/** Handles the messages of a leader. */
import { commitTo } from './commit.ts'
import { halt } from './halt.ts'
import { isStalled } from './health.ts'
import { invariant } from './invariant.ts'
import { highestLoading } from './loading.ts'
import { findWantedIndex } from './lost-state.ts'
import { tryDecode } from './membership.ts'
import type { Core } from './state.ts'
import type {
  AppendEntries,
  AppendEntriesResponse,
  Entry,
  EntryId,
  Heartbeat,
  Index,
  NodeId,
  RaftMembership,
} from './types.ts'

/** Makes this log equal to the leader's log up to the last entry of the message (paper §5.3). */
export function handleAppendEntries(core: Core, message: AppendEntries): void {
  // Otherwise the responses would pile up behind a hanging write.
  if (isStalled(core, core.writeWait)) return

  const { log } = core
  const memberships = decodeMemberships(core, message.entries)
  if (memberships === null) return

  const { prev, entries } = message
  const lastNew = prev.index + entries.length
  checkCommitted(core, prev, entries)

  // Two logs with the same entry are equal up to that entry. So one comparison covers all earlier entries.
  if (prev.index >= core.commitIndex && !log.matches(prev)) {
    reject(core, message.from, message.readRound, prev.index, hintFor(core, prev))
    return
  }

  // An old or repeated message must not shorten the log. So only a different entry causes a truncation.
  const skip = countKnown(core, message)
  if (skip < entries.length) {
    const from = prev.index + skip + 1
    if (from <= log.lastIndex) {
      // These entries are being read from disk. The leader will send its message again.
      if (highestLoading(core) >= from) return
      truncate(core, from)
    }
    appendAll(core, entries, skip, memberships)
  }

  // Later entries in this log may differ from the leader's (P3).
  commitTo(core, Math.min(message.commitIndex, lastNew))
  accept(core, message.from, message.readRound, Math.max(lastNew, core.commitIndex))
}

/** How many entries at the beginning of the message this log has. Committed entries may be compacted, and count too. */
function countKnown({ log, commitIndex }: Core, { prev, entries }: AppendEntries): number {
  let count = Math.max(0, Math.min(entries.length, commitIndex - prev.index))
  while (count < entries.length && log.matches(entries[count] as Entry)) count += 1
  return count
}

/** The response promises nothing about the log, so it does not wait for the disk. */
export function handleHeartbeat(core: Core, message: Heartbeat): void {
  const { commitIndex, from, readRound } = message
  const { lastIndex } = core.log

  // A heartbeat contains only indexes that this node has confirmed. So this node has lost entries, perhaps because an
  // old copy of its disk was restored (P18).
  if (commitIndex > lastIndex) {
    halt(core, `the leader knows that this node had entries up to ${commitIndex}, and its log ends at ${lastIndex}`)
    return
  }

  commitTo(core, commitIndex)

  const response = { kind: 'heartbeatResponse', from: core.id, to: from, term: core.term, readRound } as const
  const wantedIndex = findWantedIndex(core)
  core.outbox.send(wantedIndex === undefined ? response : { ...response, wantedIndex })
}

/** The message is from a leader of an earlier term. Tell it the current term, so that it steps down (P20). */
export function respondToOldLeader(
  core: Core,
  from: NodeId,
  kind: 'appendEntries' | 'heartbeat' | 'installSnapshot',
  index: Index,
): void {
  if (kind === 'heartbeat') {
    core.outbox.send({ kind: 'heartbeatResponse', from: core.id, to: from, term: core.term, readRound: 0 })
  } else {
    reject(core, from, 0, index, { term: 0, index: 0 })
  }
}

/** Confirms all entries up to `matchIndex`. The response is sent once they are on disk. */
export function accept(core: Core, to: NodeId, readRound: number, matchIndex: Index): void {
  respond(core, to, readRound, { kind: 'accepted', matchIndex })
}

function reject(core: Core, to: NodeId, readRound: number, rejectedIndex: Index, hint: EntryId): void {
  respond(core, to, readRound, { kind: 'rejected', rejectedIndex, hint })
}

function respond(core: Core, to: NodeId, readRound: number, outcome: AppendEntriesResponse['outcome']): void {
  const message = { kind: 'appendEntriesResponse', from: core.id, to, term: core.term, readRound, outcome } as const
  core.outbox.sendAfter(core.persistence.lastSeq, message)
}

/** The newest entry that may be the same on the leader. Committed entries are always the same. */
function hintFor(core: Core, prev: EntryId): EntryId {
  const hint = core.log.lastAtMost(prev.index, prev.term)
  return hint.index >= core.commitIndex ? hint : core.log.idAt(core.commitIndex)
}

/** The memberships in these entries, by index. Null if one cannot be read. */
function decodeMemberships(core: Core, entries: readonly Entry[]): ReadonlyMap<Index, RaftMembership> | null {
  let memberships: Map<Index, RaftMembership> | null = null
  for (const entry of entries) {
    if (entry.kind !== 'membership') continue
    const membership = tryDecode(core, entry.data)
    if (membership === null) return null
    memberships ??= new Map()
    memberships.set(entry.index, membership)
  }
  return memberships ?? NO_MEMBERSHIPS
}

const NO_MEMBERSHIPS: ReadonlyMap<Index, RaftMembership> = new Map()

/**
 * All nodes have the same committed entries. If the leader has others, this node must stop, or clients would read wrong
 * data.
 */
function checkCommitted(core: Core, prev: EntryId, entries: readonly Entry[]): void {
  const { commitIndex, log } = core
  for (let at = -1; at < entries.length; at += 1) {
    const id = at < 0 ? prev : (entries[at] as Entry)
    if (id.index > commitIndex) return
    invariant(
      !log.knows(id.index) || log.matches(id),
      () =>
        `a leader of term ${core.term} has ${id.term}/${id.index} where ${log.termAt(id.index)}/${id.index} is committed`,
    )
  }
}

function truncate(core: Core, from: Index): void {
  invariant(
    from > core.commitIndex,
    () => `only entries above the commit index ${core.commitIndex} may be deleted, not ${from}`,
  )
  core.log.truncate(from)
  core.persistence.truncate(from)
}

function appendAll(
  core: Core,
  entries: readonly Entry[],
  skip: number,
  memberships: ReadonlyMap<Index, RaftMembership>,
): void {
  for (let at = skip; at < entries.length; at += 1) {
    const entry = entries[at] as Entry
    core.log.append(entry, memberships.get(entry.index) ?? null)
    core.persistence.append(entry)
  }
}
