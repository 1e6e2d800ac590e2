/** The requests of operators. Each request may fail, but all must end. */
import { PinsetConsensus } from '@pinset/consensus/internal'
import type { MemberSettingsChange, PeerId } from '@pinset/interface'

import { LEAVE } from '../../../../packages/placement/src/allocator/calls.ts'
import type { Random } from '../random.ts'
import type { Strike } from '../rhythm.ts'
import { harmless } from './attempts.ts'
import { isMember, membershipOf } from './memberships.ts'
import type { SimulatedPeer } from './peer.ts'
import type { Reply } from './responses.ts'
import type { AnyReplica } from './stack.ts'
import { callLimitFactor, second } from './swarm.ts'
import type { World } from './world.ts'

/** A leader may hold a membership change for this time before it proposes the change. */
const heldLongest = 30 * second
const removal = /^(remove-peer|change-vote|replace-peer)/

const GIVE_VOTE: readonly MemberSettingsChange[] = [{ vote: 'on' }, { vote: 'auto', mayBeAway: false }]
const TAKE_VOTE: readonly MemberSettingsChange[] = [{ vote: 'off' }, { mayBeAway: true }, { vote: 'auto' }]

/** Calls that have not ended. */
export class Calls {
  readonly #world: World
  readonly #open = new Map<number, string>()
  #removalUntil = 0

  constructor(world: World) {
    this.#world = world
  }

  get open(): readonly string[] {
    return [...this.#open.values()]
  }

  /** True if a removal may still be running. */
  get isRemoving(): boolean {
    return this.#world.now < this.#removalUntil || this.open.some((call) => removal.test(call))
  }

  /** Waits for the call and records its result. */
  watch<Value>(what: string, call: Promise<Reply<Value>>): void {
    const number = this.#world.newNumber()
    this.#open.set(number, what)
    void this.#note(what, number, call)
  }

  async #note<Value>(what: string, number: number, call: Promise<Reply<Value>>): Promise<void> {
    try {
      const response = await call
      this.#open.delete(number)
      const end = response.kind === 'failed' ? response.error.name : response.kind
      if (removal.test(what) && end !== 'answered' && end !== 'down' && !harmless.has(end)) {
        this.#removalUntil = this.#world.now + heldLongest * callLimitFactor(this.#world.swarm)
      }
      this.#world.count(`${what.slice(0, what.indexOf(' '))}: ${end}`)
    } catch (err) {
      this.#world.report(err)
    }
  }
}

export function startWorkload(world: World, calls: Calls): void {
  const { workload } = world.swarm
  const start = (kind: string, mean: number, strike: Strike): void =>
    world.rhythms.repeat('operation', kind, mean, strike)
  start('transfer', workload.transfer, (random) => transfer(world, calls, random))
  start('add-peer', workload.addPeer, (random) => addPeer(world, calls, random))
  start('change-vote', workload.changeVote, (random) => changeVote(world, calls, random))
  start('remove-peer', workload.removePeer, (random) => removePeer(world, calls, random))
}

function transfer(world: World, calls: Calls, random: Random): string | null {
  const peer = world.peers.find(({ role }) => role === 'leader')
  if (peer === undefined) {
    return null
  }
  const to = random.chance(0.5) ? null : random.pick(world.peers)
  calls.watch(
    `transfer at ${peer.name}`,
    peer.ask((consensus: AnyReplica) => consensus.transferLeadership(to?.id ?? null)),
  )
  return `to ${to?.name ?? 'anybody'}, ${peer.name}`
}

function addPeer(world: World, calls: Calls, random: Random): string | null {
  const members = membershipOf(world.checker.history.membership())
  // A learner that was a voter before should become a voter again.
  const out = world.peers.filter(({ id }) => !isMember(members, id) || members.learners.includes(id))
  const peer = anyPeer(world, random)
  if (out.length === 0 || peer === null) {
    return null
  }
  const newcomer = random.pick(out)
  calls.watch(
    `add-peer at ${peer.name}`,
    peer.ask((consensus: AnyReplica) => consensus.addPeer(newcomer.address)),
  )
  return `${newcomer.name}, ${peer.name}`
}

function removePeer(world: World, calls: Calls, random: Random): string | null {
  const { voters, learners } = membershipOf(world.checker.history.membership())
  const peer = anyPeer(world, random)
  const leader = world.peers.find(({ role }) => role === 'leader')
  const leaves = random.chance(0.3) ? leader : world.peer(random.pick([...voters, ...learners]))
  if (peer === null || leaves === undefined || world.isFrail) {
    return null
  }
  if (leaves === leader) {
    world.count('remove-peer, leader')
  }
  const isForced = random.chance(0.5)
  calls.watch(
    `remove-peer at ${peer.name}`,
    peer.ask(async (consensus: AnyReplica) => {
      if (!isForced && consensus instanceof PinsetConsensus) {
        await movePinsAway(peer, leaves.id)
      }
      return await consensus.rmPeer(leaves.id)
    }),
  )
  return `${leaves.name}${leaves === leader ? ', leader' : ''}${isForced ? ', forced' : ''}, ${peer.name}`
}

/**
 * Let the leader move the pins of this peer to others, as `pinset peers rm` does it. Resolves after some seconds even
 * if some pins are left.
 */
async function movePinsAway({ consensus, transport, process }: SimulatedPeer, peerId: PeerId): Promise<void> {
  for (let attempt = 0; attempt < 10; attempt++) {
    const leader = consensus?.leader() ?? null
    if (leader === null || transport === null) return
    const { pins, problem } = await transport.calls.call(leader, LEAVE, { peerId })
    if (pins === 0 || problem !== '') return
    await process?.delay(second / 2)
  }
}

function changeVote(world: World, calls: Calls, random: Random): string | null {
  const { voters, learners } = membershipOf(world.checker.history.membership())
  const peer = anyPeer(world, random)
  if (peer === null || world.isFrail) {
    return null
  }
  const hasVote = learners.length > 0 && random.chance(0.4)
  const { id, name } = world.peer(random.pick(hasVote ? learners : voters))
  const settings = random.pick(hasVote ? GIVE_VOTE : TAKE_VOTE)
  calls.watch(
    `change-vote at ${peer.name}`,
    peer.ask((consensus: AnyReplica) => consensus.changeMember(id, settings)),
  )
  return `${name} ${JSON.stringify(settings)}, ${peer.name}`
}

/** Chooses a running peer, the leader more often. Null if none runs. */
export function anyPeer(world: World, random: Random): SimulatedPeer | null {
  const running = world.peers.filter((peer) => peer.running)
  const leader = running.find(({ role }) => role === 'leader')
  if (leader !== undefined && random.chance(0.3)) {
    return leader
  }
  return running.length === 0 ? null : random.pick(running)
}
