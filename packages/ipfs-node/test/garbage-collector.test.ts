/** When garbage is collected. `garbage.test.ts` tests which blocks are deleted. */
import { silentLogger } from '@pinset/interface'
import type { MultihashDigest } from 'multiformats/hashes/interface'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import { GarbageCollector } from '../src/pins/garbage-collector.ts'

const CHECK_INTERVAL_MS = 60_000
const LEASE_MS = 200 * CHECK_INTERVAL_MS
const GARBAGE = {} as MultihashDigest

describe('the garbage collector', () => {
  let collections: number
  /** The garbage that the next collection finds, and the duration of the collection. */
  let garbage: MultihashDigest[]
  let durationMs: number
  let isAlmostFull: boolean
  let beforeEnd: Promise<void>
  let collector: GarbageCollector

  beforeEach(() => {
    vi.useFakeTimers()
    collections = 0
    garbage = []
    durationMs = 0
    isAlmostFull = false
    beforeEnd = Promise.resolve()
    collector = createCollector(false)
  })

  function createCollector(awaitReconciliation: boolean): GarbageCollector {
    return new GarbageCollector(
      {
        async *collect({ neededBytes = 0, onFreed }) {
          collections += 1
          if (durationMs > 0) await new Promise((resolve) => setTimeout(resolve, durationMs))
          for (const block of garbage.splice(0)) {
            yield block
            onFreed?.()
          }
          await beforeEnd
          return { oldestMs: Infinity, lackingBytes: neededBytes }
        },
        store: {
          space: { bytesToFreeIfAlmostFull: async () => (isAlmostFull ? 1 : 0) },
          db: { nowMs: () => performance.now() },
        },
        table: { damaged: () => [] },
        logger: silentLogger,
      },
      { leaseMs: LEASE_MS, awaitReconciliation },
    )
  }

  afterEach(async () => {
    await collector.stop()
    vi.useRealTimers()
  })

  const freeUpSpace = async (): Promise<boolean> => {
    const making = collector.freeUpSpace(1)
    await vi.advanceTimersByTimeAsync(durationMs)
    return await making
  }

  it('runs only once while the disk has room, when a lease has expired', async () => {
    collector.pinRemoved()
    collector.blockAdded()
    await vi.advanceTimersByTimeAsync(LEASE_MS / 2)
    expect(collections).toBe(0)
    await vi.advanceTimersByTimeAsync(2 * LEASE_MS)
    expect(collections).toBe(1)
  })

  it('runs when the disk is almost full, if pins or blocks have changed', async () => {
    isAlmostFull = true
    await vi.advanceTimersByTimeAsync(10 * CHECK_INTERVAL_MS)
    expect(collections, 'runs after a start, because there may be old garbage').toBe(1)
    await vi.advanceTimersByTimeAsync(50 * CHECK_INTERVAL_MS)
    expect(collections).toBe(1)
    collector.pinRemoved()
    await vi.advanceTimersByTimeAsync(10 * CHECK_INTERVAL_MS)
    expect(collections).toBe(2)
    collector.blockAdded()
    await vi.advanceTimersByTimeAsync(10 * CHECK_INTERVAL_MS)
    expect(collections).toBe(3)
  })

  it('runs at once when a write does not fit, once for all waiting writes', async () => {
    garbage = [GARBAGE]
    expect(await Promise.all([collector.freeUpSpace(1), collector.freeUpSpace(1)])).toEqual([true, true])
    expect(collections).toBe(1)
  })

  it('a write waits only until some blocks are deleted', async () => {
    const end = Promise.withResolvers<void>()
    garbage = Array.from({ length: 1000 }, () => GARBAGE)
    beforeEnd = end.promise
    expect(await collector.freeUpSpace(1)).toBe(true)
    expect(await collector.freeUpSpace(1)).toBe(true)
    end.resolve()
  })

  it('runs again at once when a pin was removed and a write does not fit', async () => {
    durationMs = 60_000
    expect(await freeUpSpace()).toBe(false)
    expect(await freeUpSpace()).toBe(false)
    expect(collections).toBe(1)
    garbage = [GARBAGE]
    collector.pinRemoved()
    expect(await freeUpSpace()).toBe(true)
  })

  it('uses at most a tenth of the time on a full disk if no pin is removed', async () => {
    isAlmostFull = true
    durationMs = 60_000
    for (let minute = 0; minute < 200; minute += 2) {
      collector.blockAdded()
      expect(await freeUpSpace()).toBe(false)
      await vi.advanceTimersByTimeAsync(60_000)
    }
    await vi.advanceTimersByTimeAsync(durationMs) // the end of the last collection
    expect(collections).toBeLessThanOrEqual(21)
  })

  describe('with a peer', () => {
    const { signal } = new AbortController()
    beforeEach(async () => {
      await collector.stop()
      collector = createCollector(true)
      collector.allow()
    })

    it('deletes nothing without a permit, although a write gives up after half a minute', async () => {
      garbage = [GARBAGE]
      await collector.permit({ signal })
      const writing = collector.freeUpSpace(Infinity)
      await vi.advanceTimersByTimeAsync(30_000)
      expect([await writing, await collector.freeUpSpace(Infinity)]).toEqual([false, false])
      await vi.advanceTimersByTimeAsync(100 * CHECK_INTERVAL_MS)
      expect(collections).toBe(0)
      await collector.next(signal)
      await collector.permit({ signal })
      expect(garbage).toEqual([])

      garbage = [GARBAGE]
      const next = collector.freeUpSpace(Infinity)
      await collector.permit({ signal })
      expect(await next, 'later writes wait again').toBe(true)
    })

    it('counts the time of the preparation for its share', async () => {
      const collect = async (): Promise<void> => {
        collector.blockAdded()
        const writing = collector.freeUpSpace(1)
        await vi.advanceTimersByTimeAsync(10_000)
        await collector.permit({ signal })
        await writing
      }
      for (let count = 0; count < 20; count += 1) await collect()
      expect(collections).toBe(2)
    })
  })
})
