import { describe, expect, it } from 'vitest'

import { alignPause, scheduleText } from './schedule.ts'

const EVERY_MS = 30_000

describe('the pause of a volunteer', () => {
  it.each([
    ['ends just after the next poll of its source', scheduleText(10_000, EVERY_MS), 11_000],
    ['skips the early polls of a faster source', scheduleText(2_000, 10_000), 23_000],
    ['is short while the source is late', scheduleText(-5, EVERY_MS), 1_000],
    ['does not wait for a slower source', scheduleText(50_000, 60_000), EVERY_MS],
    ['is its interval without a schedule', '', EVERY_MS],
    ['is its interval with a wrong schedule', 'next=1, every=0', EVERY_MS],
  ])('%s', (_name, schedule, pauseMs) => {
    expect(alignPause(schedule, EVERY_MS)).toBe(pauseMs)
  })
})
