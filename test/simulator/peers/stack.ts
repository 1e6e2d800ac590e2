/** The production code of one process of a peer: consensus, and the allocation of pins above it. Only the ports are simulated. */
import { type Logger, type Rpc, silentLogger } from '@pinset/interface'
import type { Raft, RaftBoot, RaftInit } from '@pinset/raft'
import type { Clock } from '@pinset/replica'

import { Allocator } from '../../../packages/cluster/src/allocator/allocator.ts'
import { MemberReports } from '../../../packages/cluster/src/members/member-reports.ts'
import { INFO, LEAVE, type PeerResponse, REBALANCE } from '../../../packages/cluster/src/rpc/methods.ts'
import { checkAllocations } from '../invariants/pin-holders.ts'
import { TICKET } from './memberships.ts'
import type { SimulatedPeer } from './peer.ts'
import type { Process } from './process.ts'
import { SimulatedTransport } from './transport.ts'
import { WatchedConsensus } from './watched-consensus.ts'
import { WatchedStorage } from './watched-storage.ts'
import type { World } from './world.ts'

export interface Stack {
  readonly transport: SimulatedTransport
  readonly consensus: WatchedConsensus
  /** Call this once consensus has started. */
  readonly startAllocation: () => void
}

export interface StackInit {
  readonly storage: ConstructorParameters<typeof WatchedStorage>[0]
  readonly createCore: (init: RaftInit, boot: RaftBoot) => Raft
  readonly complains: Logger['error']
}

export function createStack(
  world: World,
  peer: SimulatedPeer,
  process: Process,
  { storage, createCore, complains }: StackInit,
): Stack {
  const { swarm } = world
  const transport = new SimulatedTransport(world, peer, process)
  const consensus = new WatchedConsensus(
    {
      storage: new WatchedStorage(world.distortStorage(storage), peer, process),
      raftTransport: transport,
      rpc: transport.calls,
      dialer: transport,
      clock: process.clock,
      scheduler: process.scheduler,
      logger: { ...silentLogger, error: complains },
      createCore,
      allocate: (request) => {
        const allocations = allocator.allocate(request)
        const { min: replicationFactorMin, max: replicationFactorMax } = request
        const members = consensus.peers().membership.members.map(({ peerId }) => peerId)
        peer.guard(() => checkAllocations({ replicationFactorMin, replicationFactorMax, allocations }, members))
        return allocations
      },
    },
    {
      peerId: peer.id,
      name: peer.name,
      site: world.siteOf(peer),
      addresses: [peer.address],
      electionTimeoutMs: swarm.electionTimeoutMs,
      heartbeatMs: swarm.heartbeatMs,
      random: () => process.random.float(),
      join: peer.join === null ? null : { addresses: peer.join, ticket: TICKET },
      limits: swarm.limits,
    },
    (write) => peer.guard(() => world.pinRules.asked(peer, write)),
  )
  const allocator = createAllocator(consensus, transport.calls, process.clock, swarm.repinAfterMs)
  return {
    transport,
    consensus,
    startAllocation: () => startAllocation(world, peer, { consensus, transport, allocator }),
  }
}

function createAllocator(consensus: WatchedConsensus, rpc: Rpc, clock: Clock, repinAfterMs: number): Allocator {
  const reports = new MemberReports({ consensus, rpc, clock })
  return new Allocator({ consensus, reports, rpc, clock, logger: silentLogger }, { repinAfterMs })
}

/** As `handleMemberRequests` does it. */
function startAllocation(
  world: World,
  peer: SimulatedPeer,
  {
    consensus,
    transport: { calls: rpc },
    allocator,
  }: Pick<Stack, 'consensus' | 'transport'> & { readonly allocator: Allocator },
): void {
  rpc.handle(INFO, async () => infoOf(world, peer))
  rpc.handle(LEAVE, ({ peerId }) => allocator.leave(peerId))
  rpc.handle(REBALANCE, ({ dryRun }, { signal }) => allocator.rebalance(dryRun, signal))
  consensus.whileLeading(allocator.leaderTask)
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
    logFreeBytes: null,
    linkedMembers: [],
    ipfsNeighbours: [],
    hasOtherPins: false,
    lackingPins: [],
    revision: consensus?.status().appliedIndex ?? 0,
  }
}
