import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

import { estimateDataBytes, findPaths } from '../src/add/source.ts'

const MIB = 1 << 20

describe('the estimate for a file of 32 MiB', () => {
  it.each([
    ['a file system that compresses', 32, 1, 32],
    ['a mount that reports no blocks', 32, 0, 32],
    ['holes', 2, 2, 2],
    ['holes on a mount that reports no blocks', 2, 0, 2],
    ['a small hole, which is not sampled', 24, 24, 32],
  ])('leaves out only large holes, with %s', (_case, dataMib, allocatedMib, expectedMib) => {
    const directory = fs.mkdtempSync(join(tmpdir(), 'pinset-sparse-'))
    onTestFinished(() => fs.rmSync(directory, { recursive: true }))
    const path = join(directory, 'file')
    fs.writeFileSync(path, Buffer.alloc(dataMib * MIB, 'text'))
    fs.truncateSync(path, 32 * MIB)

    const found = findPaths([path])
    for (const { stats } of found) stats.blocks = (allocatedMib * MIB) / 512

    expect(found.map(estimateDataBytes)).toEqual([expectedMib * MIB])
  })
})
