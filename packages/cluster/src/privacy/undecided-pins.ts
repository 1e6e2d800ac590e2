/** The leader asks the members again about undecided pins, and records each visibility once it is certain. */
import { pinsetPages } from '@pinset/consensus'
import { Worker } from '@pinset/dag'
import {
  type ClusterVisibility,
  type Consensus,
  type LeaderTask,
  type Logger,
  PIN_LIMITS,
  PIN_MANY_LIMITS,
  type PinUpdate,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { findVisibilities, type PrivateContent } from './private-content.ts'

export interface UndecidedPinsComponents {
  readonly consensus: Consensus
  readonly cluster: ClusterVisibility
  readonly privateContent: Pick<PrivateContent, 'checkAgain'>
  readonly logger: Logger
}

const ROUND_MS = 2_000
/** The decisions for one page fit into one operation, also with the longest CIDs. */
const PAGE_PINS = Math.floor(PIN_MANY_LIMITS.maxBytes / (PIN_LIMITS.maxCidBytes + 10))

export function decideUndecidedPins(components: UndecidedPinsComponents): LeaderTask {
  const { consensus, logger } = components
  return async ({ signal: leading }) => {
    const worker = new Worker({ task: 'decide the visibility of pins', logger }, async () => {
      const pages = pinsetPages(consensus, { select: { by: 'undecided' }, pagePins: PAGE_PINS, signal: leading })
      for await (const { records } of pages) {
        const cids = records.map(({ pin }) => pin.cid)
        if (!(await decidePage(components, cids, leading))) break
      }
      return ROUND_MS
    })
    await worker.runUntil(leading)
  }
}

/** @returns false if the members know nothing new. Then the other pages would have the same result. */
async function decidePage(
  components: UndecidedPinsComponents,
  cids: readonly CID[],
  signal: AbortSignal,
): Promise<boolean> {
  const { consensus, privateContent } = components
  const { revision } = await consensus.find([], { consistency: 'linearizable', signal })
  const pinned = await findVisibilities(consensus, cids, signal)
  const verdicts = await privateContent.checkAgain(cids)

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
  return verdicts.some((verdict) => verdict !== 'undecided')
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
