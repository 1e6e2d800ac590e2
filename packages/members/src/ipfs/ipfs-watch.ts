/**
 * Checks regularly whether the IPFS node of this peer answers, whether it has lost blocks, and how much it stores, so
 * that no caller has to wait to find out.
 */
import {
  type IpfsConnector,
  type IpfsIdentity,
  type IpfsStorage,
  type IpfsStoreHealth,
  type Logger,
  messageOf,
  NO_ERROR,
  type Startable,
} from '@pinset/interface'
import { spaceOf } from '@pinset/model'
import { Listeners, waitBriefly, Worker } from '@pinset/resources'

export interface IpfsWatchInit {
  /**
   * The pause between two checks.
   *
   * @default 5000
   */
  readonly intervalMs?: number
  /**
   * Time limit for a response of the node.
   *
   * @default 5000
   */
  readonly responseTimeoutMs?: number
  /**
   * The last known storage expires when the node has reported none for at least this many intervals.
   *
   * @default 15
   */
  readonly storageIntervals?: number
}

export interface IpfsWatchComponents {
  readonly ipfs: Pick<IpfsConnector, 'policy' | 'state'>
  /** The process of the built-in node. It knows why the node cannot start. */
  readonly node?: { readonly startError: string | undefined } | undefined
  readonly logger: Logger
}

/** `error` is empty if the node answers. */
export type IpfsHealth =
  | { readonly identity: IpfsIdentity; readonly error: typeof NO_ERROR }
  | { readonly identity: null; readonly error: string }

const SOON_MS = 1_000
const REFRESH_WAIT_MS = 1_000
const MEASURE_WAIT_MS = 2_000

/** A health check of the IPFS node. It polls the node, so callers read its last state without waiting. */
export class IpfsWatch implements Startable {
  /** See `IpfsState.writeError`. */
  writeError: string | undefined
  /**
   * See `IpfsStoreHealth.instance`. Undefined unless the node has responded to the last check. Unlike `store`, it stays
   * while reads hang: such a node may still serve some blocks, so it has to learn which are private.
   */
  instance: string | undefined
  /** See `IpfsState.routingError`. */
  routingError: string | undefined
  /** See `IpfsState.isRoutingOff`. */
  isRoutingOff = false
  /** See `IpfsState.isAlone`. */
  isAlone = false
  readonly #components: IpfsWatchComponents
  readonly #init: Required<IpfsWatchInit>
  readonly #stopped = new AbortController()
  readonly #worker: Worker
  readonly #listeners = new Listeners()
  readonly #checkListeners = new Listeners()
  #health: IpfsHealth | null = null
  #store: IpfsStoreHealth | null = null
  /** Damaged blocks that earlier instances of the node have found. */
  #earlierDamage = 0
  #storage: IpfsStorage | null = null
  #storageAgeMs = 0
  #isMeasurementDue = false
  #lastCheckMs = performance.now()
  #checking: Promise<IpfsHealth> | null = null
  #soon: NodeJS.Timeout | undefined

  constructor(components: IpfsWatchComponents, init: IpfsWatchInit = {}) {
    this.#components = components
    this.#init = { intervalMs: 5_000, responseTimeoutMs: 5_000, storageIntervals: 15, ...init }
    const task = { task: 'check the IPFS node', logger: components.logger }
    this.#worker = new Worker(task, () => this.check().then(() => this.#init.intervalMs))
  }

  async start(): Promise<void> {
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new Error('the peer is stopping'))
    clearTimeout(this.#soon)
    await this.#worker.stop()
  }

  /** The reason why the node cannot be used now. Null if the node answers, and before the first check. */
  get error(): string | null {
    return this.#health === null || this.#health.error === NO_ERROR ? null : this.#health.error
  }

  /** The result of the last check. Waits only for the first check. */
  async health(): Promise<IpfsHealth> {
    return this.#health ?? (await this.check())
  }

  /** The health of the blocks. Null unless the node has passed the last check. */
  get store(): IpfsStoreHealth | null {
    return this.#health?.error === NO_ERROR ? this.#store : null
  }

  /** Blocks that were found damaged or missing since this peer has started, even if they were repaired at once. */
  get damagedBlocks(): number {
    return this.#earlierDamage + (this.#store?.damagedBlocks ?? 0)
  }

  /** The used and free space of the node. Null if unknown or expired; see `storageIntervals`. */
  get storage(): IpfsStorage | null {
    const { intervalMs, storageIntervals } = this.#init
    return this.#storageAgeMs > storageIntervals * intervalMs ? null : this.#storage
  }

  /** See `Space.roomBytes`. Undefined while `storage` is null. */
  get roomBytes(): number | undefined {
    const { storage } = this
    return storage === null ? undefined : spaceOf(storage).roomBytes
  }

  /**
   * Checks the node to update `storage`. Waits at most a second, so `storage` may still be old afterwards. Does nothing
   * for a failed node, or for a Kubo, which can be slow to measure its repository.
   */
  async refreshStorage(): Promise<void> {
    if (this.#components.ipfs.policy.isStorageCheap && this.error === null) {
      await waitBriefly(this.check(), REFRESH_WAIT_MS)
    }
  }

  /** Lets the node measure its space now, also a Kubo. False: it has failed or is late, so the old values stay. */
  async measureStorage(): Promise<boolean> {
    if (this.error !== null) return false

    this.#isMeasurementDue = true
    return (await waitBriefly(this.checkAnew(), MEASURE_WAIT_MS)) && this.error === null
  }

  /** Checks the node within a second. Call this when its pins have changed. */
  checkSoon(): void {
    this.#soon ??= setTimeout(() => {
      this.#soon = undefined
      this.#worker.wake()
    }, SOON_MS).unref()
  }

  /** Like `checkSoon`, unless the node is slow to measure its storage. */
  checkStorageSoon(): void {
    if (this.#components.ipfs.policy.isStorageCheap) this.checkSoon()
  }

  /** Checks the node now, and returns the result. Concurrent calls share one check. */
  async check(): Promise<IpfsHealth> {
    this.#checking ??= this.#checkAndNotify().finally(() => {
      this.#checking = null
    })
    return await this.#checking
  }

  /** Like `check`, but shares no check that has begun before the call. */
  async checkAnew(): Promise<IpfsHealth> {
    await this.#checking
    return await this.check()
  }

  /** Called when the node stops answering, and when it answers again. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  /** Called after every check. */
  onCheck(listener: () => void): () => void {
    return this.#checkListeners.add(listener)
  }

  async #checkAndNotify(): Promise<IpfsHealth> {
    const before = this.error
    this.#health = await this.#readState()
    const { error } = this
    this.#checkListeners.emit()

    const hasChanged = (before === null) !== (error === null)
    if (this.#stopped.signal.aborted || !hasChanged) return this.#health

    if (error === null) this.#components.logger.info('The IPFS node answers again')
    else this.#components.logger.warn('The IPFS node does not answer; its pins wait', { error })
    this.#listeners.emit()
    return this.#health
  }

  /**
   * The time between two checks counts as at most one interval, so a suspended peer still knows its storage when it
   * resumes. Otherwise the leader would give that peer pins that do not fit.
   */
  #ageStorage(): void {
    const nowMs = performance.now()
    this.#storageAgeMs += Math.min(nowMs - this.#lastCheckMs, this.#init.intervalMs)
    this.#lastCheckMs = nowMs
  }

  #setWriteError(error: string | undefined): void {
    if (error === this.writeError) return
    this.writeError = error

    if (error === undefined) this.#components.logger.info('The IPFS node can store content again')
    else this.#components.logger.error('The IPFS node cannot store content', { error })
  }

  async #readState(): Promise<IpfsHealth> {
    const limit = AbortSignal.timeout(this.#init.responseTimeoutMs)
    const options = { measuresSpace: this.#isMeasurementDue, signal: AbortSignal.any([limit, this.#stopped.signal]) }
    this.#isMeasurementDue = false

    this.#ageStorage()
    try {
      const state = await this.#components.ipfs.state(options)
      const { identity, store, storage, routingError, isRoutingOff = false, isAlone = false } = state
      if (storage !== undefined) {
        this.#storage = storage
        this.#storageAgeMs = 0
      }
      if (store.instance !== this.#store?.instance) this.#earlierDamage = this.damagedBlocks
      this.#store = store
      this.#setWriteError(state.writeError)
      this.routingError = routingError
      this.isRoutingOff = isRoutingOff
      this.isAlone = isAlone
      this.instance = store.instance
      return state.readError === undefined ? { identity, error: NO_ERROR } : { identity: null, error: state.readError }
    } catch (error) {
      this.instance = undefined
      const startError = this.#components.node?.startError
      if (startError !== undefined) return { identity: null, error: `the IPFS node cannot start: ${startError}` }

      const reason = limit.aborted ? `no answer within ${this.#init.responseTimeoutMs / 1000} s` : messageOf(error)
      return { identity: null, error: `the IPFS node does not answer: ${reason}` }
    }
  }
}
