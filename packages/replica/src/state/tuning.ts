/** Further fields of tables and machines, which save time but are easy to misuse. Most programs need none of them. */
import type { IndexKey } from '@pinset/interface'

import type { StateMachine, Table } from '../state-machine.ts'

export interface TunedTable<Value> extends Table<Value> {
  /** Index entries with a layout of your own, which `Replica.view` reads. No two rows may have the same entry. */
  indexKeys?(value: Value): readonly IndexKey[]
  /**
   * For an `unchecked` machine: keep the value of `Rows.set`, and encode it only when it is written. But
   * `decode(encode(value))` must equal `value`, or the peers read different values. And if `encode` throws, the peers
   * halt only after the command has succeeded.
   *
   * @default false
   */
  readonly encodeLater?: boolean
}

export interface TunedMachine<Command, Outcome> extends StateMachine<Command, Outcome> {
  /** For an `unchecked` machine: whether `apply` is checked for this command anyway. */
  needsChecks?(command: Command): boolean
}
