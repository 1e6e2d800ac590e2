/** Compares the current allocations of all pins with new ones. Pins differ, for example, after a peer was added. */
import type { PeerId, Pin, PinsetView, RebalancePlan } from '@pinset/interface'

import type { PeerResponse } from '../rpc/methods.ts'

export async function planRebalancing(
  view: PinsetView,
  /** The allocations that the pin would get now. */
  allocatedPeersOf: (pin: Pin) => readonly PeerId[],
  signal: AbortSignal,
): Promise<Omit<RebalancePlan, 'bytes'>> {
  const changes = new Map<PeerId, number>()
  const change = (peers: readonly PeerId[], by: 1 | -1): void => {
    for (const peerId of peers) changes.set(peerId, (changes.get(peerId) ?? 0) + by)
  }
  let pins = 0
  let copies = 0
  for await (const { pin } of view.pins({ signal })) {
    const { allocations } = pin
    if (allocations.length === 0) continue
    const allocatedPeers = allocatedPeersOf(pin)
    const added = allocatedPeers.filter((peerId) => !allocations.includes(peerId))
    const removed = allocations.filter((peerId) => !allocatedPeers.includes(peerId))
    if (added.length + removed.length === 0) continue
    pins += 1
    copies += added.length
    change(added, 1)
    change(removed, -1)
  }
  return { pins, copies, changes: [...changes].map(([peerId, difference]) => ({ peerId, pins: difference })) }
}

/** The average size of a pin. Null: no peer knows. */
export function averagePinBytes(responses: readonly Pick<PeerResponse, 'storage' | 'pins'>[]): number | null {
  let usedBytes = 0
  let stored = 0
  for (const { storage, pins } of responses) {
    if (storage === null) continue
    usedBytes += storage.usedBytes
    stored += pins.byStatus.pinned ?? 0
  }
  return stored === 0 ? null : usedBytes / stored
}
