/** Sends the same requests to the gateway of a real Kubo and to ours. Kubo also builds the content. */
import { silentLogger } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { type IncomingMessage, request } from 'node:http'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { KuboConnector } from '../../ipfs-connector/src/index.ts'
import { bytesOf, collect, file, streamOf } from '../../ipfs-connector/test/samples.ts'
import { TestNodes } from '../../ipfs-node/test/test-nodes.ts'
import { FORMAT_TYPES } from '../src/gateway/formats.ts'
import { createGateway } from '../src/index.ts'

const { cluster } = await shareCluster()
const FILES: Readonly<Record<string, string | Uint8Array>> = {
  'index.html': '<!doctype html><title>Start</title>',
  'lost.html': '<!doctype html><title>Lost</title>',
  'style.css': 'p{}',
  'film.png': bytesOf(600_000, 1),
  'docs/index.html': '<!doctype html><title>Docs</title>',
  'files/prices': '{"tea": 3}',
  'files/empty.txt': '',
  'files/Grüße 100%+.txt': 'hello',
  ...Object.fromEntries(Array.from({ length: 60 }, (_, at) => [`sharded/${at}.txt`, `number ${at}`])),
  _redirects: [
    '# A comment',
    '/old /docs/',
    '/soon /style.css 307\r',
    '/blog/:year/:title /posts/:title/:year 302',
    '/away/* https://example.org/:splat 308',
    '/style.css /lost.html 200',
    '/app/* /index.html 200',
    '/gone /lost.html 410',
    '/shop/* /lost.html 404',
  ].join('\n'),
}
/** No node has this block. */
const ABSENT = 'bafkreibzexyfioywq4mdicrl3rjnj24c6nlciamuonzr4dlcwjpsg7wkqm'
const SITE = { host: '{site}.ipfs.localhost:8080' }
const HEADERS = ['content-type', 'content-length', 'content-range', 'content-disposition', 'content-location']
const CACHE_HEADERS = ['etag', 'cache-control', 'x-ipfs-roots']

type Case = readonly [line: string, headers?: Readonly<Record<string, string>>]

/** The status, the body and all of the headers above are equal. */
const CONTENT: readonly Case[] = [
  ['GET /ipfs/{site}/'],
  ['GET /ipfs/{site}/?format=pdf&download=later'],
  ['GET /ipfs/{site}/docs/'],
  ['GET /ipfs/{site}/style.css'],
  ['GET /ipfs/{site}/style.css?filename=mine.txt'],
  ['GET /ipfs/{site}/style.css?filename=mine.css&download=true'],
  ['GET /ipfs/{site}/film.png'],
  ['HEAD /ipfs/{site}/film.png'],
  ['GET /ipfs/{site}/film.png', { range: 'bytes=262100-262200' }],
  ['GET /ipfs/{site}/film.png', { range: 'bytes=-5' }],
  ['GET /ipfs/{site}/film.png', { range: 'bytes=599990-700000' }],
  ['GET /ipfs/{site}/film.png', { range: 'bytes=5-6,0-1' }],
  ['GET /ipfs/{site}/style.css', { range: 'bytes=0-1', 'if-range': '"other"' }],
  ['GET /ipfs/{site}/style.css', { 'cache-control': 'only-if-cached' }],
  ['GET /ipfs/{site}/files/prices'],
  ['GET /ipfs/{site}/files/empty.txt'],
  ['GET /ipfs/{site}/files/Gr%C3%BC%C3%9Fe%20100%25+.txt'],
  ['GET /ipfs/{site}/link'],
  ...[0, 7, 31, 59].map((at): Case => [`GET /ipfs/{site}/sharded/${at}.txt`]),
  ['GET /ipfs/{site}/files?format=raw'],
  ['HEAD /ipfs/{site}/film.png?format=raw&filename=first.bin'],
  ['GET /ipfs/{site}', { accept: 'application/vnd.ipld.raw', range: 'bytes=3-9' }],
  ['GET /ipfs/{site}?format=raw', { accept: 'application/vnd.ipld.car' }],
  ['GET /ipfs/bafkqaaa?format=raw'],
  ['GET /ipfs/{cbor}'],
  ['GET /ipfs/{cbor}?format=cbor'],
  ['GET /ipfs/{cbor}', { accept: 'application/vnd.ipld.dag-cbor' }],
  ['GET /ipfs/{cbor}/next'],
  ['GET /ipfs/{cbor}/next?format=json&download=true'],
  ['GET /ipfs/{cbor}/next/sites/0/style.css'],
  ['GET /', SITE],
  ['GET /style.css', SITE],
  ['GET /app/a/b?c=d', SITE],
  ['GET /gone', SITE],
  ['GET /shop/cart', SITE],
]
/** The status and the headers `Location` and `Content-Range` are equal. The texts are each program's own. */
const OTHERS: readonly Case[] = [
  ['GET /ipfs/{site}/docs'],
  ['GET /ipfs/{site}/files/'],
  ['GET /ipfs/{site}/nothing'],
  ['GET /ipfs/{site}/old'],
  ['GET /ipfs/{site}/sharded/60.txt'],
  ['GET /ipfs/{site}/style.css', { 'if-none-match': '*' }],
  ['GET /ipfs/{site}/style.css?format=dag-json'],
  ['GET /ipfs/{site}/film.png', { range: 'bytes=600000-' }],
  ['GET /ipfs/{site}', { 'service-worker': 'script' }],
  ['GET /ipfs/nonsense'],
  [`GET /ipfs/${ABSENT}`, { 'cache-control': 'only-if-cached' }],
  ['GET /ipfs/{cbor}', { accept: 'text/html' }],
  ['GET /ipfs/{cbor}/', { accept: 'text/html' }],
  ['GET /ipfs/{cbor}?format=dag-json'],
  ['GET /ipfs/{cbor}/title'],
  ['GET /ipfs/{cbor}/nothing'],
  ['GET /ipfs/?uri=ipfs%3A%2F%2F{site}%2Fdocs'],
  ['GET /ipfs/{site}/docs/?a=b', { host: 'localhost:8080' }],
  ['GET /ipfs/{site}', { host: 'localhost:8080', 'x-forwarded-proto': 'https' }],
  ['GET /docs', SITE],
  ['GET /old', SITE],
  ['GET /soon', SITE],
  ['GET /blog/2026/spring', SITE],
  ['GET /blog/2026', SITE],
  ['GET /away/a/b', SITE],
]

/** Each format is requested for each of these paths. */
const PATHS = [
  '{site}/',
  '{site}/docs/',
  '{site}/film.png',
  '{site}/files/prices',
  '{site}/sharded/31.txt',
  '{site}/sharded/60.txt',
  '{site}/link',
  '{dated}',
  '{cbor}',
  '{cbor}/title',
  '{cbor}/next',
  '{cbor}/next/sites/0/style.css',
  '{signed}/link/style.css',
]

type Head = Readonly<Record<string, unknown>>

/** Our lists are longer than Kubo's. */
const LIST_HEADERS = ['access-control-allow-headers', 'access-control-expose-headers']
const listOf = (header: unknown): string[] => String(header).split(', ')

/** The headers that may differ from Kubo's. docs/DIVERGENCE.md gives the reasons. */
function ownHeaders(format: string, [line]: Case, theirs: Head): string[] {
  const isArchive = format === 'car' || format === 'tar'
  const isFile = ['none', 'json', 'cbor'].includes(format) && !String(theirs['etag']).includes('.')
  const isIndexPage = isFile && line.includes('/?')
  const hasOwnName = line.includes('filename=') ? isIndexPage : isArchive
  return [
    'date',
    ...(isArchive ? ['content-length'] : []),
    ...(format === 'car' ? ['etag'] : []),
    ...(isFile ? ['content-location'] : []),
    ...(hasOwnName ? ['content-disposition'] : []),
  ]
}

describe.skipIf(!hasKubo)('the gateway beside the gateway of Kubo', () => {
  const resources = new AsyncDisposableStack()
  const cids: Record<string, string> = {}
  const urls: Record<string, string> = {}

  beforeAll(async () => {
    const config = { 'Import.UnixFSDirectoryMaxLinks': 20, 'Import.UnixFSHAMTDirectoryMaxFanout': 8 }
    const kubo = resources.use(await TestKubo.start({ config }))
    const folder = resources.adopt(await mkdtemp(join(tmpdir(), 'pinset-gateway-')), (path) =>
      rm(path, { recursive: true }),
    )
    for (const [path, content] of Object.entries(FILES)) {
      await mkdir(dirname(join(folder, path)), { recursive: true })
      await writeFile(join(folder, path), content)
    }
    await symlink('style.css', join(folder, 'link'))
    const put = async (codec: string, value: unknown): Promise<{ readonly '/': string }> => {
      const form = new FormData()
      form.set('file', new Blob([JSON.stringify(value)]))
      return (JSON.parse(await kubo.call(`dag/put?store-codec=${codec}`, form)) as { Cid: { '/': string } }).Cid
    }
    cids['site'] = (await kubo.run('add', '-rQ', '--cid-version=1', folder)).trim()
    const next = await put('dag-json', { sites: [{ '/': cids['site'] }] })
    cids['cbor'] = (await put('dag-cbor', { title: 'a record', next }))['/']
    cids['dated'] = await kubo.add('with a date', 'mtime=1000000000')
    const payload = Buffer.from(CID.parse(cids['site']).bytes).toString('base64url')
    cids['signed'] = (await put('dag-jose', { payload, signatures: [{ signature: 'c2lnbg' }] }))['/']
    const links = ['cbor', 'dated', 'signed'].map((name) => ({ '/': cids[name] }))
    const all = (await put('dag-cbor', links))['/']
    urls['reference'] = await kubo.gateway()

    const car = await (await fetch(`${urls['reference']}/ipfs/${all}?format=car`)).bytes()
    const builtIn = await resources.adopt(new TestNodes(), (nodes) => nodes.close()).start()
    const onKubo = new KuboConnector({
      api: await kubo.url(),
      clusterId: () => '0123456789abcdef',
      logger: silentLogger,
    })
    for (const [kind, content] of Object.entries({ 'the built-in node': builtIn.ipfs, Kubo: onKubo })) {
      resources.defer(() => content.stop())
      if (kind !== 'Kubo') await collect(content.add(streamOf([file('all.car', car)]), { format: 'car' }))
      const gateway = createGateway(
        { content, signedUrls: cluster, logger: silentLogger },
        { port: 0, stopGraceMs: 50 },
      )
      resources.defer(() => gateway.stop())
      urls[kind] = (await gateway.start()).url
    }
  }, 120_000)
  afterAll(() => resources.disposeAsync())

  const fill = (text: string): string => text.replaceAll(/\{(\w+)\}/gu, (_, name: string) => cids[name] ?? '')

  async function ask(server: string, [line, given = {}]: Case, names?: readonly string[]) {
    const [method, path] = fill(line).split(' ')
    const headers = Object.fromEntries(Object.entries(given).map(([name, value]) => [name, fill(value)]))
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(`${urls[server]}${path}`, { method, headers, agent: false }, resolve).on('error', reject).end()
    })
    const shown = (names ?? Object.keys(response.headers)).map((name) => [
      name,
      response.headers[name]?.toString().replace('; charset=utf-8', ''),
    ])
    return {
      head: { status: response.statusCode, ...Object.fromEntries(shown) } as Head,
      body: (await buffer(response)).toString('base64'),
    }
  }

  describe.each(['the built-in node', 'Kubo'])('with %s', (kind) => {
    const named = (cases: readonly Case[]) => cases.map((each) => [JSON.stringify(each), each] as const)

    it.each(named(CONTENT))('sends the same content for %s', async (_, each) => {
      const names = [...HEADERS, ...CACHE_HEADERS]
      const [ours, theirs] = await Promise.all([ask(kind, each, names), ask('reference', each, names)])
      expect(ours.head).toEqual(theirs.head)
      expect(ours.body === theirs.body).toBe(true)
    })

    it.each(Object.entries({ none: '*/*', ...FORMAT_TYPES }))(
      'has the headers of Kubo for the format %s',
      async (format, accept) => {
        const requests = PATHS.flatMap((path): Case[] => [
          [`GET /ipfs/${path}?format=${format}`],
          [`GET /ipfs/${path}`, { accept }],
          [`HEAD /ipfs/${path}?format=${format}&filename=mine`],
        ])
        for (const each of requests) {
          const [{ head: ours }, { head: theirs }] = await Promise.all([ask(kind, each), ask('reference', each)])
          const label = JSON.stringify(each)
          expect.soft(ours['status'] === 200, label).toBe(theirs['status'] === 200)
          if (theirs['status'] !== 200) continue

          const own = ownHeaders(format, each, theirs)
          const shared = Object.entries(theirs).filter(([name]) => !own.includes(name) && !LIST_HEADERS.includes(name))
          expect.soft(ours, label).toMatchObject(Object.fromEntries(shared))
          for (const name of LIST_HEADERS) {
            expect.soft(listOf(ours[name]), label).toEqual(expect.arrayContaining(listOf(theirs[name])))
          }
        }
      },
    )

    it.each(named(OTHERS))('has the same status for %s', async (_, each) => {
      const names = ['location', 'content-range']
      const [ours, theirs] = await Promise.all([ask(kind, each, names), ask('reference', each, names)])
      expect(ours.head).toEqual(theirs.head)
    })
  })
})
