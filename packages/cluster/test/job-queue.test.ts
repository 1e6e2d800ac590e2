import { describe, expect, it, vi } from 'vitest'

import { JobQueue } from '../src/tracker/job-queue.ts'
import { pinOf } from './fakes/samples.ts'

describe('pin-tracker/line.ts', () => {
  it('soon reads jobs that were left on disk while the memory was full', () => {
    using clock = vi.spyOn(performance, 'now').mockReturnValue(0)
    const queue = new JobQueue({ slots: 1, capacity: 4, sliceMs: 1_000 })
    queue.beginReading()
    clock.mockReturnValue(10)
    queue.haveRead(pinOf('a').cid)

    clock.mockReturnValue(60_000)
    queue.storedIsDue(0)
    queue.beginReading()
    clock.mockReturnValue(60_010)
    queue.haveRead(null)
    expect(queue.nextReadMs()).toBe(60_210)
  })
})
