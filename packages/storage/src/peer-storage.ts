/**
 * Everything that a peer keeps on disk: the log, and the state.
 *
 * A new state is first stored next to the state in use, with a higher number. The log says which number is in use.
 */
import {
  CorruptError,
  type DatabaseIdentity,
  type KnownCluster,
  RefusedError,
  type StateMeta,
  type StateReceiver,
  type StateStore,
  StoppedError,
} from '@pinset/interface'
import { type Entry, type HardState, invariant } from '@pinset/raft'

import type { ClusterFile } from './cluster-file.ts'
import { fill, newLog } from './create-storage.ts'
import { removeDamagedState, writeMarker } from './damaged-state.ts'
import type { FailStop } from './fail-stop.ts'
import type { CheckOptions, KeyValueEnvironment, KeyValueStore } from './key-value.ts'
import { LogBatch, type StateView } from './log/log-batch.ts'
import type { BootedLog } from './log/log-boot.ts'
import { type BuiltBatch, LogDatabase } from './log/log-database.ts'
import { encodeIdentity, IDENTITY_KEY } from './log/log-records.ts'
import {
  CREATING_DIRECTORY,
  DAMAGE_MARKER,
  DAMAGED_LOG,
  databasePath,
  DIFFERENCE_MARKER,
  DIRECTORY,
  LOG_NAME,
  stateName,
} from './names.ts'
import { EMPTY } from './record/bytes.ts'
import { formatOperation } from './record/format.ts'
import { StateDatabase } from './state/state-database.ts'
import { ReceivedState } from './state/state-receiver.ts'
import type { Storage } from './types.ts'

interface PeerStorageInit {
  readonly environment: KeyValueEnvironment
  readonly clusterFile: ClusterFile
  readonly setAside: string | null
  readonly stateDamage?: string | undefined
  readonly wasDiverged?: boolean
  readonly failStop: FailStop
  readonly logStore: KeyValueStore
  readonly log: BootedLog
  readonly stateStore: KeyValueStore
  readonly meta: StateMeta
}

export class PeerStorage implements Storage {
  readonly log: LogDatabase
  readonly setAside: string | null
  readonly stateDamage: string | undefined
  readonly wasDiverged: boolean
  readonly #environment: KeyValueEnvironment
  readonly #clusterFile: ClusterFile
  readonly #failStop: FailStop
  /** False: the log is damaged, and this peer can only be read. */
  readonly #hasLog: boolean
  #state: StateDatabase
  #received: ReceivedState | null = null
  /** The number that `replaceState` has used last. */
  #replacementNumber = 0
  /** Old states that still have open snapshots. */
  readonly #retired = new Map<StateDatabase, Promise<void>>()
  /** Keeps the order of the calls of `markDiverged`. */
  #marking = Promise.resolve()
  #closing: Promise<void> | null = null

  constructor(init: PeerStorageInit) {
    const { environment, clusterFile, setAside, failStop, logStore, log, stateStore, meta } = init
    this.#environment = environment
    this.#failStop = failStop
    this.#hasLog = logStore !== stateStore
    this.#clusterFile = clusterFile
    this.setAside = setAside
    this.stateDamage = init.stateDamage
    this.wasDiverged = init.wasDiverged ?? false

    this.log = new LogDatabase(logStore, failStop, log, () => this.#stateView())
    this.#state = new StateDatabase(this.#numberInUse(), stateStore, failStop, meta, () => this.#numberInUse())
  }

  get identity(): DatabaseIdentity {
    return this.log.state.identity
  }

  get state(): StateStore {
    return this.#state
  }

  get rejoin(): KnownCluster | null {
    return this.identity.clusterId === null ? this.#clusterFile.record : null
  }

  bind({ clusterId, epoch, admission }: Parameters<Storage['bind']>[0]): Promise<void> {
    invariant(
      clusterId !== '' && Number.isSafeInteger(epoch) && epoch >= 1,
      () => `a cluster must have an id, and an epoch of at least 1: ${epoch}`,
    )

    return this.log.commit((state) => {
      const { identity } = state
      if (identity.clusterId !== null && (identity.clusterId !== clusterId || identity.epoch !== epoch)) {
        throw new RefusedError(
          `this peer belongs to cluster ${identity.clusterId} in epoch ${identity.epoch} and cannot join cluster ${clusterId} in epoch ${epoch}; ` +
            'create a new peer in another data directory',
        )
      }

      const next = { storageId: identity.storageId, clusterId, epoch, admission: admission.slice() }
      return withIdentity({ operations: [], state }, next)
    })
  }

  async found({ clusterId, epoch, entry }: Parameters<Storage['found']>[0]): Promise<void> {
    const { head, identity } = this.log.state
    invariant(identity.clusterId === null && head.lastIndex === 0, 'only an empty database founds a cluster')
    await this.#continueLog(entry, { term: entry.term, vote: null }, { ...identity, clusterId, epoch })
  }

  async beginEpoch({ epoch: next, membership: data, voter }: Parameters<Storage['beginEpoch']>[0]): Promise<void> {
    const { head, identity: before } = this.log.state
    const { clusterId } = before
    invariant(clusterId !== null && next > before.epoch, 'a later epoch begins, on a peer that belongs to a cluster')

    const hardState = { term: head.hardState.term + 1, vote: voter }
    const entry: Entry = { term: hardState.term, index: head.lastIndex + 1, kind: 'membership', data }
    const identity = { ...before, epoch: next, admission: EMPTY }
    if (this.#hasLog) await this.#continueLog(entry, hardState, identity)

    const { epoch, storageId } = this.identity
    await this.#clusterFile.write({ clusterId, epoch, addresses: [], canRejoin: false, storageId })

    // The file comes first. After a crash, the old file would make the next start refuse the new log.
    if (!this.#hasLog) await this.#replaceLog(entry, hardState, identity)
  }

  async rememberCluster(cluster: KnownCluster): Promise<void> {
    await this.#clusterFile.remember({ ...cluster, storageId: this.identity.storageId })
  }

  async abandon(): Promise<KnownCluster | null> {
    return await this.#clusterFile.abandon()
  }

  async allowReplacement(): Promise<void> {
    await this.#clusterFile.allowReplacement()
  }

  async check(options: CheckOptions): Promise<void> {
    const report = (part: 'log' | 'state', err: unknown): void => {
      if (!(err instanceof CorruptError)) throw err
      this.#failStop.readFailed(part, err)
    }
    await this.log.check(options).catch((err: unknown) => report('log', err))
    await this.#state.check(options).catch((err: unknown) => report('state', err))
  }

  async markStateDamaged(): Promise<void> {
    await this.#mark(DAMAGE_MARKER)
  }

  async markDiverged(isDiverged: boolean): Promise<void> {
    const change = (): Promise<void> =>
      isDiverged ? this.#mark(DIFFERENCE_MARKER) : this.#environment.remove(DIFFERENCE_MARKER)
    this.#marking = this.#marking.then(change, change)
    await this.#marking
  }

  async #mark(file: string): Promise<void> {
    const { stateNumber } = this.#state
    await writeMarker(this.#environment, { file, storageId: this.identity.storageId, stateNumber })
  }

  get hasFailedWrite(): boolean {
    return this.#failStop.hasFailedWrite
  }

  onFailure(listener: (failure: Error) => void): void {
    this.#failStop.onFailure(listener)
  }

  async reserveSerials({ count, above }: Parameters<Storage['reserveSerials']>[0]): Promise<number> {
    invariant(
      Number.isSafeInteger(count) && count > 0 && Number.isSafeInteger(above) && above >= 0,
      () => `a reservation must have a count and a lower limit: ${count} above ${above}`,
    )

    let first = 0
    await this.log.commit((state) => {
      first = Math.max(state.head.serialFloor, above + 1)
      const serialFloor = first + count
      invariant(Number.isSafeInteger(serialFloor), () => `serials must be safe integers: ${serialFloor}`)
      return { operations: [], state: { ...state, head: { ...state.head, serialFloor } } }
    })
    return first
  }

  async receiveState(): Promise<StateReceiver> {
    this.#failStop.check()
    this.#assertOpen()
    const stateNumber = this.#highestNumber() + 1
    invariant(
      this.#numberInUse() === this.#state.stateNumber && this.#received?.isClaimed !== true,
      'a new state can be received only after the last received state is in use',
    )

    // An unfinished transfer has the same number, and so the same directory.
    const earlier = this.#received
    this.#received = null
    await earlier?.abort()

    const received = await this.#createState(stateNumber)
    if (this.#received !== null) await received.abort()
    invariant(this.#received === null, 'only one state can be received at a time')
    this.#received = received
    return received
  }

  async adoptState(): Promise<void> {
    const received = this.#received
    const old = this.#state
    invariant(
      received !== null && received.stateNumber === this.#numberInUse() && old.stateNumber !== received.stateNumber,
      () => `the log must have switched to the received state, but it uses state ${this.#numberInUse()}`,
    )
    this.#received = null
    this.#use(received)
  }

  async replaceState(writeRows: Parameters<Storage['replaceState']>[0]): Promise<boolean> {
    this.#failStop.check()
    this.#assertOpen()

    // A snapshot that is being received has the number in between.
    this.#replacementNumber = this.#highestNumber() + 2
    const next = await this.#orFail(this.#createState(this.#replacementNumber))

    try {
      const meta = await writeRows({ write: (rows, index) => this.#orFail(next.write(rows, index)) })
      await this.#orFail(next.finish(meta))
      await this.#switchLogTo(next)
    } catch (err) {
      // A failed switch may have reached the disk. Then `abort` keeps the state, and the next start decides.
      await next.abort().catch(() => {})
      await next.close().catch(() => {})
      throw err
    }

    if (!next.isClaimed) {
      await next.abort()
      return false
    }
    this.#use(next)
    return true
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #createState(stateNumber: number): Promise<ReceivedState> {
    const path = databasePath(stateName(stateNumber))
    await this.#environment.remove(path)
    const store = await this.#environment.open(path, { create: true })

    const state = new ReceivedState(stateNumber, store, () => this.#environment.remove(path))
    try {
      await store.batch([formatOperation('pinset-state')], { sync: false })

      // The storage may have been closed meanwhile.
      this.#assertOpen()
    } catch (err) {
      await state.abort()
      throw err
    }
    return state
  }

  /** Changes nothing if the log has switched to a snapshot meanwhile: its entries begin after that newer state. */
  #switchLogTo(next: ReceivedState): Promise<void> {
    const oldNumber = this.#state.stateNumber
    return this.log.commit((state) => {
      if (state.head.stateNumber !== oldNumber) return { operations: [], state }

      next.finished?.claim()
      return { operations: [], state: { ...state, head: { ...state.head, stateNumber: next.stateNumber } } }
    })
  }

  #use(next: ReceivedState): void {
    const old = this.#state
    const { store, meta } = next.adopt()
    this.#state = new StateDatabase(next.stateNumber, store, this.#failStop, meta, () => this.#numberInUse())
    this.#deleteOnceUnused(old)
  }

  async #orFail<Value>(writing: Promise<Value>): Promise<Value> {
    try {
      return await writing
    } catch (err) {
      throw this.#failStop.writeFailed('the state', err)
    }
  }

  #highestNumber(): number {
    return Math.max(this.#state.stateNumber, this.#replacementNumber)
  }

  #continueLog(entry: Entry, hardState: HardState, identity: DatabaseIdentity): Promise<void> {
    return this.log.commit(async (before) => {
      const batch = new LogBatch(before, this.#stateView(), () => Promise.reject(new Error('no entry is read')))
      await batch.add({ seq: 1, hardState, entries: [entry], commitIndex: entry.index })
      return withIdentity(batch.finish(), identity)
    })
  }

  /**
   * The log is damaged. Create one that begins after the state. After a crash, the log is missing at worst, and this
   * can be repeated.
   */
  async #replaceLog(entry: Entry, hardState: HardState, identity: DatabaseIdentity): Promise<void> {
    const { base, head } = this.log.state
    const environment = this.#environment
    const content = { identity, base, entry, hardState, commitIndex: entry.index, stateNumber: head.stateNumber }

    await environment.remove(CREATING_DIRECTORY)
    await fill(environment, databasePath(LOG_NAME, CREATING_DIRECTORY), newLog(content))

    if ((await environment.list(DIRECTORY))?.includes(LOG_NAME) === true) {
      await environment.remove(DAMAGED_LOG)
      await environment.rename(databasePath(LOG_NAME), DAMAGED_LOG)
    }
    await environment.rename(databasePath(LOG_NAME, CREATING_DIRECTORY), databasePath(LOG_NAME))
  }

  #deleteOnceUnused(old: StateDatabase): void {
    const deleted = this.#delete(old)
      // After a failure, the next start deletes the old state.
      .catch(() => {})
      .finally(() => this.#retired.delete(old))
    this.#retired.set(old, deleted)
  }

  /** Readers may still have snapshots of a replaced state. */
  async #delete(old: StateDatabase): Promise<void> {
    await old.unused()
    if (this.#closing !== null) return

    await old.close()
    await this.#environment.remove(databasePath(stateName(old.stateNumber)))
    await removeDamagedState(this.#environment)
  }

  async #close(): Promise<void> {
    await Promise.all([...this.#retired.keys()].map((old) => old.close()))
    await Promise.all(this.#retired.values())

    await this.#received?.close()
    await this.#state.close()
    await this.log.close()
    await this.#clusterFile.settled()
  }

  #numberInUse(): number {
    return this.log.state.head.stateNumber
  }

  #assertOpen(): void {
    if (this.#closing !== null) throw new StoppedError(`the storage in ${this.#environment.location} is closed`)
  }

  #stateView(): StateView {
    const { durableAppliedIndex, meta } = this.#state
    return { appliedIndex: meta.appliedIndex, durableAppliedIndex, received: this.#received?.finished ?? null }
  }
}

function withIdentity({ operations, state }: BuiltBatch, identity: DatabaseIdentity): BuiltBatch {
  const { value, checksum } = encodeIdentity(identity)
  const head = { ...state.head, identityChecksum: checksum }
  return { operations: [...operations, { kind: 'put', key: IDENTITY_KEY, value }], state: { ...state, identity, head } }
}
