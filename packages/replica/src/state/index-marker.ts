/**
 * The marker says by which definition the indexes of a database are complete. It is an index key too, and is written
 * after the others. So a crash or damage that cuts off index keys also cuts off the marker.
 */
import type { IndexKey, Row, StateStore } from '@pinset/interface'
import { hash } from 'node:crypto'

import { isIndexed, listIndexKeys } from './index-entries.ts'
import type { StoredMachine } from './replica-tables.ts'
import type { TunedTable } from './tuning.ts'

const INDEX = 'replica-indexes'

export function indexMarkerOf({ tables, version = 1 }: StoredMachine): IndexKey {
  const functions = tables
    .filter(isIndexed)
    .map((table: TunedTable<unknown>) => [
      table.name,
      table.indexKeys?.toString(),
      Object.entries(table.indexes ?? {}).map(String),
    ])
  return { index: INDEX, key: hash('sha256', JSON.stringify([version, functions]), 'buffer') }
}

/** The index keys for rows of a new database. Nobody uses an unfinished database, so the marker may come early. */
export function listKeysForNewState(machine: StoredMachine, rows: readonly Row[]): IndexKey[] {
  return [...listIndexKeys(machine, rows), indexMarkerOf(machine)]
}

/**
 * Call this before a machine writes to a state. Deletes the marker of another definition.
 *
 * @returns whether the indexes are complete for this machine.
 */
export async function claimIndexes(machine: StoredMachine, state: StateStore): Promise<boolean> {
  await using snapshot = await state.snapshot()
  const [key] = (await Array.fromAsync(snapshot.indexKeys({ index: INDEX }))).flat()
  if (key === undefined) return false
  if (Buffer.compare(key, indexMarkerOf(machine).key) === 0) return true

  const index = { puts: [], deletes: [{ index: INDEX, key }] }
  await state.write({ puts: [], deletes: [], index, meta: state.meta }, { sync: true })
  return false
}
