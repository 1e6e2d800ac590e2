import { OverloadedError, StoppedError } from '@pinset/interface'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import { Conditions, delay, SYSTEM_CLOCK } from '../src/index.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

function setUp(maxWaiters = 100) {
  const conditions = new Conditions(SYSTEM_CLOCK, maxWaiters)
  const state = { index: 5 }
  const reached = (index: number) => () => state.index >= index
  return { conditions, state, reached }
}

describe('Conditions', () => {
  it('until() ends once its condition is met, and at once when it is met already', async () => {
    const { conditions, state, reached } = setUp()
    const ended: number[] = []
    for (const index of [7, 9, 8]) void conditions.until(reached(index)).then(() => ended.push(index))
    expect(await conditions.until(reached(5))).toBe(true)
    state.index = 8
    conditions.check()
    await vi.advanceTimersByTimeAsync(0)
    expect(ended).toEqual([7, 8])
  })

  it('until() answers false at its deadline', async () => {
    const { conditions, reached } = setUp()
    const waited = conditions.until(reached(6), { deadlineMs: 10 })
    vi.advanceTimersByTime(9)
    conditions.check()
    vi.advanceTimersByTime(1)
    conditions.check()
    expect(await waited).toBe(false)
  })

  it('until() rejects with the reason of its signal, unchanged', async () => {
    const { conditions, reached } = setUp()
    const controller = new AbortController()
    const reason = new DOMException('enough', 'TimeoutError')
    const waited = conditions.until(reached(6), { signal: controller.signal })
    controller.abort(reason)
    await expect(waited).rejects.toBe(reason)
    await expect(conditions.until(reached(5), { signal: controller.signal })).rejects.toBe(reason)
  })

  it('until() refuses above the limit; calls that were cancelled do not count', async () => {
    const { conditions, state, reached } = setUp(1)
    const controller = new AbortController()
    const first = conditions.until(reached(6), { signal: controller.signal })
    await expect(conditions.until(reached(6))).rejects.toBeInstanceOf(OverloadedError)
    controller.abort()
    await expect(first).rejects.toThrow('aborted')
    const second = conditions.until(reached(6))
    state.index = 6
    conditions.check()
    expect(await second).toBe(true)
  })

  it('close() ends all waits, and those that come later', async () => {
    const { conditions, reached } = setUp()
    const waiting = conditions.until(reached(6))
    conditions.close()
    await expect(waiting).rejects.toBeInstanceOf(StoppedError)
    await expect(conditions.until(reached(6))).rejects.toBeInstanceOf(StoppedError)
    expect(await conditions.until(reached(5))).toBe(true)
  })
})

describe('delay', () => {
  it('delay() ends after its time, or with the reason of its signal', async () => {
    const controller = new AbortController()
    const first = delay(SYSTEM_CLOCK, 10)
    const second = delay(SYSTEM_CLOCK, 10, controller.signal)
    controller.abort(new Error('enough'))
    await expect(second).rejects.toThrow('enough')
    expect(vi.getTimerCount()).toBe(1)
    vi.advanceTimersByTime(10)
    await first
    expect(vi.getTimerCount()).toBe(0)
  })
})
