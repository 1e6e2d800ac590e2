import { describe, expect, it } from 'vitest'

import { WritePace } from '../src/monitor/write-pace.ts'

describe('WritePace', () => {
  it.each([
    [1, 0],
    [100, 400],
    [5_000, 400],
  ])('at %i changes a second, gathers the work for %i ms, but not a second later', (perSecond, gatherMs) => {
    let nowMs = 0
    const pace = new WritePace(() => nowMs)
    for (let change = 0; change < 10 * perSecond; change += 1) {
      nowMs += 1000 / perSecond
      pace.count(1)
    }
    expect(pace.gatherMs()).toBe(gatherMs)

    nowMs += 1000
    expect(pace.gatherMs()).toBe(0)
  })
})
