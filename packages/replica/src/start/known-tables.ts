/**
 * Finds a forgotten version before the node takes part in its cluster. `tables.json` has the tables and the version of
 * the last start.
 */
import { InvalidRequestError } from '@pinset/interface'
import { StateFile } from '@pinset/storage'
import * as z from 'zod'

import type { DirectoryComponents } from './indexes.ts'

const knownTables = z.object({ version: z.int(), names: z.array(z.string()) })

/** @throws {InvalidRequestError} when the machine has a new table, but the same version as at the last start. */
export async function recordTables(components: DirectoryComponents): Promise<void> {
  const { tables, version = 1, unchecked } = components.machine
  if (unchecked === true) return

  const names = tables.map(({ name }) => name)
  const file = new StateFile(components, 'tables.json')
  const known = await file.read((json) => knownTables.parse(json))
  if (known?.version !== version) return await file.write({ version, names })

  const added = names.find((name) => !known.names.includes(name))
  if (added !== undefined) {
    throw new InvalidRequestError(
      `the table ${added} is new, so nodes with the old release would compute another state; increase the version of the state machine to ${version + 1}`,
    )
  }
}
