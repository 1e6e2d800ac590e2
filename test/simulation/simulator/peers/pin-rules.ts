/** Shows all changes of the pinset to the invariants about allocated peers, expiry and repinning. */
import { allocationsOf } from '@pinset/model'
import type { Entry } from '@pinset/raft'

import { checkExpired } from '../invariants/expired-pins.ts'
import { LeaderTasks } from '../invariants/leader-duties.ts'
import { checkAllocations } from '../invariants/pin-holders.ts'
import { strongest } from '../invariants/wanted-pins.ts'
import { membershipOf } from './memberships.ts'
import type { SimulatedPeer } from './peer.ts'
import type { PinsetChange } from './pinset-model.ts'
import type { WatchedWrite } from './watched-consensus.ts'
import type { World } from './world.ts'

export class PinRules {
  readonly #world: World
  readonly #leaderTasks = new LeaderTasks()

  constructor(world: World) {
    this.#world = world
  }

  /** A leader task or a user asks this peer for this write. */
  asked({ id, log }: SimulatedPeer, { term, ...write }: WatchedWrite): void {
    const operation = { ...write, node: id, cid: write.cid.toString() }
    if (term === undefined) return this.#leaderTasks.askedByUser(operation)
    const { voters } = membershipOf(log.membershipAt(log.lastIndex).data)
    const passedMs = passedByMajority(voters.map((voter) => this.#world.peer(voter).wallClock.latestMs))
    this.#leaderTasks.asked(operation, term, passedMs)
  }

  /** The committed log has changed a pin. */
  changed({ term }: Entry, { operation, cid, before, after }: PinsetChange): void {
    const pin = strongest(after)
    if (pin !== null) checkAllocations({ ...pin, allocations: allocationsOf(pin) })
    const {
      request: { kind },
      peerId: node,
      ifModifiedIndex,
    } = operation
    const leaderTask = this.#leaderTasks.committed({ node, kind, cid: cid.toString(), ifModifiedIndex }, term)
    if (leaderTask === null) return
    if (kind !== 'unpin') return this.#world.count('pin moved')
    for (const request of before.requests) {
      if (!after.requests.includes(request)) checkExpired(request, leaderTask.passedMs)
    }
    this.#world.count('pin expired')
  }
}

/** The latest time that a majority of these clocks have passed. */
export function passedByMajority(timesMs: readonly number[]): number {
  const sorted = timesMs.toSorted((a, b) => b - a)
  return sorted[Math.floor(sorted.length / 2)] ?? 0
}
