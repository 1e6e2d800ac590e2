import { describe, expect, it } from 'vitest'

import { describeFailure, findUntestedKinds, runCampaign } from './campaign.ts'

const options = { steps: Infinity, jobs: 1, shrinks: false }

describe('real peers', { timeout: 600_000 }, () => {
  it('keep the promises of the model, through a restart and a restore, and with a follower', async () => {
    const campaign = await runCampaign({ ...options, seeds: [6].values() })

    expect(campaign.failures.map(describeFailure).join('\n')).toBe('')
    // One seed is too short for the rarest kinds.
    expect(findUntestedKinds(campaign).length).toBeLessThanOrEqual(6)
  })

  it('keep them for all kinds of steps, also in a cluster of three with shards', async () => {
    const campaign = await runCampaign({ ...options, seeds: [2, 6, 8, 20].values() })

    expect(campaign.failures.map(describeFailure).join('\n')).toBe('')
    expect(findUntestedKinds(campaign)).toEqual([])
    expect(campaign.shardedSteps).toBeGreaterThan(0)
  })
})
