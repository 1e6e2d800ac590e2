/**
 * The phase with lasting faults: a healthy majority must make progress under load, whatever the other peers do.
 *
 * Each round chooses its own majority. So the second round may need members that have missed all of the first one.
 */
import { Violation } from '../invariants/violation.ts'
import { healPeer } from '../peers/liveness.ts'
import { isMember, membershipOf } from '../peers/memberships.ts'
import type { SimulatedPeer } from '../peers/peer.ts'
import type { AnyReplica } from '../peers/stack.ts'
import { millisecond, second } from '../peers/swarm.ts'
import type { Calls } from '../peers/workload.ts'
import type { World } from '../peers/world.ts'
import {
  commonFaults,
  down,
  slowApply,
  slowDownApply,
  slowDownConnections,
  slowDownSyncs,
  slowDownUplink,
  type Target,
} from './faults.ts'
import { missingVote, obligedPeers, wrongTolerance } from './goals.ts'
import { Lifetime } from './lifetime.ts'
import { Load, type Service } from './load.ts'
import { isVoter, Majority } from './majority.ts'
import { hasDistantPeer, type RoundPlan } from './plan.ts'
import { Stability } from './stability.ts'

/** The time limit of each step, in election timeouts. */
const stepTimeouts = 30
/** With slow disks or uplinks on all peers, a step may take so many times longer. */
const slownessFactor = 4
/** The first round has more time, because stalls, late messages and calls of the first phase must end. */
const aftermath = 30 * second
const steadyTimeouts = 2
const looksPerTimeout = 4
const burstWrites = 70
/** They make a snapshot of four to seven chunks. */
const largeWrites = 24
/** Bytes in an election timeout: 1 and 2 Mbit/s at the default timeout. */
const uplinkRates = [125_000, 250_000]

/** @throws {Violation} if a step takes too long, or the cluster is not stable. */
export async function runLastingFaults(world: World, calls: Calls, service: Service): Promise<void> {
  world.rhythms.stop()
  world.network.heal()
  world.restartMean = 2 * world.swarm.electionTimeoutMs * millisecond
  for (const peer of world.peers) {
    peer.control.faultAtStart = null
    healPeer(world, peer)
  }

  // No time passes between this healing and the faults of the first round, or between two rounds.
  for (const plan of world.rounds) await new Round(world, calls, service, plan).run()
}

class Round {
  readonly #world: World
  readonly #calls: Calls
  readonly #service: Service
  readonly #plan: RoundPlan
  /** The election timeout in µs. */
  readonly #timeout: number
  readonly #lifetime: Lifetime
  readonly #majority: Majority
  readonly #load: Load
  #stability: Stability

  constructor(world: World, calls: Calls, service: Service, plan: RoundPlan) {
    this.#world = world
    this.#calls = calls
    this.#service = service
    this.#plan = plan.burden === 'slow-apply' && !service.canApplySlowly ? { ...plan, burden: 'none' } : plan
    this.#timeout = world.swarm.electionTimeoutMs * millisecond
    this.#lifetime = new Lifetime(world)
    this.#majority = new Majority(world)
    this.#load = new Load(world, calls, service, this.#lifetime)
    this.#stability = new Stability(world, this.#majority)
  }

  async run(): Promise<void> {
    const world = this.#world
    const { adds, removes, burden, random } = this.#plan
    const newcomer = adds ? world.peers.find((peer) => this.#isUnused(peer)) : undefined
    this.#beginBurden(newcomer)
    this.#beginFaults(newcomer)
    this.#load.start(random.fork(), (burden === 'distant-peer' ? 0.2 : 1) * this.#timeout)

    await this.#serve()
    this.#stability.establishLeader()
    if (burden === 'slow-uplinks' && this.#number === 1) await this.#fill()
    await this.#awaitTrueStatus()

    const bursts = this.#beginBursts()
    if (newcomer !== undefined) await this.#add(newcomer)
    await this.#until('promotion', () => missingVote(world, this.#majority))
    bursts.end()
    if (removes) await this.#removeVoter(newcomer)

    // Some rules of the product act only after ten election timeouts.
    const endAt = world.now + (random.chance(0.15) ? 14 : 0) * this.#timeout
    await this.#until('stability', () => (world.now < endAt ? 'the time has not passed' : null))
    await this.#serve()
    await this.#until('status', () => wrongTolerance(world, this.#majority))

    this.#majority.healAll()
    this.#lifetime.end()
  }

  #beginBurden(newcomer: SimulatedPeer | undefined): void {
    const world = this.#world
    const { burden, random } = this.#plan
    const isAlone = this.#majority.members.filter(isVoter).length === 1
    world.count(`lasting burden: ${burden}${isAlone ? ', sole voter' : ''}`)
    world.trace.line(world.now, 'lasting', `a round begins, burden: ${burden}`)

    const quick = burden === 'slow-disks' && !isAlone && random.chance(0.3) ? random.pick(world.peers) : undefined
    for (const peer of world.peers) {
      if (burden === 'slow-disks' && peer !== quick) slowDownSyncs(this.#target(peer), 1.5)
      if (burden === 'slow-apply') slowDownApply(this.#target(peer), 3 / burstWrites)
      if (burden === 'slow-uplinks') slowDownUplink(this.#target(peer), random.pick(uplinkRates))
    }
    if (hasDistantPeer(burden)) {
      const distant = this.#target(newcomer ?? random.pick(world.peers))
      slowDownConnections(distant, random.pick([0.05, 0.1, 0.15]), 200_000)
      if (burden === 'distant-peer') slowDownSyncs(distant, 0.15)
    }
  }

  /** The leader often comes first, because its faults are the most interesting. */
  #beginFaults(newcomer: SimulatedPeer | undefined): void {
    const { burden, fault, random } = this.#plan
    const { leader, members } = this.#majority
    const possible = this.#service.canApplySlowly ? [...commonFaults, slowApply] : commonFaults
    const faults = possible
      .filter(({ name }) => fault === undefined || name === fault)
      // Such connections have no window, and would need up to a hundred election timeouts for the large state.
      .filter(({ name }) => burden !== 'slow-uplinks' || !name.endsWith('slow-connections'))
    const first = leader !== undefined && random.chance(0.6) ? [leader] : []

    // If a voter has missed new members, the voters that could tell it about them go down.
    const outdated = this.#findOutdatedVoter()
    if (outdated !== undefined && random.chance(0.7)) {
      for (const peer of this.#world.peers) {
        if (peer !== outdated && isInLogOf(outdated, peer.id)) this.#majority.tryStrike(this.#target(peer), down)
      }
      this.#world.count('lasting: a voter has missed a new member')
      return
    }

    for (const peer of new Set([...first, ...random.shuffle([...this.#world.peers])])) {
      const votes = members.some((member) => member.peerId === peer.id && isVoter(member))
      if (peer !== newcomer && random.chance(votes ? 0.85 : 0.5)) {
        this.#majority.tryStrike(this.#target(peer), random.pick(faults))
      }
    }
  }

  #findOutdatedVoter(): SimulatedPeer | undefined {
    const voters = this.#majority.members.filter(isVoter).map(({ peerId }) => this.#world.peer(peerId))
    return voters.find((voter) => !voter.isWeak && voters.some(({ id }) => !isInLogOf(voter, id)))
  }

  /** Only a healthy leader gets bursts. They would be more than a slow leader can do. */
  #beginBursts(): Lifetime {
    const lifetime = new Lifetime(this.#world)
    const burst = (): void => {
      const { leader } = this.#majority
      if (leader !== undefined && this.#majority.faultOf(leader) === undefined) this.#load.burst(leader, burstWrites)
    }
    if (this.#plan.burden === 'bursts') lifetime.repeat(() => 1.5 * this.#timeout, burst)
    if (this.#plan.burden === 'slow-apply') burst()
    return lifetime
  }

  /** Through a follower, the large writes fill its uplink too. */
  async #fill(): Promise<void> {
    const peers = this.#obliged()
    if (peers.length === 0) return

    const hasEnded = this.#load.fill(this.#plan.random.pick(peers), largeWrites)
    await this.#until('large writes', () => (hasEnded() ? null : 'the large writes have not ended'))
    await this.#serve()
  }

  /** A member responds to a linearizable read only after it has caught up. */
  async #serve(): Promise<void> {
    const since = this.#world.now
    const unserved = (): (string | null)[] => this.#obliged().map((peer) => this.#load.unserved(peer, since))
    await this.#until('commit', () => (unserved().includes(null) ? null : (unserved()[0] ?? 'no member is served')))
    await this.#until('catching up', () => unserved().find((what) => what !== null) ?? null)
  }

  /** A status that is true only now and then is not enough. */
  async #awaitTrueStatus(): Promise<void> {
    const world = this.#world
    let last = { what: 'the status is not steady', at: world.now }
    await this.#until('status', () => {
      const what = wrongTolerance(world, this.#majority)
      if (what !== null) last = { what, at: world.now }
      return world.now - last.at < steadyTimeouts * this.#timeout ? last.what : null
    })
  }

  async #add(peer: SimulatedPeer): Promise<void> {
    await this.#change(
      'add-peer',
      (replica) => replica.addPeer(peer.address),
      () => (this.#isMember(peer) ? null : `${peer.name} is not added`),
    )
  }

  async #removeVoter(newcomer: SimulatedPeer | undefined): Promise<void> {
    const { leader, members } = this.#majority
    const isSpare = ({ id }: SimulatedPeer): boolean =>
      members.some((member) => member.peerId === id && isVoter(member)) &&
      this.#majority.holdsIn(members.filter(({ peerId }) => peerId !== id))
    const peer = this.#obliged().find((each) => each !== newcomer && each !== leader && isSpare(each))
    if (peer === undefined || this.#world.peers.some(({ isLost }) => isLost)) return

    await this.#change(
      'remove-peer',
      (replica) => replica.rmPeer(peer.id),
      () => (this.#isMember(peer) ? `${peer.name} is not removed` : null),
    )
  }

  /** Asks healthy members for a change of the membership, until it is committed. */
  async #change(
    kind: string,
    ask: (replica: AnyReplica) => Promise<unknown>,
    missing: () => string | null,
  ): Promise<void> {
    // An operator's call to a leader that lacks connections would need a relay.
    const { leader } = this.#majority
    if (leader !== undefined && this.#majority.faultOf(leader)?.name === 'some-connections-cut') return

    const lifetime = new Lifetime(this.#world)
    let error = 'no error'
    const attempt = async (): Promise<void> => {
      const peers = this.#obliged()
      if (peers.length > 0) {
        const peer = this.#plan.random.pick(peers)
        const call = peer.ask(ask)
        this.#calls.watch(`${kind} at ${peer.name}`, call)
        const reply = await call
        if (reply.kind === 'failed') error = reply.error.message
      }
      lifetime.later(this.#timeout, attempt)
    }

    lifetime.later(1, attempt)
    await this.#until(kind, () => missing()?.concat(` (${error})`) ?? null)
    lifetime.end()
    this.#world.count(`lasting change: ${kind}`)
  }

  /** Lets things happen until nothing is missing. */
  async #until(step: string, missing: () => string | null): Promise<void> {
    const world = this.#world
    let began = world.now + (step === 'catching up' ? this.#backlogTime() : 0)
    let lookAt = world.now
    world.trace.line(world.now, 'lasting', `waits for ${step}`)

    await world.until(() => {
      if (world.now < lookAt) return false
      lookAt = world.now + this.#timeout / looksPerTimeout

      this.#majority.restartStopped()
      if (this.#majority.restore()) {
        world.count('lasting fault ended for a new membership')
        began = world.now
        this.#stability = new Stability(world, this.#majority)
      }

      const unstable = this.#stability.check()
      if (unstable !== null) throw this.#violation('stability', unstable)

      const what = missing()
      if (what !== null && world.now - began > this.#limit) {
        throw this.#violation(step, `${what} after ${Math.round(this.#limit / this.#timeout)} election timeouts`)
      }
      return what === null
    })
  }

  /** How long the slow state machines need at least for the entries that they have missed, in µs. */
  #backlogTime(): number {
    const { frontier } = this.#world.checker.history
    const timeOf = ({ applyTime, consensus }: SimulatedPeer): number =>
      applyTime * (frontier - (consensus?.status().appliedIndex ?? frontier))
    return Math.max(0, ...this.#obliged().map(timeOf))
  }

  get #number(): number {
    return this.#world.rounds.findIndex(({ random }) => random === this.#plan.random) + 1
  }

  get #limit(): number {
    const factor = ['slow-disks', 'slow-uplinks'].includes(this.#plan.burden) ? slownessFactor : 1
    return factor * stepTimeouts * this.#timeout + (this.#number === 1 ? aftermath : 0)
  }

  #violation(step: string, what: string): Violation {
    const { leader, members } = this.#majority
    const voters = members.filter(isVoter).map(({ name }) => name)
    const facts = [
      `round ${this.#number}`,
      `voters: ${voters.join(' ')}`,
      `leader: ${leader?.name ?? 'none'}`,
      `faults: ${this.#majority.describe()}`,
      `burden: ${this.#plan.burden}`,
    ]
    return new Violation(`progress, ${step}`, [what, ...facts].join('; '))
  }

  #obliged(): SimulatedPeer[] {
    return obligedPeers(this.#world, this.#majority)
  }

  #isMember({ id }: SimulatedPeer): boolean {
    return this.#majority.members.some(({ peerId }) => peerId === id)
  }

  #isUnused(peer: SimulatedPeer): boolean {
    const hasCluster = peer.log.lastIndex > 0 || typeof peer.transport?.identity.clusterId === 'string'
    return !hasCluster && peer.join === null && !peer.isWeak && !this.#isMember(peer)
  }

  #target(peer: SimulatedPeer): Target {
    return {
      world: this.#world,
      peer,
      random: this.#plan.random.fork(),
      lifetime: this.#lifetime,
      timeout: this.#timeout,
    }
  }
}

function isInLogOf({ log }: SimulatedPeer, id: string): boolean {
  return isMember(membershipOf(log.membershipAt(log.lastIndex).data), id)
}
