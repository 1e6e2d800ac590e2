/** The Pinning Service API. `test/end-to-end/kubo.full.test.ts` uses it with the client of Kubo. */
import type { RequestResult } from '@pinset/endpoints'
import { DEFAULT_PIN_OPTIONS } from '@pinset/interface'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { cidOf, cidText, type InProcessPeer, json, send, startPeer, until } from '../../../test/support/peers/index.ts'
import { override, recordCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'

const shared = await shareCluster(3)
const { cluster, records, tokenOf, peerIds: PEERS } = shared
const url = shared.peers[0].urls.pinningService
const cid = await cidText('a film')
const cids = await Promise.all(['0', '1', '2', '3'].map(cidText))
const [firstCid = ''] = cids

const ANY_STATUS = 'queued,pinning,pinned,failed'

interface Page {
  readonly count: number
  readonly results: readonly RequestResult[]
}

/** Lists requests with any status, because no peer has the content of most of them. */
const list = (query: Record<string, string> = {}): Promise<Page> => listExactly({ status: ANY_STATUS, ...query })

async function listExactly(query: Record<string, string> = {}): Promise<Page> {
  const response = await send(`${url}/pins?${new URLSearchParams(query).toString()}`)
  expect(response.status, response.text).toBe(200)
  return json(response) as unknown as Page
}

const names = ({ results }: Page): readonly string[] => results.map(({ pin }) => pin.name)

async function call(method: string, path: string, body?: object, token = 'any-key'): ReturnType<typeof send> {
  const request = { method, headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' } }
  return await send(`${url}${path}`, { ...request, ...(body === undefined ? {} : { body: JSON.stringify(body) }) })
}

async function add(pin: object, path = '/pins'): Promise<RequestResult> {
  const response = await call('POST', path, pin)
  expect(response.status, response.text).toBe(202)
  return json(response) as unknown as RequestResult
}

/** The status changes while the peers work. */
const withoutStatus = ({ requestid, created, pin }: RequestResult): object => ({ requestid, created, pin })

const operatorPin = async (): Promise<unknown> => cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: await cidOf('a film') })

describe('Pinning Service API: requests', () => {
  it('show the size of their content when it is known', async () => {
    await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: await cidOf('a film'), bytes: 1234 })
    expect((await add({ cid, name: 'film' })).info).toMatchObject({ dag_size: '1234' })
  })

  it('each have an id and a time of their own, also for one CID', async () => {
    const cid = String(await shared.offer('a complete film'))
    const film = await add({ cid, name: 'film', meta: { app: 'photos' } })
    const copy = await add({ cid, name: 'copy' })
    await shared.untilSettled()
    const nodes = await Array.fromAsync(cluster.peers())

    expect(json(await call('GET', `/pins/${film.requestid}`))).toEqual({
      requestid: expect.stringMatching(new RegExp(`^${cid}-[0-9a-f]{16}$`, 'u')),
      status: 'pinned',
      created: expect.stringMatching(/^20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/u),
      pin: { cid, name: 'film', meta: { app: 'photos' } },
      delegates: nodes.flatMap(({ ipfs }) => ipfs?.addresses),
      info: { status_details: 'pinned on 3 of 3 peers', dag_size: '15' },
    })
    expect(copy.created > film.created).toBe(true)
    expect(json(await call('GET', `/pins/${film.requestid}`))).toMatchObject(withoutStatus(film))
    expect(json(await call('GET', `/pins/${copy.requestid}`))).toMatchObject(withoutStatus(copy))
  })

  it('end one by one, and the pin with the last one', async () => {
    const film = await add({ cid })
    const copy = await add({ cid })
    expect(await call('DELETE', `/pins/${film.requestid}`)).toMatchObject({ status: 202, text: '' })
    expect((await records()).size).toBe(1)
    expect((await call('DELETE', `/pins/${copy.requestid}`)).status).toBe(202)
    expect((await records()).size).toBe(0)
    const again = await call('DELETE', `/pins/${copy.requestid}`)
    expect(again.status).toBe(404)
    const details = `there is no request ${copy.requestid}; it was deleted, or belongs to another user`
    expect(json(again)).toEqual({ error: { reason: 'NOT_FOUND', details } })
  })

  it('leave a pin alone that somebody else has made', async () => {
    await operatorPin()
    const { requestid } = await add({ cid })
    expect((await call('DELETE', `/pins/${requestid}`)).status).toBe(202)
    expect((await records()).size).toBe(1)
  })

  it('can be replaced: the new pin uses the allocated peers of the old one, which waits for it', async () => {
    const old = await add({ cid, name: 'site' })
    const next = await cidText('the next version')
    const replaced = await add({ cid: next, name: 'site' }, `/pins/${old.requestid}`)
    expect(replaced.requestid).not.toBe(old.requestid)
    expect((await records()).get(cid)?.requests).toMatchObject([{ successor: replaced.requestid }])
    expect((await call('GET', `/pins/${old.requestid}`)).status).toBe(404)
    expect((await records()).get(next)?.pin.pinUpdate?.toString()).toBe(cid)
    const renamed = await add({ cid: next, name: 'old site' }, `/pins/${replaced.requestid}`)
    expect(await list()).toMatchObject({ count: 1, results: [{ requestid: renamed.requestid }] })
  })

  it('give their own options to a replacement, not those of another name of their CID', async () => {
    const options = { replicationFactorMin: 1, replicationFactorMax: 2, visibility: 'private' } as const
    const site = { ...DEFAULT_PIN_OPTIONS, ...options, cid: await cidOf('a film'), name: 'site' }
    await cluster.pin(site)
    const [old] = (await list()).results
    await cluster.pin({ ...site, name: 'other', replicationFactorMax: 3, metadata: { a: 'b' } })
    await add({ cid: firstCid }, `/pins/${old?.requestid}`)
    const [next] = (await records()).get(firstCid)?.requests ?? []
    expect(next).toMatchObject({ ...options, name: 'site' })
    expect(next?.metadata).toEqual({})
  })

  it('are found by their CID too, as in IPFS Cluster', async () => {
    await add({ cid, name: 'film' })
    const copy = await add({ cid, name: 'copy' })
    expect(json(await call('GET', `/pins/${cid}`))).toMatchObject(withoutStatus(copy))
    expect((await call('DELETE', `/pins/${cid}`)).status).toBe(202)
    expect((await records()).size).toBe(0)
    for (const id of [cid, 'film']) expect((await call('GET', `/pins/${id}`)).status).toBe(404)
  })

  it('belong to their user', async () => {
    for (const name of ['alice', 'bob']) await shared.addUser(name, 'pin')
    const pins = recordCalls(cluster, 'pin')
    const { requestid } = json(await call('POST', '/pins', { cid }, tokenOf('alice')))
    const path = `/pins/${String(requestid)}`
    expect(json(await call('GET', `/pins?status=${ANY_STATUS}`, undefined, tokenOf('alice')))).toMatchObject({
      count: 1,
    })
    for (const token of [tokenOf('bob'), 'any-key']) {
      expect(json(await call('GET', `/pins?status=${ANY_STATUS}`, undefined, token))).toEqual({ count: 0, results: [] })
      for (const method of ['GET', 'DELETE']) expect((await call(method, path, undefined, token)).status).toBe(404)
    }
    expect(pins[0]?.[1]).toMatchObject({ actor: 'alice' })
    expect((await call('DELETE', path, undefined, tokenOf('alice'))).status).toBe(202)
  })

  it('may name more addresses than a pin can have', async () => {
    const origins = Array.from({ length: 30 }, (_, at) => `/ip4/127.0.0.1/tcp/${at + 1}/p2p/${PEERS[0]}`)
    expect((await add({ cid, origins })).pin.origins).toEqual(origins.slice(0, 20))
  })

  it('report a refusal, and a wrong CID', async () => {
    override(cluster, 'pin', () => async () => ({
      outcome: { kind: 'refused', code: 'too-many-requests', reason: 'the pin has no room' },
      revision: 1,
    }))
    const full = await call('POST', '/pins', { cid })
    expect(full.status).toBe(409)
    expect(json(full)['error']).toMatchObject({ details: `${cid} was not changed: the pin has no room` })
    const wrong = await call('POST', '/pins', { cid: 'film' })
    expect(json(wrong)['error']).toMatchObject({ reason: 'INVALID_REQUEST', details: expect.stringContaining('cid') })
  })
})

/** @returns a growing list of the entries that are read from the indexes of requests. */
function recordReadRequests(): unknown[] {
  const read: unknown[] = []
  override(cluster, 'state', (state) => async (options) => {
    const view = await state(options)
    const requests = view.requests.bind(view)
    view.requests = async function* (...selection) {
      for await (const request of requests(...selection)) {
        read.push(request)
        yield request
      }
    }
    return view
  })
  return read
}

describe('Pinning Service API: lists', () => {
  it('come in pages, the newest first, as the client of Kubo reads them', async () => {
    for (let at = 0; at < 25; at += 1) await add({ cid: await cidText(`${at % 20}`), name: `${at}` })
    const seen: string[] = []
    let before: string | undefined
    const read = recordReadRequests()
    for (let pages = 1; ; pages += 1) {
      const page = await list(before === undefined ? {} : { before })
      seen.push(...names(page))
      expect(page.count).toBe(25 - (pages - 1) * 10)
      if (page.count === page.results.length) break
      before = page.results.at(-1)?.created
    }
    expect(seen).toEqual(Array.from({ length: 25 }, (_, at) => `${24 - at}`))
    expect(read.length, 'no page counts all requests').toBe(11 + 11 + 5)
    const [, second] = (await list()).results
    expect(names(await list({ after: second?.created ?? '' }))).toEqual(['24'])
    expect(await list({ limit: '1' })).toMatchObject({ count: 25, results: [{ pin: { name: '24' } }] })
  })

  it.each([1, 2, 3, 4, 10])('have exact pages of %i, although requests have the same date', async (limit) => {
    const times = [9, 8, 8, 7, 7, 7, 7, 7, 6, 5, 5, 1, 1, 1]
    for (const [at, createdMs] of times.entries()) {
      await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: await cidOf(`${at}`), name: `${at}`, createdMs })
    }
    const seen: string[] = []
    for (let before = {}; seen.length < times.length;) {
      const { count, results } = await list({ ...before, limit: String(limit) })
      expect(count).toBe(times.length - seen.length)
      expect(results).toHaveLength(Math.min(limit, count))
      seen.push(...results.map(({ pin }) => pin.name))
      before = { before: results.at(-1)?.created }
    }
    expect(new Set(seen).size).toBe(times.length)
  })

  it('page through an import of one date, also in a search for its name', { timeout: 120_000 }, async () => {
    await using peer = await startPeer()
    const cids = await Promise.all(Array.from({ length: 10_500 }, (_, at) => cidOf(`${at}`)))
    const options = { ...DEFAULT_PIN_OPTIONS, name: 'photo', createdMs: 5, visibility: 'private' }
    await Array.fromAsync(peer.cluster.pinMany(Readable.from(cids.map((cid) => ({ ...options, cid })))))

    for (const search of ['', '&name=photo']) {
      const seen: RequestResult[] = []
      while (seen.length < cids.length) {
        const query = `status=${ANY_STATUS}&limit=1000&before=${seen.at(-1)?.created ?? ''}${search}`
        const page = json(await peer.ask('root', `GET /pins?${query}`, { api: 'pinningService' })) as unknown as Page
        const left = cids.length - seen.length
        expect([page.count, page.results.length]).toEqual([left, Math.min(left, 1000)])
        seen.push(...page.results)
      }
      expect(new Set(seen.map(({ pin }) => String(pin.cid))).size).toBe(cids.length)
      expect(new Set(seen.map(({ created }) => created)).size).toBe(cids.length)
    }
  })

  it('have the same times after a restore, and give none of them to a later import', async () => {
    const pinAll = async ({ cluster: target }: InProcessPeer, texts: readonly string[]): Promise<void> => {
      const options = { ...DEFAULT_PIN_OPTIONS, createdMs: 5, visibility: 'private' }
      const requests = await Promise.all(texts.map(async (text) => ({ ...options, cid: await cidOf(text) })))
      await Array.fromAsync(target.pinMany(Readable.from(requests)))
    }
    const timesOf = async (peer: InProcessPeer): Promise<unknown[]> => {
      const response = await peer.ask('root', `GET /pins?status=${ANY_STATUS}`, { api: 'pinningService' })
      return (json(response) as unknown as Page).results.map(({ pin, created }) => [pin.cid, Date.parse(created)])
    }

    await using old = await startPeer()
    await pinAll(old, ['0', '1', '2'])
    await using restored = await startPeer({ backup: await buffer(old.cluster.backup()), tokens: old.tokens })
    await pinAll(restored, ['3'])
    expect(await timesOf(restored)).toEqual([[cids[3], 8], ...(await timesOf(old))])
  })

  it('compare times that have nanoseconds', async () => {
    await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: await cidOf('a film'), createdMs: 5 })
    const counts = (name: string): Promise<number[]> =>
      Promise.all(
        ['004999999', '005000000', '005000001'].map(
          async (fraction) => (await list({ [name]: `1970-01-01T00:00:00.${fraction}Z` })).count,
        ),
      )
    expect([await counts('before'), await counts('after')]).toEqual([
      [0, 0, 1],
      [1, 0, 0],
    ])
  })

  it.each([
    [{ name: 'Film' }, ['Film']],
    [{ name: 'Film', match: 'exact' }, ['Film']],
    [{ name: 'film', match: 'iexact' }, ['film', 'Film']],
    [{ name: 'Fi', match: 'partial' }, ['Film 2', 'Film']],
    [{ name: 'FI', match: 'ipartial' }, ['film', 'Film 2', 'Film']],
    [{ cid: `${cids[1]},${cids[3]}` }, ['song', 'Film 2']],
    [{ meta: '{"app":"photos"}' }, ['Film 2', 'Film']],
    [{ meta: '{"app":"photos","year":"2026"}' }, ['Film 2']],
    [{ meta: '{"app":"photos"}', name: 'film', match: 'ipartial', cid: firstCid }, ['Film']],
  ])('filter by %j', async (query, found) => {
    const pins = [
      { name: 'Film', meta: { app: 'photos' } },
      { name: 'Film 2', meta: { app: 'photos', year: '2026' } },
      { name: 'film' },
      { name: 'song' },
    ]
    for (const [at, pin] of pins.entries()) await add({ cid: cids[at], ...pin })
    const page = await list(query)
    expect(names(page)).toEqual(found)
    expect(page.count).toBe(found.length)
  })

  it('show and count pinned requests, unless the query names other statuses', async () => {
    shared.failToFetch(await cidOf('pin_error'))
    await shared.offer('pinned')
    for (const name of ['pinned', 'pin_error']) await add({ cid: await cidText(name), name })
    await shared.untilSettled()
    const onStoppedPeer = { replicationFactorMin: 1, replicationFactorMax: 1, userAllocations: [PEERS[1]] }
    await cluster.pin({ ...DEFAULT_PIN_OPTIONS, ...onStoppedPeer, cid: await cidOf('pin_queued'), name: 'pin_queued' })
    const { requestid } = await add({ cid: await cidText('pinning'), name: 'pinning' })
    await shared.turnOff(1, 2)
    await until(async () => json(await call('GET', `/pins/${requestid}`))['status'] === 'pinning')

    expect(names(await listExactly())).toEqual(['pinned'])
    expect(names(await list({ status: 'queued' }))).toEqual(['pin_queued'])
    expect(names(await list({ status: 'queued,pinning' }))).toEqual(['pinning', 'pin_queued'])
    expect(await list({ status: 'failed' })).toMatchObject({
      count: 1,
      results: [
        {
          status: 'failed',
          info: { status_details: expect.stringMatching(/^pinned on 0 of 3 peers; p0: no space left; p1: /u) },
        },
      ],
    })
    expect(await list({ status: 'queued,pinning,pinned,failed', limit: '1' })).toMatchObject({ count: 4 })
  })

  it('do not show a request as pinned if only a peer that does not respond has to hold it', async () => {
    await cluster.pin({
      ...DEFAULT_PIN_OPTIONS,
      cid: await shared.offer('only on p1'),
      userAllocations: [PEERS[1]],
      replicationFactorMin: 1,
      replicationFactorMax: 1,
    })
    await shared.untilSettled()
    expect((await listExactly()).count).toBe(1)

    await shared.turnOff(1)
    expect((await listExactly()).count).toBe(0)
    expect((await list({ status: 'queued' })).count).toBe(1)
  })

  it('read only the status of their own pins while many others are not complete', async () => {
    await add({ cid: String(await shared.offer('a short film')), name: 'film' })
    await shared.untilSettled()
    await add({ cid: firstCid, name: 'song' })
    const pins = { byStatus: { pinning: 100_000 }, arrivingBytes: 0 }
    override(
      cluster,
      'peers',
      (peers) =>
        async function* (options) {
          for await (const peer of peers(options)) yield { ...peer, pins }
        },
    )
    const asked = recordCalls(cluster, 'statusAll')

    expect(names(await listExactly())).toEqual(['film'])
    expect(names(await list({ status: 'queued,pinning' }))).toEqual(['song'])
    expect(asked.map(([filter]) => filter?.cids?.length)).toEqual([2, 1, 2, 1])
  })

  it.each(['limit=0', 'limit=1001', 'match=any', 'before=yesterday', 'meta=1', 'meta={"a":1}', 'status=done', 'x=1'])(
    'refuse %s',
    async (query) => {
      const response = await call('GET', `/pins?${query}`)
      expect(response.status).toBe(400)
      expect(json(response)).toEqual({ error: { reason: 'INVALID_REQUEST', details: expect.any(String) } })
    },
  )
})
