import { describe, expect, it } from 'vitest'

import { splitList, sumBy } from '../src/index.ts'

describe('sumBy', () => {
  it('adds the values of any iterable, and gives 0 for no items', () => {
    expect(sumBy(new Set(['a', 'bcd']), ({ length }) => length)).toBe(4)
    expect(sumBy([], () => 1)).toBe(0)
  })
})

describe('splitList', () => {
  it('keeps the order, and only the last part is shorter', () => {
    expect(splitList([1, 2, 3, 4, 5], 2)).toEqual([[1, 2], [3, 4], [5]])
    expect(splitList([1, 2, 3], Infinity)).toEqual([[1, 2, 3]])
  })

  it('returns no empty part', () => {
    expect(splitList([1, 2], 2)).toEqual([[1, 2]])
    expect(splitList([], 2)).toEqual([])
  })
})
