/**
 * Finds a forgotten version before the node takes part in its cluster. `machine.json` describes the state machine of
 * the last start.
 */
import { InvalidRequestError, type StreamIdentity } from '@pinset/interface'
import { StateFile } from '@pinset/storage'
import * as z from 'zod'

import { checkFingerprint, fingerprintOf } from '../state/fingerprint.ts'
import type { DirectoryComponents } from './indexes.ts'

const knownMachine = z.object({ version: z.int(), tables: z.array(z.string()), fingerprint: z.string() })

/**
 * @throws {InvalidRequestError} when the machine has a new table or another fingerprint, but the same version as at the
 *   last start.
 */
export async function recordMachine(components: DirectoryComponents, { clusterId }: StreamIdentity): Promise<void> {
  const { machine } = components
  const { version = 1 } = machine
  const fingerprint = fingerprintOf(machine)
  if (fingerprint === undefined) return

  const tables = machine.tables.map(({ name }) => name)
  const file = new StateFile(components, 'machine.json')
  const known = await file.read((json) => knownMachine.parse(json))
  // A node without a cluster may have been refused for its machine. It must be able to start with the right one.
  if (clusterId === null || known?.version !== version) return await file.write({ version, tables, fingerprint })

  const added = tables.find((name) => !known.tables.includes(name))
  if (added !== undefined) {
    throw new InvalidRequestError(
      `the table ${added} is new, so nodes with the old release would compute another state; increase the version of the state machine to ${version + 1}`,
    )
  }
  checkFingerprint('this node', { version, fingerprint }, known)
}
