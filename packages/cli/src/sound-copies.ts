/** Counts the copies of each pin for `pinset verify --content`. */
import type { GlobalPinInfo, PinInfo } from '@pinset/interface'
import { countNodes, countText, FETCHING_STATUSES, SAFE_COPIES } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { Context } from './context.ts'

const MOST_NAMED = 20

export type Status = Omit<GlobalPinInfo, 'revision'>

export interface CopyCount {
  readonly pins: number
  /** The smallest number of copies of any pin. */
  readonly fewest: number
  /** The number of pins with too few copies, and lines about the first of them. */
  readonly lacking: number
  readonly details: readonly string[]
}

/**
 * A pin needs a copy on each peer that it is allocated to. A pin for all peers needs two, or one with a single peer.
 *
 * @param cids - empty: all pins.
 */
export async function countSoundCopies(
  { client }: Context,
  cids: readonly CID[],
  isSound: (peer: PinInfo, info: Status) => boolean,
): Promise<CopyCount> {
  const count = { pins: 0, fewest: Infinity, lacking: 0 }
  const details: string[] = []

  for await (const info of client.statusAll(cids.length > 0 ? { cids } : {})) {
    if (cids.length === 0 && isRemoved(info)) continue

    const { allocations, away = [], cid, name, peers } = info
    const copies = countNodes(peers.filter((peer) => isSound(peer, info)))
    const needed = allocations.length || Math.min(SAFE_COPIES, peers.length + away.length)
    count.pins += 1
    count.fewest = Math.min(count.fewest, copies)
    if (copies >= needed) continue

    count.lacking += 1
    if (count.lacking <= MOST_NAMED) {
      details.push(`${name || cid.toString()}: ${copies} of ${countText(needed, 'sound copy', 'sound copies')}`)
    }
  }

  if (count.lacking > MOST_NAMED) details.push(`and ${count.lacking - MOST_NAMED} more`)
  return { ...count, details }
}

/** The list also has the pins that peers still have to remove. */
function isRemoved({ allocations, peers }: Status): boolean {
  const isWanted = peers.some(({ status }) => status === 'pinned' || FETCHING_STATUSES.includes(status))
  return allocations.length === 0 && !isWanted
}
