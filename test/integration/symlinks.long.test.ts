/** Symbolic links, and versions that have lost their content. */
import { randomBytes, randomUUID } from 'node:crypto'
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { type Files, startPeer } from '../support/peers/index.ts'
import { isWindows } from '../support/tools.ts'

const FOLLOW = '--dereference-symlinks'
const peer = await startPeer()
afterAll(peer.stop)

/** The command adds the folder `top`. The paths of the links are relative to this folder. */
async function createTree(files: Files, links: Readonly<Record<string, string>> = {}) {
  const home = await peer.writeFiles({ 'top/index.html': 'a page', ...files })
  const top = join(home, 'top')
  for (const [path, target] of Object.entries(links)) symlinkSync(target, join(top, path))

  const name = randomUUID()
  return {
    home,
    top,
    name,
    add: (...flags: string[]) => peer.run(['add', top, '--name', name, ...flags], { env: { XDG_CACHE_HOME: home } }),
    cat: (path: string) => peer.must(['cat', `${name}/${path}`]),
    versions: () => Array.fromAsync(peer.admin.requests({ name })),
  }
}

describe.skipIf(isWindows)('add', () => {
  it('names the links that leave the folder, also when nothing has changed', async () => {
    const links = { grün: '../top-2/a', gone: '/no/disk', inside: 'index.html', lock: 'nothing', self: '.', up: '..' }
    const { add } = await createTree({ 'top-2/a': 'weights' }, links)

    for (const { code, stderr } of [await add(), await add('-Q')]) {
      expect(code).toBe(0)
      expect(stderr.match(/[^/]+ -> .*/gu)).toEqual(['gone -> /no/disk', 'grün -> ../top-2/a', 'up -> ..'])
      expect(stderr).toContain(FOLLOW)
    }
  })

  it('names the links whose targets are excluded', async () => {
    const links = { file: 'blobs/a', folder: 'blobs', inside: 'index.html', self: '.' }
    const { add } = await createTree({ 'top/blobs/a': 'weights' }, links)
    const { stderr } = await add('--exclude', '/blobs/')

    expect(stderr.match(/[^/]+ -> .*/gu)).toEqual(['file -> blobs/a', 'folder -> blobs'])
  })

  it('names only the first of many links', async () => {
    const { add } = await createTree({}, Object.fromEntries(Array.from({ length: 30 }, (_, at) => [at, '../a'])))
    const { stderr } = await add()

    expect(stderr).toContain('30 symbolic links lead')
    expect(stderr.match(/ -> /gu)).toHaveLength(10)
  })

  it('follows links, and notices each change behind them', async () => {
    const links = { file: '../blobs/a', folder: '../blobs' }
    const { home, top, add, cat } = await createTree({ 'blobs/a': 'one', 'blobs/b': 'two' }, links)
    const asLinks = await add('-Q')

    expect(await add(FOLLOW)).toMatchObject({ code: 0, stderr: expect.not.stringContaining('warning') })
    expect([await cat('file'), await cat('folder/b')]).toEqual(['one', 'two'])
    expect((await add(FOLLOW)).stderr).toContain('nothing has changed')
    expect(await add('-Q')).toEqual(asLinks)

    await add(FOLLOW)
    writeFileSync(join(home, 'blobs/a'), 'new')
    await add(FOLLOW)
    expect([await cat('file'), await cat('folder/a')]).toEqual(['new', 'new'])

    rmSync(join(top, 'file'))
    symlinkSync('../blobs/b', join(top, 'file'))
    await add(FOLLOW)
    expect(await cat('file')).toBe('two')
  })

  it.each(['../no-disk', 'bad', '.', '..'])('makes a partial version if it cannot follow a link to %s', async (bad) => {
    const { add, versions } = await createTree({}, { bad })

    expect(await add(FOLLOW)).toMatchObject({ code: 1, stderr: expect.stringMatching(/cannot follow .*bad/u) })
    expect(await versions()).toMatchObject([{ isPartial: true }])
    expect((await add(FOLLOW, '--exclude', 'bad')).code).toBe(0)
  })

  it.skipIf(!hasKubo)('makes the CIDs of Kubo, with and without the option', { timeout: 120_000 }, async () => {
    await using kubo = await TestKubo.start()
    const links = { file: '../blobs/a', folder: '../blobs', twice: '../blobs', chain: 'file', 'folder/up': '../c' }
    const { top, add } = await createTree({ 'blobs/a': randomBytes(600_000), 'blobs/in/b': '', c: 'c' }, links)

    for (const flags of [[], [FOLLOW], [FOLLOW, '--cid-version=1'], [FOLLOW, '-w']]) {
      expect((await add('-Q', '--no-preserve', ...flags)).stdout).toBe(await kubo.run('add', '-rQ', ...flags, top))
    }
  })

  it('follows no link to the data directory', async () => {
    const { add } = await createTree({}, { data: peer.directory })
    expect((await add(FOLLOW)).stderr).toContain('it is the data directory')
  })
})

describe.skipIf(isWindows)('publish', () => {
  it('names the links of the served version if the newest is partial', async () => {
    const { name, add } = await createTree({ 'top/a': 'a' }, { dead: 'nothing' })
    await add()
    await add(FOLLOW)

    expect((await peer.run(['publish', name, '--domain', 'partial.test'])).stderr).toContain('dead -> nothing')
  })

  it('names all links, and so does the next version', async () => {
    const { name, add } = await createTree({ 'top/dists/12/a': 'a' }, { 'dists/stable': '12', start: 'index.html' })
    const publish = () => peer.run(['publish', name, '--domain', 'links.test'])
    expect((await add()).stderr).not.toContain('warning')

    for (const { code, stderr } of [await publish(), await add()]) {
      expect(code).toBe(0)
      expect(stderr).toMatch(/2 symbolic links will not work.*dists\/stable -> 12\n.*start -> index.html\n/su)
    }

    expect((await add(FOLLOW)).stderr).not.toContain('warning')
    expect((await publish()).stderr).not.toContain('warning')
  })
})

describe('a version that has lost most of its bytes', () => {
  it.skipIf(isWindows).each(['a link', 'an empty folder'])('replaces nothing if %s is left', async (left) => {
    const { home, top, add, versions } = await createTree({ 'top/raw/a': randomBytes(1_100_000) })
    await add('--keep', '1')
    renameSync(join(top, 'raw'), join(home, 'raw'))
    if (left === 'a link') symlinkSync('../raw', join(top, 'raw'))
    else mkdirSync(join(top, 'raw'))

    expect(await add()).toMatchObject({ code: 2, stderr: expect.stringMatching(/instead of 1.1 MB.*--allow-empty/u) })
    expect(await versions()).toMatchObject([{ version: 1, successor: null }])
    expect((await add('--allow-empty')).code).toBe(0)
  })

  it('counts repeated files in both versions', async () => {
    const file = randomBytes(600_000)
    await peer.add('alice', 'name=twins&keep=1', { a: file, b: file, c: file, d: randomBytes(700_000) })

    await expect(peer.add('alice', 'name=twins', { a: file, b: file })).rejects.toThrow('allow-empty')
  })

  it('is compared with the newest complete version', async () => {
    const upload = (query: string, bytes: number) => peer.add('alice', `name=steps&${query}`, { a: randomBytes(bytes) })
    await upload('keep=1', 2_400_000)
    await upload('partial=true', 1_300_000)

    await expect(upload('', 700_000)).rejects.toThrow('allow-empty')
  })

  it('is refused over HTTP too, but not while it has more than half', async () => {
    const upload = (bytes: number) => peer.add('alice', 'name=dump&keep=1', { dump: randomBytes(bytes) })
    await upload(2_400_000)

    await expect(upload(1_100_000)).rejects.toThrow('allow-empty')
    await upload(1_300_000)
  })
})
