/** Shows all changes of the pinset to the invariants about allocated peers, expiry and repinning. */
import type { Entry, NodeId } from '@pinset/raft'

import { checkExpired } from '../invariants/expired-pins.ts'
import { LeaderTasks } from '../invariants/leader-duties.ts'
import { checkMoved } from '../invariants/moved-pins.ts'
import { checkAllocations } from '../invariants/pin-holders.ts'
import { membershipOf } from './memberships.ts'
import type { SimulatedPeer } from './peer.ts'
import { haveSameOptions, type PinsetChange } from './pinset-model.ts'
import type { LeaderTaskWrite } from './watched-consensus.ts'
import type { World } from './world.ts'

export class PinRules {
  readonly #world: World
  readonly #leaderTasks = new LeaderTasks()

  constructor(world: World) {
    this.#world = world
  }

  /** A leader task of the leader asks for this write. */
  asked({ id, log }: SimulatedPeer, { term, ...write }: LeaderTaskWrite): void {
    const { voters } = membershipOf(log.membershipAt(log.lastIndex).data)
    const passedMs = passedByMajority(voters.map((voter) => this.#world.peer(voter).wallClock.latestMs))
    this.#leaderTasks.asked({ ...write, node: id, cid: write.cid.toString() }, term, passedMs)
  }

  /** The committed log has changed a pin. */
  changed({ term }: Entry, { operation, before, after }: PinsetChange): void {
    if (after !== null) checkAllocations(after)
    if (operation.kind === 'pin-many' || operation.kind === 'unpin-many') return
    const { cid } = operation.kind === 'pin' ? operation.pin : operation
    const { requestId, ifModifiedIndex } = operation.envelope
    const node: NodeId = requestId.peerId
    const leaderTask = this.#leaderTasks.committed(
      { node, kind: operation.kind, cid: cid.toString(), ifModifiedIndex },
      term,
    )
    if (leaderTask === null) return
    if (after !== null) {
      checkMoved(before, after, haveSameOptions)
      this.#world.count('pin moved')
    } else if (before !== null) {
      checkExpired(before, leaderTask.passedMs)
      this.#world.count('pin expired')
    }
  }
}

/** The latest time that a majority of these clocks have passed. */
export function passedByMajority(timesMs: readonly number[]): number {
  const sorted = timesMs.toSorted((a, b) => b - a)
  return sorted[Math.floor(sorted.length / 2)] ?? 0
}
