import { OPERATION_VERSION } from '@pinset/consensus/internal'
import { advise } from '@pinset/endpoints'
import { lockForVersion } from '@pinset/replica/internal'
import { LevelEnvironment, openStorage, type Storage } from '@pinset/storage'

import { atEnd } from '../at-end.ts'

/**
 * Locks a data directory, and opens its database without replacing a damaged one.
 *
 * @throws {LockedError} when the peer runs.
 */
export async function openStoppedPeer(directory: string): Promise<{ readonly storage: Storage } & AsyncDisposable> {
  const lock = await lockForVersion(directory, OPERATION_VERSION, advise)
  try {
    const storage = await openStorage(new LevelEnvironment(directory), { mayReplace: false, advise })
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
