/** The leader asks the members again about undecided pins, and records each visibility once it is certain. */
import { pinsetPages } from '@pinset/consensus/internal'
import {
  type ClusterVisibility,
  type Consensus,
  type LeaderTask,
  type Logger,
  PIN_LIMITS,
  PIN_MANY_LIMITS,
  type PinRecord,
  type PinUpdate,
} from '@pinset/interface'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { findVisibilities, type PrivateContent } from './private-content.ts'

export interface UndecidedPinsComponents {
  readonly consensus: Consensus
  readonly cluster: ClusterVisibility
  readonly privateContent: Pick<PrivateContent, 'checkAgain'>
  readonly logger: Logger
}

const ROUND_MS = 2_000
/** A round reads all undecided pins, so the rounds may take only this share of the time. */
const TIME_SHARE = 0.25
/** The decisions for one page fit into one operation, also with the longest CIDs. */
const PAGE_PINS = Math.floor(PIN_MANY_LIMITS.maxBytes / (PIN_LIMITS.maxCidBytes + 10))

export function decideUndecidedPins(components: UndecidedPinsComponents): LeaderTask {
  const { consensus, logger } = components
  return async ({ signal: leading }) => {
    const worker = new Worker({ task: 'decide the visibility of pins', logger, share: () => TIME_SHARE }, async () => {
      const pages = pinsetPages(consensus, { select: { by: 'undecided' }, pagePins: PAGE_PINS, signal: leading })
      for await (const { records } of pages) await decidePage(components, records, leading)
      return ROUND_MS
    })
    await worker.runUntil(leading)
  }
}

async function decidePage(
  components: UndecidedPinsComponents,
  records: readonly PinRecord[],
  signal: AbortSignal,
): Promise<void> {
  const { consensus, privateContent } = components
  const cids = records.map(({ pin }) => pin.cid)
  const { revision } = await consensus.find([], { consistency: 'linearizable', signal })
  const pinned = await findVisibilities(consensus, cids, signal)
  const verdicts = await privateContent.checkAgain(records)

  const updates: PinUpdate[] = []
  const stored: CID[] = []
  for (const [at, cid] of cids.entries()) {
    const visibility = pinned[at]
    if (visibility === 'private' || visibility === 'public') updates.push({ cid, decision: visibility })
    else if (verdicts[at] === 'foreign') updates.push({ cid, decision: 'public' })
    else if (verdicts[at] === 'private') stored.push(cid)
  }
  updates.push(...(await decideStored(components, stored, signal)))

  if (updates.length > 0) await consensus.logUpdates(updates, { ifUnchangedSince: revision, signal })
}

/**
 * A node takes these CIDs for private. But it may have copied them for their undecided pins, out of a public pin that
 * only other members hold.
 */
async function decideStored(
  { cluster }: UndecidedPinsComponents,
  cids: readonly CID[],
  signal: AbortSignal,
): Promise<readonly PinUpdate[]> {
  const updates: PinUpdate[] = []
  for (const cid of cids) {
    const { reason, uncheckedPeers = [] } = await cluster.visibility(cid, { signal })
    if (uncheckedPeers.length > 0) break

    // A public pin of only the first block does not publish the blocks below it.
    updates.push({ cid, decision: reason === 'parent' ? 'public' : 'private' })
  }
  return updates
}
