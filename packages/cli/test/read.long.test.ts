/** `pinset get` and `pinset ls`. */
import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, stat, symlink, utimes, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest'

import { readPinset, startPeer } from '../../../test/support/peers/index.ts'
import { override } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { isRoot, isWindows } from '../../../test/support/tools.ts'
import { bytesOf } from '../../ipfs-connector/test/samples.ts'
import { against } from './cli-fixture.ts'
import { hasTerminal, TestTerminal } from './terminal.ts'

const shared = await shareCluster()
const { cluster } = shared
const ODD = `a b/ünï 100%+&#${isWindows ? '' : '?'}.txt`
const FILES: Readonly<Record<string, Uint8Array | string>> = {
  'one.jpg': bytesOf(600_000, 1),
  [ODD]: 'odd',
  [isWindows ? 'a b/alert(1).html' : 'a b/<script>alert(1)<.html']: 'odder',
  [`deep/${'long '.repeat(30)}name`]: 'long',
}

const pinset = against(shared)
const root = await shared.storeFolder(FILES)
let directory: string

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'pinset-get-'))
  await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: CID.parse(root), name: 'photos' })
})
afterEach(() => rm(directory, { recursive: true, force: true }))

describe('pinset get', () => {
  it('writes a folder with the same bytes and names', async () => {
    const target = join(directory, 'back')
    expect(await pinset(['get', 'photos', '-o', target])).toEqual({
      code: 0,
      stdout: `wrote ${target}: 4 files, 600 kB\n`,
      stderr: '',
    })
    for (const [path, content] of Object.entries(FILES)) {
      expect((await readFile(join(target, path))).equals(Buffer.from(content)), path).toBe(true)
    }
    expect(await readdir(directory)).toEqual(['back'])
  })

  it('writes one file, with its own name if -o ends with a slash', async () => {
    const ran = await pinset(['get', 'photos/one.jpg', '-o', `${directory}/`, '--json'])
    expect(JSON.parse(ran.stdout)).toEqual({ path: join(directory, 'one.jpg'), files: 1, bytes: 600_000 })
    expect((await readFile(join(directory, 'one.jpg'))).equals(Buffer.from(FILES['one.jpg'] ?? ''))).toBe(true)
  })

  it('writes several files and folders into a new folder', async () => {
    const folder = join(directory, 'new')
    const { code, stdout } = await pinset(['get', 'photos/one.jpg', 'photos/a b', '-o', `${folder}/`])
    expect({ code, stdout }).toEqual({
      code: 0,
      stdout: `wrote ${join(folder, 'one.jpg')}: 1 file, 600 kB\nwrote ${join(folder, 'a b')}: 2 files, 8 B\n`,
    })
    expect((await readdir(folder)).sort()).toEqual(['a b', 'one.jpg'])
  })

  it.each([
    ['photos/nothing', '/', 'no file or folder is named "nothing"'],
    ['nothing', '/', 'no pin has the name or CID "nothing"'],
    ['photos/one.jpg/', '/', 'two of them would be written to '],
    ['photos', '/new', 'add a slash: -o '],
  ])('writes nothing if one of several is wrong: %s', async (wrong, output, message) => {
    const { code, stdout, stderr } = await pinset(['get', 'photos/one.jpg', wrong, '-o', `${directory}${output}`])
    expect({ stdout, stderr }).toEqual({ stdout: '', stderr: expect.stringContaining(message) })
    expect(code).not.toBe(0)
    expect(await readdir(directory)).toEqual([])
  })

  it('finds a pin with a slash in its name, and the files in it', async () => {
    for (const [name, path] of [
      ['a b/c', 'd/e.txt'],
      ['a b', 'f/g.txt'],
    ] as const) {
      const cid = CID.parse(await shared.storeFolder({ [path]: path }))
      await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid, name })
    }

    expect((await pinset(['get', 'a b/c', '-o', `${directory}/`])).stdout).toContain(
      `wrote ${join(directory, 'c')}: 1 file`,
    )
    expect((await pinset(['cat', 'a b/c/d//e.txt'])).stdout).toBe('d/e.txt')
    expect((await pinset(['cat', 'a b/f/g.txt'])).stdout).toBe('f/g.txt')
    expect((await pinset(['pin', 'add', 'a b/c/d/e.txt', '--name', 'e'])).code).toBe(0)
  })

  it
    .skipIf(isWindows)
    .each([
      'get photos --force -o',
      'get photos/one.jpg --force -o',
      'get photos --format car --force -o',
      'state export',
    ])('`%s` replaces neither a pipe nor a link to it', async (command) => {
    const [pipe, link] = [join(directory, 'pipe'), join(directory, 'link')]
    execFileSync('mkfifo', [pipe])
    await symlink(pipe, link)

    for (const target of [pipe, link]) {
      expect(await pinset([...command.split(' '), target])).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('is a device or a pipe'),
      })
      expect((await stat(target)).isFIFO()).toBe(true)
    }
  })

  it.skipIf(isWindows)('replaces no pipe inside of a folder', async () => {
    execFileSync('mkfifo', [join(directory, 'one.jpg')])
    const { code, stderr } = await pinset(['get', 'photos', '--force', '-o', directory])
    expect([code, stderr]).toEqual([1, expect.stringContaining('one.jpg: a device or a pipe is in its place')])
    expect((await stat(join(directory, 'one.jpg'))).isFIFO()).toBe(true)
  })

  it('replaces no existing file, except with --force', async () => {
    const file = join(directory, 'file')
    await writeFile(file, 'mine')

    for (const argv of [['photos'], ['photos/one.jpg'], ['photos', '--format', 'car']]) {
      expect(await pinset(['get', ...argv, '-o', file])).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/exists already.*--force/u),
      })
    }
    expect(await readFile(file, 'utf8')).toBe('mine')
    expect((await pinset(['get', 'photos/one.jpg', '-o', file, '--force'])).code).toBe(0)
    expect(await readFile(file)).toHaveLength(600_000)
    expect(await readdir(directory)).toEqual(['file'])
  })

  it('explains errors, and leaves no files behind', async () => {
    for (const [what, target, message] of [
      ['nothing', 'x', 'no pin has the name or CID "nothing"'],
      ['photos/nothing', 'x', 'there is nothing at this path: no file or folder is named "nothing"'],
      ['photos', 'there/is/none', `there is no folder ${join(directory, 'there/is')}; create it first`],
    ] as const) {
      expect((await pinset(['get', what, '-o', join(directory, target)])).stderr).toContain(message)
    }
    expect((await pinset(['get', 'photos/one.jpg', '-o', '-'])).stderr).toContain('`pinset cat`')
    expect(await readdir(directory)).toEqual([])
  })

  it.skipIf(isWindows)(
    'restores the dates and permissions that `pinset add` has kept, but no dangerous ones',
    async () => {
      await using other = await startPeer()
      const umask = process.umask(0o022)
      onTestFinished(() => void process.umask(umask))
      const album = join(directory, 'album')
      await mkdir(join(album, 'empty'), { recursive: true })
      const kept = [
        ['cat.jpg', 0o600, 1999],
        ['scan', 0o644, 1965],
        ['clock.jpg', 0o644, 2042],
        ['tool', 0o4755, 2001],
        ['locked', 0o000, 2002],
        ['empty', 0o500, 2003],
        ['', 0o750, 2004],
      ] as const
      for (const [name, mode, year] of kept) {
        if (name !== '' && name !== 'empty') await writeFile(join(album, name), name)
        await chmod(join(album, name), mode)
        await utimes(join(album, name), new Date(), new Date(year, 5))
      }
      // Only root can add a file that nobody may read.
      if (!isRoot) await chmod(join(album, 'locked'), 0o400)

      expect(await other.run(['add', album])).toMatchObject({ code: 0 })
      const copy = join(directory, 'copy')
      expect(await other.run(['get', 'album', '-o', copy])).toMatchObject({ code: 0 })
      const found = await Promise.all(
        kept.map(async ([name]) => {
          const { mode, mtime } = await stat(join(copy, name))
          return [name, mode & 0o7777, mtime.getFullYear()]
        }),
      )
      expect(found).toEqual([
        ['cat.jpg', 0o600, 1999],
        ['scan', 0o644, 1965],
        ['clock.jpg', 0o644, 2042],
        ['tool', 0o755, 2001],
        ['locked', 0o400, 2002],
        ['empty', 0o700, 2003],
        ['', 0o750, 2004],
      ])

      await other.run(['add', '--no-preserve', album])
      await utimes(join(album, 'cat.jpg'), new Date(), new Date())
      await other.run(['add', '--no-preserve', album])
      expect((await readPinset(other.cluster)).size, 'without dates, the CID depends only on names and content').toBe(2)
    },
  )

  it('writes a CAR file, from which `pinset add` restores the folder', async () => {
    const car = join(directory, 'photos.car')
    expect((await pinset(['get', 'photos', '--format', 'car', '-o', `${directory}/`])).stdout).toContain(
      `wrote ${car}: 1 file`,
    )
    await using other = await startPeer()
    const added = await other.run(['add', '--format', 'car', car])
    expect(added.stdout).toBe(`added ${root} photos.car\n`)
    expect([...(await readPinset(other.cluster)).values()].map(({ pin }) => [pin.cid.toString(), pin.name])).toEqual([
      [root, 'photos'],
    ])
    expect((await other.run(['cat', `photos/${ODD}`])).stdout).toBe('odd')
  })

  it.skipIf(!hasTerminal)('shows its progress, and how to continue after Ctrl-C', { timeout: 60_000 }, async () => {
    const large = await shared.storeFolder({ 'film.mp4': bytesOf(3_000_000, 5) })
    const hanging = Promise.withResolvers<void>()
    override(
      cluster.content,
      'blocks',
      (blocks) =>
        async function* (cids) {
          for await (const chunk of blocks(cids)) {
            yield chunk
            if (cids.length > 1 && chunk.length > 100_000) await hanging.promise
          }
        },
    )
    const env = { NODE_OPTIONS: '--conditions=pinset-source', PINSET_API: shared.url }
    await using terminal = await TestTerminal.open({ cwd: directory, env })
    terminal.type(`pinset get ${large} -o film\r`)
    await terminal.until((screen) => /\ngetting \d+% \[[= ]+\] .* of 3\.0 MB$/u.test(screen))
    terminal.type('\u0003')
    expect(await terminal.until((screen) => screen.endsWith('\n$'))).toMatch(
      /\nstopped; run the same command to continue\n\$$/u,
    )
    hanging.resolve()
    expect((await pinset(['get', large, '-o', join(directory, 'film')])).code).toBe(0)
    expect(await readdir(join(directory, 'film'))).toEqual(['film.mp4'])
  })
})

describe('pinset get behind a proxy that ends a broken response without an error', () => {
  it.each(['car', 'unixfs'])('fails and writes nothing (%s)', async (format) => {
    const forward = async (url: string): Promise<Buffer> => {
      const body = Buffer.from(await (await fetch(`${shared.url}${url}`)).arrayBuffer())
      return body.subarray(0, -1)
    }
    await using proxy = createServer(({ url = '' }, response) => void forward(url).then((body) => response.end(body)))
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    const api = `127.0.0.1:${(proxy.address() as AddressInfo).port}`

    const ran = await pinset(['get', root, '--format', format, '-o', join(directory, 'out'), '--api', api])
    expect(ran).toMatchObject({ code: 1, stderr: expect.stringContaining('the download broke off') as string })
    expect(await readdir(directory)).toEqual([])
  })
})

describe('pinset ls', () => {
  it('lists the content of a folder', async () => {
    const { stdout } = await pinset(['ls', 'photos'])
    expect(stdout.replaceAll(/^\w+ /gmu, '')).toBe('- a b/\n- deep/\n600000 one.jpg\n')
    expect((await pinset(['ls', 'photos/one.jpg'])).stdout).toMatch(/^\w+ 600000 one\.jpg\n$/u)
    const json = await pinset(['ls', '--json', `${root}/a b`])
    expect(
      json.stdout
        .trimEnd()
        .split('\n')
        .map((line) => JSON.parse(line) as unknown),
    ).toContainEqual({
      name: ODD.slice('a b/'.length),
      cid: expect.any(String) as string,
      type: 'file',
      size: 3,
    })
  })
})

describe('pinset link', () => {
  it('prints a link that shows exactly what was named, and says to whom and until when', async () => {
    const env = {
      PINSET_TOKEN: await shared.addUser('anna', 'read'),
    }
    const inTwoDays = (): string => new Date(Date.now() + 2 * 24 * 3_600_000).toISOString().slice(0, 10)
    const days = [inTwoDays()]
    const file = await pinset(['link', `photos/${ODD}`, '--expire-in', '2d'], { env })
    days.push(inTwoDays())
    const day = /can see the file ünï 100%\+&#\??\.txt until (\S+)/u.exec(file.stderr)?.[1]
    expect(days).toContain(day)
    expect(file.stderr).toContain('only on this machine')
    expect(file.stdout).not.toContain(root)
    const shown = await fetch(file.stdout.trim())
    expect([await shown.text(), shown.headers.get('content-type')]).toEqual(['odd', 'text/plain; charset=utf-8'])

    const folder = await pinset(['--json', 'link', 'photos/a b'], { env })
    const { url } = JSON.parse(folder.stdout) as { readonly url: string }
    expect(await (await fetch(url)).text()).toContain('ünï')
    expect((await pinset(['link', 'photos'], { env })).stderr).toContain('everything in the folder photos')
    expect(await pinset(['link', 'photos/nothing'], { env })).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('nothing at this path') as string,
    })
  })
})
