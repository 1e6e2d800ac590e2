/** Reads the pinset of a peer that does not run. */
import { decodePinRecord, readWholeLog } from '@pinset/consensus'
import { exportedRequests } from '@pinset/endpoints'
import type { AbortOptions, ExportedRequest, Row } from '@pinset/interface'
import { bytesKey } from '@pinset/model'
import { LevelEnvironment, lockDirectory, openStorage, type Storage } from '@pinset/storage'

import { atEnd } from '../stop-all.ts'

/**
 * All pin requests after the last entry of the log, in the order of their CIDs. The last entries may not be committed.
 *
 * @throws {LockedError} when the peer runs.
 */
export async function* storedPins(
  options: AbortOptions & { readonly directory: string },
): AsyncGenerator<ExportedRequest, void> {
  await using stopped = await openStoppedPeer(options.directory)
  const { storage } = stopped
  const { puts, deletes } = await readWholeLog(storage)
  const changed = new Set([...puts, ...deletes].filter(isPin).map(({ key }) => bytesKey(key)))
  const later = puts.filter(isPin).sort((a, b) => Buffer.compare(a.key, b.key))
  await using snapshot = await storage.state.snapshot()
  for await (const rows of snapshot.rows({ table: 'pin', signal: options.signal })) {
    for (const row of rows) {
      while (later[0] !== undefined && Buffer.compare(later[0].key, row.key) < 0)
        yield* requestsOf(later.shift() as Row)
      if (!changed.has(bytesKey(row.key))) yield* requestsOf(row)
    }
  }
  for (const row of later) yield* requestsOf(row)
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

const isPin = ({ table }: Pick<Row, 'table'>): boolean => table === 'pin'
const requestsOf = ({ value }: Row): readonly ExportedRequest[] => exportedRequests(decodePinRecord(value))
