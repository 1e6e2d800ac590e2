import { CorruptError, DamagedStateError } from '@pinset/interface'
import { cp, readFile, readdir, rm, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { describe, expect, it } from 'vitest'

import { LevelEnvironment, StorageFormatError, createStorage, openStorage } from '../../src/index.ts'
import { findDamageOffset } from '../../src/level/write-ahead-log.ts'
import { entryKey } from '../../src/log/log-records.ts'
import {
  FOUNDING,
  entries,
  entry,
  membershipEntry,
  meta,
  openFresh,
  persister,
  readAll,
  row,
  temporaryDirectory,
} from '../support/storages.ts'

const LOG = 'consensus/log'

/** A closed peer on LevelDB with entries 1–`last`, each written in its own batch. */
async function closedPeer(last = 40) {
  const directory = await temporaryDirectory()
  const storage = await openFresh(new LevelEnvironment(directory))
  const write = persister(storage)
  for (let index = 2; index <= last; index++) await write({ entries: [entry(index)] })
  await storage.state.write({ puts: [row('a', 'value of a')], deletes: [], meta: meta(1) }, { sync: true })
  await storage.close()
  return directory
}

async function fileIn(directory: string, database: string, extension: string) {
  const names = (await readdir(join(directory, database))).filter((name) => name.endsWith(extension)).sort()
  return join(directory, database, names.at(-1) as string)
}

async function flipAt(path: string, find: Uint8Array | number, mask = 0x01) {
  const content = await readFile(path)
  const at = typeof find === 'number' ? find : content.indexOf(find)
  expect(at).toBeGreaterThanOrEqual(0)
  content[at] = (content[at] ?? 0) ^ mask
  await writeFile(path, content)
}

/** The result of a start of a peer with entries 1–`last`. */
async function judge(directory: string, last = 12) {
  try {
    const storage = await openStorage(new LevelEnvironment(directory))
    const found = await readAll(storage)
    await storage.close()
    const isWhole = isDeepStrictEqual(found, [membershipEntry(1), ...entries(2, last)])
    return isWhole && storage.log.boot.hardState.term === 1 ? 'unchanged' : `silently ${found.length} entries`
  } catch (err) {
    const isKnown = err instanceof CorruptError || err instanceof StorageFormatError
    // A damaged offset leads to an I/O error that names the file.
    return isKnown || String(err).includes(`IO error: ${directory}`) ? 'refused' : String(err)
  }
}

/** Why a start fails, or replaces the state. */
async function findDamage(directory: string) {
  try {
    const storage = await openStorage(new LevelEnvironment(directory))
    await storage.close()
    return storage.stateDamage
  } catch (err) {
    return String(err)
  }
}

const dataOf = (index: number) => Buffer.from(entry(index).data)

describe('damage on LevelDB', () => {
  it.each([2, 20, 39, 40])('finds a damaged byte in entry %i of the write-ahead log, at every start', async (index) => {
    const directory = await closedPeer()
    const file = await fileIn(directory, LOG, '.log')
    await flipAt(file, dataOf(index))
    for (let start = 1; start <= 2; start++) {
      await expect(openStorage(new LevelEnvironment(directory))).rejects.toThrow(`write-ahead log ${file} is damaged`)
    }
  })

  it('finds a damaged byte in a table', async () => {
    const directory = await closedPeer()
    await (await openStorage(new LevelEnvironment(directory))).close() // This moves the log to a table.
    const file = await fileIn(directory, LOG, '.ldb')
    await flipAt(file, dataOf(20))
    await expect(openStorage(new LevelEnvironment(directory))).rejects.toThrow(`${file} is damaged`)
  })

  it('finds damage in the data of the state with a check, or at the start after two crashes', async () => {
    const directory = await closedPeer()
    await (await openStorage(new LevelEnvironment(directory))).close()
    await flipAt(await fileIn(directory, 'consensus/state-1', '.ldb'), Buffer.from('value of a'))
    const storage = await openStorage(new LevelEnvironment(directory))
    const failed = new Promise((resolve) => storage.onFailure(resolve))
    const killed = await temporaryDirectory()
    await cp(directory, killed, { recursive: true, filter: (path) => !path.endsWith('LOCK') })
    await writeFile(join(killed, 'consensus/state-1/OPEN'), '2')
    await storage.check({})
    expect(await failed).toBeInstanceOf(DamagedStateError)
    await storage.close()

    expect(await findDamage(killed)).toMatch(/state-1.*a wrong checksum of the data block/)
  })

  it.each(['.log', 'MANIFEST', 'CURRENT'])(
    'a flipped byte anywhere in a %s file is refused, or changes nothing',
    async (kind) => {
      const directory = await closedPeer(12)
      const names = (await readdir(join(directory, LOG))).filter((name) => name.includes(kind))
      expect(names.length).toBeGreaterThan(0)
      for (const name of names) {
        const { length } = await readFile(join(directory, LOG, name))
        for (let at = 0; at < length; at += Math.ceil(length / 30)) {
          const copy = await temporaryDirectory()
          await cp(directory, copy, { recursive: true })
          await flipAt(join(copy, LOG, name), at, 1 << (at % 8))
          const verdict = await judge(copy)
          expect(['refused', 'unchanged'], `byte ${at} of ${length} in ${name}`).toContain(verdict)
        }
      }
    },
    60_000,
  )

  it('accepts a table that a crash has left incomplete, because nobody uses it', async () => {
    const directory = await closedPeer()
    await writeFile(join(directory, LOG, '000099.ldb'), 'half a tab')
    const storage = await openStorage(new LevelEnvironment(directory))
    expect(storage.log.boot.lastIndex).toBe(40)
    await storage.close()
  })

  it('finds a wrong checksum in a table of the log or the state, and names file and offset', async () => {
    for (const database of [LOG, 'consensus/state-1']) {
      const directory = await closedPeer()
      await (await openStorage(new LevelEnvironment(directory))).close()
      const file = await fileIn(directory, database, '.ldb')
      const { length } = await readFile(file)
      await flipAt(file, length - 48 - 1) // The last checksum, before the footer.
      expect(await findDamage(directory)).toMatch(/\.ldb is damaged: .*index at byte \d+/)
    }
  })

  it('finds a missing record', async () => {
    const directory = await closedPeer()
    const store = await new LevelEnvironment(directory).open(LOG, { create: false })
    await store.batch([{ kind: 'delete', key: entryKey(30) }], { sync: true })
    await store.close()
    await expect(openStorage(new LevelEnvironment(directory))).rejects.toThrow(/entry 30 .*: missing/)
  })

  it('accepts a write-ahead log that a crash has cut off, unless that write was synced', async () => {
    const directory = await closedPeer()
    const file = await fileIn(directory, LOG, '.log')
    const { length } = await readFile(file)
    await truncate(file, length - 5)
    expect(await findDamage(directory)).toContain('has lost its last writes')

    await rm(join(directory, LOG, 'SYNCED'))
    const storage = await openStorage(new LevelEnvironment(directory))
    expect(storage.log.boot).toMatchObject({ lastIndex: 39 })
    await storage.close()
  })

  it('replaces a state whose first batch is damaged', async () => {
    const directory = await temporaryDirectory()
    await createStorage(new LevelEnvironment(directory), FOUNDING)
    await flipAt(await fileIn(directory, 'consensus/state-1', '.log'), 20)
    expect(await findDamage(directory)).toContain('has lost all of its records')
  })

  it('refuses a log with a missing table', async () => {
    const other = await closedPeer()
    await (await openStorage(new LevelEnvironment(other))).close()
    await rm(await fileIn(other, LOG, '.ldb'))
    await expect(openStorage(new LevelEnvironment(other))).rejects.toBeInstanceOf(CorruptError)
  })
})

describe('findDamageOffset', () => {
  it('finds every damaged byte before the last record, and accepts the end after any crash', async () => {
    const directory = await closedPeer(12)
    const file = await readFile(await fileIn(directory, LOG, '.log'))
    expect(findDamageOffset(file)).toBeNull()
    for (let cut = 0; cut <= file.length; cut++) {
      expect(findDamageOffset(file.subarray(0, cut))).toBeNull()
      expect(
        findDamageOffset(Buffer.concat([file.subarray(0, cut), Buffer.alloc(Math.max(64, file.length - cut))])),
      ).toBeNull()
    }
    const lastRecord = file.lastIndexOf(dataOf(12)) - 200
    for (let at = 0; at < lastRecord; at++) {
      const harmed = Buffer.from(file)
      harmed[at] = (harmed[at] ?? 0) ^ (1 << (at % 8))
      expect(findDamageOffset(harmed), `byte ${at}`).not.toBeNull()
    }
  })

  it('finds damage across blocks of 32 KiB', async () => {
    const directory = await temporaryDirectory()
    const storage = await openFresh(new LevelEnvironment(directory))
    const write = persister(storage)
    for (let index = 2; index <= 12; index++) {
      await write({ entries: [{ ...entry(index), data: new Uint8Array(20_000).fill(index) }] })
    }
    await storage.close()
    const file = await readFile(await fileIn(directory, LOG, '.log'))
    expect(file.length).toBeGreaterThan(200_000)
    expect(findDamageOffset(file)).toBeNull()
    for (let at = 100; at < file.length - 20_200; at += 997) {
      const harmed = Buffer.from(file)
      harmed[at] = (harmed[at] ?? 0) ^ 0x10
      expect(findDamageOffset(harmed), `byte ${at}`).not.toBeNull()
    }
  })
})

describe('LevelStore', () => {
  it('after a synced batch, there is no older write-ahead log without sync', async () => {
    const directory = await temporaryDirectory()
    const store = await new LevelEnvironment(directory).open('db', { create: true })
    // Write more than LevelDB keeps in memory (4 MiB), without sync. Then sync once.
    const value = new Uint8Array(256 * 1024)
    for (let at = 0; at < 40; at++) await store.batch([{ kind: 'put', key: Uint8Array.of(at), value }], { sync: false })
    await store.batch([{ kind: 'put', key: Uint8Array.of(99), value: Uint8Array.of(1) }], { sync: true })
    expect((await readdir(join(directory, 'db'))).filter((name) => name.endsWith('.log'))).toHaveLength(1)
    await store.close()
  })
})
