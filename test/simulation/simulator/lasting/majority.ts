/**
 * Divides the peers into healthy ones and ones with a lasting fault.
 *
 * The healthy peers are a majority of the committed voters, and of each membership that may still be committed.
 */
import type { Member } from '@pinset/interface'

import { healPeer } from '../peers/liveness.ts'
import { membersOf } from '../peers/memberships.ts'
import type { SimulatedPeer } from '../peers/peer.ts'
import type { World } from '../peers/world.ts'
import { down, type LastingFault, type Target } from './faults.ts'
import { Lifetime } from './lifetime.ts'

export class Majority {
  readonly #world: World
  readonly #faulty = new Map<SimulatedPeer, { readonly fault: LastingFault; readonly lifetime: Lifetime }>()

  constructor(world: World) {
    this.#world = world
  }

  /** The committed members. */
  get members(): readonly Member[] {
    return membersOf(this.#world.checker.history.membership()).members
  }

  /** The leader of the highest term. */
  get leader(): SimulatedPeer | undefined {
    return this.#world.peers.filter(({ role }) => role === 'leader').sort((a, b) => b.term - a.term)[0]
  }

  faultOf(peer: SimulatedPeer): LastingFault | undefined {
    return this.#faulty.get(peer)?.fault
  }

  /** Whether the member has no fault, and still has its data. */
  isHealthy({ peerId, storageId }: Member): boolean {
    const peer = this.#world.peer(peerId)
    return !this.#faulty.has(peer) && !peer.isWeak && peer.storageId === storageId
  }

  /** Whether most voters among these members are healthy. */
  holdsIn(members: readonly Member[], without?: SimulatedPeer): boolean {
    const voters = members.filter(isVoter)
    return 2 * voters.filter((voter) => voter.peerId !== without?.id && this.isHealthy(voter)).length > voters.length
  }

  /** Gives the peer this fault, unless a majority needs the peer. */
  tryStrike(target: Omit<Target, 'lifetime'>, wanted: LastingFault): void {
    const { world, peer } = target
    if (!this.#memberships().every((members) => this.holdsIn(members, peer))) return

    // The operator may replace a damaged disk at any time, and a fault of this disk would end with it.
    const fault = peer.isWeak ? down : wanted
    world.count(`lasting fault: ${fault.name}${peer.role === 'leader' ? ', leader' : ''}`)
    world.trace.line(world.now, 'lasting', `${peer.name} ${fault.name}`)

    const lifetime = new Lifetime(world)
    this.#faulty.set(peer, { fault, lifetime })
    fault.begin({ ...target, lifetime })
  }

  /** Heals further voters if a new membership needs them. Returns whether it has healed any. */
  restore(): boolean {
    const before = this.#faulty.size
    for (const members of this.#memberships()) {
      for (const { peerId } of members) {
        if (this.holdsIn(members)) break
        this.#heal(this.#world.peer(peerId))
      }
    }
    return this.#faulty.size < before
  }

  /** Restarts the peers without a fault that have stopped because of an earlier one. */
  restartStopped(): void {
    for (const peer of this.#world.peers) {
      if (this.#faulty.has(peer) || peer.isLost) continue
      if (peer.control.hasFailed) peer.crash((_, unsynced) => unsynced)
      peer.start()
    }
  }

  healAll(): void {
    for (const peer of this.#world.peers) this.#heal(peer)
  }

  describe(): string {
    return [...this.#faulty].map(([{ name }, { fault }]) => `${name} ${fault.name}`).join(', ') || 'none'
  }

  #heal(peer: SimulatedPeer): void {
    const faulty = this.#faulty.get(peer)
    if (faulty === undefined) return

    this.#world.trace.line(this.#world.now, 'lasting', `${peer.name} is healed`)
    this.#faulty.delete(peer)
    faulty.lifetime.end()
    healPeer(this.#world, peer)
  }

  /** The voters of each membership that counts. */
  #memberships(): (readonly Member[])[] {
    const { checker, peers } = this.#world
    const open = peers.flatMap(({ log }) => log.memberships.filter(({ index }) => index > checker.history.frontier))
    return [this.members, ...open.map(({ data }) => membersOf(data).members)].map((members) => members.filter(isVoter))
  }
}

export function isVoter({ suffrage }: Member): boolean {
  return suffrage === 'voter'
}
