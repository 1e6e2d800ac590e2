/** The sources that the leader keeps reading. */
import type { FollowChange, StoredFollow, ChangeOutcome } from '@pinset/interface'
import { followOwner } from '@pinset/model'
import type { ApplyContext, Table } from '@pinset/replica'

import { followRow } from '../codec/follow-codec.ts'
import { setQuota } from './owner-table.ts'
import { REFUSALS, refused } from './refusals.ts'

/** By name. */
export const FOLLOWS: Table<StoredFollow> = { name: 'follow', inMemory: true, ...followRow }

export function changeFollow({ rows, index }: ApplyContext, change: FollowChange): ChangeOutcome {
  const { name } = change
  const present = rows.get(FOLLOWS, name)
  if (change.kind === 'add') {
    rows.set(FOLLOWS, name, { ...change, revision: index, records: present?.records ?? [] })
  } else if (change.kind === 'accept' && present?.revision === change.revision) {
    rows.set(FOLLOWS, name, { ...present, records: change.records })
  } else if (change.kind === 'remove' && present !== undefined) {
    rows.set(FOLLOWS, name, undefined)
  } else {
    return refused(REFUSALS.unknownFollow)
  }
  // The sizes in a list may be wrong. The quota counts the bytes that arrive.
  const maxBytes = rows.get(FOLLOWS, name)?.maxBytes ?? 0
  if (maxBytes !== (present?.maxBytes ?? 0)) setQuota(rows, followOwner(change), { maxBytes: maxBytes || null })
  return { kind: 'done' }
}
