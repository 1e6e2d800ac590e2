/**
 * A node whose disk has failed writes, applies and promises nothing more. Its last message may hand over its
 * leadership.
 *
 * Results from earlier in the same turn may still be reported, but only in the Ready that reports the halt: confirmed
 * reads (`confirmed reads` checks them), and the membership of a log whose last part is never written.
 */
import type { NodeId, Ready } from '@pinset/raft'

import { Violation } from './violation.ts'

export function checkHalted(
  node: NodeId,
  { persist, apply, restore, receive, send, sendAfter, reads, loads, snapshotsNeeded, soft, membership }: Ready,
): void {
  const spoken = [...send, ...sendAfter.map(({ message }) => message)].filter(({ kind }) => kind !== 'timeoutNow')
  if (spoken.length > 0) {
    throw new Violation('halted silence', `${node} has halted and sends ${spoken.map(({ kind }) => kind).join(', ')}`)
  }
  const isHalting = soft?.role === 'halted'
  const done = {
    persist,
    apply,
    reads: isHalting ? [] : reads,
    membership: isHalting || membership === null ? [] : [membership],
    loads,
    snapshotsNeeded,
    restore: restore === null ? [] : [restore],
    receive: receive === null ? [] : [receive],
  }
  for (const [what, items] of Object.entries(done)) {
    if (items.length > 0) {
      throw new Violation('halted silence', `${node} has halted and asks for: ${what}`)
    }
  }
}
