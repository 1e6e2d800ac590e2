/**
 * The real consensus with one voter, on a disk in memory. It uses no timers and no I/O, so each read and write ends
 * within one turn of the event loop, also under virtual time. Pins do not expire.
 *
 * Only what one peer cannot have is simulated: other members, catching up, and snapshots.
 */
import {
  OPERATION_VERSION,
  PinsetConsensus,
  type PinsetConsensusComponents,
  type PinsetEvents,
} from '@pinset/consensus/internal'
import {
  type AbortOptions,
  type ClusterStatus,
  type Emitter,
  type LogPinOptions,
  type Member,
  type Membership,
  type MembershipAt,
  NO_MEMBERS,
  type PeerId,
  type Pin,
  type PinRecord,
  type PinRequest,
  type PinsetPosition,
  type ReadOptions,
  silentLogger,
  type StateSnapshot,
} from '@pinset/interface'
import { allocationsOf } from '@pinset/model'
import { createStorage, openStorage, type Storage } from '@pinset/storage'
import { MemoryDisk } from '@pinset/storage/testing'
import { MemoryTransports } from '@pinset/transport/testing'
import { setImmediate as turn } from 'node:timers/promises'
import { raceSignal } from 'race-signal'
import { expect, onTestFinished } from 'vitest'

import { encodeMembershipEntry } from '../../../replica/src/codec/membership-codec.ts'
import { clusterIdOf } from '../../../replica/src/state/digests.ts'
import { KUBO_EXTENSION } from '../../src/ipfs/kubo-table.ts'
import { memberOf } from './samples.ts'

const SELF: Member = { ...memberOf('self'), supportedVersion: OPERATION_VERSION }

interface SoloOptions extends Pick<PinsetConsensusComponents, 'allocate' | 'extensions'> {
  readonly replaced?: Membership['replaced']
}

/** Starts a new cluster, which stops when the test ends. The test fails if a listener has thrown. */
export async function startConsensus(options: SoloOptions = {}): Promise<SoloConsensus> {
  const { extensions = [], replaced = [], ...hooks } = options
  const errors: unknown[] = []
  const storage = await foundStorage(replaced)
  const transport = new MemoryTransports().createTransport(SELF.peerId)
  const consensus = new SoloConsensus({
    storage,
    raftTransport: transport,
    rpc: transport,
    dialer: transport,
    signer: transport.signer,
    clock: { nowMs: () => 0, wallMs: () => Date.now(), setTimer: () => () => {} },
    scheduler: { schedule: (task) => queueMicrotask(task) },
    logger: { ...silentLogger, error: (...error) => void errors.push(error) },
    ...hooks,
    extensions: [KUBO_EXTENSION, ...extensions],
  })
  onTestFinished(async () => {
    await consensus.stop()
    await transport.stop()
    await storage.close()
    expect(errors, 'consensus has logged no error').toEqual([])
  })

  await transport.start(consensus.admission)
  await consensus.start()
  await consensus.leadAlone()
  // The leader looks for expired pins once. No test should see this read.
  await turn()
  consensus.resetListenerCount()
  return consensus
}

export class SoloConsensus extends PinsetConsensus {
  /** Unless this list is empty, `peers` and `status` show it instead of the real member. Its first member leads. */
  readonly members: Member[] = []
  /** Whether `status` shows these members as reachable. */
  isReachable = true
  /** `ready` also waits for this promise. */
  caughtUp: Promise<void> = Promise.resolve()
  readonly #allocations: Map<string, readonly PeerId[]>
  readonly #listeners = new Set<() => void>()
  readonly #views = new Set<StateSnapshot>()
  #isSilent = false
  #snapshots = 0

  constructor(components: PinsetConsensusComponents) {
    const allocations = new Map<string, readonly PeerId[]>()
    super(
      { allocate: ({ cid }) => allocations.get(cid.toString()) ?? [SELF.peerId], ...components },
      { peerId: SELF.peerId, name: SELF.name, random: Math.random },
    )
    this.#allocations = allocations
  }

  get revision(): number {
    return super.status().appliedIndex
  }

  get openViews(): number {
    return this.#views.size
  }

  get listenerCount(): number {
    return this.#listeners.size
  }

  /** The present listeners no longer count. After the start, they belong to the tasks of the leader. */
  resetListenerCount(): void {
    this.#listeners.clear()
  }

  /**
   * Calls `logPin`, with the time and the allocations of this pin.
   *
   * @returns the revision.
   * @throws when the pinset refuses the pin.
   */
  async put(pin: Pin & PinRequest, options?: LogPinOptions): Promise<number> {
    const { cid, timestampMs: createdMs } = pin
    const allocations = allocationsOf(pin)
    const replicationFactorMin = pin.replicationFactorMin || allocations.length
    const replicationFactorMax = pin.replicationFactorMax || allocations.length
    this.#allocations.set(cid.toString(), allocations)

    const request = { createdMs, ...pin, replicationFactorMin, replicationFactorMax }
    const { outcome, revision } = await this.logPin(request, options)
    if (outcome.kind !== 'pinned') throw new Error(`the pin was not written: ${JSON.stringify(outcome)}`)
    return revision
  }

  /** Writes the pins together, like a burst of requests. */
  async putAll(pins: readonly (Pin & PinRequest)[]): Promise<void> {
    await Promise.all(pins.map((pin) => this.put(pin)))
  }

  /** The oldest first. The pins of one log entry are in the order of their CIDs. */
  async allPins(): Promise<readonly Pin[]> {
    const indexOf = ({ createdIndex, modifiedIndex }: PinRecord): number => createdIndex ?? modifiedIndex
    await using view = await this.state()
    const records = await Array.fromAsync(view.pins())
    return records.sort((a, b) => indexOf(a) - indexOf(b)).map(({ pin }) => pin)
  }

  /** Listeners get no events while `write` runs. */
  async silently(write: () => Promise<unknown>): Promise<void> {
    this.#isSilent = true
    try {
      await write()
    } finally {
      this.#isSilent = false
    }
  }

  /** Listeners see the changes of `write` as if they had come in a snapshot. */
  async asSnapshot(write: () => Promise<unknown>): Promise<void> {
    await this.silently(write)
    this.emit('snapshot:install', { revision: this.revision })
  }

  emit<Name extends keyof PinsetEvents>(name: Name, event: PinsetEvents[Name]): void {
    if (name === 'snapshot:install') this.#snapshots += 1
    this.emitter.emit(name, event)
  }

  /** A real snapshot changes the history too. */
  override position(): PinsetPosition {
    const { history, revision } = super.position()
    return { history: `${history}/${this.#snapshots}`, revision }
  }

  override get events(): Emitter<PinsetEvents> {
    // The constructor of the base class listens too, before the fields of this class exist.
    if (!Object.hasOwn(this, 'members')) return super.events

    return {
      on: (name, listener) => {
        const end = super.events.on(name, (event) => {
          if (!this.#isSilent) listener(event)
        })
        this.#listeners.add(end)
        return () => {
          this.#listeners.delete(end)
          end()
        }
      },
    }
  }

  override async view(options?: ReadOptions): Promise<StateSnapshot> {
    const view = await super.view(options)
    this.#views.add(view)

    const close = async (): Promise<void> => {
      this.#views.delete(view)
      await view.close()
    }
    return { ...view, close, [Symbol.asyncDispose]: close }
  }

  override async ready(options: AbortOptions = {}): Promise<void> {
    await raceSignal(this.caughtUp, options.signal)
    await super.ready(options)
  }

  override leader(): PeerId | null {
    return this.members[0]?.peerId ?? super.leader()
  }

  override peers(): MembershipAt {
    const peers = super.peers()
    if (this.members.length === 0) return peers
    return { ...peers, membership: { ...peers.membership, members: this.members } }
  }

  override status(): ClusterStatus {
    const status = super.status()
    const [self] = status.members
    if (self === undefined || this.members.length === 0) return status

    const members = this.members.map((each) => ({
      ...self,
      ...each,
      wanted: each.suffrage,
      reachable: this.isReachable,
    }))
    return { ...status, members, leader: this.leader() }
  }
}

async function foundStorage(replaced: Membership['replaced']): Promise<Storage> {
  const { peerId, storageId } = SELF
  const timeMs = Date.now()
  const data = encodeMembershipEntry({
    version: OPERATION_VERSION,
    next: { ...NO_MEMBERS, members: [SELF], secrets: [new Uint8Array(32)], replaced },
    cause: { op: 'add-peer', requestId: { peerId, storageId, startedMs: timeMs, serial: 1, lowWater: 0 }, timeMs },
  })
  const entry = { term: 1, index: 1, kind: 'membership', data } as const

  const disk = new MemoryDisk().mount()
  await createStorage(disk, { storageId, cluster: { clusterId: clusterIdOf(entry), epoch: 1, entry } })
  return await openStorage(disk)
}
