/**
 * Decides when leases end. Until then, a removed pin can come back with its content, and an upload or a fetch can
 * continue.
 *
 * - A lease ends after `leaseMs`. The oldest leases end earlier if the disk is almost full, or if a write does not fit.
 * - One collection runs at a time, and none that is known to find nothing.
 * - Collections use at most a tenth of the time, except when a write does not fit and there is garbage for certain. An
 *   upload of known size that does not fit always gets a collection.
 * - The pins may be incomplete after a start: a crash can lose the newest, and a rebuilt index has none. So nothing is
 *   deleted before `allow`.
 * - The peer may know pins that the node lacks still. So each collection that it has not asked for waits for its
 *   `permit`.
 * - A rebuilt index lacks the links of a lost block, so the rest of its pin looks like garbage. So while a pin is
 *   damaged, leases end only for a write that does not fit, and on request.
 */
import type { Logger } from '@pinset/interface'
import { Conditions, Worker } from '@pinset/resources'
import type { MultihashDigest } from 'multiformats/hashes/interface'
import { raceSignal } from 'race-signal'

import type { Collected, CollectOptions } from '../blockstore/collect-garbage.ts'
import type { Database } from '../blockstore/database.ts'
import type { StoreSpace } from '../blockstore/store-space.ts'
import { NodeError } from '../errors.ts'
import type { NodeSettings } from '../settings.ts'
import type { PinTable } from './pin-table.ts'

const CHECK_INTERVAL_MS = 60_000
/** After a collection, wait until this many times its duration has passed since its beginning. */
const BACKOFF_FACTOR = 10
/**
 * Only a write that does not fit ends a younger lease. So an upload in several requests works on an almost full disk.
 */
const MIN_LEASE_MS = 600_000
/** A lease may last longer by this share, so that one collection ends many leases. */
const LATE_SHARE = 0.01
/**
 * How long a write waits for the peer's permit. The collection waits without a limit, because it could delete wanted
 * content.
 */
const PERMIT_MS = 30_000

type Goal = Pick<CollectOptions, 'expiredMs' | 'neededBytes' | 'protectedMs' | 'sparesRemoved' | 'uploadBytes'>
type Permit = Pick<CollectOptions, 'findWanted' | 'signal'>

export interface GarbageCollectorComponents {
  readonly collect: (options: CollectOptions) => AsyncGenerator<MultihashDigest, Collected>
  readonly store: { readonly space: Pick<StoreSpace, 'bytesToFreeIfAlmostFull'>; readonly db: Pick<Database, 'nowMs'> }
  readonly table: Pick<PinTable, 'damaged'>
  readonly logger: Logger
}

export class GarbageCollector {
  readonly #components: GarbageCollectorComponents
  readonly #leaseMs: number
  readonly #stopped = new AbortController()
  readonly #conditions = new Conditions()
  readonly #worker: Worker
  readonly #hasPeer: boolean
  #isAllowed = false
  #isPaused = false
  #collection: Promise<void> | undefined
  #running: Promise<boolean> | undefined
  /** Ends the wait of writes. False: the permit is late. */
  #freed = Promise.withResolvers<boolean>()
  /** No lease began before this time. Infinity: there is none. */
  #oldestMs = 0
  /** Whether a write that does not fit can get space. New blocks may all belong to pins. */
  #hasGarbage: 'yes' | 'maybe' | 'no' = 'maybe'
  #idleUntilMs = 0
  #wantsPermit = false
  #permit: PromiseWithResolvers<Permit> | undefined

  constructor(components: GarbageCollectorComponents, settings: Pick<NodeSettings, 'awaitReconciliation' | 'leaseMs'>) {
    this.#components = components
    this.#leaseMs = settings.leaseMs ?? Infinity
    this.#hasPeer = settings.awaitReconciliation === true
    if (!this.#hasPeer) this.allow()
    const init = { task: 'end old leases', logger: components.logger, firstAfterMs: CHECK_INTERVAL_MS }
    this.#worker = new Worker(init, () => this.collectIfDue().then(() => CHECK_INTERVAL_MS))
    void this.#worker.start()
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new Error('the IPFS node is stopping'))
    void this.#worker.stop() // A broken disk may never tell its free space.
    await this.#running
  }

  get isAllowed(): boolean {
    return this.#isAllowed
  }

  get isCollecting(): boolean {
    return this.#collection !== undefined
  }

  /** Call this when the node has all pins that it should have. */
  allow(): void {
    this.#isAllowed = true
  }

  /** See `OwnCollections.next`. */
  async next(signal: AbortSignal): Promise<void> {
    await this.#conditions.until(() => this.#wantsPermit, { signal })
  }

  /** See `OwnCollections.run`. */
  async permit(permit: Permit): Promise<void> {
    this.#permit?.resolve(permit)
    await this.#running
  }

  blockAdded(): void {
    this.#mayHave('maybe', this.#components.store.db.nowMs())
  }

  pinRemoved(): void {
    this.#mayHave('yes', this.#components.store.db.nowMs())
  }

  /**
   * Collects now, after a running collection. By default, all leases end. Yields the deleted blocks.
   *
   * @throws {NodeError} before `allow`.
   */
  async *collect(options: CollectOptions): AsyncGenerator<MultihashDigest> {
    if (!this.#isAllowed) {
      throw new NodeError('the peer has not compared its pins with the IPFS node yet; try again in a minute')
    }

    while (this.#collection !== undefined) await this.#collection
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#collection = promise

    let left: Collected | undefined
    this.#oldestMs = Infinity
    this.#hasGarbage = 'no'
    try {
      left = yield* this.#components.collect(options)
    } finally {
      // Only a collection that wanted more than it got has left neither leases nor dead bytes.
      const hasLeftLeases = options.protectedMs !== undefined || left?.hasSpared === true
      const isExhausted = left !== undefined && left.lackingBytes > 0 && !hasLeftLeases
      this.#mayHave(left === undefined ? 'maybe' : isExhausted ? 'no' : 'yes', left?.oldestMs ?? 0)
      // The node does not hear when a root is no longer wanted.
      if (left?.hasKeptWanted === true) this.#mayHave('maybe', left.oldestMs)
      this.#collection = undefined
      resolve()
    }
  }

  /**
   * See `BatchWriterInit.freeUpSpace`.
   *
   * @returns true if space was freed. The write may need more, so call this again.
   */
  async freeUpSpace(neededBytes: number, uploadBytes = 0, sparesRemoved = false): Promise<boolean> {
    // An upload is not retried, so always collect for it: the peer may have unpins that have not reached the node.
    if (neededBytes === Infinity || uploadBytes > 0) this.#hasGarbage = 'yes'

    const goal = { expiredMs: -Infinity, neededBytes, uploadBytes, sparesRemoved }
    const isPromising = this.#hasGarbage === 'yes' || (this.#hasGarbage === 'maybe' && this.#isBackoffOver)
    const isDue = this.#running !== undefined || isPromising
    // A collection that a person has started may free the space, and the next collection would then find nothing.
    if (isDue && this.#running === undefined && this.#collection !== undefined) {
      await this.#collection
      return true
    }

    const free = (): Promise<boolean> => Promise.race([this.#freed.promise, this.#start(goal)])
    if (isDue && (await free())) return true

    // The collection that was running had another goal, or has missed pins that were removed after its beginning.
    return this.#hasGarbage === 'yes' && (await free())
  }

  /**
   * Ends the leases that have expired, and the oldest others if the disk is almost full. Runs every minute. Never
   * rejects.
   */
  async collectIfDue(): Promise<void> {
    const { logger, store } = this.#components
    try {
      if (!this.#isBackoffOver) return

      const neededBytes = await store.space.bytesToFreeIfAlmostFull()
      const nowMs = store.db.nowMs()
      const ageMs = nowMs - this.#oldestMs
      const isDue = ageMs >= this.#leaseMs * (1 + LATE_SHARE) || (neededBytes > 0 && ageMs >= MIN_LEASE_MS)
      if (isDue && !this.#pauseIfDamaged()) {
        await this.#start({ expiredMs: nowMs - this.#leaseMs, neededBytes, protectedMs: nowMs - MIN_LEASE_MS })
      }
    } catch (err) {
      if (!this.#stopped.signal.aborted) logger.warn('The free space of the disk is unknown', { err })
    }
  }

  get #isBackoffOver(): boolean {
    return performance.now() >= this.#idleUntilMs
  }

  /** @returns true while a pin is damaged. */
  #pauseIfDamaged(): boolean {
    const { logger, table } = this.#components
    const [cid] = table.damaged(1)
    if (cid !== undefined && !this.#isPaused) {
      logger.warn('Unpinned blocks stay while a pin lacks blocks; see the status of this pin', { cid })
    }
    this.#isPaused = cid !== undefined
    return this.#isPaused
  }

  #mayHave(garbage: 'yes' | 'maybe' | 'no', leasedMs: number): void {
    if (garbage === 'yes' || this.#hasGarbage === 'no') this.#hasGarbage = garbage
    this.#oldestMs = Math.min(this.#oldestMs, leasedMs)
  }

  /** @returns true if space was freed. */
  async #start(goal: Goal): Promise<boolean> {
    this.#running ??= this.#run(goal).finally(() => {
      this.#running = undefined
    })
    return await this.#running
  }

  async #run(goal: Goal): Promise<boolean> {
    if (!this.#isAllowed) return false
    const askedMs = performance.now()
    const { findWanted, signal } = await this.#waitForPermit()
    if (signal.aborted) return false

    const { logger } = this.#components
    // The rest lasts nine times as long as the work. The wait for the peer counts as work, but for at most 30 s.
    const sinceMs = Math.max(askedMs, performance.now() - PERMIT_MS)
    let blocks = 0
    let hasFreed = false
    const onFreed = (): void => {
      hasFreed = true
      this.#freed.resolve(true)
      this.#freed = Promise.withResolvers()
    }
    try {
      for await (const _ of this.collect({ ...goal, findWanted, signal, onFreed })) blocks += 1
    } catch (err) {
      if (!signal.aborted) logger.error('Garbage cannot be collected; the disk may fill up', { err })
    }

    const ms = performance.now() - sinceMs
    this.#idleUntilMs = sinceMs + ms * BACKOFF_FACTOR
    const message =
      goal.neededBytes === 0
        ? 'Old unpinned blocks were deleted'
        : 'The disk needs space, so the oldest unpinned blocks were deleted'
    if (blocks > 0) logger.info(message, { blocks, ms: Math.round(ms) })
    return hasFreed
  }

  async #waitForPermit(): Promise<Permit> {
    const { signal } = this.#stopped
    if (!this.#hasPeer) return { signal }

    let isLate = false
    const timer = setTimeout(() => {
      isLate = true
      this.#components.logger.warn(
        'Garbage is not collected until the peer has pinned its stored content; see `pinset cluster status`',
      )
      this.#freed.resolve(false)
    }, PERMIT_MS)

    this.#permit = Promise.withResolvers()
    this.#wantsPermit = true
    this.#conditions.check()
    const permit = await raceSignal(this.#permit.promise, signal).catch((): Permit => ({ signal }))

    clearTimeout(timer)
    this.#wantsPermit = false
    if (isLate) this.#freed = Promise.withResolvers()
    return { findWanted: permit.findWanted, signal: AbortSignal.any([signal, permit.signal]) }
  }
}
