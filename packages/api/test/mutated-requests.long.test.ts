import { describe, expect, it } from 'vitest'

import { sendMutated } from './mutated-requests.ts'

describe('damaged requests', () => {
  it('change nothing without a status 2xx, and do no harm', { timeout: 180_000 }, async () => {
    // `npm run campaign -- damaged-requests` sends many more.
    expect((await sendMutated({ count: 1000, seed: 1 })).failures).toEqual([])
  })
})
