import { RevisionTimeoutError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { AS_ADMIN, cidOf, cidText, folderToCar, json, lines, send } from '../../../test/support/peers/index.ts'
import { fail, failAfter, override, recordAllCalls, recordCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'

const shared = await shareCluster(3)
const { cluster, url, get, post, remove, records, startApi, peerIds: PEERS } = shared
const cid = await cidText('a')
// No peer has the content of these pins, so no size arrives and changes the revision.
const revision = (): string => String(shared.revision())

describe('endpoints/pins.ts', () => {
  it('POST /pins/{cid} pins with the options given and answers the pin with its revision', async () => {
    const query = new URLSearchParams({
      name: 'n',
      'replication-min': '1',
      'replication-max': '2',
      'meta-a': 'b',
      'meta-empty': '',
      'expire-at': '2030-01-02T03:04:05Z',
      'user-allocations': `${PEERS[1]},${PEERS[2]}`,
      origins: `/ip4/127.0.0.1/tcp/1/p2p/${PEERS[1]}`,
      mode: 'direct',
    })
    const response = await post(`/pins/${cid}?${query}`)

    expect(response.status).toBe(200)
    expect(response.headers['x-pinset-revision']).toBe(revision())
    expect(response.headers['x-pinset-modified-index']).toBe(revision())
    expect(json(response)).toEqual({
      replication_factor_min: 1,
      replication_factor_max: 2,
      name: 'n',
      mode: 'direct',
      shard_size: 0,
      user_allocations: [PEERS[1], PEERS[2]],
      expire_at: '2030-01-02T03:04:05.000Z',
      metadata: { a: 'b', empty: '' },
      pin_update: null,
      origins: [`/ip4/127.0.0.1/tcp/1/p2p/${PEERS[1]}`],
      cid: cid,
      type: 'pin',
      allocations: [PEERS[1], PEERS[2]],
      max_depth: 0,
      reference: null,
      timestamp: expect.stringMatching(/^20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/u),
    })
  })

  it('POST /pins/{cid} without options prints null and zero times as IPFS Cluster does', async () => {
    expect(json(await post(`/pins/${cid}?name=&expire-at=&replication=-1`))).toMatchObject({
      user_allocations: null,
      expire_at: '0001-01-01T00:00:00Z',
      metadata: null,
      origins: null,
      allocations: [],
      max_depth: -1,
      replication_factor_min: -1,
      replication_factor_max: -1,
    })
  })

  it.each([
    'replication=x',
    'replication-min=1.5',
    'mode=sideways',
    'expire-in=bogus',
    'expire-in=1ms',
    'expire-at=tomorrow',
    'pin-update=nothing',
    'user-allocations=bob',
    'origins=/ip4/1.2.3.4/tcp/4001',
    'shard-size=-1',
    'if-modified-index=-1',
    'if-modified-index=x',
    `name=${'n'.repeat(1025)}`,
  ])('POST /pins/{cid}?%s is refused and nothing is pinned', async (query) => {
    const response = await post(`/pins/${cid}?${query}`)

    expect(response.status).toBe(400)
    expect(json(response)).toEqual({ code: 400, message: expect.any(String) })
    expect((await records()).size).toBe(0)
  })

  it('POST /pins/{cid} refuses an invalid CID of any length', async () => {
    expect((await post('/pins/nonsense')).status).toBe(400)
    expect((await post(`/pins/${'Q'.repeat(900)}`)).status).toBe(400)
    expect((await post('/pins/%E0%A4%A')).status).toBe(400)
  })

  it('POST /pins/{cid} takes an empty body, and refuses options in it', async () => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' } }

    expect((await send(`${url}/pins/${cid}`, request)).status).toBe(200)
    expect((await send(`${url}/pins/${cid}`, { ...request, body: '{}' })).status).toBe(200)
    expect((await send(`${url}/pins/${cid}`, { ...request, body: 'visibility=private' })).status).toBe(400)
  })

  it.each(['ipfs', 'ipld'])('POST and DELETE /pins/%s/{cid} do the same as /pins/{cid}', async (namespace) => {
    expect((await post(`/pins/${namespace}/${cid}?name=n`)).status).toBe(200)
    expect([...(await records()).keys()]).toEqual([cid])
    expect((await remove(`/pins/${namespace}/${cid}/`)).status).toBe(200)
    expect((await records()).size).toBe(0)
  })

  it.each(['/ipfs/CID/my album/cat.jpg', '/ipns/example.org', '/ipns/example.org/cat.jpg', '/ipld/CID/cat/picture'])(
    'POST and DELETE /pins%s change the pin of the CID that is there now',
    async (pattern) => {
      const path = pattern.replace('CID', cid)
      const there = await cidOf('cat')
      override(cluster.content, 'resolve', () => async (asked) => (asked === path ? there : await cidOf('elsewhere')))
      expect(json(await post(`/pins${encodeURI(path)}?name=cat&mode=direct`))).toMatchObject({
        cid: there.toString(),
        name: 'cat',
        mode: 'direct',
      })
      expect((await remove(`/pins${encodeURI(path)}`)).status).toBe(200)
      expect((await records()).size).toBe(0)
    },
  )

  it('POST /pins/ipfs/{cid}/{path} answers 404 when there is nothing, and says how to look', async () => {
    const response = await post(`/pins/ipfs/${await shared.storeFolder({ album: 'pictures' })}/albun`)

    expect(response.status).toBe(404)
    expect(response.text).toMatch(/nothing was changed: there is nothing at this path.*`pinset ls baf/u)
    expect((await records()).size).toBe(0)
  })

  it('POST /pins/ipfs/{cid}/{path} answers 502 when the IPFS node does not find the path in time', async () => {
    await using impatient = await startApi({ findContentMs: 50 })
    const { cid: missing } = await folderToCar({ album: 'nobody has it' })
    const response = await send(`${impatient.url}/pins/ipfs/${missing}/album`, { method: 'POST' })

    expect(response.status).toBe(502)
    expect(response.text).toMatch(/nothing was changed: no IPFS node .* found \/ipfs\/baf.*\/album within 0\.05 s/u)
  })

  it('POST /pins/{cid} checks its precondition, unless it repeats an idempotency key', async () => {
    const time = Date.now().toString(16).padStart(12, '0')
    const key = `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-00000000ABCD`
    const path = `/pins/${cid}?if-modified-index=0`

    expect((await post(path, { 'idempotency-key': key })).status).toBe(200)
    expect((await post(path, { 'idempotency-key': key.toLowerCase() })).status).toBe(200)
    expect((await post(path)).status).toBe(409)
  })

  it('POST /pins/{cid} refuses an idempotency key that is not a UUIDv7', async () => {
    const calls = recordAllCalls(cluster)
    const response = await post(`/pins/${cid}`, { 'idempotency-key': 'once' })

    expect(response.status).toBe(400)
    expect(calls).toEqual([])
  })

  it.each([
    [
      { kind: 'refused', code: 'shards-lack-peers', reason: 'not enough peers to allocate CID' },
      409,
      'ERR_REFUSED',
      /not enough peers/,
    ],
    [{ kind: 'conflict', modifiedIndex: 7 }, 409, 'ERR_CONFLICT', /its modified index is 7/],
    [{ kind: 'expired' }, 410, 'ERR_IDEMPOTENCY_EXPIRED', /has expired/],
  ] as const)('POST and DELETE /pins/{cid} answer the outcome %o with %d', async (outcome, status, code, message) => {
    override(cluster, 'pin', () => async () => ({ outcome, revision: 1 }))
    override(cluster, 'unpin', () => async () => ({ outcome, revision: 1 }))

    for (const method of ['POST', 'DELETE']) {
      const response = await send(`${url}/pins/${cid}`, { method })

      expect(response.status).toBe(status)
      expect(response.headers['x-pinset-error']).toBe(code)
      expect(json(response)).toEqual({ code: status, message: expect.stringMatching(message) })
    }
  })

  it('DELETE /pins/{cid} answers with the removed pin, then with 404 and the message of IPFS Cluster', async () => {
    await post(`/pins/${cid}?name=n`)
    const removed = await remove(`/pins/${cid}`)

    expect(json(removed)['name']).toBe('n')
    expect(removed.headers['x-pinset-revision']).toBe(revision())
    expect(json(await remove(`/pins/${cid}`))).toEqual({ code: 404, message: 'pin is not part of the pinset' })
  })

  it('GET /allocations answers 204 for an empty pinset, else one pin per line with the revision', async () => {
    expect((await get('/allocations')).status).toBe(204)
    for (const text of ['a', 'b', 'c']) await post(`/pins/${await cidText(text)}`)
    const response = await get('/allocations')

    expect(lines(response)).toHaveLength(3)
    expect(response.headers['x-pinset-revision']).toBe(revision())
    expect(response.trailers['x-stream-error']).toBe('')
    expect(shared.openViews()).toBe(0)
  })

  it('GET /pins and GET /pins/{cid} answer with their revision, which is at least the requested revision', async () => {
    await post(`/pins/${cid}`)

    expect((await get(`/pins/${cid}`)).headers['x-pinset-revision']).toBe(revision())
    expect((await get('/pins')).headers['x-pinset-revision']).toBe(revision())
    shared.showClusterStatus({ appliedIndex: 0 })
    expect((await get(`/pins?min-revision=${revision()}`)).headers['x-pinset-revision']).toBe(revision())
  })

  it('an endpoint refuses dry-run without a value, instead of making the change', async () => {
    expect(json(await post('/names/prune?name=site&keep=1&dry-run'))['message']).toContain('dry-run=true')
  })

  it('an endpoint refuses an unknown option and names the known options', async () => {
    await post(`/pins/${cid}`)
    const limited = await get(`/pins/${cid}?limit=2`)

    expect(limited).toMatchObject({ status: 400, headers: { 'x-pinset-error': 'ERR_INVALID_REQUEST' } })
    expect(json(limited)['message']).toBe(
      'there is no option "limit"; GET /pins/:cid takes min-revision, consistency, local, peer-timeout, missing-paths',
    )
    expect(json(await get('/version?local=true'))['message']).toBe(
      'there is no option "local"; GET /version takes none',
    )
    expect(json(await remove(`/pins/${cid}?meta-a=b`))['message']).toMatch(
      /DELETE \/pins\/:cid takes if-modified-index, owner, request-id, successor$/,
    )
    expect((await records()).size).toBe(1)
  })

  // IPFS Cluster 1.1.6 (api/rest/client) sends these options with every call.
  it.each([
    ['POST', '/pins/CID?mode=recursive&name=&replication-max=0&replication-min=0&shard-size=0&user-allocations='],
    ['POST', '/pins/ipfs/CID?mode=recursive&name=n&replication-max=0&replication-min=0&shard-size=0&user-allocations='],
    ['GET', '/allocations?filter=all'],
    ['GET', '/pins?local=false&filter=&cids='],
    ['GET', '/pins/CID?local=false'],
    ['POST', '/pins/CID/recover?local=false'],
    ['POST', '/pins/recover?local=false'],
    ['DELETE', '/pins/CID'],
    ['POST', '/ipfs/gc?local=false'],
  ])('%s %s, as Go clients send it, is served', async (method, path) => {
    await post(`/pins/${cid}`)
    const response = await send(`${url}${path.replace('CID', cid)}`, {
      method,
      headers: { ...(path.startsWith('/ipfs/gc') && AS_ADMIN), 'content-type': '' },
    })

    expect(response.text).not.toContain('message')
    expect([200, 204]).toContain(response.status)
  })

  it('GET /pins names the valid values of consistency', async () => {
    const response = await get('/pins?consistency=foo')

    expect(json(response)).toEqual({
      code: 400,
      message: 'option consistency is invalid: "foo" is not local or linearizable',
    })
  })

  it('GET /allocations pages with after and limit through every pin once', async () => {
    for (let i = 0; i < 7; i += 1) await post(`/pins/${await cidText(`page ${i}`)}`)
    const seen: unknown[] = []
    for (let after = ''; ;) {
      const page = lines(await get(`/allocations?limit=3&after=${after}`))
      seen.push(...page.map((pin) => pin['cid']))
      if (page.length < 3) break
      after = String(page.at(-1)?.['cid'])
    }

    expect(new Set(seen).size).toBe(7)
    expect(seen).toHaveLength(7)
  })

  it('GET /allocations finds names that contain a text, and CIDs that begin with it', async () => {
    const cids = await Promise.all(['a', 'b', 'c'].map(cidText))
    for (const [at, cid] of cids.entries()) await post(`/pins/${cid}?name=Holiday%20${2020 + at}`)
    const found = async (query: string): Promise<unknown> =>
      lines(await get(`/allocations?${query}`)).map((pin) => pin['name'])

    expect(await found('search=holiday')).toHaveLength(3)
    expect(await found('search=DAY%202021')).toEqual(['Holiday 2021'])
    expect(await found(`search=${cids[2]?.slice(0, 40)}`)).toEqual(['Holiday 2022'])
    expect(await found('search=holiday&limit=2')).toHaveLength(2)
    expect((await get('/allocations?search=work')).status).toBe(204)
    expect(json(await get('/allocations/count?search=holiday'))).toEqual({ count: 3 })
    expect(lines(await get('/pins?search=holiday&limit=2'))).toHaveLength(2)
  })

  it('GET /allocations selects pins by metadata and by the peer that keeps them', async () => {
    const [a, b, c] = await Promise.all(['a', 'b', 'c'].map(cidText))
    await post(`/pins/${a}?name=a&meta-owner=alice&meta-year=2026`)
    await post(`/pins/${b}?name=b&meta-owner=bob&replication=1&user-allocations=${PEERS[0]}`)
    await post(`/pins/${c}?name=c&meta-owner=alice`)
    const found = async (path: string): Promise<string[]> =>
      lines(await get(path))
        .map((pin) => String(pin['name']))
        .sort()

    expect(await found('/allocations?meta-owner=alice')).toEqual(['a', 'c'])
    expect(await found('/allocations?meta-owner=alice&meta-year=2026')).toEqual(['a'])
    expect(await found(`/allocations?allocation=${PEERS[2]}`)).toEqual(['a', 'c'])
    expect(await found(`/pins?allocation=${PEERS[0]}&meta-owner=bob`)).toEqual(['b'])
    expect(json(await get('/allocations/count'))).toEqual({ count: 3 })
    expect(shared.openViews()).toBe(0)
  })

  it('GET /allocations filters by type, and refuses unknown types', async () => {
    await post(`/pins/${cid}`)

    expect((await get('/allocations?filter=meta-pin,shard-pin')).status).toBe(204)
    expect(lines(await get('/allocations?filter=all'))).toHaveLength(1)
    expect((await get('/allocations?filter=nonsense')).status).toBe(400)
    expect(shared.openViews()).toBe(0)
  })

  it('GET /allocations closes its view when the stream fails or the client disconnects', async () => {
    for (const text of ['a', 'b', 'c']) await post(`/pins/${await cidText(text)}`)
    override(cluster, 'state', (state) => async (options) => {
      const view = await state(options)
      failAfter(view, 'pages', { items: 1, error: new Error('the disk is on fire') })
      return view
    })

    expect((await get('/allocations')).trailers['x-stream-error']).toBe('the disk is on fire')
    expect(shared.openViews()).toBe(0)
  })

  it('GET /allocations/{cid} answers the pin or 404, and closes its view', async () => {
    expect((await get(`/allocations/${cid}`)).status).toBe(404)
    await post(`/pins/${cid}`)
    const response = await get(`/allocations/${cid}`)

    expect(json(response)['cid']).toBe(cid)
    expect(response.headers['x-pinset-modified-index']).toBe(revision())
    expect(response.headers['x-pinset-revision']).toBe(revision())
    expect(shared.openViews()).toBe(0)
  })

  it.each([
    ['/allocations', 'state'],
    ['/allocations/CID', 'find'],
    ['/pins', 'statusAll'],
    ['/pins/CID', 'status'],
  ] as const)('GET %s passes min-revision and consistency on, and refuses malformed values', async (path, method) => {
    const calls = recordCalls(cluster, method)
    const target = path.replace('CID', cid)
    await get(`${target}?min-revision=0&consistency=linearizable`)

    expect(calls[0]?.at(-1)).toMatchObject({ minRevision: 0, consistency: 'linearizable' })
    expect((await get(`${target}?min-revision=x`)).status).toBe(400)
    expect((await get(`${target}?min-revision=-1`)).status).toBe(400)
    expect((await get(`${target}?consistency=eventual`)).status).toBe(400)
  })

  it('GET /allocations answers 503 when the revision is not reached in time', async () => {
    fail(cluster, 'state', new RevisionTimeoutError('this revision is not applied here yet'))
    const response = await get(`/allocations?min-revision=${shared.revision() + 1000}`)

    expect(response.status).toBe(503)
    expect(response.headers['retry-after']).toBe('1')
    expect(response.headers['x-pinset-error']).toBe('ERR_REVISION_TIMEOUT')
  })
})
