import { describe, expect, it } from 'vitest'

import { after, canWrite, FIRST_PEERS, MAX_PEERS, MIN_VOTERS, planOf, RELEASES } from './plan.ts'

describe('the plan of a campaign', () => {
  it('depends only on the seed', () => {
    expect(planOf(7, 200)).toEqual(planOf(7, 200))
    expect(planOf(8, 200)).not.toEqual(planOf(7, 200))
  })

  it('has all kinds of steps, keeps a majority running, and ends with all peers running', () => {
    const kinds = new Set<string>()
    for (let seed = 0; seed < 50; seed += 1) {
      let peers = FIRST_PEERS
      for (const step of planOf(seed, 100)) {
        kinds.add(step.kind)
        const isNew = step.peer !== null && peers.every(({ name }) => name !== step.peer)
        expect(isNew, `${step.kind} ${step.peer}`).toBe(step.kind === 'join')
        const isOffForAWhile = step.kind === 'restart' || step.kind === 'upgrade'
        expect(canWrite(isOffForAWhile ? after(peers, { kind: 'stop', peer: step.peer }) : peers)).toBe(true)
        peers = after(peers, step)
        expect(canWrite(peers)).toBe(true)
        expect(peers.filter(({ hasVote }) => hasVote).length).toBeGreaterThanOrEqual(MIN_VOTERS)
        expect(peers.length).toBeLessThanOrEqual(MAX_PEERS)
      }
      expect(peers.every(({ isUp, hasNewestSecret }) => isUp && hasNewestSecret)).toBe(true)
      expect(Math.max(...peers.map(({ release }) => release))).toBeLessThanOrEqual(RELEASES)
    }
    expect(kinds.size).toBe(11)
  })
})
