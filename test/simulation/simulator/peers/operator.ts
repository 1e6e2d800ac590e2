/**
 * Does what a careful operator does about broken disks: replaces them, one at a time, and only while the other peers
 * can do without this one.
 *
 * - A disk may lose data only if every membership that may be in use has three voters, no other peer has a problem, and
 *   no removal is in progress. No cluster survives the loss of a majority of its disks.
 * - A peer that cannot recover gets an empty disk and joins again. So does a removed peer that is added again when all
 *   members that it knows are gone, and an invited peer if all peers in its invitation were removed.
 */
import { isMember, membershipOf, membersOf } from './memberships.ts'
import type { SimulatedPeer } from './peer.ts'
import { second } from './swarm.ts'
import type { Calls } from './workload.ts'
import type { World } from './world.ts'

const looksEvery = second

export class Operator {
  readonly #world: World
  readonly #calls: Calls

  constructor(world: World, calls: Calls) {
    this.#world = world
    this.#calls = calls
    this.#lookLater()
  }

  mayBreak(peer: SimulatedPeer): boolean {
    const { peers } = this.#world
    const isLarge = ({ index, data }: { readonly index: number; readonly data: Uint8Array }): boolean =>
      index === 0 || membershipOf(data).voters.length >= 3
    return (
      peer.run > 0 &&
      peers.every((other) => other === peer || !other.isWeak) &&
      !peer.isLost &&
      !this.#calls.isRemoving &&
      peers.every(
        ({ log, promises }) =>
          [...log.memberships, log.membershipAt(log.base.index)].every(isLarge) &&
          [...promises.log.memberships, promises.log.membershipAt(promises.log.base.index)].every(isLarge),
      )
    )
  }

  #lookLater(): void {
    this.#world.schedule(looksEvery, () => {
      for (const peer of this.#world.peers) {
        if (this.#world.healed && this.#knowsNobody(peer)) {
          peer.isLost = true
          peer.isStuck = true
        }
        if (peer.isLost) {
          this.#tend(peer)
        }
      }
      this.#lookLater()
    })
  }

  /** A peer that is still starting has not read the list of members yet. */
  #knowsNobody({ id, join, transport, consensus, isStarting }: SimulatedPeer): boolean {
    const membership = membershipOf(this.#world.checker.history.membership())
    const others = this.#world.peers.filter((other) => other.id !== id && isMember(membership, other.id))
    if (transport === null || isStarting || !isMember(membership, id) || others.length === 0) return false
    if (transport.identity.clusterId !== null) {
      const knowsMember = others.some((other) => consensus?.admission.isMember(other.id))
      return !knowsMember && membership.learners.includes(id) && this.#wasRemoved(id, transport.identity.storageId)
    }
    // A peer that has never joined believes only the peers in its invitation.
    return join !== null && !others.some(({ address }) => join.includes(address))
  }

  /** The cluster keeps no vouchers for a removed peer. */
  #wasRemoved(id: string, storageId: string): boolean {
    const listed = this.#world.checker.history
      .memberships()
      .map((data) => membersOf(data).members.some((each) => each.peerId === id && each.storageId === storageId))
    return listed.includes(false, listed.indexOf(true))
  }

  #tend(peer: SimulatedPeer): void {
    const { members, returning } = membersOf(this.#world.checker.history.membership())
    const member = members.find(({ peerId }) => peerId === peer.id)
    if (peer.isStuck) {
      this.replaceDisk(peer)
    } else if (peer.isDamaged) {
      return // Its next start, or a check of the disk, finds out.
    } else if (member?.storageId === peer.storageId) {
      peer.found()
      this.#world.count('peer with a new database is in again')
    } else if (member === undefined && returning.every(({ peerId }) => peerId !== peer.id)) {
      peer.found() // It was removed, so it stays out until an operator adds it.
    }
  }

  /** Down, and up again with an empty disk; it asks the members to be let in. */
  replaceDisk(peer: SimulatedPeer): void {
    const members = membershipOf(this.#world.checker.history.membership())
    peer.crash(() => 0)
    peer.wipe()
    this.#world.network.resetNode(peer.id)
    peer.join = this.#world.peers
      .filter((other) => other !== peer && isMember(members, other.id))
      .map(({ address }) => address)
    peer.create(null).then(
      () => peer.start(),
      (err: unknown) => this.#world.report(err),
    )
  }
}
