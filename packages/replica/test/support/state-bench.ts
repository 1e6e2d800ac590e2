/** A state machine on a state in memory. It applies entries as the applier does, and writes them at once. */
import type { Member } from '@pinset/interface'
import type { Entry } from '@pinset/raft'

import { EntryCodec } from '../../src/codec/entry-codec.ts'
import type { StateMachine } from '../../src/state-machine.ts'
import { AppliedState } from '../../src/state/applied-state.ts'
import { type AppliedEntry, applyEntry } from '../../src/state/apply-entry.ts'
import { MemoryStateStore } from '../fakes/memory-state-store.ts'
import { member, membershipEntry } from './samples.ts'

export class StateBench<Command, Outcome> {
  readonly store = new MemoryStateStore()
  readonly machine: StateMachine<Command, Outcome>

  constructor(machine: StateMachine<Command, Outcome>) {
    this.machine = machine
  }

  get nextIndex(): number {
    return this.store.meta.appliedIndex + 1
  }

  /** One write. All rows are decoded again for it, as after a restart. */
  apply(entries: readonly Entry[]): readonly AppliedEntry<Outcome>[] {
    const { decoded, stopped } = new EntryCodec(this.machine).decodeEntries(entries)
    if (stopped !== null) throw stopped
    const state = new AppliedState(this.store)
    const applied = decoded.map((entry) => state.transaction(() => applyEntry(this.machine, state, entry)))
    this.store.writeNow(state.changes())
    return applied
  }

  /** One entry with these members. */
  members(members: readonly Member[] = [member('a')], timeMs?: number): void {
    this.apply([membershipEntry(this.nextIndex, members, timeMs === undefined ? {} : { timeMs })])
  }
}

/** The outcomes of all commands, or why they were not applied. */
export function listOutcomes<Outcome>(
  entries: readonly AppliedEntry<Outcome>[],
): readonly (Outcome | { readonly kind: 'known' | 'refused' | 'repeated' | 'not-member' })[] {
  const results = entries.flatMap(({ groups }) => groups.flatMap(([, each]) => each))
  return results.map((result) => (result.kind === 'applied' ? result.outcome : result))
}
