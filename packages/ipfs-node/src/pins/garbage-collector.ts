/**
 * Deletes unpinned blocks, but only when the disk needs the space. So a removed pin can come back with its content.
 *
 * - Every minute, it looks whether the disk is almost full. A write that does not fit starts a collection at once.
 * - One collection runs at a time, and none if neither pins nor blocks have changed since the last one.
 * - Collections use at most a tenth of the time, except when a write does not fit and a pin was removed.
 */
import type { Logger } from '@pinset/interface'

import type { BlockStore } from '../blockstore/block-store.ts'
import type { Pins } from './pins.ts'

const LOOK_MS = 60_000
/** Writes that wait for free space try again each time this many blocks were deleted. */
const STEP_BLOCKS = 100
/** After a collection, wait until this many times its duration has passed since its beginning. */
const TIME_SHARE = 10

export interface GarbageCollectorComponents {
  readonly pins: Pick<Pins, 'collectGarbage'>
  readonly store: Pick<BlockStore, 'isAlmostFull'>
  readonly logger: Logger
}

export class GarbageCollector {
  readonly #components: GarbageCollectorComponents
  readonly #stopped = new AbortController()
  readonly #timer: NodeJS.Timeout
  #running: Promise<boolean> | undefined
  #step = Promise.withResolvers<true>()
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

  blockAdded(): void {
    this.#hasNewBlocks = true
  }

  pinRemoved(): void {
    this.#hasRemovedPins = true
  }

  /** Call this when a write does not fit on the disk. @returns true if something was deleted. The write may need more space, so call this again. */
  async freeUpSpace(): Promise<boolean> {
    const isAllowed = this.#running !== undefined || this.#hasRemovedPins || this.#isRested
    if (isAllowed && (await Promise.race([this.#collect(), this.#step.promise]))) return true
    // The collection that was running has missed pins that were removed after its beginning.
    return this.#hasRemovedPins && (await this.#collect())
  }

  get #isRested(): boolean {
    return performance.now() >= this.#idleUntilMs
  }

  async #look(): Promise<void> {
    const { logger, store } = this.#components
    try {
      if (this.#isRested && (await store.isAlmostFull())) await this.#collect()
    } catch (err) {
      if (!this.#stopped.signal.aborted) logger.warn('The free space of the disk is unknown', { err })
    }
  }

  /** @returns true if something was deleted. */
  async #collect(): Promise<boolean> {
    this.#running ??= this.#run().finally(() => (this.#running = undefined))
    return await this.#running
  }

  async #run(): Promise<boolean> {
    if (this.#stopped.signal.aborted || !(this.#hasNewBlocks || this.#hasRemovedPins)) return false
    this.#hasNewBlocks = false
    this.#hasRemovedPins = false
    const { logger, pins } = this.#components
    const sinceMs = performance.now()
    let blocks = 0
    try {
      for await (const _ of pins.collectGarbage(this.#stopped.signal)) {
        blocks += 1
        if (blocks % STEP_BLOCKS === 0) {
          this.#step.resolve(true)
          this.#step = Promise.withResolvers<true>()
        }
        this.#stopped.signal.throwIfAborted()
      }
    } catch (err) {
      if (!this.#stopped.signal.aborted) logger.error('Garbage cannot be collected; the disk may fill up', { err })
      this.#hasNewBlocks = true
    }
    const ms = performance.now() - sinceMs
    this.#idleUntilMs = sinceMs + ms * TIME_SHARE
    if (blocks > 0) logger.info('The disk needs room, so unpinned blocks were deleted', { blocks, ms: Math.round(ms) })
    return blocks > 0
  }
}
