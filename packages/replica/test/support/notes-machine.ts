/** A small state machine for tests: texts by key. */
import type { Entry } from '@pinset/raft'

import type { RequestId } from '../../src/codec/fields.ts'
import type { StateMachine, Table } from '../../src/state-machine.ts'
import type { TunedTable } from '../../src/state/tuning.ts'
import { commandsEntry, requestId } from './samples.ts'
import { StateBench } from './state-bench.ts'

/** Sets a note, or a setting. Null deletes it. */
export interface Write {
  readonly key: string
  readonly value: string | null
  readonly isSetting?: boolean
}

/** The outcome is the value before. */
export type NotesMachine = StateMachine<Write, string | null>

const text = {
  encode: (value: string): Uint8Array => new TextEncoder().encode(value),
  decode: (bytes: Uint8Array): string => new TextDecoder().decode(bytes),
}

/** A note that begins with `#` is in the index `tag`. */
export const NOTES: TunedTable<string> = {
  name: 'note',
  ...text,
  indexKeys: (value) => (value.startsWith('#') ? [{ index: 'tag', key: text.encode(value) }] : []),
}
export const SETTINGS: Table<string> = { name: 'setting', inMemory: true, sync: true, ...text }

export const notes: NotesMachine = {
  // Fixed, so that a faulty variant can join, and only its state differs.
  fingerprint: 'notes',
  tables: [NOTES, SETTINGS],
  encode: (write) => text.encode(JSON.stringify(write)),
  decode: (bytes) => JSON.parse(text.decode(bytes)) as Write,
  keys: ({ key, isSetting }) => [[isSetting ? SETTINGS : NOTES, key]],
  apply: ({ key, value, isSetting }, { rows }) => {
    const table = isSetting ? SETTINGS : NOTES
    const before = rows.get(table, key) ?? null
    rows.set(table, key, value ?? undefined)
    return before
  },
}

/** An entry with one write. Its serial is its index. */
export function writeEntry(index: number, write: Write = { key: `${index}`, value: 'text' }): Entry {
  return commandsEntry(index, [[requestId(index, { lowWater: index - 1 }), notes.encode(write)]])
}

export class NotesBench extends StateBench<Write, string | null> {
  constructor(machine = notes) {
    super(machine)
  }

  /** One entry with these writes. */
  run(...writes: readonly (readonly [RequestId, Write])[]) {
    const commands = writes.map(([id, write]) => [id, notes.encode(write)] as const)
    return this.apply([commandsEntry(this.nextIndex, commands)])
  }

  /** Sets the notes 0, 1, … with one entry for each. */
  fill(count: number, value: string | null): void {
    const first = this.nextIndex
    this.apply(Array.from({ length: count }, (_, at) => writeEntry(first + at, { key: `${at}`, value })))
  }

  note(key: string): string | undefined {
    const value = this.store.get({ table: NOTES.name, key: text.encode(key) })
    return value && text.decode(value)
  }
}
