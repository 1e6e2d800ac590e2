/**
 * A run of the simulator: time, nodes, network, invariants and the number of events.
 *
 * Everything comes from the seed. An event is an input of a node, or a fault. At most half of the counted events are
 * ticks.
 */
import type { Entry, Index, Message, NodeId, UnreachableCause } from '@pinset/raft'

import { Checker } from '../invariants/checker.ts'
import { Network } from '../network.ts'
import { Random } from '../random.ts'
import { Rhythms } from '../rhythm.ts'
import type { RunOptions } from '../run.ts'
import { emptyBase, SimulatedLog } from '../simulated-log.ts'
import { Timeline } from '../timeline.ts'
import type { CreateCore } from './core.ts'
import { encodeMembership, isMember, membershipOf } from './membership-data.ts'
import { SimulatedNode } from './node.ts'
import { Nonsense } from './nonsense.ts'
import { proposalOf } from './proposal-data.ts'
import { Snapshots } from './snapshots.ts'
import { applyEntry, emptyState } from './state-machine.ts'
import { swarmFrom, type DiskOptions, type Swarm, noise } from './swarm.ts'

const healedDisk: DiskOptions = { latencyMin: 100, latencyMean: 1000, stall: 0, stallMean: 0 }

export interface WorldInit extends Pick<RunOptions, 'print' | 'skip' | 'without'> {
  readonly seed: number
  readonly createCore: CreateCore
  /** Settings that the seed does not choose. */
  readonly adjust?: (swarm: Swarm) => Swarm
}

export class World extends Timeline {
  readonly random: Random
  readonly swarm: Swarm
  readonly createCore: CreateCore
  readonly nodes: readonly SimulatedNode[]
  readonly network: Network<Message>
  readonly snapshots: Snapshots
  readonly checker: Checker
  readonly rhythms: Rhythms
  readonly nonsense: Nonsense
  healed = false
  readonly #byId: ReadonlyMap<NodeId, SimulatedNode>
  readonly #membershipProposals = new Map<number, Index>()
  readonly #servedReads = new Map<number, Index>()
  #contexts = 0

  constructor({ seed, createCore, print, skip, without, adjust = (swarm) => swarm }: WorldInit) {
    super(print)
    this.random = new Random(seed)
    this.swarm = noise.quieten(adjust(swarmFrom(this.random)), without ?? new Set())
    this.rhythms = new Rhythms(this, { seed, ...(skip && { skip }), ...(without && { without }) })
    this.createCore = createCore
    const ids = Array.from({ length: this.swarm.voters + this.swarm.spares }, (_, i) => `n${i + 1}`)
    this.checker = new Checker({ node: (id) => this.node(id), membershipOf, proposalOf })
    this.snapshots = new Snapshots(this)
    this.nonsense = new Nonsense(this)
    this.network = new Network(this, this.random.fork(), ids, this.swarm.network)
    this.nodes = ids.map((id, i) => new SimulatedNode(this, id, i))
    this.#byId = new Map(this.nodes.map((node) => [node.id, node]))
    noise.of(this.swarm).forEach((kind) => this.count(`noise: ${kind}`))
    this.#bootstrap(ids.slice(0, this.swarm.voters))
  }

  get diskOptions(): DiskOptions {
    return this.healed ? healedDisk : this.swarm.disk
  }

  node(id: NodeId): SimulatedNode {
    return this.#byId.get(id) as SimulatedNode
  }

  /** Undefined for an unknown node. */
  find(id: NodeId): SimulatedNode | undefined {
    return this.#byId.get(id)
  }

  sweep(): void {
    this.checker.sweep(this.nodes)
    for (const node of this.nodes) {
      node.checkCore()
    }
  }

  /** A node is unknown if it was never a member, or if it has lost its disk and was not added again. */
  admits({ from, to }: Message): boolean {
    const receiver = this.find(to)
    const sender = this.node(from)
    return receiver !== undefined && this.#knows(sender, receiver) && this.#knows(receiver, sender)
  }

  #knows(node: SimulatedNode, other: SimulatedNode): boolean {
    other.admitted ||= isMember(membershipOf(node.log.membershipAt(node.log.lastIndex).data), other.id)
    return other.admitted
  }

  /** A message has arrived. */
  deliver(message: Message): void {
    this.nonsense.remember(message)
    this.takeIn(message)
  }

  takeIn(message: Message): void {
    const receiver = this.node(message.to)
    receiver.when(receiver.run, () => receiver.input({ kind: 'message', message }), message.from)
  }

  /** Together with its disk, the node loses all messages from it and to it. */
  disconnect(node: NodeId): void {
    this.network.resetNode(node)
    this.nonsense.forget(node)
  }

  reportUnreachable(reporter: NodeId, node: NodeId, cause: UnreachableCause): void {
    if (reporter !== node) {
      const to = this.node(reporter)
      to.when(to.run, () => to.input({ kind: 'unreachable', node, cause }), node)
    }
  }

  newContext(): number {
    return ++this.#contexts
  }

  noteMembershipProposal(context: number, expectedIndex: Index): void {
    this.#membershipProposals.set(context, expectedIndex)
  }

  expectedIndexOf(context: number): Index | undefined {
    return this.#membershipProposals.get(context)
  }

  isMembershipProposal(context: number): boolean {
    return this.#membershipProposals.has(context)
  }

  readServed(context: number, index: Index): void {
    if (this.healed) {
      this.#servedReads.set(context, index)
    }
  }

  servedRead(context: number): Index | undefined {
    return this.#servedReads.get(context)
  }

  /** Entry 1 of term 1 names the first voters; each of them starts with it. */
  #bootstrap(voters: readonly NodeId[]): void {
    const first: Entry = { term: 1, index: 1, kind: 'membership', data: encodeMembership({ voters, learners: [] }) }
    this.checker.matching.appended('', first, 0)
    this.checker.history.seed([first])
    this.checker.machines.holds('', 1, applyEntry(emptyState, first).head)
    for (const node of this.nodes) {
      if (voters.includes(node.id)) {
        node.disk.hardState = { term: 1, vote: null }
        node.disk.log = new SimulatedLog(emptyBase, [first])
      }
      node.start()
    }
  }
}
