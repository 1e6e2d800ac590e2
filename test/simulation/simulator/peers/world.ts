/**
 * One run of the whole software: virtual time, the peers, the network, the invariants, and the number of events. A
 * subclass adds the state machine.
 *
 * - Everything depends on the seed alone.
 * - An event is one input to one core, or one fault. At most half of the events are ticks.
 * - All promise callbacks run before the next event.
 * - The first violation ends the run.
 */
import { EMPTY_STATE_META, MAX_VOTERS, type Member, type PeerId, type StateWrite } from '@pinset/interface'
import type { Entry, Index, NodeId, UnreachableCause } from '@pinset/raft'
import { type ReplicaStorage, extendChain } from '@pinset/replica/internal'

import { decodeMembershipEntry } from '../../../../packages/replica/src/codec/membership-codec.ts'
import { checkVoterChange } from '../invariants/automatic-voters.ts'
import { Checker } from '../invariants/checker.ts'
import { EqualDigests } from '../invariants/equal-digests.ts'
import { planRounds, type RoundPlan, withRoomFor } from '../lasting/plan.ts'
import { Network, type Cargo, type NetworkHost } from '../network.ts'
import { Random } from '../random.ts'
import { Rhythms } from '../rhythm.ts'
import type { RunOptions } from '../run.ts'
import { Timeline } from '../timeline.ts'
import type { CrashPlan, CrashPoint } from './disk-control.ts'
import { reorderSectors } from './disk-faults.ts'
import { repeatDrained } from './drain.ts'
import { withFleet } from './fleet.ts'
import { firstEntry, membershipOf, membersOf } from './memberships.ts'
import { healedClock, healedDisk, healedSlowness, noise } from './noise.ts'
import { SimulatedPeer } from './peer.ts'
import type { Process, ProcessHost } from './process.ts'
import type { ReplicaParts, CreatedReplica } from './stack.ts'
import { hex } from './states.ts'
import {
  quickReads,
  swarmFrom,
  type ClockOptions,
  type DiskOptions,
  type ReadOptions,
  type SlownessOptions,
  type Swarm,
} from './swarm.ts'
import type { SimulatedTransport } from './transport.ts'
import type { Uplink } from './uplink.ts'

/** What travels: something to do at the other end, and something to do when it does not come there. */
export interface Parcel extends Cargo {
  readonly arrive: () => void
  readonly lost?: () => void
}

export interface WorldInit extends RunOptions {
  readonly seed: number
  /** Settings that the seed does not choose. */
  readonly adjust?: (swarm: Swarm) => Swarm
  readonly crashPlan?: CrashPlan
  /** Rounds of lasting faults that the seed does not choose. */
  readonly rounds?: readonly RoundPlan[]
  /** What the peers have instead of their storage: one that is broken. */
  readonly distortStorage?: DistortStorage
}

/** The chances of what a seed means for reads, strangers, the options of pins, and large clusters. */
const ofReads = 0x72656164
const ofNonMembers = 0x73747261
const ofPins = 0x70696e73
const ofFleet = 0x666c6565

export type DistortStorage = (storage: ReplicaStorage) => ReplicaStorage

export abstract class World extends Timeline implements NetworkHost<Parcel>, ProcessHost {
  readonly seed: number
  readonly random: Random
  readonly swarm: Swarm
  readonly rhythms: Rhythms
  readonly network: Network<Parcel>
  readonly peers: readonly SimulatedPeer[]
  readonly checker: Checker
  readonly digests = new EqualDigests()
  readonly crashPlan: CrashPlan | undefined
  readonly distortStorage: DistortStorage
  /** The rounds of the phase with lasting faults. Empty if the run does not have this phase. */
  readonly rounds: readonly RoundPlan[]
  /** The peers whose disks, clocks and processes have no noise any more. */
  readonly calmPeers = new Set<NodeId>()
  /** The peers with a slow uplink. */
  readonly uplinks = new Map<NodeId, Uplink>()
  /** The mean time until somebody restarts a peer that has failed. */
  restartMean: number
  healed = false
  readonly #byId: ReadonlyMap<NodeId, SimulatedPeer>
  readonly #proposals = new WeakMap<Uint8Array, number>()
  #numbers = 0
  #followed = 0
  #members: readonly Member[] = []
  #head: Uint8Array = EMPTY_STATE_META.head
  #problem: Error | null = null

  constructor(init: WorldInit) {
    const { seed, print, skip, without, adjust = (swarm) => swarm, crashPlan } = init
    super(print)
    this.seed = seed
    this.crashPlan = crashPlan
    this.distortStorage = init.distortStorage ?? ((storage) => storage)
    this.random = new Random(seed)
    const small = swarmFrom(
      this.random,
      new Random(seed, ofReads),
      new Random(seed, ofNonMembers),
      new Random(seed, ofPins),
    )
    this.rounds = init.rounds ?? (init.lasting === true ? planRounds(seed) : [])
    const swarm = withRoomFor(this.rounds, withFleet(small, new Random(seed, ofFleet)))
    this.swarm = noise.quieten(adjust(swarm), without ?? new Set())
    this.restartMean = this.swarm.faults.downMean
    this.rhythms = new Rhythms(this, { seed, ...(skip && { skip }), ...(without && { without }) })
    this.checker = new Checker({
      node: (id) => this.peer(id),
      membershipOf,
      proposalOf: ({ data }) => this.#proposals.get(data) ?? null,
    })
    noise.of(this.swarm).forEach((kind) => this.count(`noise: ${kind}`))
    const { voters, spares } = this.swarm
    this.peers = Array.from({ length: voters + spares }, (_, ordinal) => new SimulatedPeer(this, ordinal))
    // A sweep checks the memberships in all logs, so its cost grows quickly with the number of peers.
    this.sweepInterval *= Math.ceil(this.peers.length / 10) ** 3
    this.#byId = new Map(this.peers.map((peer) => [peer.id, peer]))
    const ids = this.peers.map(({ id }) => id)
    this.network = new Network<Parcel>(this, this.random.fork(), ids, this.swarm.network)
  }

  /** The production code with the state machine of this world, for one process of a peer. */
  abstract createReplica(peer: SimulatedPeer, parts: ReplicaParts): CreatedReplica

  /**
   * A peer has written its state for the entries after `from`.
   *
   * @throws {Violation}
   */
  abstract written(node: NodeId, from: Index, write: StateWrite): void

  /** The next entry of the committed log, for the model. */
  protected abstract committed(entry: Entry): void

  /** Make the disks and start everybody. */
  async begin(): Promise<void> {
    const { voters, isWhole } = this.swarm
    const named = this.peers.slice(0, isWhole ? Math.min(voters, MAX_VOTERS) : 1)
    const founding = firstEntry(
      named.map((peer) => {
        const { id, storageId, name, address } = peer
        return { peerId: id, storageId, name, site: this.siteOf(peer), addresses: [address] }
      }),
    )
    this.checker.matching.appended('', founding.entry, 0)
    this.checker.history.seed([founding.entry])
    this.followHistory()
    const addresses = named.map(({ address }) => address)
    for (const peer of this.peers) {
      const isNamed = named.includes(peer)
      await peer.create(isNamed ? founding : null)
      peer.join = !isNamed && peer.ordinal < voters ? addresses : null
      peer.start()
    }
  }

  diskOf(id: NodeId): DiskOptions {
    return this.calmPeers.has(id) ? healedDisk : this.swarm.disk
  }

  readsOf(id: NodeId): ReadOptions {
    return this.calmPeers.has(id) ? quickReads : this.swarm.reads
  }

  siteOf({ ordinal }: SimulatedPeer): string {
    const { sites } = this.swarm
    return sites[ordinal % sites.length] ?? ''
  }

  clockOf({ id, ordinal }: SimulatedPeer): ClockOptions {
    return (this.calmPeers.has(id) ? null : this.swarm.clocks[ordinal]) ?? healedClock
  }

  slownessOf({ id, ordinal }: SimulatedPeer): SlownessOptions {
    return (this.calmPeers.has(id) ? null : this.swarm.slowness[ordinal]) ?? healedSlowness
  }

  /** The chance of one run of a peer, whatever else has happened. */
  randomOf({ ordinal, run }: SimulatedPeer): Random {
    return new Random(this.seed, 1_000_003 * (ordinal + 1) + run)
  }

  peer(id: NodeId): SimulatedPeer {
    return this.#byId.get(id) as SimulatedPeer
  }

  transportOf(id: NodeId): SimulatedTransport | undefined {
    return this.peer(id).transport ?? undefined
  }

  /** Let one thing happen after the other until `done` says so. */
  async until(done: () => boolean): Promise<void> {
    await repeatDrained(
      () => {
        if (this.#problem !== null) {
          throw this.#problem
        }
        if (done()) {
          return true
        }
        this.advance()
        return false
      },
      this.trace.prints ? 20 : 0,
    )
  }

  sweep(): void {
    this.checker.sweep(this.peers)
    for (const peer of this.peers) {
      peer.checkCore()
    }
  }

  /** Look; what is found wrong ends the run. */
  guard(look: () => void): void {
    if (this.#problem === null) {
      try {
        look()
      } catch (err) {
        this.report(err)
      }
    }
  }

  report(err: unknown): void {
    this.#problem ??= err instanceof Error ? err : new Error(String(err))
  }

  /** While a peer may not vote, none is taken out. */
  get isFrail(): boolean {
    return this.peers.some((peer) => peer.isWeak)
  }

  /** Nothing of this run goes on. */
  end(): void {
    for (const peer of this.peers) {
      peer.crash(() => 0)
    }
  }

  // ---- the network's host ----

  deliver({ arrive }: Parcel): void {
    arrive()
  }

  busyFor(node: NodeId): number {
    return this.peer(node).process?.busyFor ?? 0
  }

  lost({ lost }: Parcel): void {
    lost?.()
  }

  /** A reset connection takes the calls and snapshot streams with it. */
  reportUnreachable(reporter: NodeId, node: NodeId, cause: UnreachableCause): void {
    const transport = this.transportOf(reporter)
    if (transport !== undefined && reporter !== node) {
      transport.unreachable(node as PeerId, cause)
    }
  }

  /** After a while, as the other side of a refused stream hears of it. */
  tellUnreachable(reporter: NodeId, node: NodeId): void {
    this.schedule(this.network.delay(), () => this.reportUnreachable(reporter, node, 'dropped'))
  }

  /** Unique in this run. */
  newNumber(): number {
    return ++this.#numbers
  }

  noteProposal(data: Uint8Array, number: number): void {
    this.#proposals.set(data, number)
  }

  /** The committed log says what every state has to be. */
  followHistory(): void {
    const { history, machines } = this.checker
    while (this.#followed < history.frontier) {
      const entry = history.entryAt(++this.#followed)
      if (entry !== undefined) {
        if (entry.kind === 'membership') this.#membershipCommitted(entry.data)
        this.#head = extendChain(this.#head, entry)
        machines.holds('the log', this.#followed, hex(this.#head))
        this.committed(entry)
      }
    }
  }

  #membershipCommitted(data: Uint8Array): void {
    const { cause, next } = decodeMembershipEntry(data)
    checkVoterChange(this.#members, next.members, cause.op)
    if (cause.op === 'demote-peer') this.count('vote moved')
    this.#members = next.members
  }

  /** Each takes the other for what it is: the same database, or no member as far as it knows. */
  know(sender: SimulatedPeer, receiver: NodeId): boolean {
    const other = this.peer(receiver)
    return this.#takesFor(sender, other) && this.#takesFor(other, sender)
  }

  #takesFor({ log }: SimulatedPeer, { id, storageId }: SimulatedPeer): boolean {
    const known = membersOf(log.membershipAt(log.lastIndex).data).members.find(({ peerId }) => peerId === id)
    return known === undefined || known.storageId === storageId
  }

  // ---- faults that a disk asks for ----

  crashAt(peer: SimulatedPeer, point: CrashPoint, database: string): void {
    this.count(`crash ${point} a write`)
    if (peer.isStarting) {
      this.count('crash, starting')
    }
    const random = this.random.fork()
    if (point === 'after' && this.swarm.faults.crashAtWrite > 0 && random.chance(0.4)) {
      reorderSectors(this, peer, random)
    } else {
      peer.crash((name, unsynced) =>
        name === database ? (point === 'after' ? unsynced : 0) : random.int(unsynced + 1),
      )
    }
    this.startLater(peer)
  }

  /** A halted process is ended by its operator sooner or later. */
  restartLater(peer: SimulatedPeer, process: Process): void {
    const random = this.random.fork()
    this.schedule(random.exponential(this.restartMean) + 1, () => {
      if (process.alive) {
        peer.crash((_, unsynced) => random.int(unsynced + 1))
        this.startLater(peer)
      }
    })
  }

  startLater(peer: SimulatedPeer): void {
    this.schedule(this.random.exponential(this.restartMean) + 1, () => peer.start())
  }
}
