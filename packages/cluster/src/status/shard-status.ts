/** The copies of a sharded pin are those of its weakest shard. */
import type { GlobalPinInfo } from '@pinset/interface'
import { countCopies, isAllocatedTo } from '@pinset/model'

/** @param shards - in the order of `Pin.shards`. */
export function withWeakestShard(
  root: GlobalPinInfo,
  [top = root, ...shards]: readonly GlobalPinInfo[],
): GlobalPinInfo {
  // All peers keep the top. But while it has as many copies as the other shards need, a lost peer does not matter.
  const needed = Math.min(...shards.map((shard) => countCopies(shard).wanted))
  const counted = countCopies(top).complete < needed ? [top, ...shards] : shards
  const [{ allocations, peers, away } = top] = counted.toSorted(byStrength)

  const missing = shards.filter((shard) => !countCopies(shard).isReachable)
  const counts = {
    total: shards.length,
    complete: shards.filter(isFinished).length,
    missing: missing.length,
    missingBytes: missing.reduce((sum, { bytes = 0 }) => sum + bytes, 0),
  }
  return { ...root, allocations, peers, away, shards: counts }
}

/** Whether each allocated peer that was asked has its copy. */
function isFinished(info: GlobalPinInfo): boolean {
  return info.peers.every(({ peerId, status }) => status === 'pinned' || !isAllocatedTo(info, peerId))
}

/** The weakest first. Among equally weak shards, an error tells most, and then a running fetch. */
function byStrength(a: GlobalPinInfo, b: GlobalPinInfo): number {
  const rank = (info: GlobalPinInfo): readonly number[] => {
    const { complete, isReachable } = countCopies(info)
    const lacks = (wanted: string): boolean => info.peers.every(({ status }) => status !== wanted)
    return [isFinished(info), isReachable, complete, lacks('pin_error'), lacks('pinning')].map(Number)
  }

  const other = rank(b)
  return (
    rank(a)
      .map((value, at) => value - (other[at] ?? 0))
      .find((difference) => difference !== 0) ?? 0
  )
}
