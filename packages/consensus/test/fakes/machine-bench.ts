/** A pinset machine on a state in memory: applies entries as a driver does, but at once. */
import type { Member, OwnerUsage } from '@pinset/interface'
import type { Entry } from '@pinset/raft'

import { MemoryStateStore } from '../../../replica/test/fakes/memory-state-store.ts'
import { decodeEntries, type Operation } from '../../src/codec/entry-codec.ts'
import type { OperationOutcome } from '../../src/codec/pin-codec.ts'
import { type LoadedRows } from '../../src/machine/changing-rows.ts'
import { addRows, missingRows } from '../../src/machine/loaded-rows.ts'
import { type Applied, applyEntries } from '../../src/machine/machine.ts'
import { decodeUsage, ownerRowKey } from '../../src/machine/owner-table.ts'
import { decodePinRecord } from '../../src/machine/pin-table.ts'
import { pinRowKey } from '../../src/machine/rows.ts'
import { cidOf, member, membershipEntry, operationsEntry } from './samples.ts'

export class MachineBench {
  readonly store = new MemoryStateStore()
  /** Rounds of reading that the last write took. */
  rounds = 0

  /** One write. */
  apply(entries: readonly Entry[]): Applied {
    const { decoded, stopped } = decodeEntries(entries)
    if (stopped !== null) throw stopped
    const loaded: LoadedRows = new Map()
    this.rounds = 0
    for (const missing of missingRows(this.store.meta, decoded, loaded)) {
      addRows(loaded, missing, this.store.getManyNow([...missing.values()]))
      this.rounds += 1
    }
    const applied = applyEntries(this.store.meta, decoded, loaded)
    this.store.writeNow(applied.write)
    return applied
  }

  /** One entry with these members. */
  members(members: readonly Member[] = [member('a')], timeMs?: number): Applied {
    return this.apply([membershipEntry(this.nextIndex, members, timeMs === undefined ? {} : { timeMs })])
  }

  /** One entry with these operations; their outcomes. */
  run(...operations: readonly Operation[]): readonly OperationOutcome[] {
    const [entry] = this.apply([operationsEntry(this.nextIndex, operations)]).entries
    return (entry?.operations ?? []).map((applied) => applied.outcome)
  }

  get nextIndex(): number {
    return this.store.meta.appliedIndex + 1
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
  const value = machine.store.getManyNow([pinRowKey(cidOf(number))])[0]
  return value === undefined ? null : decodePinRecord(value)
}

export function usage(machine: MachineBench, owner: string): OwnerUsage {
  const row = ownerRowKey(owner)
  return decodeUsage(row.key, machine.store.getManyNow([row])[0])
}

/** The number of rows in each table. */
export function tables(machine: MachineBench): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const { table } of machine.store.ordered()) counts[table] = (counts[table] ?? 0) + 1
  return counts
}
