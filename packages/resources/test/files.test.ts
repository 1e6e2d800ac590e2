import { execFileSync } from 'node:child_process'
import { mkdtemp, open, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

import { isWindows, isWine } from '../../../test/support/tools.ts'
import { renamePath, restrictToOwner, writeFileAtomic } from '../src/index.ts'

async function temporaryDirectory(parent = tmpdir()): Promise<string> {
  const directory = await mkdtemp(join(parent, 'pinset-files-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  return directory
}

describe('files', () => {
  it('replaces a file, also after an interrupted write', async () => {
    const directory = await temporaryDirectory()
    for (const name of ['file', 'file.new']) await writeFile(join(directory, name), 'old')
    await writeFileAtomic(join(directory, 'file'), 'new')
    expect(await readdir(directory)).toEqual(['file'])
    expect(await readFile(join(directory, 'file'), 'utf8')).toBe('new')
  })

  it('renames onto a file that somebody is reading', async () => {
    const directory = await temporaryDirectory()
    for (const name of ['old', 'new']) await writeFile(join(directory, name), name)
    const reader = await open(join(directory, 'old'))
    const renamed = renamePath(join(directory, 'new'), join(directory, 'old'))
    expect(await reader.readFile('utf8')).toBe('old')
    await Promise.all([reader.close(), renamed])
    expect(await readFile(join(directory, 'old'), 'utf8')).toBe('new')
  })

  // The icacls of Wine does nothing.
  it.runIf(isWindows && !isWine)('lets only three accounts of Windows read a new file', async () => {
    const directory = await temporaryDirectory(process.env['PUBLIC'])
    restrictToOwner(directory)
    await writeFile(join(directory, 'secret'), '')
    const list = execFileSync('icacls', [join(directory, 'secret')], { encoding: 'utf8' })
    expect(list.match(/:\(/gu), list).toHaveLength(3)
  })
})
