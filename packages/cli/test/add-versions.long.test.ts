import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'

import { type Ran } from '../../../test/support/peers/index.ts'
import { recordCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { against } from './cli-fixture.ts'

const shared = await shareCluster()
const { cluster } = shared
const pinset = against(shared)
const directory = mkdtempSync(join(tmpdir(), 'pinset-cli-'))
afterAll(() => rmSync(directory, { recursive: true, force: true }))

function write(path: string, text: string): void {
  mkdirSync(dirname(join(directory, path)), { recursive: true })
  writeFileSync(join(directory, path), text)
}

const add = (path: string, ...flags: readonly string[]): Promise<Ran> =>
  pinset(['add', '--no-preserve', join(directory, path), ...flags])
const firstNote = async (...line: Parameters<typeof add>): Promise<string | undefined> =>
  (await add(...line)).stderr.split('\n')[0]

describe('add and versions', () => {
  it('says which version it has made, or that nothing has changed, and whether the content is public', async () => {
    write('site/index.html', 'one')
    expect(await firstNote('site', '--private')).toBe('this is version 1 of site')
    expect(await firstNote('site')).toBe('nothing has changed since site@1')
    expect((await add('site')).stderr).toContain('\nchecked 1 file, 3 B;')
    write('site/index.html', 'two')
    await add('site', '--public', '--keep', '5')
    write('site/index.html', 'three')
    expect(await firstNote('site')).toMatch(/^this is version 3 of site; the content is public: /u)
    expect(await firstNote('site', '--name', 'copy')).toMatch(/of copy; the content is public, because site@3 is/u)
    expect(await Array.fromAsync(shared.client.requests({ limit: 2 }))).toMatchObject([
      { name: 'copy', keep: 0 },
      { name: 'site', version: 3, keep: 5 },
    ])
  })

  it('says when the version expires, and when it no longer does', async () => {
    write('draft/a', 'a')
    expect(await firstNote('draft', '--expire-in', '1h')).toMatch(/^this is version 1 of draft; it expires at .* UTC$/u)
    expect(await firstNote('draft')).toBe('no file has changed since draft@1; it no longer expires')
  })

  it('refuses another source before it sends anything, except for a file with --name', async () => {
    for (const place of ['work', 'home']) write(`${place}/papers/tax.pdf`, place)
    await add('work/papers')
    await add('work/papers/tax.pdf')
    const sent = recordCalls(cluster, 'createImportStream')
    for (const line of [['home/papers'], ['home', '--name', 'papers'], ['home/papers/tax.pdf']] as const) {
      expect(await add(...(line as readonly [string]))).toMatchObject({
        code: 2,
        stderr: expect.stringMatching(/comes from .+work.papers.*\n.*--name\n.*--new-source\n$/u),
      })
    }
    expect(sent).toEqual([])
    expect(await firstNote('home/papers/tax.pdf', '--name', 'tax.pdf')).toBe('this is version 2 of tax.pdf')
    expect(await firstNote('home/papers', '--owner', 'bob')).toBe('this is version 1 of papers')
  })

  it('refuses what is suddenly empty, but not what was empty before', async () => {
    write('mnt/disk/a', 'a')
    write('dump.sql', 'rows')
    await Promise.all([add('mnt'), add('dump.sql')])
    const refused = { code: 2, stderr: expect.stringContaining('--allow-empty') }
    expect(await add('mnt', '--exclude', '*')).toMatchObject(refused)
    rmSync(join(directory, 'mnt/disk/a'))
    write('dump.sql', '')
    for (const path of ['mnt', 'dump.sql']) {
      expect(await add(path)).toMatchObject(refused)
      expect(await firstNote(path, '--allow-empty')).toBe(`this is version 2 of ${path}`)
      expect(await firstNote(path)).toBe(`nothing has changed since ${path}@2`)
    }
    write('mnt/disk/empty', '')
    expect(await firstNote('mnt')).toBe('this is version 3 of mnt')
  })

  it('can be repeated with the same --if-newest', async () => {
    write('shop/index.html', 'first')
    for (const _ of [1, 2]) expect((await add('shop', '--if-newest', 'none')).code).toBe(0)
    write('shop/index.html', 'second')
    expect(await firstNote('shop', '--if-newest', 'none')).toContain('an administrator has moved shop to Qm')
  })

  it('adds a folder whose path is longer than a source may be', async () => {
    const path = `${'long'.repeat(50)}/`.repeat(6)
    write(`${path}deep/file`, 'x')
    for (const _ of [1, 2]) expect((await add(`${path}deep`)).code).toBe(0)
  })
})
