/** The real replica, storage and transport, on a disk and a network in memory. */
import { type PeerId, silentLogger as logger } from '@pinset/interface'
import { createStorage, openStorage } from '@pinset/storage'
import { MemoryDisk } from '@pinset/storage/testing'
import type { MemoryTransports } from '@pinset/transport/testing'

import { Replica } from '../replica.ts'
import { foundIfEmpty } from '../start/found.ts'
import { updateIndexes } from '../start/indexes.ts'
import { recordMachine } from '../start/known-machine.ts'
import { clock } from '../start/open-directory.ts'
import { parsePreparedSecret } from '../start/prepared-secret.ts'
import { type Owned, stopAll } from '../start/stop-all.ts'
import type { StateMachine } from '../state-machine.ts'

export type AnyMachine = StateMachine<unknown, unknown>

const SECRET = parsePreparedSecret('0'.repeat(64))
/** No election timeout ends in a test. So a slow computer causes no election, and a different state stays readable. */
const TIMING = { electionTimeoutMs: 3_600_000, heartbeatMs: 10 }

export class MemoryNode {
  readonly name: string
  readonly peerId: PeerId
  readonly #network: MemoryTransports
  readonly #founder: MemoryNode
  readonly #disk = new MemoryDisk().mount()
  readonly #owned: Owned = []
  /** These two are set by `start`. */
  machine!: AnyMachine
  replica!: Replica<unknown, unknown>

  /** @param founder - undefined: this node creates the cluster. */
  constructor(name: string, network: MemoryTransports, founder: MemoryNode | undefined) {
    this.name = name
    this.peerId = `12D3KooW${name}` as PeerId
    this.#network = network
    this.#founder = founder ?? this
  }

  get #addresses(): readonly string[] {
    return [`/memory/${this.peerId}/p2p/${this.peerId}`]
  }

  async createDatabase({ version = 1 }: AnyMachine): Promise<void> {
    const { name, peerId } = this
    await createStorage(this.#disk, { storageId: name, cluster: null })
    if (this.#founder === this) {
      await foundIfEmpty(this.#disk, { peerId, name, site: '', supportedVersion: version }, SECRET)
    }
  }

  /** Call `stop` also if this fails. */
  async start(machine: AnyMachine): Promise<void> {
    const { name, peerId } = this
    const directory = { environment: this.#disk, logger, machine }
    const storage = await openStorage(this.#disk)
    this.#owned.push(() => storage.close())
    await recordMachine(directory, storage.identity)
    await updateIndexes(directory, storage.state)

    const transport = this.#network.createTransport(peerId)
    this.#owned.push(() => transport.stop())
    const network = { raftTransport: transport, rpc: transport, dialer: transport, signer: transport.signer }
    const join = this.#founder === this ? null : { addresses: this.#founder.#addresses, ticket: SECRET.ticket }
    this.machine = machine
    this.replica = new Replica(
      { machine, storage, ...network, clock, logger },
      { ...TIMING, peerId, name, addresses: this.#addresses, random: Math.random, join },
    )

    await transport.start(this.replica.admission)
    this.#owned.push(() => this.replica.stop())
    await this.replica.start()
    await this.replica.leadAlone()
  }

  async stop(): Promise<void> {
    await stopAll(this.#owned.splice(0), logger)
  }

  /** The next start of this stopped node computes the state again from the log. */
  async forgetState(): Promise<void> {
    const storage = await openStorage(this.#disk)
    await storage.markStateDamaged()
    await storage.close()
  }
}
