/** Real files of LevelDB, after a power cut in which sectors have arrived out of order. */
import { CorruptError } from '@pinset/interface'
import { readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { LevelEnvironment } from '../../src/index.ts'
import { readSyncRecord } from '../../src/level/sync-record.ts'
import { findTruncationOffset, readLogRecords, SECTOR_BYTES } from '../../src/level/write-ahead-log.ts'
import { collect, temporaryDirectory } from '../support/storages.ts'

function put(key: number, bytes: number) {
  return { kind: 'put', key: Uint8Array.of(key), value: Buffer.alloc(bytes, 0xaa) } as const
}

/** A closed database with one batch of each size. */
async function written(batches: 'synced' | 'replayable', sizes: readonly number[]) {
  const environment = new LevelEnvironment(await temporaryDirectory())
  const store = await environment.open('db', { create: true, batches })
  const path = join(store.path, (await readdir(store.path)).find((name) => name.endsWith('.log')) ?? '')
  let lastStart = 0
  for (const [key, bytes] of sizes.entries()) {
    lastStart = (await stat(path)).size
    await store.batch([put(key, bytes)], { sync: batches === 'synced' })
  }
  await store.close()

  const countKeys = async (content: Uint8Array): Promise<number> => {
    await writeFile(path, content)
    const reopened = await environment.open('db', { create: false, batches })
    const { length } = await collect(reopened.range())
    await reopened.close()
    return length
  }
  return { environment, directory: store.path, path, file: await readFile(path), lastStart, countKeys }
}

/** Each bit of `lost` stands for one sector, from the one with the byte `from` on. */
function withoutSectors(file: Buffer, from: number, lost: number): Buffer {
  const torn = Buffer.from(file)
  for (let bit = 0; lost >> bit > 0; bit++) {
    const start = from - (from % SECTOR_BYTES) + bit * SECTOR_BYTES
    if ((lost >> bit) & 1) torn.subarray(Math.max(from, start), start + SECTOR_BYTES).fill(0)
  }
  return torn
}

describe('a database of synced batches', () => {
  // The header of the last batch crosses a sector at each of its bytes, and then the batch crosses a block.
  it.each([100, 481, 482, 483, 484, 485, 486, 487, 488, 32_000])(
    'loses only its last batch, whichever of its sectors arrive, after %i bytes',
    async (bytes) => {
      const { file, lastStart } = await written('synced', [bytes, 2200])
      for (let lost = 1; lost < 32; lost++) {
        const torn = withoutSectors(file, lastStart, lost)
        const left = torn.subarray(0, findTruncationOffset(torn, 'synced', 'file') ?? undefined)
        expect([...readLogRecords(left)]).toHaveLength(1)
      }
    },
  )

  it('drops a torn batch only if its sync is not recorded', async () => {
    const { directory, path, file, lastStart, countKeys } = await written('synced', [100, 100, 2000])
    const torn = withoutSectors(file, lastStart, 1)
    await expect(countKeys(torn)).rejects.toThrow('has lost its last writes')
    expect(await readFile(path)).toEqual(torn)

    await rm(join(directory, 'SYNCED'))
    expect(await countKeys(torn)).toBe(2)
    expect(await readFile(`${path}.uncut`)).toEqual(torn)
  })

  it('records its syncs while it is open, and counts on after a restart', async () => {
    const { environment, directory, file, countKeys } = await written('synced', [100, 100])
    await countKeys(file)
    const store = await environment.open('db', { create: false, batches: 'synced' })
    await store.batch([put(7, 1), put(8, 1)], { sync: true })

    await expect.poll(() => readSyncRecord(directory), { timeout: 15_000 }).toBe(4)
    await store.close()
  })

  it('never takes a changed bit in the last batch for a torn write', async () => {
    const { file, lastStart } = await written('synced', [100, 600])
    for (let at = lastStart; at < file.length; at++) {
      const rotten = Buffer.from(file)
      rotten[at] = file.readUInt8(at) ^ (1 << (at % 8))
      expect(() => findTruncationOffset(rotten, 'synced', 'file'), `byte ${at}`).toThrow(CorruptError)
    }
  })

  it('never takes a hole before another batch for a torn write', async () => {
    const { file } = await written('synced', [2000, 100])
    expect(() => findTruncationOffset(withoutSectors(file, 0, 2), 'synced', 'file')).toThrow(CorruptError)
  })
})

describe('a database of replayable batches', () => {
  it('drops all batches from the first hole on, also in later blocks', async () => {
    const { file, countKeys } = await written('replayable', [100, 2000, 40_000, 100])
    expect(await countKeys(withoutSectors(file, 0, 2))).toBe(1)
  })
})
