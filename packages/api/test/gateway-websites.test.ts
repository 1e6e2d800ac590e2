/**
 * What `gateway-like-kubo.test.ts` cannot compare: published sites, our own pages, and limits. The blocks are real, and
 * in memory.
 */
import { CODECS, DAG_PB, RAW } from '@pinset/dag'
import { IpfsError, silentLogger } from '@pinset/interface'
import { buildTree } from '@pinset/unixfs'
import { CID } from 'multiformats/cid'
import { sha256 } from 'multiformats/hashes/sha2'
import { afterAll, beforeEach, describe, expect, it } from 'vitest'

import { type RawResponse, send } from '../../../test/support/peers/index.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { bytesOf, collect, file, must, streamOf } from '../../ipfs-connector/test/samples.ts'
import { createGateway } from '../src/index.ts'

const { cluster } = await shareCluster()
const DAG_CBOR = 0x71

const blocks = new Map<string, Uint8Array>()
const reads: string[] = []
let published: CID
let openReaders = 0

const components: Parameters<typeof createGateway>[0] = {
  signedUrls: cluster,
  logger: silentLogger,
  content: {
    async open() {
      openReaders += 1
      return {
        async getBlock(cid) {
          reads.push(cid.toString())
          const block = blocks.get(cid.toString())
          if (block === undefined) throw new IpfsError('the block did not arrive')
          return block
        },
        [Symbol.dispose]: () => {
          openReaders -= 1
        },
      }
    },
  },
  findWebsite: (name) => (name === 'shop.example' ? { name, resolve: async () => ({ cid: published }) } : undefined),
}
const gateway = createGateway(components, { port: 0, stopGraceMs: 50 })
const { url } = await gateway.start()
afterAll(() => gateway.stop())
beforeEach(() => void reads.splice(0))

async function add(files: Readonly<Record<string, string | Uint8Array>>): Promise<CID> {
  const entries = streamOf(Object.entries(files).map(([path, content]) => file(path, content)))
  const built = buildTree(entries, { wrapWithDirectory: true, cidVersion: 1 }, ({ cid, bytes }) => {
    blocks.set(cid.toString(), bytes)
  })
  return must((await collect(built)).at(-1)).cid
}

async function put(code: number, value: unknown): Promise<CID> {
  const bytes = must(CODECS.get(code)).encode(value)
  const cid = CID.createV1(code, await sha256.digest(bytes))
  blocks.set(cid.toString(), bytes)
  return cid
}

const site = (path: string, headers: Record<string, string> = {}): Promise<RawResponse> =>
  send(`${url}${path}`, { headers: { host: 'shop.example', ...headers } })
const get = (cid: CID, path: string, headers: Record<string, string> = {}, method = 'GET'): Promise<RawResponse> =>
  send(`${url}/ipfs/${cid.toString()}${path}`, { headers, method })

describe('a published site', () => {
  it('ignores the options of the gateway, such as filename', async () => {
    published = await add({ 'note.txt': '<script>' })
    const { headers, text } = await site('/note.txt?filename=a.html&format=tar&download=true')
    expect([text, headers['content-type'], headers['content-disposition']]).toEqual([
      '<script>',
      'text/plain; charset=utf-8',
      undefined,
    ])
  })

  it('names the file _redirects if a deep link is missing, but not if a file is missing', async () => {
    published = await add({ 'index.html': 'app' })
    expect((await site('/orders/7')).text).toMatch(/^404: .*_redirects/u)
    expect((await site('/favicon.ico')).text).not.toContain('_redirects')
  })

  it('lets caches keep a deep link only while its page stays the same', async () => {
    const version = (page: string): Promise<CID> => add({ 'index.html': page, _redirects: '/* / 200' })
    published = await version('one')
    const { headers, text } = await site('/items/a%2Fb')
    expect([text, headers['cache-control']]).toEqual(['one', 'no-cache'])
    const known = { 'if-none-match': must(headers.etag) }
    expect((await site('/items/a%2Fb', known)).status).toBe(304)
    published = await version('two')
    expect(await site('/items/a%2Fb', known)).toMatchObject({ status: 200, text: 'two' })
  })

  it('stays on its host when it adds a slash to the address of a folder', async () => {
    published = await add({ 'example.org/a': '' })
    expect((await site('//example.org')).headers.location).toBe('/example.org/')
  })
})

describe('_redirects', () => {
  it.each([
    ['/a /b?x=1&y=2#top', '/a?y=3&z=4', '/b?y=3&z=4&x=1#top'],
    ['/a/ /grüße', '/a', '/gr%C3%BC%C3%9Fe'],
    ['/a/* /b/:splat', '/a', '/b/'],
    ['/:id/:identity https://example.org:8080/:identity', '/1/2', 'https://example.org:8080/2'],
    ['/:name/* /:splat/:name', '/example.org', '/example.org'],
    ['/a/* /:splat', '/a/%5Cexample.org%0D%0Ax', '/%5Cexample.org%0D%0Ax'],
  ])('with the rule %s sends %s to %s', async (rule, path, location) => {
    published = await add({ _redirects: rule })
    expect(await site(path)).toMatchObject({ status: 301, headers: { location, 'cache-control': 'no-store' } })
  })

  it.each([
    ['/a', /line 2: write FROM TO/u],
    ['/a /b 301!', /line 2: the status/u],
    ['/*/a /b', /line 2: FROM/u],
    ['/a javascript:alert(1)', /line 2: TO/u],
    ['/a http://127.0.0.1/ 200', /line 2: with the status 200, TO must be a path/u],
    ['#'.repeat(70_000), /cannot exceed 65536 bytes/u],
  ])('explains the invalid line %#, and still sends files', async (line, message) => {
    published = await add({ _redirects: `# Rules\n${line}`, 'file.txt': 'text' })
    expect(await site('/a')).toMatchObject({ status: 500, text: expect.stringMatching(message) as string })
    expect((await site('/file.txt')).text).toBe('text')
  })

  it('limits the length of a redirect', async () => {
    published = await add({ _redirects: `/* /${':splat/'.repeat(100)}` })
    expect((await site(`/${'a'.repeat(100)}`)).status).toBe(400)
  })

  it('sends an error page whole, and 404 if the page of a rule does not exist', async () => {
    published = await add({ _redirects: '/a /lost.html 404\n/b /nothing 200', 'lost.html': 'lost' })
    expect(await site('/a', { range: 'bytes=0-1', 'if-none-match': '*' })).toMatchObject({ status: 404, text: 'lost' })
    expect((await site('/b')).status).toBe(404)
  })
})

describe('the pages of the gateway', () => {
  it('list a large directory in pages, which together have each entry once', async () => {
    const names = Array.from({ length: 2000 }, (_, at) => `${at}-${'x'.repeat(120)}`)
    const root = await add(Object.fromEntries(names.map((name) => [name, 'x'])))
    const pages = [(await get(root, '/')).text, (await get(root, '/?page=2')).text]
    const listed = pages.map((page) => [...page.matchAll(/href="\.\/([^"]+)"/gu)].map(([, name = '']) => name))
    expect(listed.map(({ length }) => length)).toEqual([1000, 1000])
    expect(listed.flat().toSorted()).toEqual(names.toSorted())
    expect(pages.map((page) => page.includes('Next page'))).toEqual([true, false])
  })

  it('show the fields of a CBOR block as text, with links that lead to other blocks', async () => {
    const folder = await add({ 'a.txt': 'linked' })
    const record = await put(DAG_CBOR, { '<b>': '<script>', list: [folder] })
    const { text } = await get(record, '/', { accept: 'text/html' })
    expect(text).toContain('<td>&#60;b&#62;<td>&#60;script&#62;')
    const [, link] = /href="\.(\/[^"]+)"/u.exec(text) ?? []
    expect((await get(record, `${link}a.txt`)).text).toBe('linked')
  })
})

describe('content with a defect', () => {
  it('has a range beside a missing block, and a whole download breaks off', async () => {
    const film = Buffer.from(bytesOf(3 * 262_144, 5))
    const root = await add({ film })
    const missing = (await put(RAW, film.subarray(262_144, 524_288))).toString()
    blocks.delete(missing)
    expect((await get(root, '/film', { range: 'bytes=-5' })).status).toBe(206)
    expect((await get(root, '/film', {}, 'HEAD')).status).toBe(200)
    expect(reads).not.toContain(missing)
    expect((await get(root, '/film').catch(() => ({ complete: false }))).complete).toBe(false)
  })

  it('has no tar archive if a name would leave the folder', async () => {
    const Links = [{ Name: '..', Hash: await add({ a: 'a' }) }]
    const root = await put(DAG_PB, { Data: Uint8Array.of(8, 1), Links })
    expect(await get(root, '?format=tar')).toMatchObject({
      status: 400,
      text: expect.stringContaining('cannot be unpacked') as string,
    })
  })
})

it('closes the reader after each kind of response', async () => {
  const root = await add({ 'a/b.txt': 'b', large: bytesOf(300_000, 6) })
  for (const path of [
    '',
    '/',
    '/a/b.txt',
    '/large',
    '/nothing',
    '?format=tar',
    '?format=car',
    '?format=car&dag-scope=x',
  ]) {
    for (const method of ['GET', 'HEAD']) {
      await get(root, path, {}, method)
      await get(root, path, { 'if-none-match': '*' }, method)
    }
  }
  await expect.poll(() => openReaders, { timeout: 10_000 }).toBe(0)
})
