/**
 * Clients of the counters. The order of the committed log must explain all responses, and agree with real time. So the
 * history is linearizable.
 *
 * - A response has the revision and the outcome of its command in the log. A read shows the values of its revision.
 * - A write, a linearizable read and the leader's `prepare` come after every response that was there before the call.
 * - A command whose error says "nothing has changed" never takes effect.
 */
import type { Replica } from '@pinset/replica/internal'

import { Violation } from '../invariants/violation.ts'
import type { Service } from '../lasting/load.ts'
import { harmless } from '../peers/attempts.ts'
import { present, settle, until } from '../peers/liveness.ts'
import type { SimulatedPeer } from '../peers/peer.ts'
import type { Reply } from '../peers/responses.ts'
import { millisecond, second } from '../peers/swarm.ts'
import { anyPeer, type Calls } from '../peers/workload.ts'
import type { Random } from '../random.ts'
import { type Command, COUNTERS, type Outcome } from './machine.ts'
import { checkEqual, type CounterWorld, NAMES } from './world.ts'

type Counters = Replica<Command, Outcome>

export class Clients {
  readonly #world: CounterWorld
  readonly #calls: Calls
  /** The ids of commands that must never take effect. */
  readonly #refused: number[] = []
  /** The highest revision of all responses so far. */
  #seen = 0

  constructor(world: CounterWorld, calls: Calls) {
    this.#world = world
    this.#calls = calls
  }

  start(): void {
    const { rhythms, swarm } = this.#world
    rhythms.repeat('operation', 'client', swarm.workload.operation / 4, (random) => this.#operate(random))
  }

  service(): Service {
    const namesAt = ({ ordinal }: SimulatedPeer): string[] => [NAMES[ordinal % NAMES.length] as string]
    return {
      canApplySlowly: true,
      write: (peer) =>
        this.#write(peer, { id: this.#world.newNumber(), names: namesAt(peer), kind: 'add', amount: 1 }, null),
      writeLarge: (peer) =>
        this.#write(peer, { id: this.#world.newNumber(), names: [], kind: 'store', text: 'x'.repeat(30_000) }, null),
      read: (peer) => this.#read(peer, namesAt(peer), 'linearizable'),
    }
  }

  /**
   * Every member must serve a write and a read of all counters.
   *
   * @throws {Violation}
   */
  async finish(): Promise<void> {
    const world = this.#world
    for (const peer of present(world)) {
      let isServed = false
      const serve = async (): Promise<void> => {
        const added = await this.#write(peer, { id: world.newNumber(), names: NAMES, kind: 'add', amount: 1 }, null)
        isServed = added.kind === 'answered' && (await this.#read(peer, NAMES, 'linearizable')).kind === 'answered'
        if (!isServed) serveLater(second / 2)
      }
      const serveLater = (us: number): void =>
        world.schedule(us, () => void serve().catch((err: unknown) => world.report(err)))
      serveLater(1)
      await until(world, () => (isServed ? null : `${peer.name} serves no fresh write and read`))
    }
    await settle(world, this.#calls)
    const id = this.#refused.find((each) => world.effects.has(each))
    if (id !== undefined) {
      throw new Violation('acknowledged', `command ${id} has taken effect; its caller was told that it has not`)
    }
  }

  #operate(random: Random): string | null {
    const world = this.#world
    const peer = anyPeer(world, random)
    if (peer === null) return null
    const drawNames = (): readonly string[] => (random.chance(0.2) ? NAMES : [random.pick(NAMES)])
    if (random.chance(0.3)) {
      const consistency = random.chance(0.7) ? 'linearizable' : 'local'
      this.#calls.watch(`read of ${peer.name}`, this.#read(peer, drawNames(), consistency))
      return `read, ${peer.name}, ${consistency}`
    }
    const count = random.between(1, Math.min(world.swarm.workload.burst, 8))
    for (let left = count; left > 0; left--) {
      const [id, names] = [world.newNumber(), drawNames()]
      const from = world.versionAt(random.pick(names), Infinity).value
      const command: Command = random.chance(0.7)
        ? { id, names, kind: 'add', amount: random.chance(0.05) ? -1 : random.between(1, 9) }
        : { id, names, kind: 'swap', from, to: random.pick([0, 1000 * id]) }
      const patience = random.chance(0.1) ? random.exponential(100 * millisecond) : null
      this.#calls.watch(`${command.kind} at ${peer.name}`, this.#write(peer, command, patience))
    }
    return `${count} writes, ${peer.name}`
  }

  /** @param patience - in µs; then the client waits no longer. */
  async #write(peer: SimulatedPeer, command: Command, patience: number | null): Promise<Reply<unknown>> {
    const world = this.#world
    const before = this.#seen
    const impatient = new AbortController()
    if (patience !== null) peer.process?.later(patience, () => impatient.abort(), 'clients')
    const reply = await peer.ask((replica: Counters) => replica.propose(command, { signal: impatient.signal }))
    if (reply.kind === 'failed' && harmless.has(reply.error.name)) this.#refused.push(command.id)
    if (reply.kind !== 'answered') return reply
    const what = `command ${command.id} through ${peer.name}`
    const { command: logged, ...effect } = world.effects.get(command.id) ?? { command }
    checkEqual(what, reply.value, effect)
    this.#responded(what, reply.value.revision, before + 1)
    if (logged.kind === 'add') {
      const readAt = world.effects.get(logged.seen ?? 0)?.revision ?? 0
      checkFresh(`the leader's read for ${what}`, readAt, world.versionAt(command.names[0] as string, before).at)
    }
    return reply
  }

  async #read(
    peer: SimulatedPeer,
    names: readonly string[],
    consistency: 'linearizable' | 'local',
  ): Promise<Reply<unknown>> {
    const least = consistency === 'linearizable' ? this.#seen : 0
    const reply = await peer.show((replica: Counters) => replica.get(COUNTERS, names, { consistency }))
    if (reply.kind !== 'answered') return reply
    const { revision, values } = reply.value
    const what = `a read through ${peer.name} at ${revision}`
    checkEqual(
      what,
      values.map((value) => value ?? 0),
      this.#world.valuesAt(names, revision),
    )
    this.#responded(what, revision, least)
    return reply
  }

  #responded(what: string, revision: number, least: number): void {
    this.#world.trace.mix(revision)
    checkFresh(what, revision, least)
    this.#seen = Math.max(this.#seen, revision)
  }
}

function checkFresh(what: string, revision: number, least: number): void {
  if (revision < least) {
    throw new Violation('linearizability', `${what} has the revision ${revision}; earlier responses ask for ${least}`)
  }
}
