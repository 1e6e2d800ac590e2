import { MAX_OVERLAP_ROOTS } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { type DagPart, measureOverlap } from '../src/index.ts'

describe('measureOverlap()', () => {
  it('reads each block once, and keeps the sum of each root if the groups exceed one message', async () => {
    // Each block links to the one before it.
    const roots = Array.from({ length: 1000 }, (_, at) => at)
    let reads = 0
    const read = async (key: number): Promise<DagPart<number>> => {
      reads += 1
      return { bytes: 10, links: key === 0 ? [] : [key - 1] }
    }

    const groups = await measureOverlap(roots, { read, parallelReads: 8 })

    const sums = roots.map(() => 0)
    for (const group of groups) {
      for (const root of group.roots) sums[root] = (sums[root] ?? 0) + group.bytes
    }
    expect(sums).toEqual(roots.map((root) => 10 * (root + 1)))
    expect(reads).toBe(roots.length)
    expect(JSON.stringify(groups).length).toBeLessThan(1e6)

    const tooMany = Array<number>(MAX_OVERLAP_ROOTS + 1).fill(0)
    await expect(measureOverlap(tooMany, { read, parallelReads: 1 })).rejects.toThrow(/fewer roots/u)
  })
})
