/**
 * Reads the whole pinset through views that stay open for a long time.
 *
 * A view must show exactly the pins of its revision, with their indexes and the usage of their owners. It must show the
 * same pins again later, even if new entries or a snapshot were applied, or the log was compacted.
 */
import type { PinsetConsensus } from '@pinset/consensus/internal'
import type { IndexedRequest, OwnerUsage, Pin, PinsetView, RequestSelection } from '@pinset/interface'
import { allocationsOf, ownedBy } from '@pinset/model'
import { isDeepStrictEqual } from 'node:util'

import { checkCounts } from '../invariants/counted-holders.ts'
import { checkListed } from '../invariants/listed-requests.ts'
import { Violation } from '../invariants/violation.ts'
import { checkWanted } from '../invariants/wanted-pins.ts'
import type { Random } from '../random.ts'
import type { SimulatedPeer } from './peer.ts'
import type { PinsetWorld } from './pinset-world.ts'
import { OWNERS } from './request-workload.ts'
import type { Reply } from './responses.ts'
import { millisecond } from './swarm.ts'
import { anyPeer, type Calls } from './workload.ts'

export function startListings(world: PinsetWorld, calls: Calls): void {
  world.rhythms.repeat('operation', 'list', world.swarm.workload.list, (random) => list(world, calls, random))
}

/** Reads everything that a view knows, and compares it with the log. */
export async function checkView(world: PinsetWorld, { name }: SimulatedPeer, view: PinsetView): Promise<void> {
  const { revision } = view
  const records = await collect(view.pins())
  const requests = records.flatMap((record) => record.requests)
  // Any request gives the limits of the selections.
  const { owner = '', createdMs = 0, expireAtMs = null } = requests[revision % requests.length] ?? {}
  const selections: readonly RequestSelection[] = [
    { by: 'owner', owner, ...[{}, { beforeMs: createdMs }, { afterMs: createdMs }][revision % 3] },
    { by: 'name', ...[{}, { name: 'site' }, { name: 'site', owner }, { owner }][revision % 4] },
    { by: 'successor' },
  ]
  const lists: IndexedRequest[][] = []
  for (const select of selections) lists.push(await collect(view.requests(select)))
  const beforeMs = expireAtMs ?? Number.MAX_SAFE_INTEGER
  const due = await collect(view.pins({ select: { by: 'due', beforeMs } }))
  const usages: OwnerUsage[] = []
  for (const each of OWNERS) usages.push(await view.usage(each))
  const sums = await view.allocations(owner)
  world.trace.mix(revision)
  world.trace.mix(requests.length)

  world.guard(() => {
    world.followHistory()
    const same = (rule: string, has: unknown, must: unknown): void => {
      if (!isDeepStrictEqual(has, must)) {
        throw new Violation(rule, `${name} has ${JSON.stringify(has)} at ${revision}, not ${JSON.stringify(must)}`)
      }
    }
    const { length } = world.pinset.wantedAt(revision)
    same('pinset', { listed: records.length, counted: view.count }, { listed: length, counted: length })
    const pins = records.map(({ pin }) => pin)
    for (const [at, { cid }] of pins.entries()) {
      checkWanted(name, cid, world.pinset.versionAt(cid, revision), records[at])
    }
    checkCounts({ allocatedPeers: view.allocatedPeers, assignedTo: (peer) => view.assignedTo(peer) }, pins)
    for (const [at, select] of selections.entries()) checkListed(select, lists[at] ?? [], requests)
    const expired = new Set(
      requests.filter((each) => (each.expireAtMs ?? Infinity) < beforeMs).map(({ cid }) => cid.toString()),
    )
    same('indexes', due.map(({ pin }) => pin.cid.toString()).sort(), [...expired].sort())
    for (const usage of usages) same('usage', usage, world.pinset.usageAt(usage.owner, revision))

    const owned = records.flatMap((record) => ownedBy(record, owner)?.pin ?? [])
    same('usage', Object.fromEntries(sums.map(({ allocations, ...sum }) => [allocations.join(), sum])), sumUp(owned))
  })
}

/** By the sorted allocations. */
function sumUp(pins: readonly Pin[]): object {
  const sums: Record<string, Record<'pins' | 'bytes' | 'unknownSizes', number>> = {}
  for (const { placement, bytes } of pins) {
    const key = allocationsOf({ placement }).toSorted().join()
    sums[key] ??= { pins: 0, bytes: 0, unknownSizes: 0 }
    sums[key].pins += 1
    sums[key].bytes += bytes ?? 0
    sums[key].unknownSizes += Number(bytes === undefined)
  }
  return sums
}

function list(world: PinsetWorld, calls: Calls, random: Random): string | null {
  const peer = anyPeer(world, random)
  if (peer === null) {
    return null
  }
  const pause = random.chance(0.5) ? random.exponential(300 * millisecond) : null
  calls.watch(`list at ${peer.name}`, listAt(world, peer, pause))
  return `${peer.name}${pause === null ? '' : ', twice'}`
}

/** @param pause - in µs, before it is listed again; null: it is not. */
function listAt(world: PinsetWorld, peer: SimulatedPeer, pause: number | null): Promise<Reply<void>> {
  const { process } = peer
  return peer.show(async (consensus: PinsetConsensus) => {
    const view = await consensus.state()
    try {
      await checkView(world, peer, view)
      if (pause !== null) {
        await process?.delay(pause)
        await checkView(world, peer, view)
      }
    } finally {
      await view.close()
    }
  })
}

async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = []
  for await (const item of items) all.push(item)
  return all
}
