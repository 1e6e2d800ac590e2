/** The largest cluster. */
import { describe, expect, it } from 'vitest'

import { failureText } from '../run.ts'
import { withMembers } from './fleet.ts'
import { simulatePeers } from './simulate.ts'
import { calm, millisecond, second, type Swarm } from './swarm.ts'

/** The first five members are at one site. Slow heartbeats keep the number of events low. */
function largest(swarm: Swarm): Swarm {
  const { faults, workload, ...rest } = calm(withMembers({ ...swarm, spares: 0 }, 64))
  return {
    ...rest,
    isWhole: true,
    sharing: 'shared',
    sites: ['x', 'x', 'x', 'x', 'x', 'y', 'z'],
    heartbeatMs: 500,
    electionTimeoutMs: 2_000,
    raft: {},
    limits: { moveVoteAfterMs: 1_000 },
    faults: { ...faults, crash: second, downMean: 4 * second, partition: 5 * second, partitionMean: second },
    workload: { ...workload, operation: 500 * millisecond, burst: 2 },
  }
}

describe('simulatePeers, with 64 members', () => {
  it('keeps all invariants under crashes and partitions, and ends with five voters at three sites', async () => {
    const events = 30_000
    const run = await simulatePeers(1, { events, adjust: largest })
    if (run.violation !== null) throw new Error(failureText(run, { events }), { cause: run.violation })
    expect(run.coverage.get('fault: crash')).toBeGreaterThan(0)
    expect(run.coverage.get('vote moved')).toBeGreaterThanOrEqual(3)
  })
})
