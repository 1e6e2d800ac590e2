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
/** A doubt may last for days. So a round ends after this many pages without a decision, and the next one continues. */
const FRUITLESS_PAGES = 8
/** The rounds may take only this share of the time. */
const TIME_SHARE = 0.25
/** The decisions for one page fit into one operation, also with the longest CIDs. */
const PAGE_PINS = Math.floor(PIN_MANY_LIMITS.maxBytes / (PIN_LIMITS.maxCidBytes + 10))

/** Returns the leader task that checks the undecided pins in rounds. */
export function decideUndecidedPins(components: UndecidedPinsComponents): LeaderTask {
  const { consensus, logger } = components
  return async ({ signal: leading }) => {
    let after: CID | undefined
    const subscribe = (): (() => void)[] => [
      consensus.events.on('pin:apply', () => worker.wake()),
      consensus.events.on('snapshot:install', () => worker.wake()),
    ]
    const pace = { share: () => TIME_SHARE, minRestMs: () => ROUND_MS }

    const worker = new Worker({ task: 'decide the visibility of pins', logger, subscribe, ...pace }, async () => {
      const range = { select: { by: 'undecided' }, after, pagePins: PAGE_PINS, signal: leading } as const
      let fruitless = 0
      for await (const { records } of pinsetPages(consensus, range)) {
        if (!(await decidePage(components, records, leading))) fruitless += 1
        after = records.at(-1)?.pin.cid ?? after
        if (fruitless === FRUITLESS_PAGES) return ROUND_MS
      }

      const hadPins = after !== undefined
      after = undefined
      return hadPins ? ROUND_MS : Infinity
    })
    await worker.runUntil(leading)
  }
}

/** @returns whether it has decided any pin. */
async function decidePage(
  components: UndecidedPinsComponents,
  records: readonly PinRecord[],
  signal: AbortSignal,
): Promise<boolean> {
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
  return updates.length > 0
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
