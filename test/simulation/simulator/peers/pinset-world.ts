/** The world whose peers run the pinset, and the allocation of pins above it. */
import { type Rpc, silentLogger, type StateWrite } from '@pinset/interface'
import type { Entry, Index, NodeId } from '@pinset/raft'
import type { Clock } from '@pinset/replica/internal'

import { INFO, type PeerResponse } from '../../../../packages/members/src/calls/methods.ts'
import { MemberReports } from '../../../../packages/members/src/reports/member-reports.ts'
import { EXTENSIONS } from '../../../../packages/peer/src/extensions.ts'
import { Allocator } from '../../../../packages/placement/src/allocator/allocator.ts'
import { LEAVE, REBALANCE } from '../../../../packages/placement/src/allocator/calls.ts'
import { checkAllocations } from '../invariants/pin-holders.ts'
import type { SimulatedPeer } from './peer.ts'
import { PinRules } from './pin-rules.ts'
import { PinsetModel } from './pinset-model.ts'
import type { ReplicaParts, CreatedReplica } from './stack.ts'
import { WatchedConsensus } from './watched-consensus.ts'
import { World } from './world.ts'

export class PinsetWorld extends World {
  readonly pinset = new PinsetModel((event) => this.count(event))
  readonly #pinRules = new PinRules(this)

  createReplica(peer: SimulatedPeer, { components, init }: ReplicaParts): CreatedReplica {
    const { rpc, clock } = components
    const consensus = new WatchedConsensus(
      {
        ...components,
        extensions: EXTENSIONS,
        allocate: (request) => {
          const allocations = allocator.allocate(request)
          const { min: replicationFactorMin, max: replicationFactorMax } = request
          const members = consensus.peers().membership.members.map(({ peerId }) => peerId)
          peer.guard(() => checkAllocations({ replicationFactorMin, replicationFactorMax, allocations }, members))
          return allocations
        },
      },
      init,
      (write) => peer.guard(() => this.#pinRules.asked(peer, write)),
    )
    const allocator = createAllocator(consensus, rpc, clock, this.swarm.repinAfterMs)
    const started = (): void => {
      // As `handleMemberRequests` does it.
      rpc.handle(INFO, async () => infoOf(this, peer))
      rpc.handle(LEAVE, ({ peerId }) => allocator.leave(peerId))
      rpc.handle(REBALANCE, ({ dryRun }, { signal }) => allocator.rebalance(dryRun, signal))
      consensus.whileLeading(allocator.leaderTask)
    }
    return { consensus, started }
  }

  written(node: NodeId, from: Index, write: StateWrite): void {
    this.pinset.written(node, from, write)
  }

  protected committed(entry: Entry): void {
    for (const change of this.pinset.apply(entry)) this.#pinRules.changed(entry, change)
  }
}

function createAllocator(consensus: WatchedConsensus, rpc: Rpc, clock: Clock, repinAfterMs: number): Allocator {
  const reports = new MemberReports({ consensus, rpc, clock })
  return new Allocator({ consensus, reports, rpc, clock, logger: silentLogger }, { repinAfterMs })
}

function infoOf(world: World, peer: SimulatedPeer): PeerResponse {
  const { id, name, ordinal, control, consensus, ipfsDownUntil } = peer
  return {
    name,
    addresses: [],
    version: '',
    ipfs: world.now < ipfsDownUntil ? null : { id, addresses: [] },
    ipfsError: '',
    ipfsDisconnected: [],
    storage: { usedBytes: 1e12, freeBytes: control.isFull ? 0 : 1e12 * (ordinal + 1) },
    tags: { site: world.siteOf(peer) },
    pins: { byStatus: {}, arrivingBytes: 0 },
    addedPins: 0,
    queuedBytes: 0,
    backlog: 0,
    logFreeBytes: null,
    connectedMembers: [],
    ipfsNeighbours: [],
    revision: consensus?.status().appliedIndex ?? 0,
  }
}
