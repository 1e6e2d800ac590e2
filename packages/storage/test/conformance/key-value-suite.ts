/** Tests for both disks: LevelEnvironment and MemoryDisk. */
import { LockedError, StoppedError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { DatabaseMissingError } from '../../src/index.ts'
import type { BatchOperation, KeyRange, KeyValueEnvironment, KeyValueReader } from '../../src/key-value.ts'
import { bytes, collect } from '../support/storages.ts'

const put = (key: Uint8Array, value: Uint8Array): BatchOperation => ({ kind: 'put', key, value })
const del = (key: Uint8Array): BatchOperation => ({ kind: 'delete', key })
const SYNC = { sync: true }
const NO_SYNC = { sync: false }

const keysOf = async (reader: KeyValueReader, range?: KeyRange) =>
  (await collect(reader.range(range))).map(({ key }) => Array.from(key))

export function keyValueSuite(name: string, makeEnvironment: () => Promise<KeyValueEnvironment>) {
  const openFresh = async () => {
    const environment = await makeEnvironment()
    const store = await environment.open('dir/db', { create: true })
    return { environment, store }
  }
  const openNumbers = async (count: number) => {
    const opened = await openFresh()
    await opened.store.batch(
      Array.from({ length: count }, (_, at) => put(bytes(at), bytes(at, at))),
      NO_SYNC,
    )
    return opened
  }

  describe(`${name}: environment`, () => {
    it('open() with create makes a database, which can then be listed and opened', async () => {
      const { environment, store } = await openFresh()
      await store.batch([put(bytes(1), bytes(2))], SYNC)
      await store.close()

      expect(await environment.list('dir')).toEqual(['db'])
      const again = await environment.open('dir/db', { create: false })
      expect(await again.get(bytes(1))).toEqual(bytes(2))
      await again.close()
    })

    it('open() refuses to create a database twice, to open it twice, and to open a missing one', async () => {
      const { environment, store } = await openFresh()
      await expect(environment.open('dir/db', { create: true })).rejects.toThrow(/exist/i)
      await expect(environment.open('dir/other', { create: false })).rejects.toBeInstanceOf(DatabaseMissingError)
      await expect(environment.open('dir/db', { create: false })).rejects.toBeInstanceOf(LockedError)
      expect(await environment.list('dir')).toEqual(['db'])
      await store.close()
    })

    it('list() returns null for a missing directory', async () => {
      const environment = await makeEnvironment()
      expect(await environment.list('dir')).toBeNull()
    })

    it('writeFile() replaces a file, which is not listed as a database', async () => {
      const { environment, store } = await openFresh()
      expect(await environment.readFile('note')).toBeNull()
      await environment.writeFile('note', bytes(1, 2))
      await environment.writeFile('note', bytes(3))
      expect(Uint8Array.from((await environment.readFile('note')) ?? [])).toEqual(bytes(3))
      expect(await environment.list('dir')).toEqual(['db'])
      await store.close()
    })

    it('check() accepts a database that is in use', async () => {
      const { store } = await openNumbers(1000)
      await expect(store.check({})).resolves.toBeUndefined()
      await expect(store.check({ all: true })).resolves.toBeUndefined()
      await store.close()
    })

    it('remove() deletes a database or a directory, and accepts missing ones', async () => {
      const { environment, store } = await openFresh()
      await store.close()
      const other = await environment.open('dir/other', { create: true })
      await other.close()

      await environment.remove('dir/db')
      expect(await environment.list('dir')).toEqual(['other'])
      await environment.remove('dir')
      await environment.remove('dir')
      expect(await environment.list('dir')).toBeNull()
    })

    it('rename() moves a directory with its databases, and never replaces another directory', async () => {
      const { environment, store } = await openFresh()
      await store.batch([put(bytes(1), bytes(2))], SYNC)
      await store.close()
      await environment.rename('dir', 'place')
      expect(await environment.list('dir')).toBeNull()
      const moved = await environment.open('place/db', { create: false })
      expect(await moved.get(bytes(1))).toEqual(bytes(2))
      await moved.close()

      const second = await environment.open('dir/db', { create: true })
      await second.close()
      await expect(environment.rename('dir', 'place')).rejects.toThrow(/exists already/)
    })
  })

  describe(`${name}: store`, () => {
    it('get(), getSync() and getMany() return values in order, and undefined for missing keys', async () => {
      const { store } = await openNumbers(3)
      expect(await store.get(bytes(9))).toBeUndefined()
      expect([store.getSync(bytes(2)), store.getSync(bytes(9))]).toEqual([bytes(2, 2), undefined])
      expect(await store.getMany([bytes(2), bytes(9), bytes(0)])).toEqual([bytes(2, 2), undefined, bytes(0, 0)])
      await store.close()
    })

    it('batch() carries out its operations in order', async () => {
      const { store } = await openFresh()
      await store.batch(
        [put(bytes(1), bytes(1)), del(bytes(1)), put(bytes(2), bytes(1)), put(bytes(2), bytes(2))],
        SYNC,
      )
      expect(await store.getMany([bytes(1), bytes(2)])).toEqual([undefined, bytes(2)])
      await store.close()
    })

    it('batches take effect in the order of the calls', async () => {
      const { store } = await openFresh()
      const calls = Array.from({ length: 200 }, (_, at) =>
        store.batch([put(bytes(1), bytes(at))], { sync: at % 7 === 0 }),
      )
      await Promise.all(calls)
      expect(await store.get(bytes(1))).toEqual(bytes(199))
      await store.close()
    })

    it('keeps empty values, and keys with any bytes', async () => {
      const { store } = await openFresh()
      const keys = [
        bytes(0),
        bytes(0, 0),
        bytes(0, 255),
        bytes(1),
        bytes(127),
        bytes(128),
        bytes(255),
        bytes(255, 255, 255),
      ]
      await store.batch(
        keys.toReversed().map((key) => put(key, bytes())),
        NO_SYNC,
      )
      expect(await keysOf(store)).toEqual(keys.map((key) => Array.from(key)))
      expect(await store.get(bytes(0, 255))).toEqual(bytes())
      await store.close()
    })

    it('returned bytes can be changed without an effect on other reads', async () => {
      const { store } = await openNumbers(1)
      const found = await store.get(bytes(0))
      found?.fill(99)
      expect(await store.get(bytes(0))).toEqual(bytes(0, 0))
      await store.close()
    })

    it.each<[string, KeyRange, number[]]>([
      ['everything', {}, [0, 1, 2, 3, 4, 5]],
      ['gte', { gte: bytes(2) }, [2, 3, 4, 5]],
      ['gt', { gt: bytes(2) }, [3, 4, 5]],
      ['lt', { lt: bytes(2) }, [0, 1]],
      ['both bounds', { gte: bytes(1), lt: bytes(4) }, [1, 2, 3]],
      ['bounds between keys', { gt: bytes(1, 0), lt: bytes(3, 7) }, [2, 3]],
      ['nothing between', { gte: bytes(4), lt: bytes(4) }, []],
      ['bounds the wrong way round', { gte: bytes(4), lt: bytes(2) }, []],
      ['limit', { gte: bytes(1), limit: 2 }, [1, 2]],
      ['a limit of none', { limit: 0 }, []],
    ])('range() reads %s', async (_, range, expected) => {
      const { store } = await openNumbers(6)
      expect(await keysOf(store, range)).toEqual(expected.map((key) => [key]))
      await store.close()
    })

    it('range() limits the entries and bytes of a chunk, and returns no empty chunk', async () => {
      const { store } = await openFresh()
      await store.batch(
        Array.from({ length: 20 }, (_, at) => put(bytes(at), new Uint8Array(1000))),
        NO_SYNC,
      )
      const byEntries: number[] = []
      for await (const chunk of store.range({ chunkEntries: 8 })) byEntries.push(chunk.length)
      expect(byEntries).toEqual([8, 8, 4])
      for await (const chunk of store.range({ chunkBytes: 3000 })) {
        expect(chunk.length).toBeGreaterThan(0)
        expect(chunk.length).toBeLessThanOrEqual(4)
      }
      await store.close()
    })

    it('range() shows the data from one point in time', async () => {
      const { store } = await openNumbers(6)
      const seen: number[] = []
      for await (const chunk of store.range({ chunkEntries: 2 })) {
        seen.push(...chunk.map(({ key }) => key[0] ?? -1))
        await store.batch([del(bytes(5)), put(bytes(6), bytes())], NO_SYNC)
      }
      expect(seen).toEqual([0, 1, 2, 3, 4, 5])
      await store.close()
    })

    it('range() can be stopped by a signal or by the reader', async () => {
      const { store } = await openNumbers(6)
      const controller = new AbortController()
      const reading = async () => {
        for await (const _ of store.range({ chunkEntries: 1, signal: controller.signal })) controller.abort()
      }
      await expect(reading()).rejects.toMatchObject({ name: 'AbortError' })
      for await (const _ of store.range({ chunkEntries: 1 })) break
      await store.close()
    })

    it('close() waits for batches, refuses later calls, and can be called again', async () => {
      const { environment, store } = await openFresh()
      const writing = store.batch([put(bytes(1), bytes(1))], NO_SYNC)
      await Promise.all([store.close(), store.close()])
      await writing
      await expect(store.batch([], NO_SYNC)).rejects.toBeInstanceOf(StoppedError)
      await expect(store.get(bytes(1))).rejects.toBeInstanceOf(StoppedError)
      await expect(collect(store.range())).rejects.toBeInstanceOf(StoppedError)
      const again = await environment.open('dir/db', { create: false })
      expect(await again.get(bytes(1))).toEqual(bytes(1))
      await again.close()
    })
  })

  describe(`${name}: snapshot`, () => {
    it('snapshot() shows the data from one point in time', async () => {
      const { store } = await openNumbers(3)
      const snapshot = store.snapshot()
      await store.batch([del(bytes(0)), put(bytes(1), bytes(77)), put(bytes(9), bytes(9))], SYNC)

      expect(await snapshot.get(bytes(1))).toEqual(bytes(1, 1))
      expect(await snapshot.getMany([bytes(0), bytes(9)])).toEqual([bytes(0, 0), undefined])
      expect(await keysOf(snapshot)).toEqual([[0], [1], [2]])
      await snapshot.close()
      await snapshot.close()
      await expect(snapshot.get(bytes(1))).rejects.toBeInstanceOf(StoppedError)
      await store.close()
    })

    it('close() of a snapshot ends its ranges, and close() of the database ends its snapshots', async () => {
      const { store } = await openNumbers(6)
      const first = store.snapshot()
      const reading = first.range({ chunkEntries: 1 })[Symbol.asyncIterator]()
      await reading.next()
      await first.close()
      await expect(reading.next()).rejects.toBeInstanceOf(StoppedError)

      const second = store.snapshot()
      await store.close()
      await expect(second.get(bytes(1))).rejects.toBeInstanceOf(StoppedError)
      expect(() => store.snapshot()).toThrow(StoppedError)
    })
  })
}
