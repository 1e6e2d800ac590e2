/**
 * The world whose peers run the counters, with a model that applies the committed log.
 *
 * - No command counts twice in the log, and none that the leader must refuse.
 * - A peer writes exactly the changes of the entries that it applies.
 * - The table in memory is always that of the applied index.
 */
import type { StateWrite } from '@pinset/interface'
import type { Entry, Index, NodeId } from '@pinset/raft'
import { Replica } from '@pinset/replica/internal'
import { isDeepStrictEqual } from 'node:util'

import { Violation } from '../invariants/violation.ts'
import { CommittedCommands } from '../peers/committed-commands.ts'
import type { SimulatedPeer } from '../peers/peer.ts'
import type { CreatedReplica, ReplicaParts } from '../peers/stack.ts'
import { World, type WorldInit } from '../peers/world.ts'
import { type Command, counterMachine, COUNTERS, type Outcome, WRITERS } from './machine.ts'

/** A counter since the entry `at`. */
interface Version {
  readonly at: Index
  readonly value: number
  readonly writer: number
}

interface Effect {
  readonly command: Command
  readonly revision: Index
  readonly outcome: Outcome
}

/** A command with all of them has so many rows that the replica reads them in the background. */
export const NAMES = Array.from({ length: 12 }, (_, at) => `c${at}`)

export interface CounterWorldInit extends WorldInit {
  /** What the peers run instead of the counters: a machine that is broken. */
  readonly machine?: typeof counterMachine
}

export class CounterWorld extends World {
  /** By the id of the command. */
  readonly effects = new Map<number, Effect>()
  readonly #versions = new Map(NAMES.map((name): [string, Version[]] => [name, []]))
  readonly #commands = new CommittedCommands<Command>(counterMachine, (event) => this.count(event))
  readonly #machine: typeof counterMachine

  constructor(init: CounterWorldInit) {
    super(init)
    this.#machine = init.machine ?? counterMachine
  }

  createReplica(peer: SimulatedPeer, { components, init }: ReplicaParts): CreatedReplica {
    const { process } = peer
    const apply: typeof counterMachine.apply = (command, context) => {
      // The time is that of a whole command, and the checks call `apply` twice.
      process?.compute(Math.ceil(peer.applyTime / 2))
      return this.#machine.apply(command, context)
    }
    const replica = new Replica({ ...components, machine: { ...this.#machine, apply } }, init)
    const check = (): void => {
      if (peer.consensus !== replica) return
      const { appliedIndex } = replica.status()
      const has = NAMES.map((name) => replica.all(WRITERS).get(name) ?? 0)
      const must = NAMES.map((name) => this.versionAt(name, appliedIndex).writer)
      this.guard(() => checkEqual(`the writers in the memory of ${peer.name} at ${appliedIndex}`, has, must))
    }
    replica.events.on('entries:apply', check)
    replica.events.on('snapshot:install', check)
    const started = (): void => {
      // A stop may end the start before the tables are loaded.
      if (!peer.isStopping) check()
    }
    return { consensus: replica, started }
  }

  written(node: NodeId, from: Index, { puts, deletes, meta: { appliedIndex } }: StateWrite): void {
    const has = NAMES.map((name) => {
      const isRow = ({ table, key }: (typeof deletes)[number]): boolean =>
        table === COUNTERS.name && Buffer.from(key).toString() === name
      const put = puts.find(isRow)
      if (put !== undefined) return COUNTERS.decode(put.value, put.key)
      return deletes.some(isRow) ? 0 : this.versionAt(name, from).value
    })
    checkEqual(`the counters that ${node} writes at ${appliedIndex}`, has, this.valuesAt(NAMES, appliedIndex))
  }

  versionAt(name: string, index: Index): Version {
    return this.#versions.get(name)?.findLast(({ at }) => at <= index) ?? { at: 0, value: 0, writer: 0 }
  }

  valuesAt(names: readonly string[], index: Index): Outcome {
    return names.map((name) => this.versionAt(name, index).value)
  }

  protected committed(entry: Entry): void {
    const { index } = entry
    for (const command of this.#commands.next(entry)) {
      const { id, names } = command
      if (this.effects.has(id)) throw new Violation('exactly once', `command ${id} counts again at ${index}`)
      if (command.kind === 'add' && (command.amount < 0 || command.seen === undefined)) {
        throw new Violation('counters', `command ${id} is at ${index}, but no leader has accepted it`)
      }
      for (const name of names) {
        const before = this.versionAt(name, index)
        let { value } = before
        if (before.at === index) throw new Violation('counters', `two commands of entry ${index} name ${name}`)
        if (command.kind === 'add') value += command.amount
        else if (command.kind === 'swap' && value === command.from) value = command.to
        this.#versions.get(name)?.push({ at: index, value, writer: id })
      }
      this.effects.set(id, { command, revision: index, outcome: this.valuesAt(names, index) })
    }
  }
}

/** @throws {Violation} */
export function checkEqual(what: string, has: unknown, must: unknown): void {
  if (!isDeepStrictEqual(has, must)) {
    throw new Violation('counters', `${what}: ${JSON.stringify(has)}, but the log gives ${JSON.stringify(must)}`)
  }
}
