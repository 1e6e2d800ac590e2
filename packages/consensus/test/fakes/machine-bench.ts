/** The pinset machine on a state in memory. */
import type { OwnerUsage, PinsetChange } from '@pinset/interface'
import type { Entry } from '@pinset/raft'
import { deepStrictEqual } from 'node:assert'

import { listOutcomes, StateBench } from '../../../replica/test/support/state-bench.ts'
import type { PinsetCommand } from '../../src/codec/command-codec.ts'
import { changesToEvents } from '../../src/machine/applied-change.ts'
import type { CommandOutcome } from '../../src/machine/apply-command.ts'
import { createPinsetMachine } from '../../src/machine/machine.ts'
import { decodeUsage, OWNERS } from '../../src/machine/owner-table.ts'
import { decodePinRecord, PINS } from '../../src/machine/pin-table.ts'
import { NO_TOTALS, TOTALS, type Totals } from '../../src/machine/totals.ts'
import { cidOf, member, type Operation, operationsEntry } from './samples.ts'

export class MachineBench extends StateBench<PinsetCommand, CommandOutcome> {
  /** All changes of pins so far. */
  readonly changes: PinsetChange[]
  /** A peer runs the machine without the library's checks for mistakes. Here, each entry must pass them too. */
  readonly #checked = new StateBench({ ...createPinsetMachine(), unchecked: false })

  constructor() {
    const changes: PinsetChange[] = []
    super(createPinsetMachine({ onChange: (change) => changes.push(...changesToEvents([change])) }))
    this.changes = changes
  }

  override apply(entries: readonly Entry[]) {
    const { store } = this.#checked
    store.meta = this.store.meta
    store.get = (key) => this.store.peek(key)
    this.#checked.apply(entries)

    const applied = super.apply(entries)
    deepStrictEqual(store.meta, this.store.meta)
    return applied
  }

  /** One entry with these operations; their outcomes. */
  run(...operations: readonly Operation[]) {
    return listOutcomes(this.apply([operationsEntry(this.nextIndex, operations)]))
  }

  get totals(): Totals {
    const key = new Uint8Array(0)
    const value = this.store.get({ table: TOTALS.name, key })
    return value === undefined ? NO_TOTALS : TOTALS.decode(value, key)
  }
}

/** A machine with a voter and a learner. */
export function bench(): MachineBench {
  const made = new MachineBench()
  made.members([member('a'), member('b', { suffrage: 'learner' })])
  return made
}

/** The stored pin with this number. */
export function record(machine: MachineBench, number: number) {
  const value = machine.store.get({ table: PINS.name, key: cidOf(number).bytes })
  return value === undefined ? null : decodePinRecord(value)
}

export function usage(machine: MachineBench, owner: string): OwnerUsage {
  const key = Buffer.from(owner)
  return decodeUsage(key, machine.store.get({ table: OWNERS.name, key }))
}

/** The number of rows in each table. */
export function tables(machine: MachineBench): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const { table } of machine.store.ordered()) counts[table] = (counts[table] ?? 0) + 1
  return counts
}
