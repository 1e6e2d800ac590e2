import { describe, expect, it } from 'vitest'

import { RestartPauses } from '../src/restart-pauses.ts'

describe('RestartPauses', () => {
  it('lets the pauses grow up to ten minutes while a disk keeps failing, and begins again after an hour', () => {
    const pauses = new RestartPauses()
    const seconds = Array.from({ length: 11 }, (_, at) => pauses.next(at * 5_000) / 1000)
    expect(seconds).toEqual([0, 0, 0, 10, 20, 40, 80, 160, 320, 600, 600])
    expect(pauses.next(4_000_000)).toBe(0)
  })
})
