import { CorruptError, DamagedStateError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { openStorage } from '../src/index.ts'
import { META_KEY } from '../src/state/state-records.ts'
import type { MemoryDisk } from '../src/testing/index.ts'
import { bytes, entries, membershipEntry, memoryPeer, meta, settle } from './support/storages.ts'

const LOG = 'consensus/log'
const STATE = 'consensus/state-1'

/** A peer that has applied three of its five entries. */
async function closedPeer({ isCompacted = false, addresses = ['/memory/b'], canRejoin = true } = {}) {
  const { disk, storage, write } = await memoryPeer()
  const compact = { index: 2, term: 1, membership: membershipEntry(1).data, membershipIndex: 1 }
  await write({ entries: entries(2, 5) })
  await storage.state.write({ puts: [], deletes: [], meta: meta(3) }, { sync: true })
  if (isCompacted) await write({ compact })
  await settle()
  await storage.rememberCluster({ clusterId: 'c0ffee', epoch: 1, addresses, canRejoin })
  await storage.close()
  return disk
}

async function mark(disk: MemoryDisk): Promise<void> {
  const storage = await openStorage(disk.mount())
  await storage.markStateDamaged()
  await storage.close()
}

describe('a damaged state', () => {
  it.each<[string, (disk: MemoryDisk) => unknown, string]>([
    ['a damaged file', (disk) => disk.setDamage(STATE, 'a bad sector'), 'a bad sector'],
    ['a missing directory', (disk) => disk.mount().remove(STATE), 'no database at'],
    ['damaged meta data', (disk) => disk.flipByte(STATE, META_KEY, 4), STATE],
    ['missing meta data', (disk) => disk.removeRecord(STATE, META_KEY), STATE],
    ['a damaged format', (disk) => disk.flipByte(STATE, bytes(0), 4), STATE],
    ['damage that the last run has found', mark, 'the last run'],
  ])('is replaced once after %s, and the log stays', async (_, harm, why) => {
    for (const isCompacted of [false, true]) {
      const disk = await closedPeer({ isCompacted })
      const log = disk.records(LOG)
      await harm(disk)

      for (const stateDamage of [expect.stringContaining(why), undefined] as unknown[]) {
        const storage = await openStorage(disk.mount())
        expect(storage).toMatchObject({ stateDamage, setAside: null, state: { meta: { appliedIndex: 0 } } })
        await storage.close()
      }
      expect(disk.records(LOG)).toEqual(log)
    }
  })

  it.each(['write', 'sync'] as const)(
    'is replaced at the next start if a %s fails, and a copy stays',
    async (phase) => {
      const disk = await closedPeer({ isCompacted: true })
      const rows = disk.records(STATE)
      await mark(disk)
      disk.failAt(phase, 1)
      await expect(openStorage(disk.mount())).rejects.toThrow('EIO')
      disk.crash()

      expect((await openStorage(disk.mount())).state.meta.appliedIndex).toBe(0)
      expect(disk.records('consensus/damaged-state')).toEqual(rows)
    },
  )

  it('stays in place if nothing can replace it', async () => {
    const disk = await closedPeer({ isCompacted: true, addresses: [], canRejoin: false })
    const before = disk.databases()
    disk.setDamage(STATE, 'a bad sector')

    await expect(openStorage(disk.mount())).rejects.toThrow(/a bad sector.*state-damaged/)
    expect(disk.databases()).toEqual(before)
  })

  it('never looks like an empty state, to a command or after the loss of the log', async () => {
    const disk = await closedPeer({ isCompacted: true, canRejoin: false })
    await mark(disk)
    await (await openStorage(disk.mount())).close()
    await expect(openStorage(disk.mount(), { mayReplace: false })).rejects.toThrow(DamagedStateError)

    disk.setDamage(LOG, 'a bad sector')
    await expect(openStorage(disk.mount())).rejects.toThrow(CorruptError)
  })
})
