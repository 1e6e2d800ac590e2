/**
 * Deletes unpinned blocks, but only when the disk needs the space. So a removed pin can come back with its content.
 *
 * - Every minute, it looks whether the disk is almost full. A write that does not fit starts a collection at once.
 * - One collection runs at a time, and none if neither pins nor blocks have changed since the last one.
 * - Collections use at most a tenth of the time, except when a write does not fit and a pin was removed.
 * - The pins may be incomplete after a start: a crash can lose the newest, and a rebuilt index has none. So nothing is
 *   deleted before `allow`.
 */
import type { Logger } from '@pinset/interface'
import type { MultihashDigest } from 'multiformats/hashes/interface'

import type { CollectOptions } from '../blockstore/collect-garbage.ts'
import { NodeError } from '../errors.ts'

const LOOK_MS = 60_000
/** After a collection, wait until this many times its duration has passed since its beginning. */
const TIME_SHARE = 10

export interface GarbageCollectorComponents {
  readonly collect: (options: CollectOptions) => AsyncIterable<MultihashDigest>
  readonly isAlmostFull: () => Promise<boolean>
  readonly logger: Logger
}

export class GarbageCollector {
  readonly #components: GarbageCollectorComponents
  readonly #stopped = new AbortController()
  readonly #timer: NodeJS.Timeout
  #isAllowed = false
  #collection: Promise<void> | undefined
  #running: Promise<boolean> | undefined
  #freed = Promise.withResolvers<true>()
  /** True if there are new blocks since the last collection began. After a start this is unknown, so it is true. */
  #hasNewBlocks = true
  #hasRemovedPins = false
  #idleUntilMs = 0

  constructor(components: GarbageCollectorComponents) {
    this.#components = components
    this.#timer = setInterval(() => void this.#look(), LOOK_MS).unref()
  }

  async stop(): Promise<void> {
    this.#stopped.abort(new Error('the IPFS node is stopping'))
    clearInterval(this.#timer)
    await this.#running
  }

  /** Call this when the node has all pins that it should have. */
  allow(): void {
    this.#isAllowed = true
  }

  blockAdded(): void {
    this.#hasNewBlocks = true
  }

  pinRemoved(): void {
    this.#hasRemovedPins = true
  }

  /** Collects now, after a running collection. @returns the deleted blocks. @throws {NodeError} before `allow`. */
  async *collect(options: CollectOptions): AsyncGenerator<MultihashDigest> {
    if (!this.#isAllowed)
      throw new NodeError('the peer has not compared its pins with the IPFS node yet; try again in a minute')
    while (this.#collection !== undefined) await this.#collection
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#collection = promise
    try {
      yield* this.#components.collect(options)
    } finally {
      this.#collection = undefined
      resolve()
    }
  }

  /** Call this when a write does not fit on the disk. @returns true if space was freed. The write may need more, so call this again. */
  async freeUpSpace(): Promise<boolean> {
    const isDue = this.#running !== undefined || this.#hasRemovedPins || this.#isRested
    if (isDue && (await Promise.race([this.#freed.promise, this.#start(true)]))) return true
    // The collection that was running has missed pins that were removed after its beginning.
    return this.#hasRemovedPins && (await this.#start(true))
  }

  get #isRested(): boolean {
    return performance.now() >= this.#idleUntilMs
  }

  async #look(): Promise<void> {
    const { logger, isAlmostFull } = this.#components
    try {
      if (this.#isRested && (await isAlmostFull())) await this.#start(false)
    } catch (err) {
      if (!this.#stopped.signal.aborted) logger.warn('The free space of the disk is unknown', { err })
    }
  }

  /** @returns true if space was freed. */
  async #start(isUrgent: boolean): Promise<boolean> {
    this.#running ??= this.#run(isUrgent).finally(() => (this.#running = undefined))
    return await this.#running
  }

  async #run(isUrgent: boolean): Promise<boolean> {
    const { signal } = this.#stopped
    if (signal.aborted || !this.#isAllowed || !(this.#hasNewBlocks || this.#hasRemovedPins)) return false
    this.#hasNewBlocks = false
    this.#hasRemovedPins = false
    const { logger } = this.#components
    const sinceMs = performance.now()
    let blocks = 0
    let hasFreed = false
    const onFreed = (): void => {
      hasFreed = true
      this.#freed.resolve(true)
      this.#freed = Promise.withResolvers<true>()
    }
    try {
      for await (const _ of this.collect({ signal, isUrgent, onFreed })) blocks += 1
    } catch (err) {
      if (!this.#stopped.signal.aborted) logger.error('Garbage cannot be collected; the disk may fill up', { err })
      this.#hasNewBlocks = true
    }
    const ms = performance.now() - sinceMs
    this.#idleUntilMs = sinceMs + ms * TIME_SHARE
    if (blocks > 0) logger.info('The disk needs space, so unpinned blocks were deleted', { blocks, ms: Math.round(ms) })
    return hasFreed
  }
}
