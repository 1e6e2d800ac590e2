/** The status of a large pinset: counters, and some pins with problems. The work does not grow with the pinset. */
import type { PinsetClient } from '@pinset/client'
import type { CopyCounts, GlobalPinInfo, MemberStatus, PinStatus } from '@pinset/interface'
import { countText, FAILED_STATUSES, nameOf, numberText } from '@pinset/model'

import type { Context } from '../context.ts'
import { oneDiskText, printStatusRows, statusToRow } from './status-list.ts'

/** Nobody reads a longer list. */
export const MAX_LISTED = 100

export const REMOVED_HOLDER =
  'the copies of a removed peer are not replaced yet; if this does not change, add a peer or make room'

/**
 * Whether the pinset is too large for a list. Always false for a user who sees only one owner, because the counters are
 * those of all owners.
 */
export async function needsSummary({ client }: Context): Promise<boolean> {
  const pins = await Array.fromAsync(client.pins({ limit: MAX_LISTED + 1 }))
  return pins.length > MAX_LISTED && (await client.me()).seesAllOwners
}

/** Prints at most `MAX_LISTED` pins with problems, and then the counters. */
export async function printStatusSummary(context: Context, members: readonly MemberStatus[]): Promise<void> {
  const { client } = context
  const [counts, problems] = await Promise.all([client.copies(), findProblemPins(client, FAILED_STATUSES, MAX_LISTED)])
  await printStatusRows(context, problems.map(statusToRow))
  context.note(summary(counts, members, problems.length))
}

/**
 * Returns at most `limit` pins: first those with a `failed` status, then those that are still fetched.
 * Pins that only lack the copy of a silent peer are left out, because these may be all pins.
 */
export async function findProblemPins(
  client: PinsetClient,
  failed: readonly PinStatus[],
  limit: number,
): Promise<readonly GlobalPinInfo[]> {
  const found = new Map<string, GlobalPinInfo>()
  for (const filter of [failed, ['pin_queued', 'pinning'] as const]) {
    for await (const info of client.statusAll({ filter, limit })) {
      found.set(info.cid.toString(), info)
      if (found.size === limit) return [...found.values()]
    }
  }
  return [...found.values()]
}

/** For example `20,400 pins: 20,399 complete, 1 incomplete; 1 pin has no reachable copy; bob does not answer`. */
function summary(counts: CopyCounts, members: readonly MemberStatus[], listed: number): string {
  const { total, incomplete, failed, withoutCopy, silentPeers, isExact } = counts
  const [atMost, atLeast] = isExact ? ['', ''] : ['at most ', 'at least ']
  const states = [
    [total - incomplete, atMost, 'complete'],
    [incomplete - failed, incomplete === total ? '' : atLeast, 'incomplete'],
    [failed, atLeast, 'failed'],
  ] as const
  const texts = states.flatMap(([count, bound, state]) => (count > 0 ? `${bound}${numberText(count)} ${state}` : []))
  return [
    `${countText(total, 'pin')}: ${texts.join(', ')}`,
    ...(withoutCopy > 0 ? [`${atLeast}${countText(withoutCopy, 'pin has', 'pins have')} no reachable copy`] : []),
    ...oneDiskText(counts.onOneDisk ?? 0),
    ...(counts.hasRemovedHolder === true ? [REMOVED_HOLDER] : []),
    ...members
      .filter(({ peerId }) => silentPeers.includes(peerId))
      .map(
        (member) =>
          `${nameOf(member)} ${member.reachable ? 'cannot keep copies now (see `pinset cluster status`)' : 'does not answer'}`,
      ),
    `${listed === MAX_LISTED ? `only ${MAX_LISTED} are shown; ` : ''}\`pinset status --all\` lists all pins`,
  ].join('; ')
}
