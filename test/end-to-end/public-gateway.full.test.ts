/**
 * What a stranger gets from the public gateway, with both kinds of IPFS node. A connected Kubo records what the node of
 * the peer asks for.
 */
import * as dagPb from '@ipld/dag-pb'
import { createClient } from '@pinset/client'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { sha256 } from 'multiformats/hashes/sha2'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { type IncomingMessage, request } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { startNginx } from '../support/processes/nginx.ts'
import { blocksOf } from '../support/processes/pages.ts'
import { writeFiles } from '../support/processes/sample-files.ts'
import {
  callProxy,
  cidOf,
  connectNodeTo,
  inlineCidOf,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'
import { hasTools } from '../support/tools.ts'

const CODECS = { raw: 0x55, dagPb: 0x70, dagJson: 0x01_29 }

interface Visit {
  /** Of a proxy. */
  readonly socketPath?: string
  readonly method?: string
  readonly headers?: Record<string, string>
}

/** Every way to ask for a CID. */
const VISITS: readonly (Visit & { readonly suffix?: string })[] = [
  {},
  { suffix: '/' },
  { suffix: '/a.txt' },
  { method: 'HEAD' },
  ...['raw', 'car', 'tar', 'dag-json'].map((format) => ({ suffix: `?format=${format}` })),
  { headers: { accept: 'text/html' } },
  { headers: { 'if-none-match': '*' } },
  { headers: { 'if-none-match': '*' }, suffix: '?format=raw' },
  { headers: { 'if-none-match': '*' }, suffix: '?format=car' },
  { headers: { 'cache-control': 'only-if-cached' } },
  { headers: { 'cache-control': 'only-if-cached' }, method: 'HEAD' },
  { headers: { range: 'bytes=0-1' } },
]

/** Unlike `fetch`, this can set the header `Host`. */
async function visit(peer: SpawnedPeer, path: string, options: Visit = {}) {
  const sent = request(`${peer.runFile.gateway}${path}`, { ...options, agent: false }).end()
  const [response] = (await once(sent, 'response')) as [IncomingMessage]
  const { date: _, ...headers } = response.headers
  return { status: response.statusCode, headers, body: await text(response) }
}

const withCodec = (cid: string, codec: number): string => CID.createV1(codec, CID.parse(cid).multihash).toString()

describe.skipIf(!hasKubo).each(['the built-in node', 'Kubo'])('the public gateway with %s', (kind) => {
  const stack = new AsyncDisposableStack()
  const isKubo = kind === 'Kubo'
  let cluster: SpawnedCluster
  let outsider: TestKubo
  let peer: SpawnedPeer

  const get = (path: string, options?: Visit) => visit(peer, path, options)
  const outsiderStat = async () =>
    JSON.parse(await outsider.call('bitswap/stat')) as { MessagesReceived: number; BlocksSent: number }
  const isServed = (path: string) => until(`${path} is served`, async () => (await get(path)).status === 200)
  const childOf = async (cid: string, name: string): Promise<string> =>
    (JSON.parse(await callProxy(peer, `resolve?arg=/ipfs/${cid}/${name}`)) as { Path: string }).Path.slice(
      '/ipfs/'.length,
    )

  async function add(name: string, files: Record<string, string>, ...flags: readonly string[]): Promise<string> {
    return (await peer.must('add', '-Q', writeFiles(cluster.directoryOf(name), files), ...flags)).trim()
  }

  /** Each response must equal the response for a CID that nobody has, also at the subdomain. */
  async function expectUnknown(...cids: readonly string[]): Promise<void> {
    for (const { suffix = '', ...options } of VISITS) {
      const expected = await get(`/ipfs/${cidOf('nobody has this')}${suffix}`, options)
      // The specification wants 412 if a gateway does not have the content of such a request.
      const status = options.headers?.['cache-control'] === undefined ? 404 : 412
      expect(expected).toMatchObject({ status, headers: { 'cache-control': 'no-store' } })
      for (const cid of cids) {
        // Such a response has only the bytes of its own address.
        if (suffix === '?format=raw' && CID.parse(cid).multihash.code === identity.code) continue
        const what = `${cid}${suffix} ${JSON.stringify(options)}`
        expect(await get(`/ipfs/${cid}${suffix}`, options), what).toEqual(expected)
        const host = `${CID.parse(cid).toV1().toString()}.ipfs.localhost`
        if (host.indexOf('.') > 63) continue
        const path = suffix.startsWith('/') ? suffix : `/${suffix}`
        expect(await get(path, { ...options, headers: { ...options.headers, host } }), what).toEqual(expected)
      }
    }
  }

  beforeAll(async () => {
    outsider = stack.use(await TestKubo.start())
    const kubo = isKubo ? stack.use(await TestKubo.start()) : undefined
    cluster = stack.use(new SpawnedCluster())
    peer = await cluster.add(kubo ? ['--ipfs', await kubo.url()] : [])
    const address = await outsider.address()
    if (kubo === undefined) {
      await connectNodeTo(peer, address)
    } else {
      for (const call of ['swarm/connect', 'swarm/peering/add']) await kubo.call(`${call}?arg=${address}`)
    }
    await isServed('/ipfs/bafkqaaa?format=raw')
  })
  afterAll(() => stack.disposeAsync())

  it('gives the same 404 for private, removed, foreign and unknown CIDs, and looks for none of them', async () => {
    const diary = await add('diary', { 'a.txt': 'a secret' })
    const removed = await add('removed', { 'a.txt': 'was public' }, '--public')
    await isServed(`/ipfs/${removed}/a.txt`)
    await peer.must('pin', 'rm', removed)
    const unpinned = await add('unpinned', { 'a.txt': 'no pin' }, '--no-pin')
    const form = new FormData()
    form.append('file', new Blob(['only the outsider has this']))
    const { Hash: foreign } = JSON.parse(await outsider.call('add', form)) as { Hash: string }
    const links = dagPb.encode({ Data: Uint8Array.of(8, 1), Links: [{ Name: 'a.txt', Hash: CID.parse(diary) }] })
    const inline = CID.createV1(CODECS.dagPb, identity.digest(links)).toString()
    const inner = await childOf(diary, 'a.txt')
    const before = await outsiderStat()
    await expectUnknown(diary, inner, removed, unpinned, foreign, inline, inlineCidOf('<h1>Log in</h1>'))
    expect(await outsiderStat()).toMatchObject({ MessagesReceived: before.MessagesReceived, BlocksSent: 0 })

    // The API does search, and the outsider notices it.
    expect(await (await peer.fetch(`/ipfs/${foreign}`)).text()).toBe('only the outsider has this')
    await until('the outsider has counted the search', async () => {
      const { MessagesReceived, BlocksSent } = await outsiderStat()
      return MessagesReceived > before.MessagesReceived && BlocksSent > 0
    })
    const missing = cidOf('a private pin that nobody has')
    await peer.must('pin', 'add', missing, '--private')
    await expectUnknown(foreign, missing)
  })

  it('serves a public pin with its paths and blocks, until the moment at which it becomes private', async () => {
    const site = await add('site', { 'a.txt': 'hello', 'deep/b.txt': 'below' }, '--public', '--cid-version', '0')
    const [file, deep] = [await childOf(site, 'a.txt'), await childOf(site, 'deep')]
    const v1 = CID.parse(site).toV1().toString()
    for (const cid of [site, v1]) expect(await get(`/ipfs/${cid}/a.txt`)).toMatchObject({ status: 200, body: 'hello' })
    expect(await get('/deep/b.txt', { headers: { host: `${v1}.ipfs.localhost` } })).toMatchObject({ body: 'below' })
    for (const path of [file, `${deep}/b.txt`]) await isServed(`/ipfs/${path}`)
    if (!isKubo) await isServed(`/ipfs/${withCodec(deep, CODECS.raw)}`)

    await peer.must('pin', 'set', site, '--private')
    await expectUnknown(site, v1, file, deep, withCodec(deep, CODECS.raw))
  })

  it('serves a client that fetches block by block, until the pin is removed', async () => {
    const files = { 'a/b/c.txt': 'three levels', 'long.txt': 'many chunks '.repeat(100) }
    const root = await add('blocks', files, '--public', '--cid-version', '1', '--chunker', 'size-500')
    const refs = await callProxy(peer, `refs?arg=${root}&recursive=true`)
    const inner = Array.from(refs.matchAll(/"Ref":"(\w+)"/gu), ([, cid = '']) => cid)
    expect(inner).toHaveLength(7)
    for (const cid of [root, ...inner]) {
      const response = await fetch(`${peer.runFile.gateway}/ipfs/${cid}?format=raw`)
      const { digest } = await sha256.digest(await response.bytes())
      expect(Buffer.from(digest), cid).toEqual(Buffer.from(CID.parse(cid).multihash.digest))
    }
    await peer.must('pin', 'rm', root)
    for (const cid of inner) expect((await get(`/ipfs/${cid}?format=raw`)).status).toBe(404)
  })

  it('does not follow the links of a direct pin, or the links that a public file has under another codec', async () => {
    const folder = await add('direct', { 'a.txt': 'below a direct pin' }, '--no-pin')
    await peer.must('pin', 'add', folder, '--mode', 'direct', '--public')
    await isServed(`/ipfs/${folder}?format=raw`)
    const secret = await childOf(folder, 'a.txt')
    await expectUnknown(secret)
    expect((await get(`/ipfs/${folder}/a.txt`)).status).toBe(404)
    for (const format of ['car', 'tar']) {
      expect(await get(`/ipfs/${folder}?format=${format}`).then(({ body }) => body, String)).not.toContain('below a')
    }

    const notes = await add(
      'notes',
      { 'a.json': JSON.stringify({ a: { '/': secret } }) },
      '--public',
      '--no-preserve',
      '--cid-version',
      '1',
    )
    const file = await childOf(notes, 'a.json')
    for (const path of [`${notes}/a.json`, file]) await isServed(`/ipfs/${path}`)
    await peer.must('pin', 'add', file, '--public')
    const asLink = `/ipfs/${withCodec(file, CODECS.dagJson)}`
    expect(await get(`${asLink}?format=raw`)).toMatchObject({
      status: 200,
      body: JSON.stringify({ a: { '/': secret } }),
    })
    expect((await get(`${asLink}/a`)).status).toBe(404)
    expect(await get(`${asLink}?format=car`).then(({ body }) => body, String)).not.toContain('below a')
    await expectUnknown(secret)
  })

  it('tells clients whether its node is a Kubo, so that the web page does not call its pins secret', async () => {
    const { ipfs } = await createClient({ url: peer.runFile.api }).id()
    expect(ipfs?.servesEverybody === true).toBe(isKubo)
  })

  it('has no API, and tells its address to the members', async () => {
    const token = (await peer.must('users', 'add', 'root', '--scope', 'admin')).trim()
    const headers = { authorization: `Bearer ${token}` }
    const diary = await add('diary', { 'a.txt': 'a secret' })
    for (const path of ['/', '/id', '/pins', '/health', '/metrics', `/ls/${diary}`, `/ipfs/${diary}/a.txt`]) {
      expect((await get(path, { headers })).status, path).toBe(404)
    }
    expect((await get(`/pins/${diary}`, { method: 'DELETE', headers })).status).toBe(405)
    expect(await (await peer.fetch('/peers')).json()).toMatchObject({ gateway: peer.runFile.gateway })
    expect(await (await peer.fetch('/metrics')).text()).toMatch(/requests_total\{api="gateway".*status="404"/u)
  })
})

describe('the public gateway of a cluster (N=3)', () => {
  it('serves a pin that only others store, and never a pin that became private while the peer was off', async () => {
    await using cluster = await SpawnedCluster.of(3)
    const [a, b, c] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)]
    const file = cluster.directoryOf('poster')
    writeFileSync(file, 'a poster')
    const cid = (
      await a.must('add', '-Q', file, '--public', '--replication', '1', '--allocations', a.runFile.peerId)
    ).trim()
    await cluster.agree()
    expect(await visit(c, `/ipfs/${cid}`)).toMatchObject({ status: 200, body: 'a poster' })

    await c.stop()
    await a.must('pin', 'set', cid, '--private')
    await Promise.all([a.stop(), b.stop()])
    await c.start()
    const unavailable = await visit(c, `/ipfs/${cid}`)
    expect(unavailable.status).toBe(503)
    expect(await visit(c, `/ipfs/${cidOf('unknown')}`)).toEqual(unavailable)
    await b.start()
    const status = await until('the peer has caught up', async () => {
      const response = await visit(c, `/ipfs/${cid}`)
      return response.status !== 503 && response.status
    })
    expect(status).toBe(404)
  })
})

describe.skipIf(!hasTools('nginx'))('the public gateway behind the nginx of the guide', () => {
  it('keeps host names apart in the cache, and shows a rollback at once', async () => {
    await using cluster = await SpawnedCluster.of(1)
    const peer = cluster.peer(1)
    const location = blocksOf('docs/guide/publish.md').find(({ language }) => language === 'nginx')?.text ?? ''
    const server = location.replace('http://127.0.0.1:9098', peer.runFile.gateway ?? '')
    await using nginx = await startNginx(cluster.directoryOf('nginx'), server)
    const pageAt = async (host: string, headers = {}): Promise<string> =>
      (await visit(peer, '/', { socketPath: nginx.socket, headers: { host, ...headers } })).body
    const site = cluster.directoryOf('site')
    mkdirSync(site)
    const hosts: string[] = []
    for (const page of ['one', 'two']) {
      writeFileSync(join(site, 'index.html'), page)
      const cid = await peer.must('add', '-Q', site, '--public', '--wait', '--cid-version', '1')
      hosts.push(`${cid.trim()}.ipfs.localhost`)
    }
    const [first = '', second = ''] = hosts
    await peer.must('publish', 'site', '--domain', 'www.example')

    expect([await pageAt(first, { 'x-forwarded-host': second }), await pageAt(second)]).toEqual(['one', 'two'])
    expect(await pageAt('www.example', { 'x-forwarded-host': first })).toBe('two')
    await peer.must('rollback', 'site')
    expect(await pageAt('www.example')).toBe('one')
    await peer.must('pin', 'set', '--private', '--all', 'site')
    expect(await pageAt('www.example')).toMatch(/^404/u)
    expect(await pageAt(second), 'from the cache').toBe('two')
  })
})
