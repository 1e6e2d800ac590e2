import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { LevelEnvironment } from '../../src/index.ts'
import { temporaryDirectory } from '../support/storages.ts'

const BATCHES = 20

/** A closed database whose write-ahead log contains each batch in one record. Returns where the records begin. */
async function closedDatabase() {
  const directory = await temporaryDirectory()
  const environment = new LevelEnvironment(directory)
  const store = await environment.open('db', { create: true })
  for (let at = 0; at < BATCHES; at++) {
    await store.batch([{ kind: 'put', key: Uint8Array.of(at), value: new Uint8Array(9) }], { sync: false })
  }
  await store.close()
  const name = (await readdir(join(directory, 'db'))).find((each) => each.endsWith('.log')) as string
  const path = join(directory, 'db', name)
  const log = await readFile(path)
  const begins: number[] = []
  for (let at = 0; at < log.length; at += 7 + log.readUInt16LE(at + 4)) begins.push(at)
  expect(begins).toHaveLength(BATCHES)
  return { directory, environment, path, log, begins }
}

describe('a power cut between two write-ahead logs', () => {
  it.each([
    ['lost nothing', 8, 8, BATCHES],
    ['lost the end of the older log', 5, 8, 5],
    ['lost the older log', 0, 8, 0],
  ])('%s: no write is there without all writes before it', async (_, end, begin, left) => {
    const { directory, environment, path, log, begins } = await closedDatabase()
    await writeFile(path, log.subarray(0, begins[end] ?? 0))
    await writeFile(join(directory, 'db', '000099.log'), log.subarray(begins[begin] ?? 0))
    for (let start = 1; start <= 2; start++) {
      const store = await environment.open('db', { create: false })
      const found: number[] = []
      for await (const chunk of store.range()) found.push(...chunk.map(({ key }) => key[0] ?? -1))
      expect(found).toEqual(Array.from({ length: left }, (_, at) => at))
      await store.close()
    }
  })
})
