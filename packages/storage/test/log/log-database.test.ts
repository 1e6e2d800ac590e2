import { DataLossError } from '@pinset/interface'
import { InvariantViolation } from '@pinset/raft'
import { describe, expect, it } from 'vitest'

import { StorageFailedError, openStorage } from '../../src/index.ts'
import { entryKey } from '../../src/log/log-records.ts'
import type { MemoryDisk } from '../../src/testing/index.ts'
import {
  base,
  entries,
  entry,
  membershipEntry,
  memoryPeer,
  meta,
  persister,
  readAll,
  row,
  settle,
} from '../support/storages.ts'

async function restart(disk: MemoryDisk) {
  disk.crash()
  const storage = await openStorage(disk.mount())
  return { storage, write: persister(storage), boot: storage.log.boot }
}

describe('Raft log', () => {
  it('write() writes term, deletions and entries together', async () => {
    const { disk, write } = await memoryPeer()
    await write({ hardState: { term: 2, vote: 'b' }, entries: entries(2, 6, 2) })
    await write(
      { hardState: { term: 3, vote: null } },
      { truncateFrom: 4, entries: [entry(4, 3), membershipEntry(5, 3)] },
      { entries: [entry(6, 3)] },
    )

    const { storage, boot } = await restart(disk)
    expect(boot).toEqual({
      hardState: { term: 3, vote: null },
      base: { index: 0, term: 0, membership: new Uint8Array(0), membershipIndex: 0 },
      termRuns: [
        { term: 1, index: 1 },
        { term: 2, index: 2 },
        { term: 3, index: 4 },
      ],
      lastIndex: 6,
      memberships: [
        { index: 1, data: membershipEntry(1).data },
        { index: 5, data: membershipEntry(5).data },
      ],
      commitIndex: 0,
    })
    expect(await readAll(storage)).toEqual([
      membershipEntry(1),
      entry(2, 2),
      entry(3, 2),
      entry(4, 3),
      membershipEntry(5, 3),
      entry(6, 3),
    ])
  })

  it('write() needs one sync for all operations', async () => {
    const { disk, write } = await memoryPeer()
    const before = disk.counts
    await write(
      { hardState: { term: 2, vote: null } },
      { entries: [entry(2, 2)] },
      { truncateFrom: 2, entries: entries(2, 9, 2) },
    )
    expect(disk.counts).toEqual({ writes: before.writes + 1, syncs: before.syncs + 1 })
  })

  it('write() can delete entries of the same batch', async () => {
    const { disk, write } = await memoryPeer()
    await write(
      { entries: entries(2, 3) },
      { truncateFrom: 3, entries: [] },
      { truncateFrom: 9 },
      { entries: entries(3, 5) },
      { truncateFrom: 2 },
    )
    const { storage, boot, write: writeAgain } = await restart(disk)
    expect(boot.lastIndex).toBe(1)
    await writeAgain({ truncateFrom: 1 }, { entries: [entry(1)] })
    expect(await storage.log.read(1, 1, 1)).toEqual([entry(1)])
    await restart(disk)
  })

  it.each([
    ['a gap', { entries: [entry(3)] }],
    ['an entry twice', { entries: [entry(1)] }],
    ['an entry above the hard state', { entries: [entry(2, 9)] }],
    ['a term that goes back', { hardState: { term: 0, vote: null } }],
    ['a truncation of the base', { truncateFrom: 0 }],
    ['a compaction beyond the durable state', { compact: base(1) }],
    [
      'a snapshot that was not received',
      { installSnapshot: { snapshot: { ...base(5), id: 's' }, keepEntries: false } },
    ],
  ])('write() refuses %s and changes nothing', async (_, op) => {
    const { disk, storage, write } = await memoryPeer()
    const before = disk.records('consensus/log')
    await expect(write({ entries: [] }, op)).rejects.toBeInstanceOf(InvariantViolation)
    expect(disk.records('consensus/log')).toEqual(before)
    await persister(storage)({ entries: [entry(2)] })
  })

  it('write() refuses a second vote in a term (P5)', async () => {
    const { write } = await memoryPeer()
    await write({ hardState: { term: 2, vote: 'a' } })
    await expect(write({ hardState: { term: 2, vote: 'b' } })).rejects.toBeInstanceOf(InvariantViolation)
    await expect(write({ hardState: { term: 2, vote: null } })).rejects.toBeInstanceOf(InvariantViolation)
    await write({ hardState: { term: 3, vote: 'b' } })
  })

  it('write() refuses parallel calls and operations in the wrong order (P8)', async () => {
    const { storage } = await memoryPeer()
    const first = storage.log.write([{ seq: 5, entries: [entry(2)] }])
    await expect(storage.log.write([{ seq: 6, entries: [entry(3)] }])).rejects.toBeInstanceOf(InvariantViolation)
    await first
    await expect(storage.log.write([{ seq: 5, entries: [entry(3)] }])).rejects.toBeInstanceOf(InvariantViolation)
  })

  it('read() returns at least one entry, and more up to maxBytes', async () => {
    const { storage, write } = await memoryPeer()
    await write({ entries: entries(2, 50) })
    const size = entry(10).data.length
    expect(await storage.log.read(10, 50, 0)).toEqual([entry(10)])
    expect(await storage.log.read(10, 50, size * 3)).toEqual(entries(10, 12))
    expect(await storage.log.read(49, 50, 1e6)).toEqual(entries(49, 50))
  })

  it.each([
    [
      'damaged',
      (disk: MemoryDisk) => disk.flipByte('consensus/log', entryKey(20), 30),
      /entry 20 in .*: wrong checksum/,
    ],
    [
      'missing',
      (disk: MemoryDisk) => disk.removeRecord('consensus/log', entryKey(20)),
      /entry 20 is missing in memory/,
    ],
  ])('read() of a %s entry fails, and so do all later writes', async (_, harm, what) => {
    const { disk, storage, write } = await memoryPeer()
    await write({ entries: entries(2, 50) })
    harm(disk)
    await expect(storage.log.read(18, 25, 1e6)).rejects.toThrow(what)
    await expect(write({ entries: [entry(51)] })).rejects.toBeInstanceOf(DataLossError)
  })

  it('read() waits for entries that are being written, and returns fewer if some are deleted', async () => {
    const { storage, write } = await memoryPeer()
    const writing = write({ entries: entries(2, 5) })
    expect(await storage.log.read(2, 5, 1e6)).toEqual(entries(2, 5))
    await writing
    const truncating = write({ truncateFrom: 4 })
    expect((await storage.log.read(2, 5, 1e6)).slice(0, 2)).toEqual(entries(2, 3))
    await truncating
    expect(await storage.log.read(5, 5, 1e6)).toEqual([])
  })

  it('compact writes the new base, and then deletes the entries in several synced batches', async () => {
    const { disk, storage, write } = await memoryPeer()
    await write({ entries: entries(2, 2500) })
    await storage.state.write({ puts: [row('a', '1')], deletes: [], meta: meta(2400) }, { sync: true })
    const seen: string[] = []
    disk.intercept = ({ phase, sync, operations }) => {
      if (phase === 'write') seen.push(`${sync ? 'synced' : 'unsynced'} ${operations}`)
    }
    await write({ compact: base(2300) })
    await settle()

    expect(seen).toEqual(['synced 2', 'synced 1000', 'synced 1000', 'synced 300'])
    expect(await storage.log.read(2301, 2500, 1e6)).toEqual(entries(2301, 2500))
    expect(await storage.log.read(5, 9, 1e6)).toEqual([])
    const { boot, storage: reopened } = await restart(disk)
    expect(boot).toMatchObject({
      base: base(2300),
      lastIndex: 2500,
      termRuns: [{ term: 1, index: 2301 }],
      memberships: [],
    })
    await settle()
    expect(await readAll(reopened)).toEqual(entries(2301, 2500))
  })

  it('after a crash during compact, the old or the new log is complete', async () => {
    for (let failing = 1; failing <= 5; failing++) {
      for (const keep of [0, 1, 2, 99]) {
        const { disk, storage, write } = await memoryPeer()
        await write({ entries: entries(2, 2600) })
        await storage.state.write({ puts: [], deletes: [], meta: meta(2600) }, { sync: true })
        let count = 0
        disk.intercept = ({ phase }) => {
          if (phase === 'write' && ++count === failing) disk.crash({ keep: () => keep })
        }
        const compacted = await write({ compact: base(2500) }).then(
          () => true,
          () => false,
        )
        await settle()
        disk.intercept = null
        disk.crash()

        const { storage: reopened, boot, write: writeAgain } = await restart(disk)
        expect(compacted).toBe(failing > 1)
        expect(boot.base.index).toBe(failing > 1 ? 2500 : 0)
        expect(boot.lastIndex).toBe(2600)
        expect(await readAll(reopened)).toEqual(
          failing > 1 ? entries(2501, 2600) : [membershipEntry(1), ...entries(2, 2600)],
        )
        await writeAgain({ entries: [entry(2601)] })
        await settle()
        const stored = disk.records('consensus/log').filter(({ key }) => key[0] === 0x10).length
        expect(stored).toBe(failing > 1 ? 101 : 2601)
        await reopened.close()
      }
    }
  })

  it('compact is refused while the state is not synced', async () => {
    const { storage, write } = await memoryPeer()
    await write({ entries: entries(2, 9) })
    await storage.state.write({ puts: [], deletes: [], meta: meta(5) }, { sync: true })
    await storage.state.write({ puts: [], deletes: [], meta: meta(8) }, { sync: false })
    await expect(write({ compact: base(6) })).rejects.toThrow(/only up to 5, so the log must not be compacted to 6/)
    await expect(write({ truncateFrom: 8 })).rejects.toThrow(/must not be deleted, but 8 was/)
    await storage.state.write({ puts: [], deletes: [], meta: meta(8) }, { sync: true })
    await write({ compact: base(6) })
  })

  it('after compact to the last entry, the log is empty and new entries can follow', async () => {
    const { disk, storage, write } = await memoryPeer()
    await write({ entries: entries(2, 5) })
    await storage.state.write({ puts: [], deletes: [], meta: meta(5) }, { sync: true })
    await write({ compact: base(5) })
    await write(
      { hardState: { term: 4, vote: null }, entries: [entry(6, 4)] },
      { truncateFrom: 6, entries: [entry(6, 4)] },
    )
    const { boot } = await restart(disk)
    expect(boot).toMatchObject({ base: base(5), lastIndex: 6, termRuns: [{ term: 4, index: 6 }] })
  })

  it.each(['write', 'sync'] as const)(
    'a failed %s is final: nothing is retried, everything is refused',
    async (phase) => {
      const { disk, storage, write } = await memoryPeer()
      await write({ entries: [entry(2)] })
      disk.failAt(phase, 1)
      await expect(write({ hardState: { term: 2, vote: 'a' }, entries: [entry(3, 2)] })).rejects.toBeInstanceOf(
        StorageFailedError,
      )
      const { writes } = disk.counts

      await expect(write({ entries: [entry(3)] })).rejects.toBeInstanceOf(StorageFailedError)
      await expect(storage.log.read(1, 2, 100)).rejects.toBeInstanceOf(StorageFailedError)
      await expect(
        storage.bind({ clusterId: 'c0ffee', epoch: 1, admission: new Uint8Array(1) }),
      ).rejects.toBeInstanceOf(StorageFailedError)
      await expect(storage.receiveState()).rejects.toBeInstanceOf(StorageFailedError)
      await expect(
        storage.state.write({ puts: [], deletes: [], meta: meta(1) }, { sync: false }),
      ).rejects.toBeInstanceOf(StorageFailedError)
      expect(disk.counts.writes).toBe(writes)
      expect((await storage.state.snapshot()).meta.appliedIndex, 'what was applied stays readable').toBe(1)
      await storage.close()
    },
  )

  it('after a write on a full disk, nothing more is written, and the next start works', async () => {
    const { disk, storage, write } = await memoryPeer()
    disk.capacityBytes = 4096
    let last = 1
    const fill = async () => {
      for (;;) {
        await write({ entries: [entry(last + 1)] })
        last++
      }
    }
    await expect(fill()).rejects.toMatchObject({ name: 'StorageFailedError', cause: { code: 'ENOSPC' } })
    await expect(write({ entries: [entry(last + 1)] })).rejects.toThrow(
      /no space left on device.*read-only until there is room. Free some disk space/,
    )
    await storage.close()
    disk.capacityBytes = Infinity
    const { boot } = await restart(disk)
    expect(boot.lastIndex).toBe(last)
  })

  it.each([
    ['ENOSPC', 'Free some disk space'],
    ['EDQUOT', 'Free some disk space'],
    ['EIO', 'Check the disk'],
  ])('a sync that fails with %s says "%s", and the database can be opened again', async (code, advice) => {
    const { disk, storage, write } = await memoryPeer()
    disk.intercept = ({ phase }) => {
      if (phase === 'sync') throw Object.assign(new Error(`${code}: it failed`), { code })
    }
    const writing = write({ hardState: { term: 3, vote: 'b' } })
    await expect(writing).rejects.toBeInstanceOf(StorageFailedError)
    await expect(writing).rejects.toThrow(advice)
    expect(storage.hasFailedWrite).toBe(true)
    await storage.close()
    disk.intercept = null
    await (await openStorage(disk.mount())).close()
  })
})
