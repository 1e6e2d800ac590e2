import type { PinInfo } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { underWayText } from '../src/views/status-list.ts'

const pinning = (totalBytes?: number): PinInfo =>
  ({
    status: 'pinning',
    progress: { blocks: 7, bytes: 5e8, ...(totalBytes === undefined ? {} : { totalBytes }) },
  }) as PinInfo

describe('status-list.ts', () => {
  it('says how much of a pin has arrived, of how much if all peers know it', () => {
    expect(underWayText([pinning(2e9), pinning(2e9)])).toBe('2 pinning, 1.0 GB of 4.0 GB fetched')
    expect(underWayText([pinning(2e9), pinning()])).toBe('2 pinning, 1.0 GB fetched')
  })
})
