/**
 * Which blocks the release of an old version depends on.
 *
 * A peer stores a block once for both versions. If the peer keeps the new version, the release takes no copy of this
 * block away, so a check of the block would protect nothing. But a peer that keeps only the old version loses its copy,
 * which may be the last sound one.
 */
import type { AbortOptions, Consensus, PeerId, Pin, Rpc } from '@pinset/interface'
import { cidKey, isAllocatedTo } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { askStatus } from './member-copies.ts'

interface BasesComponents {
  readonly consensus: Pick<Consensus, 'peers'>
  readonly rpc: Pick<Rpc, 'call'>
}

/**
 * Returns a function that gives the _bases_ of a new part: the old parts whose blocks need no check. A part is a shard,
 * or a pin without shards.
 */
export function findBases(
  parts: readonly Pin[],
  oldParts: readonly Pin[],
  holders: ReadonlyMap<Pin, readonly PeerId[]>,
): (part: Pin) => readonly CID[] {
  const recursive = oldParts.filter(({ mode }) => mode === 'recursive')
  const oldKeys = new Set(recursive.map(({ cid }) => cidKey(cid)))
  const newKeys = new Set(parts.map(({ cid }) => cidKey(cid)))
  const dropped = recursive.filter(({ cid }) => !newKeys.has(cidKey(cid)))

  return (part) => {
    if (part.mode === 'direct') return []
    if (oldKeys.has(cidKey(part.cid))) return [part.cid]

    const keepsPart = (peerId: PeerId): boolean => isAllocatedTo(part, peerId)
    return dropped.filter((old) => holders.get(old)?.every(keepsPart)).map(({ cid }) => cid)
  }
}

/** The allocated peers of each pin, and the former peers that report an unfinished hand-over. */
export async function findHolders(
  { consensus, rpc }: BasesComponents,
  pins: readonly Pin[],
  { signal }: AbortOptions,
): Promise<ReadonlyMap<Pin, readonly PeerId[]>> {
  const members = consensus.peers().membership.members.map(({ peerId }) => peerId)
  const holders = new Map(pins.map((pin) => [pin, members.filter((peerId) => isAllocatedTo(pin, peerId))]))

  await Promise.all(
    members.map(async (peerId) => {
      const others = pins.filter((pin) => !isAllocatedTo(pin, peerId))
      const cids = others.map(({ cid }) => cid)
      const { results } = await askStatus(rpc, peerId, cids, { signal })
      for (const [at, pin] of others.entries()) {
        if (results[at] && results[at].status !== 'remote') holders.get(pin)?.push(peerId)
      }
    }),
  )
  return holders
}
