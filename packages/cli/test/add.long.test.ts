import { type Block, carHeader, carSection } from '@pinset/dag'
import { NoLeaderError } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { sha256 } from 'multiformats/hashes/sha2'
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { chmod, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, describe, expect, it, vi } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { cidOf, jsonLines, type Ran, startPeer } from '../../../test/support/peers/index.ts'
import { fail, override, recordAllCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { isRoot, isWindows } from '../../../test/support/tools.ts'
import { startServer } from '../../ipfs-node/test/test-servers.ts'
import { DOES_NOT_FIT } from '../../tracker/src/workers/attempts.ts'
import { against, withoutRoot } from './cli-fixture.ts'

// See `withoutRoot`.
if (isRoot) vi.stubEnv('TMPDIR', '/tmp')
const shared = await shareCluster(3).finally(() => vi.unstubAllEnvs())
const { cluster, records, peerIds: PEERS } = shared
const pinset = against(shared)
const directory = await mkdtemp(join(tmpdir(), 'pinset-cli-'))
afterAll(() => rm(directory, { recursive: true, force: true }))

/** The peers run in this process, so they must keep the rights to their files. */
const withUnreadableFiles = (test: (directory: string) => Promise<void>): Promise<void> =>
  withoutRoot(
    test,
    shared.peers.map((peer) => dirname(peer.directory)),
  )

describe('commands/add.ts', () => {
  it.skipIf(isWindows)(
    'add sends files and directories and prints like ipfs-cluster-ctl, and cat returns the same bytes',
    async () => {
      const tree = join(directory, 'tree')
      const content = randomBytes(700_000)
      await mkdir(join(tree, 'sub'), { recursive: true })
      await writeFile(join(tree, 'sub', 'a b.bin'), content)
      await writeFile(join(tree, '.hidden'), 'h')
      await writeFile(join(tree, 'z.txt'), 'z')
      await symlink('z.txt', join(tree, 'link'))
      execFileSync(
        'mkfifo',
        Array.from({ length: 12 }, (_, at) => join(tree, `pipe${at}`)),
      )
      const ran = await pinset(['add', '--name', 'n', '--wait', tree])

      expect(ran.code).toBe(0)
      expect(
        ran.stdout
          .trimEnd()
          .split('\n')
          .map((line) => line.split(' ').slice(2).join(' ')),
      ).toEqual(['tree/.hidden', 'tree/link', 'tree/sub/a b.bin', 'tree/z.txt', 'tree/sub', 'tree'])
      expect(ran.stderr).toMatch(/left out .*pipe1: it is neither a file nor a directory/)
      expect(ran.stderr).toContain('left out 2 more sockets, pipes or devices\n')
      expect(ran.stderr).toMatch(/pinned on 3 of 3 peers/)
      expect([...(await records()).values()].map(({ pin }) => pin.name)).toEqual(['n'])
      const cat = await pinset(['cat', 'n/sub/a b.bin'])
      expect(cat.code).toBe(0)
      expect(cat.stdout).toBe(content.toString())
    },
  )

  it('add prints JSON, only CIDs, or only the CIDs of the roots', async () => {
    const file = join(directory, 'f.txt')
    await writeFile(file, 'A')
    const cidOfA = (await cidOf('A')).toString()
    const raw = ['--cid-version', '1', '--raw-leaves', file]

    expect(jsonLines(await pinset(['add', '--json', ...raw]))).toEqual([
      {
        name: 'f.txt',
        cid: cidOfA,
        bytes: 1,
        size: 1,
        allocations: PEERS,
        request_id: expect.stringContaining(cidOfA),
        version: 1,
        unchanged: false,
        was_pinned: false,
      },
    ])
    expect((await pinset(['add', '-q', ...raw])).stdout).toBe(`${cidOfA}\n`)
    expect((await pinset(['add', '-Q', '-w', file])).stdout.trimEnd().split('\n')).toHaveLength(1)
    expect((await pinset(['add', '--no-pin', '-H', '-s', '1024', directory])).stderr).toContain('; not pinned\n')
    expect((await records()).size).toBe(2)
  })

  it('add --wait of many files ends with one line for all of them', async () => {
    const paths = ['one', 'two', 'three'].map((name) => join(directory, name))
    for (const path of paths) await writeFile(path, path)

    expect((await pinset(['add', '--wait', ...paths])).stderr).toMatch(
      /^(?:this is version.*\n){3}(?:.*pinned on [0-2] of 3 peers.*\n)*3 pins: pinned on 3 of 3 peers\n$/u,
    )
  })

  it('add of a missing file, or of two files with the same name, adds nothing', async () => {
    const calls = recordAllCalls(cluster)
    await writeFile(join(directory, 'same'), 'A')
    const missing = await pinset(['add', join(directory, 'same'), join(directory, 'none')])
    const twice = await pinset(['add', '-w', join(directory, 'same'), join(directory, 'same')])

    expect(missing).toMatchObject({
      code: 1,
      stderr: `pinset: cannot read ${join(directory, 'none')}: there is no such file or directory; nothing was added\n`,
    })
    expect(twice).toMatchObject({ code: 1, stderr: expect.stringMatching(/two of the paths are named same/) })
    expect(calls).toEqual([])
  })

  it.skipIf(isWindows)('add follows a symbolic link that the user names', async () => {
    await mkdir(join(directory, 'disk'))
    await writeFile(join(directory, 'disk', 'cat.jpg'), 'meow')
    await symlink('disk', join(directory, 'pictures'))
    await symlink('cat.jpg', join(directory, 'disk', 'best.jpg'))

    await symlink('nothing', join(directory, 'broken'))
    const ran = await pinset(['add', ...['pictures', 'disk/best.jpg', 'broken'].map((path) => join(directory, path))])

    expect(ran.stderr).toContain('broken: it is a broken symbolic link\n')
    expect([...(await records()).values()].map(({ pin }) => pin.name)).toEqual(['pictures', 'best.jpg'])
  })

  it.skipIf(isWindows)(
    'add of a folder with unreadable files adds the others, names the missing ones, and ends with 1',
    () =>
      withUnreadableFiles(async (tree) => {
        await mkdir(join(tree, 'private'))
        for (const name of ['a.jpg', 'b.jpg', 'private/c.jpg']) await writeFile(join(tree, name), name)
        for (const name of ['b.jpg', 'private']) await chmod(join(tree, name), 0)
        const ran = await pinset(['add', '--name', 'photos', tree])
        await chmod(join(tree, 'private'), 0o700)

        expect(ran.code).toBe(1)
        expect(ran.stdout).toMatch(/^added \S+ [^/]+\/a\.jpg\nadded \S+ [^/]+\n$/)
        expect(ran.stderr.replaceAll(tree, 'tree')).toBe(
          'cannot read tree/b.jpg: no permission to read it\n' +
            'cannot read tree/private: no permission to read it\n' +
            'this is version 1 of photos; it is partial, so it replaces no other version\n' +
            'added 1 file, 5 B; `pinset status photos` shows which peers have it\n' +
            'pinset: not everything was added, because 2 files or folders cannot be read; make them readable or use --exclude, then add everything again\n',
        )
        expect([...(await records()).values()].flatMap(({ requests }) => requests)).toMatchObject([
          { name: 'photos', isPartial: true },
        ])
      }),
  )

  it.skipIf(isWindows)('add of several files adds those that can be read, names the others, and ends with 1', () =>
    withUnreadableFiles(async (tree) => {
      const paths = ['a.jpg', 'b.jpg', 'c.jpg'].map((name) => join(tree, name))
      for (const path of paths) await writeFile(path, path)
      await chmod(join(tree, 'b.jpg'), 0)
      const ran = await pinset(['add', '-Q', ...paths])

      expect(ran.code).toBe(1)
      expect(ran.stderr.replaceAll(tree, 'tree')).toBe(
        'cannot read tree/b.jpg: no permission to read it\n' +
          'pinset: not everything was added, because 1 file or folder cannot be read; make it readable or use --exclude, then add everything again\n',
      )
      expect([...(await records()).values()].map(({ pin }) => pin.name)).toEqual(['a.jpg', 'c.jpg'])
    }),
  )

  it('add goes on with the next file when somebody deletes a file meanwhile', async () => {
    const paths = ['first', 'second', 'third'].map((name) => join(directory, name))
    for (const path of paths) await writeFile(path, path)
    const ran = await pinset(['add', ...paths], { onOutput: () => rmSync(join(directory, 'second'), { force: true }) })

    expect(ran.code).toBe(1)
    expect(ran.stderr).toContain('second: there is no such file or directory\n')
    expect(ran.stderr).not.toContain('partial')
    expect([...(await records()).values()].map(({ pin }) => pin.name)).toEqual(['first', 'third'])
  })

  it('add ends with 2 when the pin fails, and does not report the root as added', async () => {
    fail(cluster, 'addVersion', new NoLeaderError('no quorum: 1 of 3 voters reachable'))
    await writeFile(join(directory, 'g.txt'), 'A')

    expect(await pinset(['add', join(directory, 'g.txt')])).toEqual({
      code: 2,
      stdout: '',
      stderr: 'pinset: no quorum: 1 of 3 voters reachable\n',
    })
  })

  it.skipIf(isWindows)(
    'add uses the name of the file or folder for the pin, and names the command for its status',
    async () => {
      await mkdir(join(directory, 'my photos'))
      await writeFile(join(directory, 'my photos', 'cat.jpg'), 'A')
      await writeFile(join(directory, 'notes\n.txt'), 'B')
      const folder = await pinset(['add', join(directory, 'my photos/')])
      await pinset(['add', join(directory, 'notes\n.txt'), join(directory, 'my photos', 'cat.jpg')])

      expect(folder.stderr).toBe(
        "this is version 1 of my photos\nadded 1 file, 1 B; `pinset status 'my photos'` shows which peers have it\n",
      )
      expect([...(await records()).values()].map(({ pin }) => pin.name)).toEqual(['my photos', 'notes .txt', 'cat.jpg'])
    },
  )

  it('add fails if the response ends before it names what was added', async () => {
    const proxy = createServer(({ url = '' }, response) =>
      url.startsWith('/users')
        ? response.end(
            '{"name":"local","scope":"admin","owner":"","pins":0,"bytes":0,"unknown_sizes":0,"max_pins":null,"max_bytes":null}',
          )
        : /^\/(?:add|requests)/u.test(url)
          ? response.writeHead(204).end()
          : response.end('{"has":[false]}\n'),
    ).listen(0, '127.0.0.1')
    await once(proxy, 'listening')
    await writeFile(join(directory, 'lost.txt'), 'x')
    const { port } = proxy.address() as AddressInfo
    const ran = await pinset(['add', join(directory, 'lost.txt'), '--replication', 'all', '--api', `127.0.0.1:${port}`])
    proxy.close()

    expect(ran).toMatchObject({
      code: 62,
      stderr: 'pinset: the answer of the peer ended early; run the command again\n',
    })
  })

  it('add leaves out what --exclude matches, and the data directory of the peer', async () => {
    const home = join(directory, 'home')
    const files = [
      '.pinset/cluster.key',
      'a.tmp',
      'build/x',
      'keep.tmp',
      'src/A.TMP',
      'src/b.tmp',
      'src/build',
      'src/top',
      'top',
    ]
    for (const path of files) {
      await mkdir(dirname(join(home, path)), { recursive: true })
      await writeFile(join(home, path), path)
    }
    const exclude = ['*.tmp', '!keep.tmp', 'build/', '/top'].flatMap((pattern) => ['--exclude', pattern])
    const ran = await pinset(['add', '--json', ...exclude, home], { env: { HOME: home } })

    expect(jsonLines(ran).map(({ name }) => name)).toEqual(
      ['/keep.tmp', '/src/A.TMP', '/src/build', '/src/top', '/src', ''].map((path) => `home${path}`),
    )
    expect(ran).toMatchObject({ code: 0, stderr: `left out ${home}/.pinset: it is the data directory of this peer\n` })
  })

  it.skipIf(!hasKubo)('add makes the CIDs of Kubo, also for links, dotfiles and names that are not UTF-8', async () => {
    await using kubo = await TestKubo.start()
    const tree = join(directory, 'odd')
    await mkdir(join(tree, 'back\\'), { recursive: true })
    await writeFile(join(tree, 'back\\', 'f'), randomBytes(1_500_000))
    await writeFile(Buffer.concat([Buffer.from(tree), Buffer.from('/Müller', 'latin1')]), 'Latin-1')
    for (const name of ['Müller', '.env']) await writeFile(join(tree, name), '')
    await symlink(Buffer.from('../Müller', 'latin1'), join(tree, 'back\\', 'link'))

    for (const [ours, theirs = ours] of [
      [['--no-preserve'], []],
      [['-w', '--raw-leaves', '--trickle', '--chunker', 'size-1000']],
      [
        ['--profile', 'unixfs-v1-2025'],
        ['--cid-version', '1', '--chunker', 'size-1048576'],
      ],
    ] as [string[], string[]?][]) {
      expect((await pinset(['add', '-Q', ...ours, tree])).stdout.trim()).toBe(
        (await kubo.run('add', '-Q', '-r', '--hidden', '--only-hash', ...theirs, tree)).trim(),
      )
    }
  })

  it('add --format car joins the parts of a DAG, and names each pin after its file', async () => {
    const blockOf = async (code: number, bytes: Uint8Array): Promise<Block> => ({
      cid: CID.createV1(code, await sha256.digest(bytes)),
      bytes,
    })
    const [leaf, single] = [await blockOf(0x55, randomBytes(9)), await blockOf(0x55, randomBytes(9))]
    const root = await blockOf(0x0129, Buffer.from(JSON.stringify([{ '/': leaf.cid.toString() }])))
    const write = async (name: string, roots: readonly CID[], block: Block): Promise<string> => {
      await writeFile(join(directory, name), [carHeader(roots), ...carSection(block)])
      return join(directory, name)
    }
    const first = await write('site.car', [root.cid], root)
    const rest = [await write('rest.car', [], leaf), await write('single.car', [single.cid], single)]

    expect(await pinset(['add', '--format', 'car', first])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(leaf.cid.toString()),
    })
    expect(await pinset(['add', '--format', 'car', first, ...rest])).toMatchObject({
      code: 0,
      stdout: `added ${root.cid.toString()} site.car\nadded ${single.cid.toString()} single.car\n`,
    })
    expect([...(await records()).values()].map(({ pin }) => pin.name)).toEqual(['site', 'single'])
  })
})

describe('the wait for a second copy', () => {
  const file = join(directory, 'waited.txt')
  const add = async (...flags: string[]): Promise<Ran> => {
    await writeFile(file, 'waited')
    return await pinset(['add', '--raw-leaves', '--cid-version', '1', file, ...flags])
  }

  it('ends when two peers have the content, even if the third does not respond', async () => {
    await shared.turnOff(2)

    expect(await add()).toMatchObject({ code: 0, stderr: expect.stringMatching(/^added 1 file/mu) })
    const { peers } = await cluster.status(await cidOf('waited'))
    expect(peers.map(({ status }) => status)).toEqual(['pinned', 'pinned', 'cluster_error'])
  })

  it('fails with the reason, and keeps the pin, if no other peer responds', async () => {
    await shared.turnOff(1, 2)
    const ran = await add()

    expect(ran.code).toBe(62)
    expect(ran.stderr).toMatch(/waited.txt was added, but only 1 peer has it.*\n.*p1 does not answer\n.*p2 does not/u)
    expect((await records()).size).toBe(1)
  })

  it('says that the content was added if its own peer goes away during the wait', async () => {
    const statusPath = `/pins/${String(await cidOf('waited'))}`
    const url = await startServer((incoming, response) => {
      const { url: path = '', method, headers } = incoming
      if (path.startsWith(statusPath)) return void response.destroy()

      const forwarded = request(shared.url + path, { method, headers }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode ?? 500, answer.headers)),
      )
      incoming.pipe(forwarded)
    })
    const ran = await add('--api', url)

    expect(ran.code).toBe(62)
    expect(ran.stderr).toMatch(/waited.txt are not confirmed.*keep your own files.*stays in the pinset/u)
  })

  it('ends --wait if a peer that must have the pin is full', async () => {
    override(cluster, 'status', (status) => async (...query) => {
      const info = await status(...query)
      const full = { status: 'pin_error', error: DOES_NOT_FIT, errorCode: 'ERR_NO_SPACE' } as const
      return { ...info, peers: info.peers.map((peer) => (peer.peerId === PEERS[2] ? { ...peer, ...full } : peer)) }
    })
    const ran = await add('--wait', '--wait-timeout', '12s')

    expect(ran.code).toBe(62)
    expect(ran.stderr).toContain('is pinned on 2 of 3 peers, and does not fit on the others')
  })

  it('counts peers that share an IPFS node as one copy', async () => {
    override(cluster, 'status', (status) => async (...query) => {
      const info = await status(...query)
      const peers = info.peers.map((peer) =>
        peer.peerId === PEERS[1] ? { ...peer, ipfsPeerId: info.peers[0]?.ipfsPeerId ?? '' } : peer,
      )
      return { ...info, peers }
    })
    await shared.turnOff(2)

    expect((await add('--wait-timeout', '12s')).stderr).toContain('was added, but only 1 peer has it')
    override(cluster, 'status', (status) => async (...query) => {
      const info = await status(...query)
      return { ...info, peers: info.peers.slice(0, 2) }
    })
    expect((await add()).code, 'there is only one node').toBe(0)
  })

  it('needs one copy if only one is wanted or there is one peer, and none with --no-wait', async () => {
    await shared.turnOff(1, 2)

    expect((await add('--no-wait')).code).toBe(0)
    await shared.clear()
    expect((await add('--replication', '1', '--allocations', 'p0')).code).toBe(0)
    await using alone = await startPeer()
    expect((await alone.run(['add', file])).code).toBe(0)
  })
})
