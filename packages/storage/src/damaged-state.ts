/**
 * Replaces a damaged state by an empty one. The peer then applies its log again. If the log is compacted, the empty
 * state stands for "no state", and the peer waits for a snapshot.
 */
import { emptyState, fill } from './create-storage.ts'
import type { KeyValueEnvironment } from './key-value.ts'
import { CREATING_DIRECTORY, DAMAGE_MARKER, DAMAGED_STATE_NAME, databasePath, DIRECTORY, stateName } from './names.ts'

/** A start does not read all rows, so it would not find the damage that a running peer has found. */
export async function markDamaged(environment: KeyValueEnvironment, storageId: string, number: number): Promise<void> {
  await environment.writeFile(DAMAGE_MARKER, markerOf(storageId, number))
}

export async function isMarked(environment: KeyValueEnvironment, storageId: string, number: number): Promise<boolean> {
  const content = await environment.readFile(DAMAGE_MARKER)
  return content !== null && markerOf(storageId, number).equals(content)
}

/** After a crash, the state is missing at worst, and this is repeated. */
export async function resetState(environment: KeyValueEnvironment, number: number): Promise<void> {
  const name = stateName(number)
  if ((await environment.list(DIRECTORY))?.includes(name) === true) {
    await removeDamagedState(environment)
    await environment.rename(databasePath(name), databasePath(DAMAGED_STATE_NAME))
  }
  await environment.remove(DAMAGE_MARKER)

  await environment.remove(CREATING_DIRECTORY)
  await fill(environment, databasePath(name, CREATING_DIRECTORY), emptyState())
  await environment.rename(databasePath(name, CREATING_DIRECTORY), databasePath(name))
}

export async function removeDamagedState(environment: KeyValueEnvironment): Promise<void> {
  const names = await environment.list(DIRECTORY)
  if (names?.includes(DAMAGED_STATE_NAME) === true) await environment.remove(databasePath(DAMAGED_STATE_NAME))
}

function markerOf(storageId: string, number: number): Buffer {
  return Buffer.from(`${storageId} ${stateName(number)}\n`)
}
