import { describe, expect, it } from 'vitest'

import { bytesKey } from '../src/index.ts'

describe('bytesKey', () => {
  it.each([0, 36, 4097, 1_000_000])('has one character for each of %i bytes', (length) => {
    const bytes = Uint8Array.from({ length }, (_, at) => at * 7)
    expect(bytesKey(bytes)).toBe(Buffer.from(bytes).toString('latin1'))
  })
})
