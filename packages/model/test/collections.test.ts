import { describe, expect, it } from 'vitest'

import { splitList, sumBy, takeMatches } from '../src/index.ts'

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

describe('takeMatches', () => {
  it('counts only matching items, skips empty pages, and reads no page after the limit', async () => {
    async function* readPages(): AsyncGenerator<number[]> {
      yield* [[1, 2], [3], [4, 6, 8]]
      throw new Error('this page is not needed')
    }

    const pages = takeMatches(readPages(), (item) => item % 2 === 0, 3)
    expect(await Array.fromAsync(pages)).toEqual([[2], [4, 6]])
  })
})
