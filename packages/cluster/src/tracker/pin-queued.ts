/** Before a garbage collection, pins the stored content of waiting jobs. An import may have just pinned this content again. */
import { type Consensus, DOES_NOT_FIT, type IpfsConnector, type PinStatus } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { Jobs } from './jobs.ts'
import type { QuotaGuard } from './quota-guard.ts'

export interface PinQueuedComponents {
  readonly consensus: Pick<Consensus, 'find' | 'leader'>
  readonly ipfs: Pick<IpfsConnector, 'restorePins'>
  readonly jobs: Pick<Jobs, 'store' | 'wantedOf'>
  readonly quotas: Pick<QuotaGuard, 'areLimited'>
}

const UNFINISHED = new Set<PinStatus>(['pin_queued', 'pinning', 'pin_error'])
const PAGE_PINS = 256
/** A peer that cannot catch up must still be able to free its disk. */
const CATCH_UP_MS = 5_000

/** Pins the content that the IPFS node has completely, unless it exceeds a quota or the storage limit. Fetches nothing. */
export async function pinQueued(
  { consensus, ipfs, jobs, quotas }: PinQueuedComponents,
  signal: AbortSignal,
): Promise<void> {
  if (consensus.leader() !== null) {
    const briefly = AbortSignal.any([signal, AbortSignal.timeout(CATCH_UP_MS)])
    await consensus.find([], { consistency: 'linearizable', signal: briefly }).catch(() => {})
  }
  for (let after: CID | null = null; ;) {
    const cids: readonly CID[] = await jobs.store.list(UNFINISHED, after, PAGE_PINS)
    after = cids.at(-1) ?? null
    if (after === null) return
    const tracked = await jobs.store.find(cids)
    const fitting = cids.filter((_, at) => tracked[at]?.work?.error.startsWith(DOES_NOT_FIT) !== true)
    const { records } = await consensus.find(fitting, { signal })
    const pins = records.flatMap((record) => (record && jobs.wantedOf(record.pin) === 'pin' ? record.pin : []))
    const areLimited = await quotas.areLimited(pins)
    const allowed = pins.filter((_, at) => areLimited[at] === false).map((pin) => ({ ...pin, wasComplete: false }))
    await ipfs.restorePins(allowed, { signal })
  }
}
