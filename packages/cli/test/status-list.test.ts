import type { PinInfo } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { underWayText } from '../src/views/status-list.ts'

const pinning = (totalBytes?: number): PinInfo =>
  ({
    status: 'pinning',
    progress: { blocks: 7, bytes: 5e8, ...(totalBytes === undefined ? {} : { totalBytes }) },
  }) as PinInfo

describe('status-list.ts', () => {
  it('says how much of a pin has arrived, and does not add up its copies', () => {
    expect(underWayText([pinning(2e9), pinning(2e9)])).toBe('2 pinning, 500 MB of 2.0 GB fetched')
    expect(underWayText([pinning(), pinning()])).toBe('2 pinning, 500 MB fetched')
  })
})
