/** The storage reports its first failure, whoever has asked for the write or read. */
import { CorruptError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { StorageFailedError, openStorage } from '../src/index.ts'
import type { Storage } from '../src/index.ts'
import type { KeyValueStore } from '../src/key-value.ts'
import type { MemoryDisk } from '../src/testing/index.ts'
import { entries, membershipEntry, memoryPeer, meta, persister, settle } from './support/storages.ts'

const LOG = 'consensus/log'

function heard(storage: Storage) {
  const failures: Error[] = []
  storage.onFailure((failure) => failures.push(failure))
  return failures
}

/** A log with a state on disk that has applied the entries up to 100. */
async function fullPeer() {
  const { disk, storage, write } = await memoryPeer()
  await write({ entries: entries(2, 200) })
  await storage.state.write({ puts: [], deletes: [], meta: meta(100) }, { sync: true })
  return { disk, storage, write }
}

const compact = { compact: { index: 100, term: 1, membership: membershipEntry(1).data, membershipIndex: 1 } }

/** Let deletions of compacted entries fail. They are the only writes to the log with 100 operations. */
function failPruning(disk: MemoryDisk): void {
  disk.intercept = ({ database, operations, phase }) => {
    if (database === LOG && operations === 100 && phase === 'write') {
      throw Object.assign(new Error('EIO'), { code: 'EIO' })
    }
  }
}

/** Let reads of compacted entries fail. */
function failing(store: KeyValueStore, cause: Error): KeyValueStore {
  const range = store.range.bind(store)
  store.range = (asked) => {
    if (asked?.chunkEntries === 1000) throw cause
    return range(asked)
  }
  return store
}

describe('onFailure()', () => {
  it('reports that old entries could not be deleted, although nobody waits for this', async () => {
    const { disk, storage, write } = await fullPeer()
    const failures = heard(storage)
    failPruning(disk)
    await write(compact)
    await settle()
    expect(failures).toHaveLength(1)
    expect(failures[0]).toBeInstanceOf(StorageFailedError)
    expect(failures[0]?.message).toMatch(/cannot write the log.*EIO/)
    await storage.close()
  })

  it('reports only the first failure', async () => {
    const { disk, storage, write } = await fullPeer()
    const failures = heard(storage)
    disk.failAt('sync', 1)
    await expect(write({ entries: entries(201, 202) })).rejects.toThrow(/cannot write the log/)
    await expect(storage.state.write({ puts: [], deletes: [], meta: meta(101) }, { sync: true })).rejects.toThrow(
      /cannot write/,
    )
    await storage.close()
    expect(failures.map(({ message }) => message)).toEqual([expect.stringMatching(/cannot write the log/)])
  })

  it('reports an earlier failure at once', async () => {
    const { disk, storage, write } = await fullPeer()
    disk.intercept = ({ operations }) => {
      if (operations === 100) throw disk // The process ends before it has deleted anything.
    }
    await write(compact)
    await settle()
    await storage.close()
    disk.crash()
    failPruning(disk)
    const reopened = await openStorage(disk.mount())
    await settle()
    expect(heard(reopened)).toHaveLength(1)
    await reopened.close()
  })

  it.each([
    ['LevelDB cannot read', new CorruptError('a block')],
    ['the disk cannot read', Object.assign(new Error('EIO'), { code: 'LEVEL_IO_ERROR' })],
  ])(
    'tells nothing when what is to be deleted cannot be found, for %s: it is left, and the log goes on',
    async (_, cause) => {
      const { disk, storage, write } = await fullPeer()
      disk.intercept = ({ operations }) => {
        if (operations === 100) throw cause
      }
      await write(compact)
      await settle()
      await storage.close()
      disk.crash()
      disk.intercept = null
      const environment = disk.mount()
      const reopened = await openStorage({
        ...environment,
        open: async (name, options) => failing(await environment.open(name, options), cause),
      })
      const failures = heard(reopened)
      await settle()
      await persister(reopened)({ entries: entries(201, 202) })
      await reopened.close()
      expect(failures).toEqual([])
    },
  )

  it('does not report refused calls, or calls after close()', async () => {
    const { storage } = await fullPeer()
    const failures = heard(storage)
    await expect(storage.bind({ clusterId: 'decaf', epoch: 1, admission: new Uint8Array(0) })).rejects.toThrow(
      /belongs to cluster/,
    )
    await storage.close()
    await expect(storage.reserveSerials({ count: 1, above: 0 })).rejects.toThrow(/closed/)
    await expect(persister(storage)({ entries: entries(201, 201) })).rejects.toThrow(/closed/)
    expect(failures).toEqual([])
  })
})
