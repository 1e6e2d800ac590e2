import { RevisionGoneError } from '@pinset/interface'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { cidOf } from '../../members/test/support/samples.ts'
import { EventBuffer } from '../src/events/event-buffer.ts'

describe('EventBuffer', () => {
  it('keeps all events of five minutes, and only the newest MiB of older ones', () => {
    vi.useFakeTimers({ toFake: ['performance'] })
    onTestFinished(() => void vi.useRealTimers())
    const buffer = new EventBuffer(2 ** 25)
    const add = (revision: number): void =>
      buffer.add([{ kind: 'unpin', revision, cid: cidOf('a'), name: '', owners: [''] }])
    for (let revision = 1; revision <= 3000; revision += 1) add(revision)
    vi.advanceTimersByTime(299_000)
    add(3001)
    expect(() => buffer.read(0, [])).not.toThrow()
    vi.advanceTimersByTime(24 * 3_600_000)
    add(3002)
    expect(() => buffer.read(1000, [])).toThrow(RevisionGoneError)
    expect(() => buffer.read(2000, [])).not.toThrow()
  })
})
