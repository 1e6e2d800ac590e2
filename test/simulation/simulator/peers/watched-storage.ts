/** Passes all calls to the production storage unchanged, and reports to the invariants what is written and on disk. */
import type { DatabaseIdentity, KnownCluster, StateReceiver, StateStore } from '@pinset/interface'
import type { RaftLogStore } from '@pinset/raft'
import type { ReplicaStorage } from '@pinset/replica/internal'

import type { SimulatedPeer } from './peer.ts'
import type { Process } from './process.ts'

export class WatchedStorage implements ReplicaStorage {
  readonly log: RaftLogStore
  readonly #storage: ReplicaStorage
  readonly #peer: SimulatedPeer
  readonly #process: Process
  #watched: { readonly inner: StateStore; readonly outer: StateStore } | null = null

  constructor(storage: ReplicaStorage, peer: SimulatedPeer, process: Process) {
    this.#storage = storage
    this.#peer = peer
    this.#process = process
    const { log } = storage
    this.log = {
      boot: log.boot,
      write: async (ops) => {
        if (process.alive) {
          peer.promises.inFlight = ops
        }
        await log.write(ops)
        this.#look(() => peer.promises.durable(ops))
      },
      read: async (from, to, maxBytes) => {
        const found = await log.read(from, to, maxBytes)
        await peer.control.reading(process)
        return found
      },
    }
  }

  get identity(): DatabaseIdentity {
    return this.#storage.identity
  }

  get state(): StateStore {
    const inner = this.#storage.state
    if (this.#watched?.inner !== inner) {
      this.#watched = { inner, outer: this.#watch(inner) }
    }
    return this.#watched.outer
  }

  bind(identity: Parameters<ReplicaStorage['bind']>[0]): Promise<void> {
    return this.#storage.bind(identity)
  }

  reserveSerials(reservation: Parameters<ReplicaStorage['reserveSerials']>[0]): Promise<number> {
    return this.#storage.reserveSerials(reservation)
  }

  receiveState(): Promise<StateReceiver> {
    return this.#storage.receiveState()
  }

  async adoptState(): Promise<void> {
    await this.#storage.adoptState()
    this.#look(() => this.#peer.states.adopted(this.#storage.state.meta))
  }

  replaceState(): Promise<boolean> {
    throw new Error('the simulator has no rollbacks')
  }

  get rejoin(): KnownCluster | null {
    return this.#storage.rejoin
  }

  rememberCluster(cluster: KnownCluster): Promise<void> {
    return this.#storage.rememberCluster(cluster)
  }

  abandon(): Promise<KnownCluster | null> {
    return this.#storage.abandon()
  }

  get wasDiverged(): boolean {
    return this.#storage.wasDiverged
  }

  markDiverged(isDiverged: boolean): Promise<void> {
    return this.#storage.markDiverged(isDiverged)
  }

  markStateDamaged(): Promise<void> {
    return this.#storage.markStateDamaged()
  }

  allowReplacement(): Promise<void> {
    return this.#storage.allowReplacement()
  }

  onFailure(listener: (failure: Error) => void): void {
    this.#storage.onFailure(listener)
  }

  close(): Promise<void> {
    return this.#storage.close()
  }

  #watch(inner: StateStore): StateStore {
    const { states, control } = this.#peer
    const process = this.#process
    return {
      stateNumber: inner.stateNumber,
      get meta() {
        return inner.meta
      },
      get: (key) => inner.get(key),
      getMany: async (keys) => {
        const [values] = await Promise.all([inner.getMany(keys), control.reading(process)])
        return values
      },
      write: async (write, options) => {
        this.#look(() => states.written(write))
        await inner.write(write, options)
        if (options.sync) this.#look(() => states.synced(write.meta))
      },
      clearIndexes: () => inner.clearIndexes(),
      snapshot: () => inner.snapshot(),
    }
  }

  #look(look: () => void): void {
    if (this.#process.alive) {
      this.#peer.guard(look)
    }
  }
}
