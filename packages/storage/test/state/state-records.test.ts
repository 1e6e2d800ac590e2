import { describe, expect, it } from 'vitest'

import { indexToOperations } from '../../src/state/state-records.ts'

describe('indexToOperations', () => {
  it('writes no empty value, for which classic-level would keep memory', () => {
    const [put] = indexToOperations({ puts: [{ index: 'name', key: Uint8Array.of(1) }], deletes: [] })
    expect(put?.kind === 'put' && put.value.length).toBe(1)
  })
})
