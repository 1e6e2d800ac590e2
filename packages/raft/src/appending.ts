/** The leader appends new entries to its log. */
import { isVoter } from './membership-history.ts'
import { entryBytes } from './settings.ts'
import { drop, leaderOrDrop, type Core, type LeaderState } from './state.ts'
import type { Entry, EntryKind, RaftMembership } from './types.ts'

export function handlePropose(core: Core, data: Uint8Array, context: number): void {
  const leader = leaderOrDrop(core, context, 'change')
  if (leader === null) return

  const current = core.log.memberships.current
  if (current === null || !isVoter(current.membership, core.id)) {
    drop(core, context, 'busy', 'this node leads until its removal is committed')
    return
  }

  appendOwn(core, leader, 'operations', data, context, null)
}

/** Appends an entry of the current term. If a limit is reached, drops the request `context` and returns false. */
export function appendOwn(
  core: Core,
  leader: LeaderState,
  kind: EntryKind,
  data: Uint8Array,
  context: number | null,
  membership: RaftMembership | null,
): boolean {
  const entry: Entry = { term: core.term, index: core.log.lastIndex + 1, kind, data }
  const bytes = entryBytes(entry)

  // The first entry of a term has no request, and is never dropped. An entry above the limit is accepted when nothing
  // else waits, because it could never pass otherwise.
  if (context !== null) {
    if (leader.uncommittedBytes > 0 && leader.uncommittedBytes + bytes > core.settings.maxUncommittedBytes) {
      drop(core, context, 'busy', `${leader.uncommittedBytes} bytes wait for their commit`)
      return false
    }
    core.outbox.accepted({ context, id: { term: entry.term, index: entry.index } })
  }

  core.log.append(entry, membership)
  core.persistence.append(entry)
  leader.uncommitted.push(bytes)
  leader.uncommittedBytes += bytes
  leader.dirty = true
  return true
}
