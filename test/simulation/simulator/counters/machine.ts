/**
 * A second state machine, on a plain `Replica`: counters with compare-and-set. Unlike a pin, an addition shows if it is
 * applied twice.
 */
import type { StateMachine, Table } from '@pinset/replica'

export type Command = { readonly id: number; readonly names: readonly string[] } &
  /** The leader sets `seen` to the last writer of the first counter. It refuses a negative amount. */
  (
    | { readonly kind: 'add'; readonly amount: number; readonly seen?: number }
    /** Changes each counter that has the value `from`. */
    | { readonly kind: 'swap'; readonly from: number; readonly to: number }
    /** Stores a large row. It names no counter. */
    | { readonly kind: 'store'; readonly text: string }
  )

/** The values of the counters after the command. */
export type Outcome = readonly number[]

function createJsonCodec<Value>(): { encode(value: Value): Uint8Array; decode(bytes: Uint8Array): Value } {
  return {
    encode: (value) => Buffer.from(JSON.stringify(value)),
    decode: (bytes) => JSON.parse(Buffer.from(bytes).toString()) as Value,
  }
}

/** A counter that is 0 has no row. */
export const COUNTERS: Table<number> = { name: 'counter', ...createJsonCodec<number>() }
/** For each counter, the id of the last command that has named it. */
export const WRITERS: Table<number> = { name: 'writer', inMemory: true, ...createJsonCodec<number>() }

const TEXTS: Table<string> = { name: 'text', ...createJsonCodec<string>() }

export const counterMachine: StateMachine<Command, Outcome> = {
  tables: [COUNTERS, WRITERS, TEXTS],
  ...createJsonCodec<Command>(),
  keys: ({ names }) => names.map((name) => [COUNTERS, name]),
  prepare: (command, context) => {
    if (command.kind !== 'add') return command
    return context.get(WRITERS, command.names.slice(0, 1)).then(([seen = 0]) => {
      if (command.amount < 0) throw new Error('the amount is negative')
      return { ...command, seen }
    })
  },
  apply: (command, { rows }) => {
    if (command.kind === 'store') {
      rows.set(TEXTS, `${command.id}`, command.text)
      return []
    }

    return command.names.map((name) => {
      const before = rows.get(COUNTERS, name) ?? 0
      const after = command.kind === 'add' ? before + command.amount : before === command.from ? command.to : before
      rows.set(COUNTERS, name, after === 0 ? undefined : after)
      rows.set(WRITERS, name, command.id)
      return after
    })
  },
}
