import { describe, expect, it } from 'vitest'

import { backoffMs, retryOnConflict } from '../src/index.ts'

describe('backoffMs', () => {
  it('doubles the pause up to the limit', () => {
    const pausesMs = [0, 1, 2, 3, 5000].map((retries) => backoffMs(retries, { firstMs: 100, maxMs: 500 }))
    expect(pausesMs).toEqual([100, 200, 400, 500, 500])
  })

  it('grows by another factor', () => {
    expect(backoffMs(2, { firstMs: 100, maxMs: 500, factor: 1.5 })).toBe(225)
  })

  it('keeps a pause of 0 after any number of retries', () => {
    expect(backoffMs(5000, { firstMs: 0, maxMs: 500 })).toBe(0)
  })
})

describe('retryOnConflict', () => {
  it('returns the first result that is no conflict, even undefined', async () => {
    const results = ['conflict', 'conflict', undefined, 'later']
    expect(await retryOnConflict(async () => results.shift())).toBeUndefined()
    expect(results).toEqual(['later'])
  })

  it('does not retry after an error', async () => {
    await expect(retryOnConflict(() => Promise.reject(new Error('no leader')))).rejects.toThrow('no leader')
  })
})
