/** These seeds must also reach every required event. `.ci/run` names further seeds. */
import { describe, expect, it } from 'vitest'

import { required } from './required.ts'
import { runSeeds } from './seeds.ts'

describe('simulate', () => {
  it('seeds 1 to 250: safety under faults, then a whole cluster that serves; nothing is missing in 99 of 100', () => {
    const coverage = runSeeds(1, 250)
    expect(required.filter((what) => coverage.seeds(what) < 2.5)).toEqual([])
  })
})
