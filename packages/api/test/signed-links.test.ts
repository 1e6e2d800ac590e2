/** Links that work without a token. */
import { signedPath } from '@pinset/endpoints'
import { IpfsError, type LogFields, silentLogger } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { createApi } from '../src/index.ts'
import { type RawResponse, send, startApi } from './api-fixture.ts'
import { cidOf, FakeCluster } from './fake-cluster.ts'
import { type GatewayFixture, startGateway } from './gateway-fixture.ts'

const anna = { name: 'anna', scope: 'read', expireAtMs: null } as const
const MINUTE_MS = 60_000
const link = (cid: CID, expireAtMs = Date.now() + MINUTE_MS, token = 'token-of-anna'): string =>
  signedPath(token, cid, expireAtMs)

describe('GET /signed: what a link shows', () => {
  let fixture: GatewayFixture
  let root: CID
  beforeAll(async () => {
    fixture = await startGateway({ requireLogin: true })
    await fixture.cluster.users.add(anna)
    root = CID.parse(await fixture.add({ 'site/index.html': '<img src="../cat.svg">', 'cat.svg': '<svg/>' }))
  })
  afterAll(() => fixture[Symbol.asyncDispose]())

  const get = (path: string, headers: Record<string, string> = {}): Promise<RawResponse> =>
    send(new URL(path, fixture.url).href, { headers })

  it('is the content of the CID, also through redirects and relative links, and in parts', async () => {
    const folder = `${link(root)}/site`
    const moved = await get(folder)
    expect(moved.status).toBe(301)
    const page = new URL(moved.headers.location ?? '', `${fixture.url}${folder}`)
    expect(await get(page.pathname)).toMatchObject({ status: 200, text: '<img src="../cat.svg">' })
    const image = new URL('../cat.svg', page).pathname
    expect(await get(image, { range: 'bytes=1-3' })).toMatchObject({ status: 206, text: 'svg' })
    expect((await get(`${link(root)}/`)).text).toContain('>cat.svg</a>')
  })

  it('is only one folder of the CID, if the link has a path', async () => {
    const site = signedPath('token-of-anna', root, Date.now() + MINUTE_MS, 'site')
    expect((await get(`${site}/index.html`)).status).toBe(200)
    const outside = ['', '/cat.svg'].map((rest) => site.replace(/\/site$/u, rest))
    const shortened = ['', '.0'].flatMap((depth) => outside.map((path) => path.replace('.1/', `${depth}/`)))
    for (const path of [...outside, ...shortened]) expect((await get(path)).status, path).toBe(403)
  })

  it('tells nothing about the folders above its path, also not in a CAR file', async () => {
    const site = signedPath('token-of-anna', root, Date.now() + MINUTE_MS, 'site')
    expect((await get(`${link(root)}?format=car`)).text).toContain('cat.svg\u0018')
    const car = await get(`${site}?format=car`)
    expect(car.text).toContain('index.html')
    // In a directory block, this byte follows each name.
    expect(car.text).not.toContain('cat.svg\u0018')
    expect((await get(`${site}/index.html`)).headers['x-ipfs-roots']).toBeUndefined()
  })

  it('stays in a sandbox, even at the name localhost, where a web site would lose the signature', async () => {
    const host = `localhost:${new URL(fixture.url).port}`
    const page = await get(`${link(root)}/site/`, { host, accept: 'text/html' })
    expect(page).toMatchObject({ status: 200, headers: { 'content-security-policy': /^sandbox / } })
  })

  it('is not told to other servers, and not kept by shared caches', async () => {
    for (const path of ['', '/', '/site', '/site/', '/cat.svg', '?format=car']) {
      const { headers } = await get(`${link(root)}${path}`)
      expect(headers['referrer-policy'], path).toBe('no-referrer')
      expect(headers['cache-control'], path).toMatch(/^(?:private|no-store)/u)
      expect(headers['x-ipfs-path'] ?? '', path).not.toContain('signed')
    }
  })
})

describe('GET /signed: what is refused', () => {
  it.each([true, false])(
    'is every link that is not exactly as it was made (requireLogin: %s)',
    async (requireLogin) => {
      await using fixture = await startApi({ requireLogin })
      const { cluster, url } = fixture
      await cluster.users.add(anna)
      const [cid, other] = [await cidOf('a'), await cidOf('b')]
      for await (const _ of cluster.createImportStream([{ path: 'a', content: 'a' }]));
      const good = link(cid)
      expect((await send(`${url}${good}`)).status).toBe(200)

      const [, , signature = ''] = good.split('/')
      const later = good.replace(/\d+/u, (seconds) => String(Number(seconds) + 1))
      const wrong = [
        good.replace(cid.toString(), other.toString()),
        later,
        good.replace(signature, signature.slice(0, -1)),
        good.replace(signature, 'x'),
        good.replace(signature, ''),
        link(cid, undefined, 'token-of-nobody'),
      ]
      for (const path of wrong) {
        const response = await send(`${url}${path}`, { headers: { accept: 'text/html' } })
        // After 401, the browser would ask for a password.
        expect(response, path).toMatchObject({
          status: 403,
          text: expect.stringContaining('ask for a new link') as string,
        })
      }
    },
  )

  it('is a link that has expired, or whose user was removed, also if the name is used again', async () => {
    await using fixture = await startApi({ requireLogin: true })
    const { cluster, url } = fixture
    await cluster.users.add(anna)
    const cid = await cidOf('a')
    const expired = await send(`${url}${link(cid, Date.now() - 2000)}`)
    expect(expired).toMatchObject({ status: 403, text: expect.stringContaining('was valid until') as string })
    await cluster.users.remove('anna')
    cluster.users.byToken.set('another-token', { ...anna, owner: 'anna', createdMs: 0 })
    expect((await send(`${url}${link(cid)}`)).status).toBe(403)
  })

  it('is everything except reading content', async () => {
    await using fixture = await startApi({ requireLogin: true })
    const { cluster, url } = fixture
    await cluster.users.add({ ...anna, scope: 'admin' })
    const cid = await cidOf('a')
    const [, , signature = ''] = link(cid).split('/')
    cluster.calls.length = 0
    for (const [method, path] of [
      ['POST', link(cid)],
      ['POST', `/signed/${signature}/ipfs/gc`],
      ['GET', `/signed/${signature}/allocations`],
      ['GET', `/signed/${signature}/ls/${cid.toString()}`],
      ['GET', `${link(cid)}/../../../../allocations`],
    ] as const)
      expect((await send(`${url}${path}`, { method })).status, path).toBeGreaterThanOrEqual(400)
    expect(cluster.calls).toEqual([])
  })
})

it('the log of the peer never has a signature', async () => {
  const cluster = new FakeCluster()
  await cluster.users.add(anna)
  const lines: LogFields[] = []
  const note = (_: string, fields: LogFields = {}): void => void lines.push(fields)
  const api = createApi({ cluster, logger: { ...silentLogger, warn: note, error: note } }, { port: 0 })
  const { url } = await api.start()
  const cid = await cidOf('a')
  cluster.failures.set('*', new IpfsError('the IPFS node does not answer'))
  expect((await send(`${url}${link(cid)}`)).status).toBe(502)
  await api.stop()
  expect(lines).toMatchObject([{ url: `/ipfs/${cid.toString()}` }])
})
