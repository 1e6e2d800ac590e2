/**
 * A write updates the indexes only for its own rows, and no digest covers them. So the start builds all indexes again
 * when their definition has changed.
 */
import { DamagedStateError, DataLossError, type Logger, type StateStore } from '@pinset/interface'
import type { KeyValueEnvironment } from '@pinset/storage'

import { isIndexed, listIndexKeys } from '../state/index-entries.ts'
import { claimIndexes, indexMarkerOf } from '../state/index-marker.ts'
import type { StoredMachine } from '../state/replica-tables.ts'

export interface DirectoryComponents {
  readonly environment: KeyValueEnvironment
  readonly logger: Logger
  readonly machine: StoredMachine
}

/** Call this before anything else uses the state. */
export async function updateIndexes({ logger, machine }: DirectoryComponents, state: StateStore): Promise<void> {
  try {
    if (await claimIndexes(machine, state)) return

    if (state.meta.appliedIndex > 0) logger.info('This peer builds the indexes of its database before it starts')
    await buildIndexes(machine, state)
  } catch (error) {
    // The storage reports the damage to the replica, which then halts and gives up this state.
    if (!(error instanceof DamagedStateError || error instanceof DataLossError)) throw error
  }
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
  await state.write({ ...sameRows, index: { puts: [indexMarkerOf(machine)], deletes: [] } }, { sync: true })
}
