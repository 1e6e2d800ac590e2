import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

import { estimateDataBytes, findPaths } from '../src/add/source.ts'

const MIB = 1 << 20

describe('the estimate for a file of 8 MiB', () => {
  it.each([
    ['a file system that compresses', 8, 1],
    ['a mount that reports no blocks', 8, 0],
    ['holes', 2, 2],
    ['holes on a mount that reports no blocks', 2, 0],
  ])('is the size of its data with %s', (_case, dataMib, allocatedMib) => {
    const directory = fs.mkdtempSync(join(tmpdir(), 'pinset-sparse-'))
    onTestFinished(() => fs.rmSync(directory, { recursive: true }))
    const path = join(directory, 'file')
    fs.writeFileSync(path, Buffer.alloc(dataMib * MIB, 'text'))
    fs.truncateSync(path, 8 * MIB)

    const found = findPaths([path])
    for (const { stats } of found) stats.blocks = (allocatedMib * MIB) / 512

    expect(found.map(estimateDataBytes)).toEqual([dataMib * MIB])
  })
})
