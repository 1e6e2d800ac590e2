/**
 * Replaces a damaged state by an empty one. The peer then applies its log again. If the log is compacted, the empty
 * state means "no state", and the peer waits for a snapshot.
 */
import { emptyState, fill } from './create-storage.ts'
import type { KeyValueEnvironment } from './key-value.ts'
import { CREATING_DIRECTORY, DAMAGE_MARKER, DAMAGED_STATE_NAME, databasePath, DIRECTORY, stateName } from './names.ts'

/**
 * A marker file keeps what a running peer has found out about its state, and what a start would not find. It names the
 * state, so it does not count for a later snapshot or database.
 */
export interface Marker {
  readonly file: string
  readonly storageId: string
  readonly stateNumber: number
}

export async function writeMarker(environment: KeyValueEnvironment, marker: Marker): Promise<void> {
  await environment.writeFile(marker.file, contentOf(marker))
}

export async function hasMarker(environment: KeyValueEnvironment, marker: Marker): Promise<boolean> {
  const content = await environment.readFile(marker.file)
  return content !== null && contentOf(marker).equals(content)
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

function contentOf({ storageId, stateNumber }: Marker): Buffer {
  return Buffer.from(`${storageId} ${stateName(stateNumber)}\n`)
}
