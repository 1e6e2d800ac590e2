import { randomBytes } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'

import { RangeReader } from '../src/index.ts'

it('RangeReader returns near, far, overlapping and cut ranges, and notices a deleted file', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'pinset-ranges-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  const [path, bytes] = [join(directory, 'pack'), randomBytes(500_000)]
  await writeFile(path, bytes)
  const reader = new RangeReader(1)

  const starts = [499_950, 0, 50, 1_000, 250_000, 499_000, 501_000]
  const read = await Promise.all(starts.map((start) => reader.read({ path, start, length: 100 })))
  expect(read).toEqual(starts.map((start) => bytes.subarray(start, start + 100)))

  await rm(path)
  await expect(reader.read({ path, start: 0, length: 1 })).rejects.toMatchObject({ code: 'ENOENT' })
})
