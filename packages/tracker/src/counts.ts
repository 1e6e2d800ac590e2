/** Turns the counts of the store and the running attempts into the figures that a peer reports. */
import type { PinCounts, PinStatus } from '@pinset/interface'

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

  const unfinished = sum(counts, 'rows', ({ status }) => status.startsWith('pin') && status !== 'pinned')
  const finished = Math.max(0, assigned - unfinished)
  const pinnedRows = sum(counts, 'rows', ({ status }) => status === 'pinned')
  const pinned = isBehind ? Math.min(finished, pinnedRows) : finished
  add(complete, pinned)
  add('pin_queued', finished - pinned)

  const arriving = [...attempts].flatMap(({ progress }) => progress ?? [])
  const isTotalKnown = arriving.length > 0 && arriving.every(({ totalBytes }) => totalBytes !== undefined)
  return {
    byStatus: Object.fromEntries([...byStatus].filter(([, rows]) => rows > 0)),
    ...Object.fromEntries(Object.entries(countDamage(counts)).filter(([, rows]) => rows > 0)),
    arrivingBytes: sum(arriving, 'bytes'),
    ...(isTotalKnown && { arrivingTotalBytes: sum(arriving, 'totalBytes') }),
  }
}

function countDamage(counts: readonly Count[]): { readonly damaged: number; readonly missing: number } {
  const wanted = counts.filter(({ status }) => status === 'pin_error')
  return {
    damaged: sum(wanted, 'rows', ({ damage }) => damage === 'damaged'),
    missing: sum(wanted, 'rows', ({ damage }) => damage === 'missing'),
  }
}

export function countQueuedBytes(counts: readonly Count[], attempts: Iterable<Attempt>): number {
  const queued = sum(counts, 'pinBytes', ({ status }) => status === 'pin_queued' || status === 'pinning')
  const arrived = sum(
    [...attempts].flatMap(({ progress }) => progress ?? []),
    'bytes',
  )
  return Math.min(Math.max(0, Math.round(queued - arrived)), Number.MAX_SAFE_INTEGER)
}

function sum<Key extends string, Item extends { readonly [Name in Key]?: number }>(
  items: readonly Item[],
  key: Key,
  counts: (item: Item) => boolean = () => true,
): number {
  return items.reduce((total, item) => total + (counts(item) ? (item[key] ?? 0) : 0), 0)
}
