import { execFileSync } from 'node:child_process'
import { closeSync, mkdirSync, openSync, rmdirSync, statSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'

import { isWindows } from '../../../test/support/tools.ts'
import { DiskCheck } from '../src/blockstore/disk-check.ts'
import { TestNodes } from './test-nodes.ts'

const nodes = new TestNodes()
afterEach(() => nodes.close())

describe('the check of the disk', () => {
  it('lets a disk sleep: after the first time, it writes only after an error', async () => {
    const directory = await nodes.directory()
    const file = join(directory, 'disk-check')
    const disk = new DiskCheck({ directory, onRecovered() {} })
    const isWritten = async (): Promise<boolean> => (await disk.check(), statSync(file).mtimeMs > 0)
    await expect.poll(async () => (await disk.check(), statSync(file).size), { timeout: 15_000 }).toBeGreaterThan(0)
    utimesSync(file, 0, 0)
    expect(await isWritten()).toBe(false)
    disk.suspect()
    await expect.poll(isWritten, { timeout: 15_000 }).toBe(true)
  })

  it.skipIf(isWindows)('fails until the disk works again, and then asks to open the store again', async () => {
    const directory = await nodes.directory()
    let recoveries = 0
    const disk = new DiskCheck({
      directory,
      onRecovered: () => {
        recoveries += 1
      },
    })
    const result = (): Promise<string> => disk.check().then(() => 'works', String)
    mkdirSync(join(directory, 'disk-check'))
    await expect.poll(result, { timeout: 15_000 }).toMatch(/does not work \(EISDIR\)/u)
    rmdirSync(join(directory, 'disk-check'))
    await expect.poll(result, { timeout: 15_000 }).toBe('works')
    expect(recoveries).toBe(1)
  })

  it.skipIf(isWindows)('does not hang with the disk, and reports a disk that hangs for long', async () => {
    const directory = await nodes.directory()
    const file = join(directory, 'disk-check')
    execFileSync('mkfifo', [file]) // opening this pipe waits forever, because nobody reads
    const disk = new DiskCheck({ directory, onRecovered() {}, hangMs: 500 })
    await disk.check()
    await expect(disk.check()).rejects.toThrow(/does not work \(it hangs\)/u)
    closeSync(openSync(file, 'r+'))
  })
})
