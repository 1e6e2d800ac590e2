import type { StateMachine, Table } from '../state-machine.ts'
import { COMMAND_KEYS } from './command-keys.ts'
import { SKIPPED } from './skipped-commands.ts'
import { STAGED_COUNT, STAGED_PIECES } from './staged-backup.ts'
import { SUBMITTERS } from './submitters.ts'

/** The parts of a state machine that decide what is in its directory. */
export type StoredMachine = Pick<StateMachine<unknown, unknown>, 'tables' | 'version' | 'unchecked'>

/** The tables that every replica has. Their names are reserved. */
export const REPLICA_TABLES: readonly Table<unknown>[] = [
  SUBMITTERS,
  SKIPPED,
  STAGED_COUNT,
  STAGED_PIECES,
  ...COMMAND_KEYS.tables,
]

export function allTables({ tables }: StoredMachine): readonly Table<unknown>[] {
  return [...REPLICA_TABLES, ...tables]
}
