/** Clusters with more members than votes. */
import type { Random } from '../random.ts'
import { healedClock, healedSlowness } from './noise.ts'
import type { Swarm } from './swarm.ts'

const SITES = [[''], ['even', 'odd'], ['x', 'y', 'z'], ['x', 'x', 'x', 'x', 'x', 'y', 'z', 'y']]

/**
 * Half of the clusters with five members get up to three more. Votes move soon, so that they move during the faults.
 */
export function withFleet(swarm: Swarm, random: Random): Swarm {
  const limits = { ...swarm.limits, moveVoteAfterMs: random.pick([300, 1_000, 3_000]) }
  if (swarm.voters < 5 || random.chance(0.5)) return { ...swarm, limits }
  return withMembers({ ...swarm, limits, sites: random.pick(SITES) }, random.between(6, 8))
}

/** The same run with this number of members. Further peers have good clocks, and are not slow. */
export function withMembers(swarm: Swarm, members: number): Swarm {
  const peers = { length: members + swarm.spares }
  return {
    ...swarm,
    voters: members,
    clocks: Array.from(peers, (_, at) => swarm.clocks[at] ?? healedClock),
    slowness: Array.from(peers, (_, at) => swarm.slowness[at] ?? healedSlowness),
  }
}
