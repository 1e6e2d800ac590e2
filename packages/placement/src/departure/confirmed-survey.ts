/** A survey for a decision that may destroy copies. */
import type { AbortOptions, Consensus, Member, PeerId, PinChange, PinsetView, Rpc } from '@pinset/interface'
import { catchUp } from '@pinset/members'
import { isAllocatedTo } from '@pinset/model'

import { CopySurvey } from './copy-survey.ts'

interface Components {
  readonly consensus: Pick<Consensus, 'find' | 'followChanges' | 'state' | 'status' | 'waitForSync'>
  readonly rpc: Pick<Rpc, 'call'>
}

/**
 * Runs `read` on a survey for which the members check their IPFS nodes anew.
 *
 * @returns `isConfirmed`: a leader has confirmed that no pin has left a respondent meanwhile. A member that has given
 *   up a pin lists no work for it, as if it had the copy.
 */
export async function runConfirmedSurvey<Result>(
  { consensus, rpc }: Components,
  members: readonly Pick<Member, 'peerId' | 'name'>[],
  read: (survey: CopySurvey, view: PinsetView) => Promise<Result>,
  { signal }: AbortOptions,
): Promise<{ readonly result: Result; readonly isConfirmed: boolean }> {
  const movedFrom = new Set<PeerId>()
  const unsubscribe = consensus.followChanges({
    onChanges(changes) {
      for (const { peerId } of members) {
        if (changes.some((change) => isMovedFrom(change, peerId))) movedFrom.add(peerId)
      }
    },
    // A snapshot does not say which pins have moved.
    onReset() {
      for (const { peerId } of members) movedFrom.add(peerId)
    },
  })

  try {
    await using view = await consensus.state({ signal })
    const survey = new CopySurvey(rpc, view, members, { checksNodes: true, signal })
    const result = await read(survey, view)

    const isCaughtUp = await catchUp(consensus, { signal })
    const hasMoved = [...movedFrom].some((peerId) => survey.respondents.has(peerId))
    return { result, isConfirmed: isCaughtUp && !hasMoved }
  } finally {
    unsubscribe()
  }
}

function isMovedFrom({ before, record }: PinChange, peerId: PeerId): boolean {
  if (before === undefined || record === undefined) return false
  return isAllocatedTo(before.pin, peerId) && !isAllocatedTo(record.pin, peerId)
}
