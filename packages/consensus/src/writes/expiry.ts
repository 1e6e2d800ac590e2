/** A leader task of the leader: unpins each pin once its time has passed. */
import type { Consensus, LeaderTask, PinRecord } from '@pinset/interface'

import type { MemberClocks } from '../membership/member-clocks.ts'
import type { PinsetConsensusComponents } from '../ports.ts'
import { delay } from '../waiting.ts'

const INTERVAL_MS = 1000
/** Unpins that are under way at the same time. */
const MAX_PINS = 256

export function expiry(
  consensus: Pick<Consensus, 'state' | 'logUnpin'>,
  clocks: Pick<MemberClocks, 'passedMs'>,
  { clock, logger }: Pick<PinsetConsensusComponents, 'clock' | 'logger'>,
): LeaderTask {
  const duePins = async (signal: AbortSignal): Promise<readonly PinRecord[]> => {
    const due: PinRecord[] = []
    const beforeMs = Math.max(0, clocks.passedMs())
    await using view = await consensus.state({ signal })
    for await (const record of view.pins({ select: { by: 'due', beforeMs }, limit: MAX_PINS, signal })) due.push(record)
    return due
  }
  return async ({ signal }) => {
    for (;;) {
      const due = await duePins(signal)
      // Somebody may have changed the pin in the meantime. Then it stays.
      const unpins = due.map(({ pin, modifiedIndex }) =>
        consensus.logUnpin(pin.cid, { ifModifiedIndex: modifiedIndex, signal }),
      )
      const removed = (await Promise.all(unpins)).filter(({ outcome }) => outcome.kind === 'unpinned').length
      if (removed > 0) logger.info('Removed expired pins', { pins: removed })
      if (due.length < MAX_PINS) await delay(clock, INTERVAL_MS, signal)
    }
  }
}
