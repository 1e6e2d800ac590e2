/** Replicas of the notes machine in one process, with the real storage on disks in memory. */
import { type PeerId, silentLogger } from '@pinset/interface'
import { createStorage, openStorage, type Storage } from '@pinset/storage'
import { MemoryDisk } from '@pinset/storage/testing'
import type { Transport } from '@pinset/transport'
import { MemoryTransports } from '@pinset/transport/testing'
import { expect, onTestFinished } from 'vitest'

import type { ReplicaLimits } from '../../src/index.ts'
import { type Clock, foundCluster, Replica } from '../../src/internal.ts'
import { notes, type NotesMachine, type Write } from './notes-machine.ts'
import { invitationOf, ticketOf } from './samples.ts'

export const realClock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  setTimer: (delayMs, callback) => {
    const timer = setTimeout(callback, delayMs)
    return () => clearTimeout(timer)
  },
}

const TICKET = ticketOf('everybody')
const electionTimeoutMs = 300

export class TestReplica {
  readonly disk = new MemoryDisk()
  readonly peerId: PeerId
  readonly address: string
  readonly network: MemoryTransports
  readonly #limits: Partial<ReplicaLimits>
  replica!: Replica<Write, string | null>
  #parts: { readonly transport: Transport; readonly storage: Storage } | null = null

  constructor(name: string, limits: Partial<ReplicaLimits> = {}, network = new MemoryTransports()) {
    this.peerId = `12D3KooW${name}` as PeerId
    this.address = `/memory/${this.peerId}/p2p/${this.peerId}`
    this.network = network
    this.#limits = limits
    onTestFinished(() => this.stop())
  }

  /** The only member of a new cluster. */
  static async found(machine = notes, limits: Partial<ReplicaLimits> = {}): Promise<TestReplica> {
    const peer = new TestReplica('a', limits)
    const { peerId, address } = peer
    const { clusterId, entry } = foundCluster({
      member: { peerId, storageId: 'a', name: peerId, addresses: [address], supportedVersion: machine.version ?? 1 },
      secret: new Uint8Array(32),
      timeMs: Date.now(),
      invitations: [invitationOf(TICKET)],
    })
    await createStorage(peer.disk.mount(), { storageId: 'a', cluster: { clusterId, epoch: 1, entry } })
    await peer.start(machine)
    await peer.replica.leadAlone()
    await peer.replica.ready()
    return peer
  }

  /** Starts another member. */
  async invite(name: string, machine = notes): Promise<TestReplica> {
    const peer = await this.startJoining(name, machine)
    await peer.replica.ready()
    return peer
  }

  /** As `invite`, but does not wait until the peer is a member. */
  async startJoining(name: string, machine = notes): Promise<TestReplica> {
    const peer = new TestReplica(name, this.#limits, this.network)
    await createStorage(peer.disk.mount(), { storageId: name, cluster: null })
    await peer.start(machine, this)
    return peer
  }

  async start(machine: NotesMachine = notes, inviter?: TestReplica): Promise<void> {
    const { peerId } = this
    const storage = await openStorage(this.disk.mount())
    const transport = this.network.createTransport(peerId, { electionTimeoutMs, logger: silentLogger })
    this.#parts = { storage, transport }
    const network = { raftTransport: transport, rpc: transport, dialer: transport, signer: transport.signer }
    const join = inviter ? { addresses: [inviter.address], ticket: TICKET } : null
    const limits = { handoverWaitMs: 0, ...this.#limits }
    this.replica = new Replica(
      { machine, storage, ...network, clock: realClock, logger: silentLogger },
      { peerId, name: peerId, addresses: [this.address], electionTimeoutMs, random: Math.random, join, limits },
    )
    await transport.start(this.replica.admission)
    await this.replica.start()
  }

  async stop(): Promise<void> {
    const parts = this.#parts
    this.#parts = null
    await this.replica?.stop()
    await parts?.transport.stop()
    await parts?.storage.close().catch(() => {})
  }

  /** Everything that was not synced is lost. */
  async crash(): Promise<void> {
    this.disk.crash()
    await this.stop()
  }

  /** Waits until the peer halts, and returns the reason. */
  async halted(): Promise<string | null> {
    await expect.poll(() => this.replica.status().haltedReason, { interval: 5, timeout: 15_000 }).not.toBeNull()
    return this.replica.status().haltedReason
  }
}
