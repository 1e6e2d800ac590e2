/** Simple reads and writes of pins. Nobody waits for their responses. */
import type { CID } from 'multiformats/cid'

import type { Service } from '../lasting/load.ts'
import type { Random } from '../random.ts'
import type { SimulatedPeer } from './peer.ts'
import { cidOf, requestOf } from './pin-options.ts'
import type { PinsetWorld } from './pinset-world.ts'
import { drawList, drawWrite } from './request-workload.ts'
import type { Reply } from './responses.ts'
import { anyPeer, type Calls } from './workload.ts'

/** Only the load under lasting faults pins these. */
const firstLastingCid = 4_000_000
const firstLargeCid = 5_000_000

export function startPinClients(world: PinsetWorld, calls: Calls): void {
  world.rhythms.repeat('operation', 'client', world.swarm.workload.operation, (random) => operate(world, calls, random))
}

export function pinService(world: PinsetWorld): Service {
  const cidAt = ({ ordinal }: SimulatedPeer): CID => cidOf(firstLastingCid + ordinal)
  return {
    canApplySlowly: false,
    write: (peer) => {
      const request = { ...requestOf(cidAt(peer), 'load'), metadata: { number: `${world.newNumber()}` } }
      return peer.ask((consensus) => consensus.logPin(request))
    },
    writeLarge: (peer) => {
      const metadata = { a: 'x'.repeat(7500), b: 'x'.repeat(7500) }
      const request = { ...requestOf(cidOf(firstLargeCid + world.newNumber()), 'large'), metadata }
      return peer.ask((consensus) => consensus.logPin(request))
    },
    read: (peer) => read(peer, cidAt(peer), 'linearizable'),
  }
}

function operate(world: PinsetWorld, calls: Calls, random: Random): string | null {
  const { workload } = world.swarm
  const peer = anyPeer(world, random)
  if (peer === null) {
    return null
  }
  if (random.chance(workload.read)) {
    const consistency = random.chance(0.7) ? 'linearizable' : 'local'
    calls.watch(`read of ${peer.name}`, read(peer, cidOf(random.int(workload.cids)), consistency))
    return `read, ${peer.name}, ${consistency}`
  }
  const isList = random.chance(0.2)
  const count = isList ? 1 : random.between(1, workload.burst)
  for (let i = 0; i < count; i++) {
    const { kind, send } = (isList ? drawList : drawWrite)(world, peer, random)
    calls.watch(`${kind} at ${peer.name}`, peer.ask<unknown>(send))
  }
  return `${isList ? 'a list' : `${count} writes`}, ${peer.name}`
}

export function read(peer: SimulatedPeer, cid: CID, consistency: 'linearizable' | 'local'): Promise<Reply<number>> {
  return peer.show(async (consensus) => {
    const { records } = await consensus.find([cid], { consistency })
    return records[0]?.modifiedIndex ?? 0
  })
}
