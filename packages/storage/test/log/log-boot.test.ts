import { CorruptError, DamagedStateError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { openStorage } from '../../src/index.ts'
import type { Storage } from '../../src/index.ts'
import { BASE_KEY, HEAD_KEY, encodeEntry, entryKey } from '../../src/log/log-records.ts'
import { META_KEY, metaToPut } from '../../src/state/state-records.ts'
import type { MemoryDisk } from '../../src/testing/index.ts'
import { base, bytes, entries, entry, memoryPeer, meta } from '../support/storages.ts'

const LOG = 'consensus/log'
const STATE = 'consensus/state-1'

const recordOf = (disk: MemoryDisk, key: Uint8Array, name = LOG) =>
  disk.records(name).find((record) => Buffer.compare(record.key, key) === 0)?.value as Uint8Array

/** A closed peer with entries 1–20 and a state at `applied`. Then `harm` damages its disk. */
async function closedPeer(harm: (disk: MemoryDisk) => void, applied = 0) {
  const { disk, storage, write } = await memoryPeer()
  await write({ entries: entries(2, 10) }, { hardState: { term: 3, vote: 'b' }, entries: entries(11, 20, 3) })
  if (applied > 0) await apply(storage, applied)
  await storage.close()
  harm(disk)
  return disk
}

/** Every start refuses the log, and changes nothing. */
async function expectRefusal(disk: MemoryDisk, what: RegExp) {
  const before = disk.records(LOG)
  for (let start = 1; start <= 2; start++) {
    const error: unknown = await openStorage(disk.mount()).catch((err: unknown) => err)
    expect(error).toBeInstanceOf(CorruptError)
    expect(String(error)).toMatch(what)
    disk.crash()
  }
  expect(disk.records(LOG)).toEqual(before)
}

const metaAt = (index: number) => meta(index, { appliedTerm: index > 10 ? 3 : 1 })
const apply = (storage: Storage, index: number) =>
  storage.state.write({ puts: [], deletes: [], meta: metaAt(index) }, { sync: true })

describe('bootLog', () => {
  it('accepts a log without damage', async () => {
    const disk = await closedPeer(() => {}, 15)
    const { boot } = (await openStorage(disk.mount())).log
    expect(boot).toMatchObject({ lastIndex: 20, hardState: { term: 3, vote: 'b' } })
    expect(boot.termRuns).toEqual([
      { term: 1, index: 1 },
      { term: 3, index: 11 },
    ])
  })

  it.each<[string, (disk: MemoryDisk) => void, RegExp]>([
    ['a flipped byte in data', (disk) => disk.flipByte(LOG, entryKey(12), 30), /entry 12 .*: wrong checksum/],
    ['a flipped byte in a term', (disk) => disk.flipByte(LOG, entryKey(12), 11), /entry 12 .*: wrong checksum/],
    ['a flipped byte in a checksum', (disk) => disk.flipByte(LOG, entryKey(12), 0), /entry 12 .*: wrong checksum/],
    ['a missing entry', (disk) => disk.removeRecord(LOG, entryKey(12)), /entry 12 .*: missing/],
    [
      'a missing last entry',
      (disk) => disk.removeRecord(LOG, entryKey(20)),
      /entry 20 .* is missing; the log must end with entry 20/,
    ],
    ['a destroyed last entry', (disk) => disk.flipByte(LOG, entryKey(20), 5), /entry 20 .*: wrong checksum/],
    [
      'an entry under the key of another',
      (disk) => disk.putRecord(LOG, entryKey(12), recordOf(disk, entryKey(13))),
      /wrong checksum/,
    ],
    [
      'a record that is no entry',
      (disk) => disk.putRecord(LOG, bytes(0x10, 0, 0, 0, 0, 0, 0, 0, 11, 99), bytes(1)),
      /entry 12 .*: missing/,
    ],
    [
      'an entry far beyond the end',
      (disk) => disk.putRecord(LOG, entryKey(2 ** 52), recordOf(disk, entryKey(12))),
      /entry 21 .*: missing/,
    ],
    ['an unknown kind', (disk) => disk.putRecord(LOG, entryKey(12), forged(disk, 12, { kind: 'noop' }, 9)), /entry 12/],
    [
      'a term that goes back',
      (disk) => disk.putRecord(LOG, entryKey(12), forged(disk, 12, { term: 2 })),
      /it has term 2, but the entry before it has term 3/,
    ],
    ['bytes that hold no record', (disk) => disk.setDamage(LOG, 'a bad sector'), /a bad sector/],
  ])('refuses %s (P18), and changes nothing', async (_, harm, what) => {
    await expectRefusal(await closedPeer(harm, 5), what)
  })

  it('keeps the commit index with the log', async () => {
    const { disk, storage, write } = await memoryPeer()
    await write({ entries: entries(2, 20), commitIndex: 18 })
    await storage.close()
    expect((await openStorage(disk.mount())).log.boot.commitIndex).toBe(18)
  })

  it('finds a lost batch even if no index is missing', async () => {
    const { disk, storage, write } = await memoryPeer()
    await write({ entries: entries(2, 10) })
    const before = new Map([6, 7, 8].map((index) => [index, recordOf(disk, entryKey(index))]))
    await write({ hardState: { term: 2, vote: null }, truncateFrom: 6, entries: entries(6, 8, 2) })
    await write({ entries: entries(9, 12, 2) })
    await storage.close()
    for (const [index, value] of before) disk.putRecord(LOG, entryKey(index), value)

    await expectRefusal(disk, /entry 9 .*: it does not follow the entry before it/)
  })

  it('finds a lost head, because there are entries after the end', async () => {
    const { disk, storage, write } = await memoryPeer()
    await write({ entries: entries(2, 10) })
    const oldHead = recordOf(disk, HEAD_KEY)
    await write({ hardState: { term: 2, vote: 'b' }, entries: entries(11, 12, 2) })
    await storage.close()
    disk.putRecord(LOG, HEAD_KEY, oldHead)

    await expectRefusal(disk, /entry 11 .*: it is after the end of the log, 10/)
  })

  it('finds a last entry that is older than the head', async () => {
    const { disk, storage, write } = await memoryPeer()
    await write({ entries: entries(2, 10) })
    const stale = recordOf(disk, entryKey(10))
    await write({ hardState: { term: 2, vote: null }, truncateFrom: 10, entries: [entry(10, 2)] })
    await storage.close()
    disk.putRecord(LOG, entryKey(10), stale)

    await expectRefusal(disk, /entry 10 .*: it does not match the head/)
  })

  it('finds the lost end of the log, because the state is newer', async () => {
    await expectRefusal(await closedPeer((disk) => putMeta(disk, 25)), /entries up to 25 were applied: its end is lost/)
  })

  it('refuses a state that is older than the base', async () => {
    const { disk, storage, write } = await memoryPeer()
    await write({ entries: entries(2, 10) })
    await apply(storage, 8)
    await write({ compact: base(8) })
    await storage.close()
    putMeta(disk, 7)
    await expect(openStorage(disk.mount(), { mayReplace: false })).rejects.toBeInstanceOf(DamagedStateError)
    await expect(openStorage(disk.mount(), { mayReplace: false })).rejects.toThrow(
      /state-1 is at index 7, but the log begins after index 8/,
    )
  })

  it('refuses a base that is older than the head', async () => {
    const { disk, storage, write } = await memoryPeer()
    await write({ entries: entries(2, 10) })
    await apply(storage, 8)
    await write({ compact: base(4) })
    const old = recordOf(disk, BASE_KEY)
    await write({ compact: base(8) })
    await storage.close()
    disk.putRecord(LOG, BASE_KEY, old)
    await expect(openStorage(disk.mount())).rejects.toBeInstanceOf(CorruptError)
    await expect(openStorage(disk.mount())).rejects.toThrow(/base .* \(index 4\) does not match the head/)
  })

  it('finds a lost batch, because the state has a later term', async () => {
    const { disk, storage, write } = await memoryPeer()
    await write({ entries: entries(2, 10) })
    const before = disk.records(LOG)
    await write({ hardState: { term: 3, vote: 'b' }, truncateFrom: 10, entries: [entry(10, 3)] })
    await storage.state.write({ puts: [], deletes: [], meta: meta(10, { appliedTerm: 3 }) }, { sync: true })
    await storage.close()
    for (const { key, value } of before) disk.putRecord(LOG, key, value)
    await expectRefusal(disk, /the hard state .* is at term 1, the log at term 3/)
  })

  it('finds every damaged byte in the log', async () => {
    const { disk, storage, write } = await memoryPeer()
    await write({ entries: [entry(2), entry(3), entry(4)] })
    await storage.close()
    for (const { key, value } of disk.records(LOG)) {
      for (let offset = 0; offset < value.length; offset++) {
        const harmed = value.slice()
        harmed[offset] = (harmed[offset] ?? 0) ^ (1 << (offset % 8))
        const copies = disk.records(LOG)
        disk.putRecord(LOG, key, harmed)
        await expect(openStorage(disk.mount()), `byte ${offset}`).rejects.toBeInstanceOf(CorruptError)
        disk.crash()
        for (const record of copies) disk.putRecord(LOG, record.key, record.value)
      }
    }
  })
})

/** A record with a correct checksum and wrong content. */
function forged(disk: MemoryDisk, index: number, change: object, kind?: number) {
  const { value } = encodeEntry({ ...entry(index, 3), ...change }, 2, readChain(disk, index))
  if (kind !== undefined) value[12] = kind
  return value
}

function readChain(disk: MemoryDisk, index: number) {
  return Buffer.from(recordOf(disk, entryKey(index))).readUInt32BE(21)
}

function putMeta(disk: MemoryDisk, index: number) {
  const operation = metaToPut(metaAt(index))
  if (operation.kind === 'put') disk.putRecord(STATE, META_KEY, operation.value)
}
