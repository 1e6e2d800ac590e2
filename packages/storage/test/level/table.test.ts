import { CorruptError } from '@pinset/interface'
import { readFile, readdir, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { LevelEnvironment } from '../../src/index.ts'
import { MalformedError, storedChecksumOf } from '../../src/level/encoding.ts'
import { parseManifest, readManifest } from '../../src/level/manifest.ts'
import { checkTables } from '../../src/level/table.ts'
import { temporaryDirectory } from '../support/storages.ts'

const ALL = { data: true }
const FOOTER_BYTES = 48

function flip(bytes: Uint8Array, at: number, bits: number) {
  bytes[at] = (bytes[at] ?? 0) ^ bits
}

describe('parseManifest', () => {
  it('knows which tables were added, moved and deleted', () => {
    const added = (level: number, number: number) => [7, level, number, 100, 1, 65, 1, 66]
    const edits = [
      [1, 1, 120, 2, 3, 3, 9, 4, 0x80, 1, 9, 0, ...added(0, 5), ...added(0, 6)],
      [5, 1, 1, 65, 6, 0, 5, ...added(1, 5)],
      [6, 0, 6, ...added(1, 9)],
    ]
    expect(parseManifest(edits.map((edit) => Uint8Array.from(edit))).tables).toEqual([
      { number: 5, size: 100 },
      { number: 9, size: 100 },
    ])
    expect(() => parseManifest([Uint8Array.of(8, 1)])).toThrow(MalformedError)
    expect(() => parseManifest([Uint8Array.of(7, 1)])).toThrow(MalformedError)
  })
})

/** A closed database with large tables. */
async function closedDatabase() {
  const directory = await temporaryDirectory()
  const environment = new LevelEnvironment(directory)
  for (let round = 0; round < 3; round++) {
    const store = await environment.open('db', { create: round === 0 })
    const keys = Array.from({ length: 120 }, (_, at) => Buffer.from(`key ${at}`))
    const value = new Uint8Array(300).fill(round)
    // The last round only moves the write-ahead log to a table.
    if (round < 2) {
      await store.batch(
        keys.map((key) => ({ kind: 'put', key, value })),
        { sync: true },
      )
    }
    await store.close()
  }
  return join(directory, 'db')
}

const tableIn = async (directory: string) =>
  join(directory, (await readdir(directory)).find((name) => name.endsWith('.ldb')) as string)

const manifestOf = async (directory: string) =>
  join(directory, (await readFile(join(directory, 'CURRENT'), 'latin1')).trim())

/** The offsets of all checksums in a table, found without its index: each block is followed by its checksum. */
function checksumOffsets(table: Buffer): number[] {
  const offsets: number[] = []
  for (let start = 0, at = 1; at + 4 <= table.length - FOOTER_BYTES; at++) {
    if (table.readUInt32LE(at) !== storedChecksumOf(table, start, at)) continue
    offsets.push(at)
    start = at + 4
    at = start
  }
  return offsets
}

describe('readManifest', () => {
  it('lists the tables in the directory with their sizes', async () => {
    const directory = await closedDatabase()
    const found = (await readManifest(directory)).tables.map(({ number, size }) => [number, size])
    const names = (await readdir(directory)).filter((name) => name.endsWith('.ldb')).sort()
    const sizes = await Promise.all(names.map(async (name) => (await readFile(join(directory, name))).length))
    expect(names.length).toBeGreaterThan(0)
    expect(found).toEqual(names.map((name, at) => [Number.parseInt(name, 10), sizes[at]]))
  })

  it('finds every damaged byte in CURRENT and MANIFEST', async () => {
    const directory = await closedDatabase()
    for (const path of [join(directory, 'CURRENT'), await manifestOf(directory)]) {
      const content = await readFile(path)
      for (let at = 0; at < content.length; at++) {
        const changed = Buffer.from(content)
        flip(changed, at, 1 << (at % 8))
        await writeFile(path, changed)
        await expect(readManifest(directory), `byte ${at} of ${path}`).rejects.toBeInstanceOf(CorruptError)
      }
      await writeFile(path, content)
    }
    await expect(readManifest(directory)).resolves.toBeDefined()
  })

  it('accepts a MANIFEST that a crash has cut off', async () => {
    const directory = await closedDatabase()
    const path = await manifestOf(directory)
    await truncate(path, (await readFile(path)).length - 3)
    await expect(readManifest(directory)).resolves.toBeDefined()
  })
})

describe('checkTables', () => {
  it('accepts large tables without damage', async () => {
    const directory = await closedDatabase()
    await expect(checkTables(directory, ALL)).resolves.toBeUndefined()
  })

  it('compares the checksum of every block, and of the data blocks only if asked', async () => {
    const directory = await closedDatabase()
    const path = await tableIn(directory)
    const content = await readFile(path)
    const offsets = checksumOffsets(content)
    expect(offsets.length).toBeGreaterThan(5)
    expect(offsets.at(-1), 'the blocks cover every byte before the footer').toBe(content.length - FOOTER_BYTES - 4)
    const foundQuickly: number[] = []
    for (const at of offsets) {
      const changed = Buffer.from(content)
      flip(changed, at, 1)
      await writeFile(path, changed)
      await expect(checkTables(directory, ALL), `byte ${at}`).rejects.toThrow(`${path} is damaged: a wrong checksum`)
      await checkTables(directory, { data: false }).catch(() => foundQuickly.push(at))
    }
    // The last three blocks have no data.
    expect(foundQuickly).toEqual(offsets.slice(-3))
  })

  it.each([
    ['is none', FOOTER_BYTES - 1, 'no footer of a table'],
    ['names a block beyond the end', 2, 'beyond the end'],
  ])('finds a footer that %s', async (_, at, message) => {
    const directory = await closedDatabase()
    const path = await tableIn(directory)
    const content = await readFile(path)
    flip(content, content.length - FOOTER_BYTES + at, 0x40)
    await writeFile(path, content)
    await expect(checkTables(directory, { data: false })).rejects.toThrow(message)
  })

  it('finds a table that is shorter than the manifest says', async () => {
    const directory = await closedDatabase()
    const path = await tableIn(directory)
    await truncate(path, (await readFile(path)).length - 100)
    await expect(checkTables(directory, ALL)).rejects.toBeInstanceOf(CorruptError)
    await truncate(path, 0)
    await expect(checkTables(directory, ALL)).rejects.toBeInstanceOf(CorruptError)
  })
})
