import { expect, it } from 'vitest'

import { countFields, pb } from '../src/index.ts'

it('countFields() counts the items of all lists, and those of a nested message on request', () => {
  const cid = Uint8Array.of(1, 0x55, 0, 0)
  const bytes = pb.BitswapMessage.encode({
    wantList: { entries: [{ cid }, { cid }, { cid }] },
    presences: [{ cid }, { cid }],
  }).finish()
  expect([countFields(bytes), countFields(bytes, 1)]).toEqual([3, 6])
})
