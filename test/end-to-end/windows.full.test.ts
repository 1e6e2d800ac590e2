/** The built program with Node.js for Windows, under Wine. */
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { bytesOf, inlineCidOf, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'
import { hasWine, WindowsPeer, Wine } from '../support/wine/wine.ts'

const LARGE = Buffer.from(bytesOf('large', 1_500_000)).toString('hex')

function writeFolder(folder: string, files: Readonly<Record<string, string>>): string {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), content)
  }
  return folder
}

function readFolder(folder: string): Record<string, string> {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
  const paths = files.map(({ parentPath, name }) => join(parentPath, name))
  return Object.fromEntries(paths.map((path) => [path.slice(folder.length + 1), readFileSync(path, 'utf8')]))
}

async function allPinned(peer: SpawnedPeer, copies: number): Promise<void> {
  for (const cid of await peer.pins()) {
    await until(`${cid} has ${copies} copies`, async () => {
      return Object.values(await peer.statuses(cid)).filter((status) => status === 'pinned').length === copies
    })
  }
}

describe.runIf(hasWine)('a peer on Windows', { timeout: 300_000 }, () => {
  let wine: Wine

  beforeAll(() => {
    wine = new Wine()
    return wine.boot()
  }, 300_000)
  afterAll(() => wine[Symbol.asyncDispose]())

  it('pins, adds and gets, keeps everything through a kill, and stops cleanly', async () => {
    const peer = new WindowsPeer('Jürgen Müller', wine)
    expect(await peer.cli('init', ...peer.host.initArguments)).toMatchObject({
      code: 0,
      stderr: expect.not.stringContaining('Warning'),
    })
    await peer.start()
    expect((await peer.cli('start')).stderr).toContain(`already running as process ${peer.runFile.pid}`)
    const files = { 'Größe 1.txt': 'one\r\ntwo\n', 'sub/large': LARGE }
    writeFolder(join(wine.drive, 'photos'), files)
    await peer.must('pin', 'add', inlineCidOf('pin'))
    await allPinned(peer, 1)
    await peer.must('add', 'C:\\photos\\')

    await peer.kill()
    await peer.start()
    await until('both pins are back', async () => (await peer.pins()).size === 2)
    await until('the content is readable', () => peer.must('get', 'photos', '-o', 'copy\\'))
    expect(readFolder(join(wine.drive, 'copy', 'photos'))).toEqual(files)

    expect(await peer.stop()).toBe(0)
    const openFiles = ['run.json', 'consensus/log/OPEN', 'ipfs/blocks/index.sqlite-wal']
    expect(openFiles.filter((name) => existsSync(join(peer.directory, name)))).toEqual([])
  })

  it('forms a cluster with two Linux peers, names the files that it cannot save, and leaves', async () => {
    await using cluster = await SpawnedCluster.of(2)
    const [first, second] = [cluster.peer(1), cluster.peer(2)]
    const peer = new WindowsPeer('office', wine)
    await peer.must(
      'init',
      '--name',
      peer.name,
      ...peer.host.initArguments,
      '--join',
      (await first.must('invite')).trim(),
    )
    await peer.start()
    await cluster.allVoters(3, [first, second, peer])

    const saved = { README: 'upper', large: LARGE }
    const refused = { readme: 'lower', 'a:b': '', 'a\\b': '', 'why?': '', 'nul.txt': '', 'dot.': '' }
    const folder = writeFolder(cluster.directoryOf('linux'), { ...saved, ...refused })
    symlinkSync('//127.0.0.1/share', join(folder, 'share'))
    await first.must('add', folder)
    await allPinned(first, 3)
    writeFolder(join(wine.drive, 'notes'), { note: `windows ${LARGE}` })
    await peer.must('add', 'notes')
    await cluster.agree([first, second, peer])
    await allPinned(peer, 3)
    for (const flags of [[], ['--force']]) {
      const { code, stderr } = await peer.cli('get', 'linux', ...flags)
      expect([code, stderr.match(/(?<=^not saved: linux\/).*?(?=: )/gmu)?.sort()]).toEqual([
        1,
        [...Object.keys(refused), 'share'].sort(),
      ])
      expect(stderr).toContain('share: it is a link to another machine')
      expect(readFolder(join(wine.drive, 'linux'))).toEqual(saved)
    }

    // Now each write needs the disk of the Windows peer.
    await second.stop()
    await until('the pin is acknowledged', () => first.must('pin', 'add', '--ns', inlineCidOf('two of three')))
    await second.start()
    await cluster.agree([first, second, peer])
    await allPinned(peer, 3)

    await peer.must('leave')
    expect((await peer.ended)?.code).toBe(0)
    expect(await second.must('cat', 'notes/note')).toBe(`windows ${LARGE}`)
  })
})
