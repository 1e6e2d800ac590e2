import type { StreamedMessage } from '../codec/raft-codec.ts'
import type { FrameOrder } from '../network/frame-pacer.ts'

/**
 * Heartbeats, votes and responses overtake the entries that wait for a slow line. The waiting entries of an earlier
 * term are dropped, because they would delay those of the new term.
 */
export function orderOf({ kind, term }: StreamedMessage): FrameOrder {
  // A pre-vote has a term that may never begin.
  if (kind === 'preVote' || kind === 'preVoteResponse') return { isUrgent: true }

  // `timeoutNow` must not overtake the entries, because the successor needs them to win its election.
  return { isUrgent: kind !== 'appendEntries' && kind !== 'timeoutNow', generation: term }
}
