import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'

import { type Round, Worker, type WorkerInit } from '../src/worker.ts'

const logger = { debug() {}, warn() {} }

/** @returns the worker, and the times at which its rounds have begun. */
async function start(round: Round, init: Partial<WorkerInit> = {}): Promise<{ worker: Worker; starts: number[] }> {
  const starts: number[] = []
  const firstMs = performance.now()
  const worker = new Worker({ task: 'test', logger, ...init }, (signal) => {
    starts.push(performance.now() - firstMs)
    return round(signal)
  })
  onTestFinished(() => void worker.stop())
  await worker.start()
  return { worker, starts }
}

const taking = (durationMs: number, pauseMs: number): Promise<number> =>
  new Promise((resolve) => setTimeout(resolve, durationMs, pauseMs))

describe('Worker', () => {
  beforeEach(() => void vi.useFakeTimers())
  afterEach(() => void vi.useRealTimers())

  it('pauses as long as its round says, or until it is woken', async () => {
    const { worker, starts } = await start(async () => 100)
    await vi.advanceTimersByTimeAsync(130)
    worker.wake()
    await vi.advanceTimersByTimeAsync(50)
    expect(starts).toEqual([0, 100, 130])
  })

  it('runs one more round if it is woken during a round', async () => {
    const { worker, starts } = await start(() => taking(10, Infinity))
    worker.wake()
    worker.wake()
    await vi.advanceTimersByTimeAsync(1_000)
    expect(starts).toEqual([0, 10])
  })

  it('repeats a round that has thrown', async () => {
    const { starts } = await start(() => Promise.reject(new Error('no')), { retryMs: 40 })
    await vi.advanceTimersByTimeAsync(100)
    expect(starts).toEqual([0, 40, 80])
  })

  it('keeps to its share of the time, also if it is woken', async () => {
    const { worker, starts } = await start(() => taking(10, 0), { share: () => 0.25 })
    await vi.advanceTimersByTimeAsync(15)
    worker.wake()
    await vi.advanceTimersByTimeAsync(70)
    expect(starts).toEqual([0, 40, 80])
  })

  it('runs and listens until a signal is aborted', async () => {
    const [events, ending] = [[] as string[], new AbortController()]
    const subscribe = () => [() => void events.push('unsubscribed')]
    const worker = new Worker({ task: 'test', logger, subscribe }, async () => 100 * events.push('round'))
    const running = worker.runUntil(ending.signal)
    await vi.advanceTimersByTimeAsync(150)
    ending.abort()
    await running
    expect([events, vi.getTimerCount()]).toEqual([['round', 'round', 'unsubscribed'], 0])
  })

  it('lets work gather after a round, also if it is woken', async () => {
    const { worker, starts } = await start(() => taking(10, Infinity), { minPauseMs: () => 50 })
    await vi.advanceTimersByTimeAsync(15)
    worker.wake()
    await vi.advanceTimersByTimeAsync(200)
    expect(starts).toEqual([0, 60])
  })

  it('aborts its round when it stops, and waits for it', async () => {
    let hasEnded = false
    const { worker, starts } = await start(async (signal) => {
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      hasEnded = true
      return 0
    })
    await worker.stop()
    expect([hasEnded, starts]).toEqual([true, [0]])
  })
})
