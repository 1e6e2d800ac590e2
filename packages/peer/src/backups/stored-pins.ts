/** Reads the pinset of a peer that does not run. */
import { readStoredPinset } from '@pinset/consensus'
import { exportedRequests } from '@pinset/endpoints'
import type { AbortOptions, ExportedRequest } from '@pinset/interface'
import { LevelEnvironment, lockDirectory, openStorage, type Storage } from '@pinset/storage'

import { atEnd } from '../at-end.ts'

/**
 * All pin requests after the last entry of the log, in the order of their CIDs. The last entries may not be committed.
 *
 * @throws {LockedError} when the peer runs.
 */
export async function* storedPins(
  options: AbortOptions & { readonly directory: string },
): AsyncGenerator<ExportedRequest, void> {
  await using stopped = await openStoppedPeer(options.directory)
  const pinset = await readStoredPinset(stopped.storage)
  for await (const record of pinset.pins(options)) yield* exportedRequests(record)
}

/** Locks a data directory, and opens its database without replacing a damaged one. @throws {LockedError} when the peer runs. */
export async function openStoppedPeer(directory: string): Promise<{ readonly storage: Storage } & AsyncDisposable> {
  const lock = await lockDirectory(directory)
  try {
    const storage = await openStorage(new LevelEnvironment(directory), { mayReplace: false })
    const close = async (): Promise<void> => {
      await using _ = atEnd(() => lock.release())
      await storage.close()
    }
    return { storage, ...atEnd(close) }
  } catch (error) {
    await lock.release()
    throw error
  }
}
