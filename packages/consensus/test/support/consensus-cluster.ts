/**
 * Peers in one process: the production consensus and storage over disks in memory that crash, and a network that can be
 * cut. Time is real and fast.
 */
import {
  type ClusterStatus,
  DEFAULT_PIN_OPTIONS,
  type Logger,
  type PeerId,
  type PinRequest,
  type PinsetView,
  silentLogger,
} from '@pinset/interface'
import { createStorage, openStorage } from '@pinset/storage'
import { MemoryDisk } from '@pinset/storage/testing'
import { type Transport } from '@pinset/transport'
import { MemoryTransports } from '@pinset/transport/testing'
import { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'
import { sha256 } from 'multiformats/hashes/sha2'

import { foundCluster } from '../../../replica/src/membership/next-membership.ts'
import type { Clock } from '../../../replica/src/ports.ts'
import { type ReplicaLimits, type JoinInit } from '../../../replica/src/settings.ts'
import { OPERATION_VERSION } from '../../src/codec/limits.ts'
import type { Extension } from '../../src/internal.ts'
import type { Admit } from '../../src/machine/machine.ts'
import { PinsetConsensus } from '../../src/pinset-consensus.ts'
import { invitationOf, ticketOf } from '../fakes/samples.ts'

/** Every peer can join with this ticket. */
export const TICKET = ticketOf('everybody')

export const realClock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  setTimer: (delayMs, callback) => {
    const timer = setTimeout(callback, delayMs)
    return () => clearTimeout(timer)
  },
}

type Storage = Awaited<ReturnType<typeof openStorage>>

export interface Running {
  readonly consensus: PinsetConsensus
  readonly transport: Transport
  readonly storage: Storage
}

export interface ConsensusPeerOptions {
  readonly name?: string
  readonly limits?: Partial<ReplicaLimits>
  readonly join?: JoinInit | null
  readonly admit?: Admit
  readonly extensions?: readonly Extension[]
}

export class ConsensusPeer {
  readonly peerId: PeerId
  readonly disk = new MemoryDisk()
  readonly #cluster: ConsensusCluster
  #crashes = 0
  running: Running | null = null
  options: ConsensusPeerOptions

  constructor(cluster: ConsensusCluster, peerId: PeerId, options: ConsensusPeerOptions) {
    this.#cluster = cluster
    this.peerId = peerId
    this.options = options
  }

  get address(): string {
    return `/memory/${this.peerId}/p2p/${this.peerId}`
  }

  get consensus(): PinsetConsensus {
    if (this.running === null) {
      throw new Error(`${this.peerId} does not run`)
    }
    return this.running.consensus
  }

  get status(): ClusterStatus {
    return this.consensus.status()
  }

  async create(storageId: string, founds: boolean): Promise<void> {
    const member = {
      peerId: this.peerId,
      storageId,
      name: `name of ${this.peerId}`,
      addresses: [this.address],
      supportedVersion: OPERATION_VERSION,
    }
    const secret = new Uint8Array(32).fill(7)
    const founded = founds
      ? foundCluster({ member, secret, timeMs: Date.now(), invitations: [invitationOf(TICKET)] })
      : null
    await createStorage(this.disk.mount(), {
      storageId,
      cluster: founded === null ? null : { clusterId: founded.clusterId, epoch: 1, entry: founded.entry },
    })
  }

  async start(): Promise<void> {
    const storage = await openStorage(this.disk.mount())
    const { electionTimeoutMs, logger } = this.#cluster
    const transport = this.#cluster.network.createTransport(this.peerId, { electionTimeoutMs, logger })
    const consensus = new PinsetConsensus(
      {
        storage,
        raftTransport: transport,
        rpc: transport,
        dialer: transport,
        signer: transport.signer,
        clock: realClock,
        logger,
        admit: this.options.admit,
        extensions: this.options.extensions,
        allocate: ({ present, max }) => {
          const all = this.#cluster.peers.map(({ peerId }) => peerId)
          return [...new Set([...present, ...all])].slice(0, max).toSorted()
        },
      },
      {
        peerId: this.peerId,
        name: this.options.name ?? `name of ${this.peerId}`,
        addresses: [this.address],
        electionTimeoutMs,
        heartbeatMs: electionTimeoutMs / 5,
        random: Math.random,
        join: this.options.join ? { ticket: TICKET, ...this.options.join } : null,
        limits: { leaderWaitMs: 5_000, handoverWaitMs: 1_000, ...this.options.limits },
      },
    )
    this.running = { consensus, transport, storage }
    consensus.events.on('database:abandon', () => void this.#restart())
    await transport.start(consensus.admission)
    await consensus.start()
  }

  async stop(): Promise<void> {
    const { running } = this
    this.running = null
    await running?.consensus.stop()
    await running?.transport.stop()
    await running?.storage.close()
  }

  /** A crash may end the restart at any point. */
  async #restart(): Promise<void> {
    const crashes = this.#crashes
    try {
      await this.stop()
      if (this.#crashes === crashes) await this.start()
    } catch (err) {
      if (this.#crashes === crashes) throw err
    }
  }

  /** Power goes: nothing is handed over, what was not synced is lost. */
  async crash(): Promise<void> {
    const { running } = this
    this.running = null
    this.#crashes += 1
    this.#cluster.network.isolate(this.peerId)
    this.disk.crash()
    await running?.transport.stop()
    await running?.consensus.stop()
    await running?.storage.close().catch(() => {})
    this.#cluster.network.heal(this.peerId)
  }
}

export class ConsensusCluster {
  readonly network = new MemoryTransports()
  readonly peers: ConsensusPeer[] = []
  readonly electionTimeoutMs: number
  readonly logger: Logger

  constructor(electionTimeoutMs = 150, logger: Logger = silentLogger) {
    this.electionTimeoutMs = electionTimeoutMs
    this.logger = logger
  }

  /** A new peer, not started. */
  async add(options: ConsensusPeerOptions & { readonly founds?: boolean } = {}): Promise<ConsensusPeer> {
    const number = this.peers.length + 1
    const peer = new ConsensusPeer(this, `12D3KooWpeer${number}` as PeerId, options)
    await peer.create(`storage-${number}-${Math.random().toString(36).slice(2)}`, options.founds === true)
    this.peers.push(peer)
    return peer
  }

  /** A cluster of this many voters, all started and in agreement. */
  static async start(
    size: number,
    options: ConsensusPeerOptions & { readonly logger?: Logger } = {},
  ): Promise<ConsensusCluster> {
    const cluster = new ConsensusCluster(150, options.logger)
    const first = await cluster.add({ ...options, founds: true })
    await first.start()
    for (let number = 2; number <= size; number += 1) {
      const peer = await cluster.add({ ...options, join: { addresses: [first.address] } })
      await peer.start()
    }
    await until(
      () =>
        cluster.running.every(
          (peer) => votersOf(peer.status) === size && !peer.status.pending && peer.status.leader !== null,
        ),
      () => cluster.describe(),
    )
    // The leader has committed an entry of its term: indices do not move by themselves any more.
    await Promise.all(cluster.peers.map((peer) => peer.consensus.ready()))
    await cluster.agreed()
    return cluster
  }

  get running(): readonly ConsensusPeer[] {
    return this.peers.filter((peer) => peer.running !== null)
  }

  async leader(): Promise<ConsensusPeer> {
    return await until(
      () => this.running.find((peer) => peer.status.role === 'leader'),
      () => this.describe(),
    )
  }

  async follower(): Promise<ConsensusPeer> {
    const leader = await this.leader()
    return await until(
      () => this.running.find((peer) => peer !== leader && peer.status.leader === leader.peerId),
      () => this.describe(),
    )
  }

  /** All running peers have applied the same, up to the end of the log. */
  async agreed(): Promise<void> {
    await until(
      () => {
        const statuses = this.running.map((peer) => peer.status)
        const [first] = statuses
        return (
          first !== undefined &&
          statuses.every(
            (status) =>
              status.appliedIndex === first.appliedIndex &&
              status.head === first.head &&
              status.stateDigest === first.stateDigest &&
              status.appliedIndex === status.commitIndex,
          )
        )
      },
      () => this.describe(),
    )
  }

  describe(): string {
    return this.peers
      .map((peer) => (peer.running === null ? `${peer.peerId} stopped` : JSON.stringify(peer.status)))
      .join('\n')
  }

  async stop(): Promise<void> {
    await Promise.all(this.running.map((peer) => peer.stop()))
  }
}

export function votersOf(status: ClusterStatus): number {
  return status.members.filter(({ suffrage }) => suffrage === 'voter').length
}

/** Wait for a condition, looked at again and again; fails with what `describe` says after 15 s. */
export async function until<Value>(
  condition: () => Value | undefined | false | null | Promise<Value | false>,
  describe: () => string = () => '',
): Promise<Value> {
  const endMs = performance.now() + 15_000
  for (;;) {
    const value = await condition()
    if (value !== undefined && value !== false && value !== null) {
      return value
    }
    if (performance.now() > endMs) {
      throw new Error(`the condition did not come true in 15 s\n${describe()}`)
    }
    await new Promise((resolve) => setTimeout(resolve, 3))
  }
}

export async function cidOf(text: string): Promise<CID> {
  return CID.createV1(raw.code, await sha256.digest(new TextEncoder().encode(text)))
}

export async function requestOf(text: string, overrides: Partial<PinRequest> = {}): Promise<PinRequest> {
  return { ...DEFAULT_PIN_OPTIONS, name: text, cid: await cidOf(text), ...overrides }
}

export async function namesIn(view: PinsetView): Promise<readonly string[]> {
  const names: string[] = []
  for await (const { pin } of view.pins()) {
    names.push(pin.name)
  }
  await view.close()
  return names.sort()
}
