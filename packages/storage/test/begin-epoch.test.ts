/** A peer goes on without the other members of its cluster. */
import type { KnownCluster } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { openStorage } from '../src/index.ts'
import { entryKey } from '../src/log/log-records.ts'
import { collect, entries, entry, memoryPeer, meta, readAll, row, text } from './support/storages.ts'

const CLUSTER: KnownCluster = { clusterId: 'c0ffee', epoch: 1, addresses: ['/memory/b'], canRejoin: true }
const NEXT = { epoch: 2, membership: text('only a'), voter: 'a' }

/** A peer with five entries, of which two are committed. */
async function closedPeer(abandon = false) {
  const { disk, storage, write } = await memoryPeer()
  await write({ hardState: { term: 3, vote: 'b' } }, { entries: entries(2, 5, 3), commitIndex: 2 })
  await storage.rememberCluster(CLUSTER)
  if (abandon) await storage.abandon()
  await storage.close()
  return disk
}

describe('beginEpoch()', () => {
  it('after a crash at any write or sync, the peer is in the old epoch or in the new one', async () => {
    const found = new Set<number>()
    for (let point = 1; ; point++) {
      const disk = await closedPeer()
      const before = await openStorage(disk.mount(), { mayReplace: false })
      let events = 0
      disk.intercept = () => {
        if (++events === point) disk.crash()
      }
      const isDone = await before.beginEpoch(NEXT).then(
        () => true,
        () => false,
      )
      disk.intercept = null
      await before.close().catch(() => {})
      const storage = await openStorage(disk.mount())
      const { lastIndex, commitIndex, hardState } = storage.log.boot
      const { epoch } = storage.identity
      found.add(epoch)
      expect(storage.setAside).toBeNull()
      expect((await readAll(storage)).slice(0, 5)).toEqual([expect.anything(), ...entries(2, 5, 3)])
      const added = { ...entry(6, 4), kind: 'membership', data: NEXT.membership }
      const [expected, after] =
        epoch === 1
          ? [{ lastIndex: 5, commitIndex: 2, hardState: { term: 3, vote: 'b' } }, []]
          : [{ lastIndex: 6, commitIndex: 6, hardState: { term: 4, vote: 'a' } }, [added]]
      expect({ lastIndex, commitIndex, hardState }).toEqual(expected)
      expect((await readAll(storage)).slice(5)).toEqual(after)
      await storage.close()
      if (isDone) break
    }
    expect(found).toEqual(new Set([1, 2]))
  })

  it('the peer does not look for the lost members any more, even if its database should have been replaced', async () => {
    const disk = await closedPeer(true)
    const before = await openStorage(disk.mount(), { mayReplace: false })
    await before.beginEpoch(NEXT)
    await before.close()
    const storage = await openStorage(disk.mount())
    expect(storage).toMatchObject({ setAside: null, identity: { storageId: 'storage-a', epoch: 2 } })
    expect(await storage.abandon()).toBeNull()
  })

  it('a damaged log is replaced by one that begins after the state; after a crash, this can be repeated', async () => {
    for (let point = 1, hasCrashed = true; hasCrashed; point++) {
      const { disk, storage, write } = await memoryPeer()
      await write({ entries: entries(2, 5), commitIndex: 3 })
      await storage.state.write({ puts: [row('a', 'value of a')], deletes: [], meta: meta(3) }, { sync: true })
      await storage.rememberCluster(CLUSTER)
      await storage.close()
      disk.flipByte('consensus/log', entryKey(4), 5)
      const attempt = async () => {
        const before = await openStorage(disk.mount(), { mayReplace: false, newStorageId: () => 'storage-new' })
        if (before.identity.epoch === 1) await before.beginEpoch(NEXT).catch(() => {})
        await before.close().catch(() => {})
      }
      let events = 0
      hasCrashed = false
      disk.intercept = () => {
        if (++events !== point) return
        hasCrashed = true
        disk.crash()
      }
      await attempt()
      disk.intercept = null
      await attempt()
      const after = await openStorage(disk.mount())
      expect(after).toMatchObject({ setAside: null, identity: { storageId: 'storage-new', epoch: 2 } })
      expect(after.log.boot).toMatchObject({ base: { index: 3 }, lastIndex: 4, commitIndex: 4 })
      expect(await readAll(after)).toEqual([expect.objectContaining({ index: 4, data: NEXT.membership })])
      const snapshot = await after.state.snapshot()
      expect(await collect(snapshot.rows())).toEqual([row('a', 'value of a')])
      await after.close()
    }
  })
})
