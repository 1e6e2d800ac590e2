/** LevelDB on a full disk. */
import { ClassicLevel, type BatchOperation } from 'classic-level'
import { existsSync } from 'node:fs'
import { readdir, rm, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

import { LevelEnvironment, StorageFailedError, openStorage } from '../../src/index.ts'
import { LevelStore } from '../../src/level/level-store.ts'
import { bytes, entry, openFresh, persister, readAll, temporaryDirectory } from '../support/storages.ts'

type Database = ClassicLevel<string, Uint8Array>
const BINARY = { keyEncoding: 'view', valueEncoding: 'view' } as const
type Method = (operations?: BatchOperation<Database, Uint8Array, Uint8Array>[]) => unknown

const put = (key: number) => [{ kind: 'put', key: bytes(key), value: bytes(key) }] as const

/** A real database with some methods replaced. */
async function storeWith(methodsOf: (db: Database) => Readonly<Record<string, Method>>) {
  const path = join(await temporaryDirectory(), 'db')
  const db = new ClassicLevel<string, Uint8Array>(path)
  await db.open()
  const methods = methodsOf(db)
  const shown = new Proxy(db, {
    get(target, name) {
      const value: unknown = methods[String(name)] ?? Reflect.get(target, name)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
  const store = new LevelStore(
    shown,
    path,
    async () => {},
    () => {},
  )
  onTestFinished(() => store.close())
  return { store, path }
}

/**
 * The next files of LevelDB with this ending are on a disk that is always full.
 *
 * @returns their paths.
 */
async function fillDisk(database: string, ending: '.log' | '.ldb') {
  const names = await readdir(database)
  const highest = Math.max(...names.map((name) => Number(/\d+/.exec(name)?.[0] ?? 0)))
  const next = [1, 2, 3].map((more) => join(database, `${String(highest + more).padStart(6, '0')}${ending}`))
  for (const path of next) await symlink('/dev/full', path)
  return next
}

describe('LevelDB on a full disk', () => {
  it.skipIf(!existsSync('/dev/full'))(
    'after a write on a full disk, nothing is lost, and the peer works again after a restart',
    async () => {
      const directory = await temporaryDirectory()
      const storage = await openFresh(new LevelEnvironment(directory))
      const write = persister(storage)
      const next = await fillDisk(join(directory, 'consensus/log'), '.log')
      let last = 1
      const fill = async () => {
        for (; last < 100; last++) await write({ entries: [{ ...entry(last + 1), data: new Uint8Array(256 * 1024) }] })
      }
      await expect(fill()).rejects.toMatchObject({
        name: 'StorageFailedError',
        message: expect.stringMatching(/No space left on device.*Free some disk space/),
        cause: { code: 'ENOSPC' },
      })
      await expect(write({ entries: [entry(last + 1)] })).rejects.toBeInstanceOf(StorageFailedError)
      await storage.close()
      for (const path of next) await rm(path, { force: true })

      const reopened = await openStorage(new LevelEnvironment(directory))
      expect(reopened.log.boot).toMatchObject({ lastIndex: last })
      expect(await readAll(reopened)).toHaveLength(last)
      await persister(reopened)({ entries: [entry(last + 1)] })
      await reopened.close()
    },
  )

  it.skipIf(!existsSync('/dev/full'))('a peer that cannot start on a full disk says what to do', async () => {
    const directory = await temporaryDirectory()
    const storage = await openFresh(new LevelEnvironment(directory))
    await persister(storage)({ entries: [entry(2)] })
    await storage.close()
    const next = await fillDisk(join(directory, 'consensus/log'), '.ldb')
    await expect(openStorage(new LevelEnvironment(directory))).rejects.toThrow(
      `cannot open the database ${join(directory, 'consensus/log')}: the disk is full; free some disk space, then start the peer again`,
    )
    for (const path of next) await rm(path, { force: true })

    const reopened = await openStorage(new LevelEnvironment(directory))
    expect(reopened.log.boot).toMatchObject({ lastIndex: 2 })
    await reopened.close()
  })

  it.each([
    ['IO error: /x/000003.log: No space left on device', 'ENOSPC'],
    ['IO error: /x/000003.log: Disk quota exceeded', 'EDQUOT'],
    ['IO error: /x/No space left on device/000003.log: Input/output error', 'LEVEL_IO_ERROR'],
  ])('after "%s", LevelDB gets no more batches, not even those that wait', async (message, code) => {
    let batches = 0
    const { store } = await storeWith(() => ({
      batch: () => ({
        put: () => {},
        write: async () => {
          batches += 1
          throw Object.assign(new Error(message), { code: 'LEVEL_IO_ERROR' })
        },
      }),
    }))
    const results = await Promise.allSettled([1, 2].map((key) => store.batch(put(key), { sync: key === 2 })))
    expect(results).toMatchObject([1, 2].map(() => ({ status: 'rejected', reason: { code } })))
    expect(batches).toBe(1)
  })

  it('a synced batch fails when LevelDB could not write earlier batches to a table', async () => {
    const { store, path } = await storeWith(() => ({ compactRange: async () => {} }))
    await store.batch(put(1), { sync: false })
    await writeFile(join(path, '000001.log'), '')
    await expect(store.batch(put(2), { sync: true })).rejects.toThrow(/could not write the tables of .*000001.log/)
  })

  it('a synced batch succeeds when LevelDB deletes an old log a little later', async () => {
    let lateLog = ''
    const { store, path } = await storeWith((db) => ({
      compactRange: async () => {
        await db.compactRange(bytes(0xff), bytes(0xff), { keyEncoding: 'view' })
        await writeFile(lateLog, '')
      },
      batch: (operations) =>
        operations === undefined ? db.batch() : rm(lateLog).then(() => db.batch(operations, { ...BINARY, sync: true })),
    }))
    lateLog = join(path, '000001.log')
    await store.batch(put(1), { sync: false })
    await writeFile(lateLog, '')
    await store.batch(put(2), { sync: true })
    await store.batch(put(3), { sync: true })
    expect(await store.get(bytes(3))).toEqual(bytes(3))
  })
})
