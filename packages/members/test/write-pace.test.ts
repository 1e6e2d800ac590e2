import { describe, expect, it } from 'vitest'

import { WritePace } from '../src/write-pace.ts'

describe('WritePace', () => {
  it.each([
    [1, 60, 0],
    [100, 2, 400],
    [5_000, 2, 400],
    [10, 60, 800],
    [5_000, 60, 800],
  ])(
    'at %i changes a second for %i s, gathers for %i ms, but not a second later',
    (perSecond, seconds, batchDelayMs) => {
      let nowMs = 0
      const pace = new WritePace(() => nowMs)
      for (let change = 0; change < seconds * perSecond; change += 1) {
        nowMs += 1000 / perSecond
        pace.count(1)
      }
      expect(pace.batchDelayMs()).toBe(batchDelayMs)

      nowMs += 1000
      expect(pace.batchDelayMs()).toBe(0)
    },
  )
})
