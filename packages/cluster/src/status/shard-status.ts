/** The copies of a sharded pin are those of its weakest shard. */
import type { GlobalPinInfo, PeerId, ShardHolder } from '@pinset/interface'
import { countCopies, isAllocatedTo, sumBy } from '@pinset/model'

/**
 * Returns the status of a sharded pin: the peers of its weakest shard, and the counts of all shards.
 *
 * @param shards - in the order of `Pin.shards`.
 * @param options.isLocal - other members were not asked, so nothing is known to be missing.
 */
export function withWeakestShard(
  root: GlobalPinInfo,
  [top = root, ...shards]: readonly GlobalPinInfo[],
  { isLocal }: { readonly isLocal: boolean },
): GlobalPinInfo {
  // All peers keep the top. But while it has as many copies as the other shards need, a lost peer does not matter.
  const needed = Math.min(...shards.map((shard) => countCopies(shard).wanted))
  const counted = countCopies(top).complete < needed ? [top, ...shards] : shards
  const known = isLocal
    ? counted.filter((shard) => shard.peers.some(({ peerId }) => isAllocatedTo(shard, peerId)))
    : counted
  const [{ allocations, peers, away } = shards[0] ?? top] = known.toSorted(byStrength)

  const missing = isLocal ? [] : shards.filter((shard) => !countCopies(shard).isReachable)
  const counts = {
    total: shards.length,
    complete: shards.filter(isFinished).length,
    missing: missing.map(({ cid }) => cid),
    missingBytes: sumBy(missing, ({ bytes = 0 }) => bytes),
    holders: listHolders(shards),
  }

  // A complete copy has the date of its pin, and shards have none.
  const dated = peers.map((peer) => ({ ...peer, timestampMs: Math.max(peer.timestampMs, root.createdMs) }))
  return { ...root, allocations, peers: dated, away, shards: counts }
}

function listHolders(shards: readonly GlobalPinInfo[]): readonly ShardHolder[] {
  const holders = new Map<PeerId, ShardHolder>()
  for (const { allocations, peers, bytes = 0 } of shards) {
    for (const peerId of allocations.length > 0 ? allocations : peers.map((peer) => peer.peerId)) {
      const { status, progress } = peers.find((peer) => peer.peerId === peerId) ?? {}
      const sum = holders.get(peerId) ?? { total: 0, bytes: 0, complete: 0, arrivedBytes: 0 }
      holders.set(peerId, {
        peerId,
        total: sum.total + 1,
        bytes: sum.bytes + bytes,
        complete: sum.complete + Number(status === 'pinned'),
        arrivedBytes: sum.arrivedBytes + (status === 'pinned' ? bytes : (progress?.bytes ?? 0)),
      })
    }
  }
  return [...holders.values()]
}

/** Whether each allocated peer in this status has its copy. False if there is no such peer. */
function isFinished(info: GlobalPinInfo): boolean {
  const allocated = info.peers.filter(({ peerId }) => isAllocatedTo(info, peerId))
  return allocated.length > 0 && allocated.every(({ status }) => status === 'pinned')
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
