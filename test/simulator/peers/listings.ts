/**
 * Reads the whole pinset through views that stay open for a long time.
 *
 * A view must show exactly the pins of its revision, with their indexes. It must show the same pins again later, even if new entries or a snapshot
 * were applied, or the log was compacted.
 */
import type { PinsetConsensus } from '@pinset/consensus'
import type { Pin, PinsetView } from '@pinset/interface'

import { checkCounts } from '../invariants/counted-holders.ts'
import { Violation } from '../invariants/violation.ts'
import type { Random } from '../random.ts'
import type { SimulatedPeer } from './peer.ts'
import type { Reply } from './responses.ts'
import { millisecond } from './swarm.ts'
import { anyPeer, type Calls } from './workload.ts'
import type { World } from './world.ts'

export function startListings(world: World, calls: Calls): void {
  world.rhythms.repeat('operation', 'list', world.swarm.workload.list, (random) => list(world, calls, random))
}

/** The index of each pin. */
export type Listing = ReadonlyMap<string, number>

export async function listingOf(world: World, view: PinsetView): Promise<Listing> {
  const listing = new Map<string, number>()
  const pins: Pin[] = []
  for await (const { pin, modifiedIndex } of view.pins()) {
    listing.set(Buffer.from(pin.cid.bytes).toString('latin1'), modifiedIndex)
    pins.push(pin)
  }
  world.guard(() => checkCounts({ allocatedPeers: view.allocatedPeers, held: (peer) => view.held(peer) }, pins))
  return listing
}

/** @throws {Violation} */
export function checkListing(world: World, { name }: SimulatedPeer, revision: number, pins: Listing): void {
  world.followHistory()
  const expected = world.pinset.pinsAt(revision)
  const isSame = pins.size === expected.size && [...pins].every(([key, index]) => expected.get(key) === index)
  if (!isSame) {
    throw new Violation('pinset', `${name} has ${pins.size} pins at ${revision}, the log gives ${expected.size}`)
  }
}

function list(world: World, calls: Calls, random: Random): string | null {
  const peer = anyPeer(world, random)
  if (peer === null) {
    return null
  }
  const pause = random.chance(0.5) ? random.exponential(300 * millisecond) : null
  calls.watch(`list at ${peer.name}`, listAt(world, peer, pause))
  return `${peer.name}${pause === null ? '' : ', twice'}`
}

/** @param pause - in µs, before it is listed again; null: it is not. */
function listAt(world: World, peer: SimulatedPeer, pause: number | null): Promise<Reply<void>> {
  const { process } = peer
  return peer.show(async (consensus: PinsetConsensus) => {
    const view = await consensus.state()
    const look = async (): Promise<void> => {
      const pins = await listingOf(world, view)
      world.trace.mix(view.revision)
      world.trace.mix(pins.size)
      world.guard(() => checkListing(world, peer, view.revision, pins))
    }
    try {
      await look()
      if (pause !== null) {
        await process?.delay(pause)
        await look()
      }
    } finally {
      await view.close()
    }
  })
}
