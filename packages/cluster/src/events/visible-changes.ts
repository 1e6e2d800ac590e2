/** Readers of events see a sharded pin as one pin. */
import type { PinsetChange } from '@pinset/interface'
import { isShard } from '@pinset/model'

/**
 * Returns the changes without those of shards.
 *
 * @param changes - all changes of their revisions, because `more` is computed again.
 */
export function toVisibleChanges(changes: readonly PinsetChange[]): readonly PinsetChange[] {
  if (!changes.some((change) => wasShard(change) || isShardNow(change))) return changes

  return changes.flatMap(toVisibleChange).map((visible, at, all) => {
    const { more: _, ...change } = visible
    return all[at + 1]?.revision === change.revision ? { ...change, more: true } : change
  })
}

function wasShard({ before }: PinsetChange): boolean {
  return before !== undefined && isShard(before)
}

function isShardNow(change: PinsetChange): boolean {
  return change.kind === 'pin' && isShard({ requests: change.requests ?? [] })
}

/** A shard is visible while a user pins its CID too. */
function toVisibleChange(change: PinsetChange): PinsetChange | [] {
  const shown = wasShard(change) ? undefined : change.before?.pin
  if (change.kind === 'pin' && !isShardNow(change)) return { ...change, isNew: shown === undefined }
  return shown === undefined ? [] : { ...change, kind: 'unpin', cid: shown.cid, name: shown.name }
}
