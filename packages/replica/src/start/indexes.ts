/**
 * A write updates the indexes only for its own rows, and no digest covers them. So the start builds all indexes again
 * when their definition has changed. `indexes.json` has a hash of the definition, and exists only while they are
 * complete.
 */
import { DamagedStateError, DataLossError, type Logger, type StateStore } from '@pinset/interface'
import { type KeyValueEnvironment, StateFile } from '@pinset/storage'
import { hash } from 'node:crypto'

import { isIndexed, listIndexKeys } from '../state/index-entries.ts'
import type { StoredMachine } from '../state/replica-tables.ts'

const FILE = 'indexes.json'

export interface DirectoryComponents {
  readonly environment: KeyValueEnvironment
  readonly logger: Logger
  readonly machine: StoredMachine
}

/** Call this before anything else uses the state. */
export async function updateIndexes(components: DirectoryComponents, state: StateStore): Promise<void> {
  const { environment, logger, machine } = components
  const file = new StateFile(components, FILE)
  const definition = hashDefinition(machine)
  if ((await file.read(String)) === definition) return

  await environment.remove(FILE)
  if (state.meta.appliedIndex > 0) {
    logger.info('This peer builds the indexes of its database before it starts')
    try {
      await buildIndexes(machine, state)
    } catch (error) {
      // The storage reports the damage to the replica, which then halts and gives up this state.
      if (error instanceof DamagedStateError || error instanceof DataLossError) return
      throw error
    }
  }
  await file.write(definition)
}

function hashDefinition({ tables, version = 1 }: StoredMachine): string {
  const functions = tables
    .filter(isIndexed)
    .map((table) => [table.name, table.indexKeys?.toString(), Object.entries(table.indexes ?? {}).map(String)])
  return hash('sha256', JSON.stringify([version, functions]))
}

async function buildIndexes(machine: StoredMachine, state: StateStore): Promise<void> {
  await state.clearIndexes()

  const sameRows = { puts: [], deletes: [], meta: state.meta }
  await using snapshot = await state.snapshot()
  for (const { name } of machine.tables.filter(isIndexed)) {
    for await (const rows of snapshot.rows({ table: name })) {
      await state.write({ ...sameRows, index: { puts: listIndexKeys(machine, rows), deletes: [] } }, { sync: false })
    }
  }
  await state.write(sameRows, { sync: true })
}
