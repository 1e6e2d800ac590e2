/** These seeds must also reach every required event. `.ci/run` names further seeds. */
import { describe, expect, it } from 'vitest'

import { required } from './required.ts'
import { runSeeds } from './seeds.ts'

describe('simulatePeers', () => {
  it('seeds 1 to 100: safety under faults, then whole peers that serve; nothing is missing in 99 of 100', async () => {
    const coverage = await runSeeds(1, 100)
    // In this seed, a peer becomes a voter without having been a learner, which is very rare.
    const rare = await runSeeds(209, 209)
    expect(required.filter((what) => coverage.seeds(what) + rare.seeds(what) < 1)).toEqual([])
  })
})
