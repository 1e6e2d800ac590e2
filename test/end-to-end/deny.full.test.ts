/** What strangers get of denied content. The gateway of a Kubo with the same list is the oracle for the rules. */
import { hasherOf } from '@pinset/dag'
import { base58btc } from 'multiformats/bases/base58'
import { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { writeFiles } from '../support/processes/sample-files.ts'
import {
  callProxy,
  cidOf,
  connectNodeTo,
  ipfsNodeOf,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'

const asRaw = (cid: string): string => CID.createV1(0x55, CID.parse(cid).multihash).toString()
const legacy = (cid: string, path = ''): string => `//${hash('sha256', `${CID.parse(cid).toV1().toString()}/${path}`)}`
function modern(cid: string, path = '', name = 'sha2-256'): string {
  const bytes = Buffer.from(base58btc.baseEncode(CID.parse(cid).multihash.bytes) + path)
  return `//${base58btc.baseEncode(hasherOf(name)(bytes).bytes)}`
}

/** The status is 0 if the response breaks off. */
async function visit(url: string, headers: Record<string, string> = {}): Promise<{ status: number; body: string }> {
  try {
    const [response] = (await once(request(url, { headers, agent: false }).end(), 'response')) as [IncomingMessage]
    return { status: response.statusCode ?? 0, body: await text(response) }
  } catch {
    return { status: 0, body: '' }
  }
}

describe.skipIf(!hasKubo)('pinset deny, with the built-in node and with a Kubo (N=2)', () => {
  const stack = new AsyncDisposableStack()
  let cluster: SpawnedCluster
  let outsider: TestKubo
  let a: SpawnedPeer
  let b: SpawnedPeer

  const get = (peer: SpawnedPeer, path: string) => visit(`${peer.runFile.gateway}/ipfs/${path}`)
  const becomes = (status: number, path: string, peers = [a, b]) =>
    Promise.all(
      peers.map((peer) =>
        until(`${peer.name}: ${path} is ${status}`, async () => (await get(peer, path)).status === status),
      ),
    )
  const resolve = async (path: string): Promise<string> =>
    (JSON.parse(await callProxy(a, `resolve?arg=/ipfs/${path}`)) as { Path: string }).Path.slice('/ipfs/'.length)

  /** Each file contains the name of the pin and its own path. */
  async function add(name: string, paths: readonly string[], visibility = '--public'): Promise<string> {
    const files = Object.fromEntries(paths.map((path) => [path, `${name} ${path}`]))
    return (await a.must('add', '-Q', '--wait', visibility, writeFiles(cluster.directoryOf(name), files))).trim()
  }

  function write(name: string, lines: readonly string[]): string {
    writeFileSync(cluster.directoryOf(name), `${lines.join('\n')}\n`)
    return cluster.directoryOf(name)
  }

  async function deny(...args: readonly string[]): Promise<void> {
    await b.must('deny', 'add', ...args)
    await cluster.agree()
  }

  beforeAll(async () => {
    outsider = stack.use(await TestKubo.start())
    const kubo = stack.use(await TestKubo.start())
    cluster = stack.use(new SpawnedCluster())
    a = await cluster.add()
    b = await cluster.add(['--join', (await a.must('invite')).trim(), '--ipfs', await kubo.url()])
  })
  afterAll(() => stack.disposeAsync())

  it('names the member whose Kubo still sends the content', async () => {
    const { stderr } = await a.cli('deny', 'add', cidOf('still sent'))
    await a.must('deny', 'rm', cidOf('still sent'))
    expect(stderr.match(/\S+ uses a Kubo/gu)).toEqual([`${b.name} uses a Kubo`])
  })

  it('blocks the same paths as Kubo does with the same list', async () => {
    const blocked = [
      'cid',
      'exact',
      'a b',
      'pre',
      'prefix/x',
      'dir/x',
      'dirty',
      'folder/x',
      'again',
      'old',
      'new',
      'h1',
      'h2',
      'h3',
    ]
    const open = ['exactly', 'pr', 'pretty', 'undone', 'h11', 'excepted']
    const root = await add('oracle', [...blocked, ...open])
    const at = `/ipfs/${root}`
    const list = write('oracle.deny', [
      'version: 1',
      'name: A test',
      'hints:',
      '  reason: none',
      '---',
      '# a comment',
      '',
      `/ipfs/${asRaw(await resolve(`${root}/cid`))} reason:test`,
      `${at}/exact/`,
      `${at}/a%20b`,
      `${at}/pre*`,
      `!${at}/pretty`,
      `${at}/dir/*`,
      `${at}/folder`,
      `${at}/undone`,
      `!${at}/undone`,
      `!${at}/again`,
      `${at}/again`,
      `!${at}/excepted`,
      modern(root, '/excepted'),
      legacy(await resolve(`${root}/old`)),
      modern(await resolve(`${root}/new`)),
      legacy(root, 'h1'),
      modern(root, '/h2'),
      modern(root, '/h3', 'blake3'),
    ])
    const oracle = stack.use(await TestKubo.start())
    await connectNodeTo(a, await oracle.address())
    await oracle.call(`pin/add?arg=${root}`)
    await Promise.all([oracle.deny(readFileSync(list, 'utf8')), deny('--file', list)])
    const gateway = await oracle.gateway()
    await until('Kubo has read the list', async () => (await visit(`${gateway}${at}/h3`)).status === 410)
    for (const url of [gateway, a.runFile.gateway, b.runFile.gateway, a.runFile.api]) {
      for (const path of [...blocked, ...open]) {
        expect((await visit(`${url}${at}/${path}`)).status, `${url} ${path}`).toBe(open.includes(path) ? 200 : 410)
      }
    }

    await a.must('deny', 'rm', '--file', write('all.deny', [await a.must('deny', 'ls')]))
    expect(await a.must('deny', 'ls')).toBe('')
    for (const path of blocked) await becomes(200, `${root}/${path}`)
  })

  it('hides an inner block in every format and under a domain, and what only this block links to', async () => {
    const root = await add('site', ['bad/file', 'good', 'page/index.html'])
    const [bad, below] = [await resolve(`${root}/bad`), await resolve(`${root}/bad/file`)]
    await a.must('publish', 'site', '--domain', 'one.test', '--domain', 'two.test')
    await becomes(200, below)
    await deny(legacy(bad), '/ipns/two.test', '/ipns/one.test/page/index.html')
    for (const cid of [below, asRaw(bad)]) await becomes(404, cid)
    for (const peer of [a, b]) {
      for (const path of [bad, `${root}/bad/`, `${root}/bad/file`]) {
        for (const query of ['', '?format=raw', '?format=car', '?format=tar']) {
          expect((await get(peer, path + query)).status, path + query).toBe(410)
        }
      }
      for (const format of ['car', 'tar']) {
        expect([0, 410]).toContain((await get(peer, `${root}?format=${format}`)).status)
      }
      expect((await get(peer, `${root}/`)).body).toContain('good')
      const visits = [
        ['one', 'good'],
        ['one', 'bad/file'],
        ['one', 'page/'],
        ['two', 'good'],
      ]
      const responses = visits.map(([host, path]) => visit(`${peer.runFile.gateway}/${path}`, { host: `${host}.test` }))
      expect((await Promise.all(responses)).map(({ status }) => status)).toEqual([200, 410, 410, 410])
    }
  })

  it('hides a raw block under another codec, although an old double hash names only one', async () => {
    const folder = writeFiles(cluster.directoryOf('leaves'), { file: 'a leaf' })
    await a.must('add', '--wait', '--public', '--cid-version', '1', '--no-preserve', folder)
    const alias = `${CID.createV1(0x70, CID.parse(cidOf('a leaf')).multihash).toString()}?format=raw`
    await becomes(200, alias)
    await deny(legacy(cidOf('a leaf')))
    await becomes(404, alias)
  })

  it('gives an outsider no block by Bitswap, also after a restart of the node', async () => {
    const root = await add('swap', ['only', 'shared'])
    const other = await add('other', ['bad/below', 'first', 'second'])
    const [only, shared, bad] = [
      await resolve(`${root}/only`),
      await resolve(`${root}/shared`),
      await resolve(`${other}/bad`),
    ]
    const hidden = [root, only, bad, asRaw(bad), await resolve(`${other}/bad/below`)]
    await a.must('pin', 'add', '--public', shared)
    await deny(modern(root), legacy(bad))
    await becomes(404, hidden.at(-1) ?? '')
    const gets = (cid: string, timeout = '30s'): Promise<boolean> =>
      outsider.call(`block/stat?arg=${cid}&timeout=${timeout}`).then(Boolean, () => false)
    const expectOnly = async (allowed: string): Promise<void> => {
      await connectNodeTo(a, await outsider.address())
      const early = hidden.map((cid) => gets(cid, '2s'))
      expect(await gets(allowed)).toBe(true)
      expect(await Promise.all([...early, ...hidden.map((cid) => gets(cid, '2s'))])).not.toContain(true)
    }
    await expectOnly(shared)
    const [pid, second] = [ipfsNodeOf(a), await resolve(`${other}/second`)]
    process.kill(pid, 'SIGKILL')
    await until('the node has restarted', async () => ipfsNodeOf(a) > 0 && ipfsNodeOf(a) !== pid)
    await expectOnly(second)
    await a.must('deny', 'rm', modern(root))
    expect(await gets(only)).toBe(true)
  })
})
