/**
 * The last test of a recovered cluster: each follower gets more writes than it may send to its leader at a time.
 *
 * The writes arrive while the first ones are still being sent, and no later write follows that could start the waiting
 * ones. All must be done in half of the time after which a call fails.
 */
import { Violation } from '../invariants/violation.ts'
import type { SimulatedPeer } from './peer.ts'
import { cidOf, requestOf } from './pin-options.ts'
import { millisecond } from './swarm.ts'
import type { World } from './world.ts'

/** A follower has four calls on their way at most. */
const writes = 24
/** Nobody else pins these. */
const firstCid = 3_000_000
/** Much less than the way to the leader and back takes: each write comes in a turn of its own. */
const apart = 100

/** Room for all at once: none is refused and tried again. */
function isRoomy({ swarm }: World): boolean {
  const { maxPendingCalls = 0, maxQueuedOperations = 0 } = swarm.limits
  const { maxUncommittedBytes = Infinity } = swarm.raft
  return maxPendingCalls > writes && maxQueuedOperations > writes && maxUncommittedBytes > 1000 * writes
}

export async function rushFollowers(world: World, members: readonly SimulatedPeer[]): Promise<void> {
  if (!isRoomy(world)) {
    return
  }
  for (const peer of members.filter(({ role }) => role !== 'leader')) {
    await rush(world, peer)
  }
}

async function rush(world: World, peer: SimulatedPeer): Promise<void> {
  const began = world.now
  const bound = ((world.swarm.limits.leaderWaitMs ?? 0) * millisecond) / 2
  let pinned = 0
  const pin = async (number: number): Promise<void> => {
    const request = requestOf(cidOf(firstCid + writes * peer.ordinal + number), `rush ${number}`)
    const response = await peer.ask((consensus) => consensus.logPin(request))
    if (response.kind !== 'answered' || response.value.outcome.kind !== 'pinned') {
      const why = response.kind === 'failed' ? response.error.message : response.kind
      throw new Violation('rush', `write ${number} of many through ${peer.name}: ${why}`)
    }
    pinned++
  }
  for (let number = 0; number < writes; number++) {
    world.schedule(1 + number * apart, () => void pin(number).catch((err: unknown) => world.report(err)))
  }
  await world.until(() => pinned === writes || world.now - began > bound)
  if (pinned < writes) {
    throw new Violation(
      'rush',
      `${pinned} of ${writes} writes through ${peer.name} are pinned after ${bound / millisecond} ms`,
    )
  }
  world.count('rush: pinned')
}
