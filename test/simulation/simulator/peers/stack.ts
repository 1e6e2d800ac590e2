/** Connects the production code of one process of a peer to the simulated ports. */
import { type Logger, silentLogger } from '@pinset/interface'
import type { Raft, RaftBoot, RaftInit } from '@pinset/raft'
import type { Replica, ReplicaComponents, ReplicaInit } from '@pinset/replica/internal'
import { createPlainSigner } from '@pinset/transport/testing'

import { TICKET } from './memberships.ts'
import type { SimulatedPeer } from './peer.ts'
import type { Process } from './process.ts'
import { SimulatedTransport } from './transport.ts'
import { WatchedStorage } from './watched-storage.ts'
import type { World } from './world.ts'

/** What all worlds use of a replica. */
export type AnyReplica = Pick<
  Replica<unknown, unknown>,
  | 'start'
  | 'stop'
  | 'status'
  | 'describe'
  | 'admission'
  | 'events'
  | 'leader'
  | 'addPeer'
  | 'rmPeer'
  | 'changeMember'
  | 'transferLeadership'
>

export interface ReplicaParts {
  readonly components: Omit<ReplicaComponents, 'machine'>
  readonly init: ReplicaInit
}

export interface CreatedReplica {
  readonly consensus: AnyReplica
  /** Call this once consensus has started. */
  readonly started: () => void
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
): CreatedReplica & { readonly transport: SimulatedTransport } {
  const { swarm } = world
  const transport = new SimulatedTransport(world, peer, process)
  const replica = world.createReplica(peer, {
    components: {
      storage: new WatchedStorage(world.distortStorage(storage), peer, process),
      raftTransport: transport,
      rpc: transport.calls,
      dialer: transport,
      signer: createPlainSigner(peer.id),
      clock: process.clock,
      scheduler: process.scheduler,
      logger: { ...silentLogger, error: complains },
      createCore,
    },
    init: {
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
  })
  replica.consensus.events.on('entries:apply', () => {
    if (process.alive && swarm.comparesOften) peer.guard(() => peer.states.shown(replica.consensus.status()))
  })
  replica.consensus.events.on('snapshot:install', () => {
    peer.snapshots++
  })
  return { ...replica, transport }
}
