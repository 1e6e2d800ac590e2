import type { StreamedMessage } from '../codec/raft-codec.ts'
import type { FrameOrder } from '../network/frame-pacer.ts'

/**
 * Heartbeats, votes and responses overtake the entries that wait for a slow line. The waiting entries of an earlier
 * term are dropped, because they would delay those of the new term.
 */
export function orderOf({ kind, term }: StreamedMessage): FrameOrder {
  // A pre-vote has a term that may never begin.
  if (kind === 'preVote' || kind === 'preVoteResponse') return { isUrgent: true }

  // A successor takes over only if it has the entries before the request.
  return { isUrgent: kind !== 'appendEntries' && kind !== 'timeoutNow', generation: term }
}
