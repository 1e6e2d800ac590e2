/** A damaged database is replaced. If no other peer has the data, it is read-only instead. */
import { CorruptError, DataLossError, type KnownCluster } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { type Storage, StorageFormatError, openStorage } from '../src/index.ts'
import { HEAD_KEY, entryKey } from '../src/log/log-records.ts'
import { toRecord } from '../src/record/record.ts'
import type { MemoryDisk } from '../src/testing/index.ts'
import { collect, entries, memoryPeer, meta, row } from './support/storages.ts'

const LOG = 'consensus/log'
const STATE = 'consensus/state-1'
const CLUSTER: KnownCluster = { clusterId: 'c0ffee', epoch: 1, addresses: ['/memory/b'], canRejoin: true }

/** A peer with five entries and one row. */
async function closedPeer(cluster: KnownCluster | null, abandon = false) {
  const { disk, storage, write } = await memoryPeer()
  await write({ entries: entries(2, 5) })
  await storage.state.write({ puts: [row('a', 'value of a')], deletes: [], meta: meta(3) }, { sync: true })
  if (cluster !== null) await storage.rememberCluster(cluster)
  if (abandon) await giveUp(storage)
  await storage.close()
  return disk
}

async function giveUp(storage: Storage): Promise<void> {
  await storage.abandon()
  await storage.allowReplacement()
}

const open = (disk: MemoryDisk, newStorageId = () => 'storage-new') => openStorage(disk.mount(), { newStorageId })

describe('openStorage() of a peer that can rejoin its cluster', () => {
  it.each<[string, (disk: MemoryDisk) => unknown, RegExp]>([
    ['a damaged log and state', (disk) => [LOG, STATE].map((name) => disk.setDamage(name, 'bad sector')), /bad sector/],
    ['no database', (disk) => disk.mount().remove('consensus'), /missing/],
  ])('replaces %s, and says why', async (_, harm, why) => {
    const disk = await closedPeer(CLUSTER)
    await harm(disk)
    const storage = await open(disk)
    expect(storage.setAside).toMatch(why)
    expect(storage.identity).toMatchObject({ storageId: 'storage-new', clusterId: null })
    expect(storage.rejoin).toMatchObject(CLUSTER)
    expect(storage.log.boot).toMatchObject({ lastIndex: 0, hardState: { term: 0, vote: null } })
    await storage.close()

    const again = await open(disk, () => 'another')
    expect(again.setAside).toBeNull()
    expect(again.identity.storageId).toBe('storage-new')
    expect(again.rejoin).toMatchObject(CLUSTER)
    await again.bind({ clusterId: 'c0ffee', epoch: 1, admission: new Uint8Array(1) })
    expect(again.rejoin).toBeNull()
  })

  it.each<[string, (disk: MemoryDisk) => unknown, RegExp]>([
    ['a damaged log', (disk) => disk.flipByte(LOG, entryKey(4), 5), /entry 4 .* is damaged/],
    [
      'an abandoned database',
      async (disk) => {
        const storage = await open(disk)
        await storage.abandon()
        await storage.close()
      },
      /may have lost data/,
    ],
  ])('keeps %s read-only until a leader can replace it', async (_, harm, why) => {
    const disk = await closedPeer(CLUSTER)
    await harm(disk)
    for (const isReplaceable of [false, true]) {
      const storage = await open(disk)
      expect(storage).toMatchObject({ setAside: null, identity: { storageId: 'storage-a' } })
      expect(await collect((await storage.state.snapshot()).rows())).toEqual([row('a', 'value of a')])
      await expect(storage.reserveSerials({ count: 1, above: 0 })).rejects.toThrow(isReplaceable ? 'read-only' : why)
      expect(await storage.abandon()).toMatchObject(CLUSTER)
      if (isReplaceable) await storage.allowReplacement()
      await storage.close()
    }
    const storage = await open(disk)
    expect(storage.identity).toMatchObject({ storageId: 'storage-new', clusterId: null })
    expect(storage.rejoin).toMatchObject(CLUSTER)
    expect(storage.log.boot).toMatchObject({ lastIndex: 0, hardState: { term: 0, vote: null } })
  })

  it('replaces the database after allowReplacement(), and keeps the old one for people', async () => {
    const disk = await closedPeer(CLUSTER, true)
    const before = disk.records(LOG)
    const storage = await open(disk)
    expect(storage.identity.storageId).toBe('storage-new')
    expect(disk.records('consensus.set-aside/log')).toEqual(before)
  })

  it('never uses a restored copy of an old database', async () => {
    const disk = await closedPeer(CLUSTER, true)
    await (await open(disk)).close()
    await disk.mount().remove('consensus')
    await disk.mount().rename('consensus.set-aside', 'consensus')
    const restored = await open(disk)
    await expect(restored.reserveSerials({ count: 1, above: 0 })).rejects.toThrow('not the last database')
    await giveUp(restored)
    await restored.close()
    const storage = await open(disk, () => 'storage-3')
    expect(storage.identity.storageId).toBe('storage-3')
  })

  it('after a crash at any write or sync, the next start uses a new database', async () => {
    for (let point = 1; ; point++) {
      const disk = await closedPeer(CLUSTER, true)
      let events = 0
      let ids = 0
      disk.intercept = () => {
        if (++events === point) disk.crash()
      }
      const first = await open(disk, () => `new-${++ids}`).catch(() => null)
      disk.intercept = null
      if (first !== null) break
      const storage = await open(disk, () => `new-${++ids}`)
      expect(storage.identity).toMatchObject({ storageId: `new-${ids}`, clusterId: null })
      expect(disk.databases()).toContain('consensus.set-aside/log')
    }
  })

  it('keeps a database of another version, and refuses to start', async () => {
    const disk = await closedPeer(CLUSTER)
    disk.putRecord(LOG, HEAD_KEY, toRecord(HEAD_KEY, Uint8Array.of(0xff)))
    await expect(open(disk)).rejects.toBeInstanceOf(StorageFormatError)
    expect(disk.databases()).not.toContain('consensus.set-aside/log')
  })

  it('keeps a database without damage', async () => {
    const storage = await open(await closedPeer(CLUSTER))
    expect(storage).toMatchObject({ setAside: null, rejoin: null, identity: { storageId: 'storage-a' } })
  })
})

describe('openStorage() with a damaged log, and a received state beside the state in use', () => {
  it.each([
    { received: 'older', receivedIndex: 2, opened: 3 },
    { received: 'newer', receivedIndex: 9, opened: 9 },
    { received: 'incomplete', receivedIndex: null, opened: 3 },
  ])('opens the state at index $opened if the received state is $received', async ({ receivedIndex, opened }) => {
    const disk = await closedPeer(CLUSTER)
    const before = await open(disk)
    const receiver = await before.receiveState()
    if (receivedIndex !== null) await receiver.finish(meta(receivedIndex))
    await before.close()
    disk.flipByte(LOG, HEAD_KEY, 5)
    for (const mayReplace of [true, false]) {
      const storage = await openStorage(disk.mount(), { mayReplace })
      expect(storage.state.meta.appliedIndex).toBe(opened)
      await storage.close()
    }
  })
})

describe('openStorage() of a peer that cannot rejoin its cluster', () => {
  const needed = { ...CLUSTER, canRejoin: false }

  it('abandon() changes nothing', async () => {
    const disk = await closedPeer(needed)
    const before = await open(disk)
    expect(await before.abandon()).toBeNull()
    await before.close()
    const storage = await open(disk)
    expect(storage.identity.storageId).toBe('storage-a')
  })

  it('can read the state if the log is damaged, and writes nothing', async () => {
    const disk = await closedPeer(needed)
    disk.flipByte(LOG, entryKey(4), 5)
    const before = disk.databases().map((name) => disk.records(name))
    const storage = await open(disk)
    const failed = new Promise<Error>((resolve) => storage.onFailure(resolve))
    expect((await failed).message).toMatch(/entry 4 .*read-only.*only-copy-damaged/)
    const snapshot = await storage.state.snapshot()
    expect(await collect(snapshot.rows())).toEqual([row('a', 'value of a')])
    expect(storage.identity).toMatchObject({ storageId: 'storage-a', clusterId: 'c0ffee' })
    await expect(storage.reserveSerials({ count: 1, above: 0 })).rejects.toBeInstanceOf(DataLossError)
    await storage.close()
    expect(disk.databases().map((name) => disk.records(name))).toEqual(before)
  })

  it('refuses to start if log and state are damaged, and says what to do', async () => {
    const disk = await closedPeer(needed)
    for (const name of [LOG, STATE]) disk.setDamage(name, 'a bad sector')
    const opening = open(disk)
    await expect(opening).rejects.toBeInstanceOf(CorruptError)
    await expect(opening).rejects.toThrow(/a bad sector.*only-copy-damaged/)
  })
})
