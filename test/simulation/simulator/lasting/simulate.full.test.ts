/** Chosen rounds in a calm cluster, and a few whole seeds. `.ci/run` checks more seeds. */
import { describe, expect, it } from 'vitest'

import { simulateCounters } from '../counters/simulate.ts'
import { withMembers } from '../peers/fleet.ts'
import { calm, type Swarm } from '../peers/swarm.ts'
import { Random } from '../random.ts'
import { loadWorld } from '../worlds.ts'
import type { RoundPlan } from './plan.ts'

const cases: readonly (readonly [what: string, members: number, round: Partial<RoundPlan>])[] = [
  ['syncs hang', 3, { fault: 'hanging-syncs' }],
  ['a voter hears nobody', 5, { fault: 'sends-only', adds: true }],
  ['a new member is far away', 1, { burden: 'distant-peer', adds: true }],
  ['writes come in bursts', 1, { burden: 'bursts', adds: true }],
  ['all peers apply slowly', 3, { burden: 'slow-apply' }],
  ['all disks are slow', 3, { burden: 'slow-disks' }],
  ['the disk of the sole voter is slow', 1, { burden: 'slow-disks' }],
]

function calmWith(members: number): (swarm: Swarm) => Swarm {
  return (swarm) => ({
    ...calm(withMembers({ ...swarm, spares: 1 }, members)),
    isWhole: true,
    limits: { ...swarm.limits, moveVoteAfterMs: 5 * swarm.electionTimeoutMs },
  })
}

function planRound(seed: number, round: Partial<RoundPlan>): RoundPlan {
  return { burden: 'none', fault: 'down', adds: false, removes: false, random: new Random(seed), ...round }
}

describe('lasting faults', () => {
  it.each(cases)('a healthy majority makes progress while %s', async (_, members, round) => {
    for (const seed of [1, 2]) {
      const rounds = [planRound(seed, round)]
      const { violation } = await simulateCounters(seed, { events: 100, adjust: calmWith(members), rounds })
      expect(violation, `seed ${seed}`).toBeNull()
    }
  })

  it.each([3, 5])(
    'large writes and snapshots on slow uplinks do not depose the leader of %i voters',
    async (members) => {
      for (const seed of [1, 2, 3]) {
        const rounds = [seed, seed + 100].map((each) => planRound(each, { burden: 'slow-uplinks', adds: each > 100 }))
        const { violation, coverage } = await simulateCounters(seed, { events: 100, adjust: calmWith(members), rounds })

        expect(violation, `seed ${seed}`).toBeNull()
        expect(coverage.get('fill: answered')).toBeGreaterThan(0)
        expect(coverage.get('snapshot sent')).toBeGreaterThan(0)
      }
    },
  )

  it('calls wait for a distant leader if the election timeout is long', async () => {
    const adjust = (swarm: Swarm): Swarm => ({
      ...calmWith(3)(swarm),
      electionTimeoutMs: 10_000,
      heartbeatMs: 1000,
      raft: {},
      limits: {},
    })

    for (const seed of [1, 2]) {
      const rounds = [planRound(seed, { fault: 'slow-connections' })]
      const { violation } = await simulateCounters(seed, { events: 100, adjust, rounds })
      expect(violation, `seed ${seed}`).toBeNull()
    }
  })

  it.each(['peers', 'counters'] as const)('a seed of %s gives the same run each time', async (name) => {
    const { run } = await loadWorld(name)
    const first = await run(1, { events: 200, lasting: true })
    const second = await run(1, { events: 200, lasting: true })

    expect(first.violation).toBeNull()
    expect(first.coverage.get('load: answered')).toBeGreaterThan(0)
    expect(second.traceHash).toBe(first.traceHash)
  })
})
