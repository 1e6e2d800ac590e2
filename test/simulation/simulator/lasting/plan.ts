/** Chooses the rounds of the phase with lasting faults from the seed, and the settings that these rounds need. */
import { withMembers } from '../peers/fleet.ts'
import type { Swarm } from '../peers/swarm.ts'
import { Random } from '../random.ts'

/** A burden that is no fault: the healthy members have it too, and must still make progress. */
export type Burden =
  | 'none'
  /** Each sync takes 1.5 to 3 election timeouts, on all peers or on all but one. */
  | 'slow-disks'
  /** One peer has slow connections and needs a moment to install a snapshot, and the log is short. */
  | 'distant-peer'
  /** One peer is distant, and the writes come in bursts. */
  | 'bursts'
  /** Each peer needs three election timeouts to apply a burst. */
  | 'slow-apply'
  /** All connections of each peer share a slow uplink. Large writes make a state of several chunks. */
  | 'slow-uplinks'

export interface RoundPlan {
  readonly burden: Burden
  /** An operator adds a new peer. */
  readonly adds: boolean
  /** Then the operator removes a healthy voter. The members with faults may miss both changes. */
  readonly removes: boolean
  /** The name of the only kind of fault. Without it, each peer draws its own. */
  readonly fault?: string
  /** For all other choices of the round. */
  readonly random: Random
}

const stream = 0x6c617374
const burdens: readonly Burden[] = ['slow-disks', 'slow-disks', 'distant-peer', 'distant-peer', 'bursts', 'slow-apply']

/** The first round begins in the disorder that the faults have left, and the second one in a cluster that works. */
export function planRounds(seed: number): readonly RoundPlan[] {
  const random = new Random(seed, stream)
  const planRound = (burdenChance: number, changeChance: number): RoundPlan => {
    const burden = random.chance(burdenChance) ? random.pick(burdens) : 'none'
    const adds = hasDistantPeer(burden) || random.chance(changeChance)
    return { burden, adds, removes: random.chance(changeChance), random: random.fork() }
  }
  const rounds = [planRound(0.1, 0.6), planRound(0.35, 0.1)]

  // Both rounds have this burden. So the quorum of the second one may need a voter that has missed the large writes.
  return random.chance(0.2) ? rounds.map((round) => ({ ...round, burden: 'slow-uplinks' })) : rounds
}

export function hasDistantPeer(burden: Burden): boolean {
  return burden === 'distant-peer' || burden === 'bursts'
}

/**
 * Calls wait for as many election timeouts as in production. One entry for each round trip would be less than the load,
 * so at least eight messages are in flight. With a burden, queues and messages have their production sizes.
 */
export function withRoomFor(rounds: readonly RoundPlan[], swarm: Swarm): Swarm {
  if (rounds.length === 0) return swarm

  const { electionTimeoutMs } = swarm
  const spares = Math.max(swarm.spares, rounds.filter(({ adds }) => adds).length)
  const limits = {
    ...swarm.limits,
    leaderWaitMs: 15 * electionTimeoutMs,
    revisionWaitMs: 30 * electionTimeoutMs,
    snapshotResumeMs: 600 * electionTimeoutMs,
  }
  const { maxInflightMessages = 0, maxInflightBytes = 0 } = swarm.raft
  const raft = {
    ...swarm.raft,
    maxInflightMessages: Math.max(8, maxInflightMessages),
    maxInflightBytes: Math.max(20_000, maxInflightBytes),
  }
  const patient = withMembers({ ...swarm, spares, limits, raft }, swarm.voters)
  if (rounds.every(({ burden }) => burden === 'none')) return patient

  const shortLog = rounds.some(({ burden }) => burden === 'distant-peer') && { compactAfterEntries: 3 }
  const noLog = rounds.some(({ burden }) => burden === 'slow-uplinks') && { compactAfterEntries: 3, trailingEntries: 1 }
  return {
    ...patient,
    raft: {},
    limits: { ...limits, ...shortLog, ...noLog, maxPendingCalls: 4096, maxQueuedOperations: 32_768 },
  }
}
