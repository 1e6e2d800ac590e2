/** Reports the hold of a restored cluster, and ends it. `docs/decisions/backups.md` lists the parts that wait. */
import { createRoutes, doneResponse } from '@pinset/api'
import { HOLD_EXTENSION } from '@pinset/consensus/internal'
import { HOLD_ROUTES } from '@pinset/endpoints'
import type { FeatureProblem } from '@pinset/interface'
import { ON_HOLD } from '@pinset/model'
import { Worker } from '@pinset/resources'

import type { Feature, PeerParts } from '../feature.ts'

const REMIND_MS = 3_600_000

const PROBLEM: FeatureProblem = {
  feature: 'hold',
  subject: 'cluster',
  title: 'The cluster is on hold',
  lastSuccessMs: null,
  reason: ON_HOLD,
  message: ON_HOLD,
}

export const HOLD_FEATURE: Feature = {
  extension: HOLD_EXTENSION,
  create(peer) {
    const { consensus } = peer

    return {
      routes: createRoutes(HOLD_ROUTES, {
        async resume(call) {
          const { clusterId, epoch } = consensus.status()
          const options = { signal: call.signal }
          return doneResponse(await peer.despiteHold(call).logChange(HOLD_EXTENSION, { clusterId, epoch }, options))
        },
      }),
      monitors: [createReminder(peer)],
      // Before its first snapshot, a new peer cannot know that the hold has ended.
      problems: () => (consensus.isOnHold() && consensus.status().appliedIndex > 0 ? [PROBLEM] : []),
    }
  },
}

function createReminder({ consensus, logger }: Pick<PeerParts, 'consensus' | 'logger'>): Worker {
  return new Worker({ task: 'report the hold', logger }, async (signal) => {
    await consensus.ready({ signal })
    if (!consensus.isOnHold()) return Infinity

    logger.warn(ON_HOLD)
    return REMIND_MS
  })
}
