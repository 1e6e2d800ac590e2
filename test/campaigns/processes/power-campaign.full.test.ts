import { describe, expect, it } from 'vitest'

import { Random } from '../../simulation/simulator/random.ts'
import { runPowerCampaign } from './power-campaign.ts'
import { canCutPower } from './power-faults.ts'
import { PEERS, type Round } from './power-plan.ts'

describe.skipIf(!canCutPower())('three peers', () => {
  it('lose nothing in power cuts and failed syncs, and need no person', { timeout: 300_000 }, async ({ signal }) => {
    const random = new Random(1)
    const rounds: Round[] = [
      { moment: 'ack', victims: PEERS, last: 'add and wait', random },
      { moment: 'log-sync', victims: 2, last: 'add', random },
      { moment: 'gc', victims: 2, last: 'add', random },
    ]
    expect(await runPowerCampaign({ rounds, print: console.log, signal })).toContain('nothing lost')
  })
})
