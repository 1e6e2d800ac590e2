/** Turns the counts of the store and the running attempts into the numbers that a peer reports. */
import type { PinCounts, PinStatus } from '@pinset/interface'
import { sumBy } from '@pinset/model'

import type { Attempt } from './pin-info.ts'
import type { Count } from './store/copy-table.ts'

export interface CountOptions {
  /** The number of pins that this peer has to hold. */
  readonly assigned: number
  /** The number of pins that only other peers have to hold. */
  readonly remote: number
  /** The status of complete copies. It is not `pinned` before the IPFS node has confirmed them. */
  readonly complete: PinStatus
  /** The rows may lack changes of the pinset, so a pin without a row may be incomplete. */
  readonly isBehind: boolean
}

export function countStatuses(
  counts: readonly Count[],
  attempts: Iterable<Attempt>,
  { assigned, remote, complete, isBehind }: CountOptions,
): PinCounts {
  const byStatus = new Map<PinStatus, number>([['remote', remote]])
  const add = (status: PinStatus, rows: number): void => void byStatus.set(status, (byStatus.get(status) ?? 0) + rows)
  for (const { status, rows } of counts) {
    if (status !== 'pinned') add(status, rows)
  }

  const unfinished = countRows(counts, ({ status }) => status.startsWith('pin') && status !== 'pinned')
  const finished = Math.max(0, assigned - unfinished)
  const pinnedRows = countRows(counts, ({ status }) => status === 'pinned')
  const pinned = isBehind ? Math.min(finished, pinnedRows) : finished
  add(complete, pinned)
  add('pin_queued', finished - pinned)

  const arriving = [...attempts].flatMap(({ progress }) => progress ?? [])
  const isTotalKnown = arriving.length > 0 && arriving.every(({ totalBytes }) => totalBytes !== undefined)
  return {
    byStatus: Object.fromEntries([...byStatus].filter(([, rows]) => rows > 0)),
    ...Object.fromEntries(Object.entries(countDamage(counts)).filter(([, rows]) => rows > 0)),
    arrivingBytes: sumBy(arriving, ({ bytes }) => bytes),
    ...(isTotalKnown && { arrivingTotalBytes: sumBy(arriving, ({ totalBytes = 0 }) => totalBytes) }),
  }
}

function countDamage(counts: readonly Count[]): { readonly damaged: number; readonly missing: number } {
  const wanted = counts.filter(({ status }) => status === 'pin_error')
  return {
    damaged: countRows(wanted, ({ damage }) => damage === 'damaged'),
    missing: countRows(wanted, ({ damage }) => damage === 'missing'),
  }
}

export function countQueuedBytes(counts: readonly Count[], attempts: Iterable<Attempt>): number {
  const queued = sumBy(counts, ({ status, pinBytes }) =>
    status === 'pin_queued' || status === 'pinning' ? pinBytes : 0,
  )
  const arrived = sumBy(attempts, ({ progress }) => progress?.bytes ?? 0)
  return Math.min(Math.max(0, Math.round(queued - arrived)), Number.MAX_SAFE_INTEGER)
}

function countRows(counts: readonly Count[], isCounted: (count: Count) => boolean): number {
  return sumBy(counts.filter(isCounted), ({ rows }) => rows)
}
