/** The command `ipfs` of Kubo uses the IPFS proxy of a cluster of three peers. */
import { CID } from 'multiformats/cid'
import { once } from 'node:events'
import { chmodSync, mkdirSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import type { Block } from '../../packages/dag/src/index.ts'
import { carOf } from '../../packages/ipfs-connector/test/samples.ts'
import { hasKubo, ipfs, TestKubo } from '../support/kubo/test-kubo.ts'
import { bytesOf, cidOf, SpawnedCluster, until } from '../support/processes/spawned-cluster.ts'

let cluster: SpawnedCluster

beforeAll(async () => {
  cluster = await SpawnedCluster.of(3)
})
afterAll(() => cluster[Symbol.asyncDispose]())

describe.skipIf(!hasKubo)('ipfs --api', () => {
  const HELLO = 'QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN'

  const start = (...args: readonly string[]): ReturnType<typeof ipfs> =>
    ipfs(cluster.peer(1).runFile.ipfsProxy ?? '', ...args)
  const runWith = async (
    input: string,
    ...args: readonly string[]
  ): Promise<{ output: string; error: string; code: unknown }> => {
    const child = start(...args)
    child.stdin.end(input)
    const [output, error, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
    return { output, error, code }
  }
  const must = async (...args: readonly string[]): Promise<string> => {
    const { output, error, code } = await runWith('', ...args)
    if (code !== 0) throw new Error(`ipfs ${args.join(' ')}: ${error}`)
    return output
  }
  const pinsSince = async (before: ReadonlySet<string>): Promise<string[]> =>
    [...(await cluster.peer(1).pins())].filter((cid) => !before.has(cid))
  const file = (name: string, content: string | Uint8Array): string => {
    const path = join(cluster.directory, name)
    writeFileSync(path, content)
    return path
  }

  it('adds files and folders, pins them on all peers, and reads them', async () => {
    const hello = file('hello.txt', 'hello\n')
    expect(await must('add', '--progress=false', hello)).toBe(`added ${HELLO} hello.txt\n`)
    utimesSync(hello, new Date(), new Date('2001-06-01T00:00:00Z'))
    expect(await must('add', '-Q', '--preserve-mtime', hello)).toBe('QmPb8jEL6rGLhCNqvuhajT9h5RuJUfiUm3ixkPnMprk1k8\n')
    mkdirSync(join(cluster.directory, 'album', 'empty'), { recursive: true })
    file('album/one.jpg', bytesOf('one', 3_000_000))
    const { output, error } = await runWith(
      '',
      'add',
      '-r',
      '--progress',
      '--pin-name=summer',
      join(cluster.directory, 'album'),
    )
    expect(output).toMatch(/^added \S+ album\/one\.jpg\nadded \S+ album\/empty\nadded \S+ album\n$/)
    expect(error).toContain('100.00%')
    const album = / (\S+) album\n$/.exec(output)?.[1] ?? ''
    expect(await must('add', '-Q', '--only-hash', '-r', join(cluster.directory, 'album'))).toBe(`${album}\n`)
    const unnamed = (await runWith('from a pipe', 'add', '-Q')).output.trim()

    expect((await must('pin', 'ls', '--names')).split('\n')).toEqual(
      expect.arrayContaining([`${HELLO} recursive hello.txt`, `${album} recursive summer`, `${unnamed} recursive`]),
    )
    expect(await must('pin', 'ls', '--stream', '--quiet', HELLO)).toBe(`${HELLO}\n`)
    await until('all peers have the album', async () =>
      Object.values(await cluster.peer(2).statuses(album)).every((status) => status === 'pinned'),
    )
    expect(await must('cat', HELLO)).toBe('hello\n')
    expect(await must('ls', album)).toMatch(/3000000 one\.jpg/)
  })

  it('pins, updates and unpins, also several CIDs from its input', async () => {
    const [one, two, three] = [cidOf('proxy 1'), cidOf('proxy 2'), cidOf('proxy 3')]
    expect((await runWith(`${one}\n${two}\n`, 'pin', 'add')).output).toBe(
      `pinned ${one} recursively\npinned ${two} recursively\n`,
    )
    await must('pin', 'add', '--name=movie', one)
    await must('pin', 'update', one, three)
    expect(await must('pin', 'ls', '--name=movie')).toBe(`${three} recursive movie\n`)
    expect(await cluster.peer(1).pins(), 'nobody has the new version').toContain(one)
    await must('pin', 'rm', one, two, three)
    const pins = await cluster.peer(1).pins()
    expect([one, two, three].filter((cid) => pins.has(cid))).toEqual([])
    expect((await runWith('', 'pin', 'rm', two)).error).toContain('not pinned or pinned indirectly')
    expect((await runWith('', 'pin', 'ls', two)).error).toContain('is not pinned')
  })

  it('pins blocks and structured data', async () => {
    const block = (await runWith('a block', 'block', 'put', '--pin')).output.trim()
    const data = (await runWith(`{"hello":{"/":"${HELLO}"}}`, 'dag', 'put', '--pin')).output.trim()
    expect(await must('dag', 'get', data)).toBe(`{"hello":{"/":"${HELLO}"}}`)
    expect([...(await cluster.peer(1).pins())]).toEqual(expect.arrayContaining([block, data]))
  })

  it('adds links, odd names, dates and permissions with the CID of Kubo, and makes one pin', async () => {
    await using kubo = await TestKubo.start()
    const folder = join(cluster.directory, 'odd')
    for (const name of ['back\\', 'empty']) mkdirSync(join(folder, name), { recursive: true })
    chmodSync(file('odd/back\\/f', bytesOf('f', 1000)), 0o4755)
    writeFileSync(Buffer.from(`${folder}/M\xfcller`, 'latin1'), 'Latin-1')
    symlinkSync('back\\/f', join(folder, 'link'))
    for (const options of [
      ['--preserve-mode', '--preserve-mtime'],
      ['--empty-dirs=false'],
      ['--chunker=size-99', '--max-file-links=3', '--max-directory-links=2', '--max-hamt-fanout=8'],
    ]) {
      const add = ['add', '-rQ', ...options, folder]
      const [expected, before] = [await kubo.run(...add), await cluster.peer(1).pins()]
      expect(await must(...add, '--only-hash')).toBe(expected)
      expect(await cluster.peer(1).pins()).toEqual(before)
      expect(await must(...add)).toBe(expected)
      expect(await pinsSince(before)).toEqual([expected.trim()])
    }
  })

  it('imports CAR files in parts, names a missing block, and reports figures', async () => {
    const blockOf = (content: string): Block => ({ cid: CID.parse(cidOf(content)), bytes: Buffer.from(content) })
    const [one, two] = [blockOf('part one'), blockOf('part two')]
    const first = file('first.car', carOf([one, two], [one]))
    const before = await cluster.peer(1).pins()
    await must('dag', 'import', '--local-only', first)
    expect((await runWith('', 'dag', 'import', first)).error).toContain(`block ${two.cid.toString()} is missing`)
    expect(await cluster.peer(1).pins()).toEqual(before)
    expect(await must('dag', 'import', '--stats', first, file('second.car', carOf([], [two])))).toMatch(
      /success\n.*success\nImported 2 blocks \(16 bytes\)/,
    )
    expect(new Set(await pinsSince(before))).toEqual(new Set([one.cid.toString(), two.cid.toString()]))
  })

  it('ends an upload with Ctrl-C, and pins nothing', async () => {
    const before = await cluster.peer(1).pins()
    const child = start('add', '--progress=true')
    child.stdin.on('error', () => {})
    child.stdin.write(bytesOf('unfinished', 1_000_000))
    await once(child.stderr, 'data')
    child.kill('SIGINT')
    await once(child, 'close')
    expect(await cluster.peer(1).pins()).toEqual(before)
  })

  it('refuses to control the IPFS node, and works while a peer is down', async () => {
    expect((await runWith('', 'shutdown')).error).toContain('does not take the command "shutdown"')
    await cluster.peer(3).kill()
    expect(await must('repo', 'stat')).toMatch(/2 of 3 peers/)
    await must('pin', 'add', cidOf('while down'))
    await must('pin', 'rm', cidOf('while down'))
    await cluster.peer(3).start()
  })
})
