import { InvalidRequestError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { parseDuration } from '../src/index.ts'

describe('duration.ts', () => {
  it.each([
    ['0', 0],
    ['1s', 1000],
    ['1h30m', 5_400_000],
    ['1.5s', 1500],
    ['.5m', 30_000],
    ['250ms', 250],
    ['1500us', 2],
    ['-2s', -2000],
    ['1d12h', 129_600_000],
  ])('parseDuration(%j) is %d ms', (text, milliseconds) => {
    expect(parseDuration(text)).toBe(milliseconds)
  })

  it.each(['', 's', '1', '1w', '1 s', '1s ', 'bogus', '1e3s', '--1s', '9'.repeat(70)])(
    'parseDuration(%j) is refused',
    (text) => {
      expect(() => parseDuration(text)).toThrow(InvalidRequestError)
    },
  )
})
