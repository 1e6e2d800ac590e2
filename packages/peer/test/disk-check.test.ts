import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'

import { hasCapacity } from '../src/repo/disk-check.ts'

it('a disk has room only if files can be written, whatever the number of free bytes is', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'pinset-room-'))
  expect(await hasCapacity(directory)).toBe(true)
  expect(await readdir(directory)).toEqual([])
  const file = join(directory, 'file')
  await writeFile(file, '')
  expect(await hasCapacity(file), 'the system tells the free bytes, but refuses a new file').toBe(false)
  await rm(directory, { recursive: true })
})
