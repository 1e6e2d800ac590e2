/** Who may use the API: tokens, scopes, limits and the pages of other origins. */
import { type RouteDefinition, CORE_REST, REST } from '@pinset/endpoints'
import { type LogFields, PIN_MANY_LIMITS, SCOPES, silentLogger } from '@pinset/interface'
import { request as httpRequest, type IncomingMessage } from 'node:http'
import { afterAll, beforeEach, describe, expect, it, vi } from 'vitest'

import { AS_ADMIN, cidText, json, send, until } from '../../../test/support/peers/index.ts'
import { hang, recordCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { createApi } from '../src/create-api.ts'
import type { Endpoint, ApiDefinition } from '../src/endpoint.ts'
import { createServer } from '../src/server/create-server.ts'
import { isolate, prepareForSamples, sampleRequest } from './sample-request.ts'

const shared = await shareCluster()
const { cluster, records, startApi, tokenOf, peerIds: PEERS } = shared
const bearer = (token: string): Record<string, string> => ({ authorization: `Bearer ${token}` })
const basic = (name: string, token: string): Record<string, string> => ({
  authorization: `Basic ${Buffer.from(`${name}:${token}`).toString('base64')}`,
})

/** Adds a user for each scope. The name of the user is the scope. */
async function addUsers(): Promise<void> {
  await Promise.all(SCOPES.map((scope) => shared.addUser(scope, scope)))
}

isolate(shared.peers[0])

describe('the scope of each endpoint', async () => {
  beforeEach(addUsers)
  const endpoints = Object.values<RouteDefinition>(REST).map((route) => ({
    route,
    handle: () => ({ kind: 'empty' }) as const,
  }))
  const definition: ApiDefinition = { endpoints, setting: '', failure: ({ status }) => ({ status, json: {} }) }
  const api = createServer(definition, { cluster, logger: silentLogger }, { port: 0, requireLogin: true })
  const { url } = await api.start()
  afterAll(() => api.stop())
  const cid = await cidText('x')

  it.each(endpoints.map(({ route }) => [route.method, route.path, route] as const))(
    '%s %s is for users that have it',
    async (method, path, { scope }) => {
      const address = `${url}${path
        .replace(':cid', cid)
        .replace(':peer', PEERS[0])
        .replace('*', cid)
        .replace(/:\w+/u, 'x')}`
      const users = [{}, ...SCOPES.map((each) => bearer(tokenOf(each)))]
      const responses = await Promise.all(users.map((headers) => send(address, { method, headers })))
      const refusals = responses.map(({ status }) => ([401, 403].includes(status) ? status : null))
      const expected: Record<RouteDefinition['scope'], readonly (number | null)[]> = {
        open: [null, null, null, null, null],
        'signed-url': [403, 403, 403, 403, 403],
        list: [401, null, null, null, null],
        read: [401, null, 403, null, null],
        add: [401, 403, null, null, null],
        pin: [401, 403, 403, null, null],
        admin: [401, 403, 403, 403, null],
      }
      expect(refusals).toEqual(expected[scope])
    },
  )
})

describe('credentials', () => {
  it('are a bearer token, or a name with the token as password', async () => {
    await using fixture = await startApi({ requireLogin: true })
    const { url } = fixture
    await addUsers()
    const token = tokenOf('pin')
    const statusOf = async (headers: Record<string, string>): Promise<number> =>
      (await send(`${url}/version`, { headers })).status
    for (const right of [bearer(token), { authorization: `bearer  ${token}` }, basic('pin', token)]) {
      expect(await statusOf(right), right['authorization']).toBe(200)
    }
    const wrong = [basic('read', token), basic('', token), bearer(`${token}x`), bearer(''), { authorization: token }]
    for (const headers of wrong) expect(await statusOf(headers), headers['authorization']).toBe(401)
    expect(await statusOf(bearer('x'.repeat(20_000)))).toBe(431)
    await cluster.users.remove('pin')
    expect(await statusOf(bearer(token))).toBe(401)
  })

  it('are checked before the path and its parameters', async () => {
    await using fixture = await startApi({ requireLogin: true })
    for (const path of ['/pins/nonsense', '/nothing', '/allocations?wrong=1']) {
      expect((await send(`${fixture.url}${path}`)).status, path).toBe(401)
    }
    expect((await send(`${fixture.url}/health`)).status).toBe(204)
  })

  it('are not needed by probes, which learn only whether the peer is ready', async () => {
    await using fixture = await startApi({ requireLogin: true })
    const { url } = fixture
    await addUsers()
    expect((await send(`${url}/ready`)).status).toBe(200)
    shared.showClusterStatus({ haltedReason: 'fsync failed' })
    for (const headers of [{}, bearer('wrong')]) {
      const response = await send(`${url}/ready`, { headers })
      expect(response.status).toBe(503)
      expect(json(response)['message']).toBe('this peer is not ready; send a token to see why')
      expect(Object.keys(response.headers).join()).not.toContain('revision')
    }
    expect(json(await send(`${url}/ready`, { headers: bearer(tokenOf('read')) }))['message']).toContain('fsync failed')
  })

  it('are needed wherever other machines can send requests, and the response says how to get them', async () => {
    await using fixture = await startApi({ host: '0.0.0.0' })
    const { url } = fixture
    const first = await send(`${url}/id`, { headers: { host: 'nas.example.org' } })
    expect(first.status).toBe(401)
    expect(json(first)['message']).toContain('pinset users add NAME --scope admin')
    expect(first.headers['www-authenticate']).toBe('Bearer realm="pinset", Basic realm="pinset", charset="UTF-8"')
    await addUsers()
    expect(json(await send(`${url}/id`))['message']).toContain('PINSET_TOKEN')
    const few = await send(`${url}/ipfs/gc`, { method: 'POST', headers: bearer(tokenOf('pin')) })
    expect(json(few)['message']).toContain('`pinset users add NAME --scope admin`')
    const fromPage = await send(`${url}/id`, { headers: { 'sec-fetch-mode': 'cors', 'sec-fetch-site': 'same-origin' } })
    expect(fromPage.headers['www-authenticate']).toBe('Bearer realm="pinset"')
  })

  it('are not needed on this machine, but count if they are valid', async () => {
    const pins = recordCalls(cluster, 'pin')
    await using fixture = await startApi()
    const { url } = fixture
    await addUsers()
    const path = `${url}/pins/${await cidText('x')}`
    expect((await send(path, { method: 'POST' })).status).toBe(200)
    expect(pins.at(-1)?.[1]).toMatchObject({ actor: undefined })
    expect((await send(path, { method: 'POST', headers: bearer(tokenOf('pin')) })).status).toBe(200)
    expect(pins.at(-1)?.[1]).toMatchObject({ actor: 'pin' })
    expect((await send(path, { method: 'POST', headers: AS_ADMIN })).status).toBe(200)
    expect(pins.at(-1)?.[1]).toMatchObject({ actor: undefined })
    expect((await send(path, { method: 'POST', headers: bearer(tokenOf('read')) })).status).toBe(403)
    expect((await send(path, { method: 'POST', headers: bearer('wrong') })).status).toBe(200)
    // The job of a removed user must not continue with the pins of the administrators.
    expect((await send(path, { method: 'POST', headers: bearer(`pinset_${'0'.repeat(64)}`) })).status).toBe(401)
  })

  it('are always needed for the scope admin', async () => {
    await using fixture = await startApi()

    for (const headers of [{}, bearer('wrong')]) {
      expect((await send(`${fixture.url}/cluster/backup`, { method: 'POST', headers })).status).toBe(401)
    }
    expect(json(await send(`${fixture.url}/users/me`))).toMatchObject({ scope: 'pin', sees_all_owners: true })
  })

  it('can be exchanged for a bearer token, as in IPFS Cluster', async () => {
    await using fixture = await startApi()
    await addUsers()
    const response = await send(`${fixture.url}/token`, { method: 'POST', headers: basic('read', tokenOf('read')) })
    expect(json(response)).toEqual({ token: tokenOf('read') })
  })
})

describe('the limit of requests', () => {
  it('is for each user, and wrong tokens reach it sooner without an effect on others', async () => {
    await using fixture = await startApi({ requireLogin: true, maxRequestsPerSecond: 2 })
    const { url } = fixture
    await addUsers()
    const statusesOf = async (token: string, count: number): Promise<number[]> => {
      const statuses: number[] = []
      while (statuses.length < count) statuses.push((await send(`${url}/version`, { headers: bearer(token) })).status)
      return statuses
    }
    expect(new Set(await statusesOf('wrong', 10))).toEqual(new Set([401]))
    expect((await statusesOf('wrong', 2)).at(-1)).toBe(429)
    // Browsers ask for a password only after the status 401.
    expect((await send(`${url}/version`)).status).toBe(401)
    expect(new Set(await statusesOf(tokenOf('read'), 20))).toEqual(new Set([200]))
    await statusesOf(tokenOf('read'), 3)
    const refused = await send(`${url}/version`, { headers: bearer(tokenOf('read')) })
    expect(refused).toMatchObject({
      status: 429,
      headers: { 'retry-after': expect.stringMatching(/^(?:[1-9]|10)$/u) as string },
    })
    expect(await statusesOf(tokenOf('pin'), 1)).toEqual([200])
  })
})

describe('the limit of streams', () => {
  it('leaves half of the places to others than one user', async () => {
    await using fixture = await startApi({ requireLogin: true, maxConcurrentLists: 4 })
    const { url } = fixture
    await addUsers()
    const calls = hang(cluster, 'state')
    const list = (name: string): Promise<number> =>
      send(`${url}/allocations`, { headers: bearer(tokenOf(name)) }).then(({ status }) => status)
    const running = [list('read'), list('read')]
    await until(() => calls.length === 2)
    expect(await list('read')).toBe(503)
    running.push(list('pin'))
    await until(() => calls.length === 3)
    await fixture.api.stop()
    expect(await Promise.all(running)).toHaveLength(3)
  })
})

describe('a request that takes long', () => {
  it('ends when its user is removed, so that nothing more is pinned', async () => {
    await using fixture = await startApi({ requireLogin: true, heartbeatMs: 5 })
    const { url } = fixture
    await addUsers()
    const sent = httpRequest(`${url}/pins`, { method: 'POST', headers: bearer(tokenOf('pin')), agent: false })
    const responded = new Promise<IncomingMessage>((resolve, reject) =>
      sent.on('response', resolve).on('error', reject),
    )
    const cids = await Promise.all(Array.from({ length: PIN_MANY_LIMITS.maxPins + 1 }, (_, at) => cidText(`${at}`)))
    // The peer records one operation, and waits for more lines to fill the next one.
    sent.write(`${cids.join('\n')}\n`)
    const response = await responded
    await until(async () => (await records()).size > 0)
    await cluster.users.remove('pin')
    for await (const _ of response);
    expect(response.trailers['x-stream-error']).toContain('its user was removed')
    expect((await records()).has(cids.at(-1) ?? '')).toBe(false)
    sent.destroy()
  })

  it.each([
    ['of a user', () => bearer(tokenOf('admin'))],
    ['without a token', () => ({})],
  ])('ends when this peer is removed, also the request %s', async (_who, headers) => {
    await using fixture = await startApi({ heartbeatMs: 5 })
    const { url } = fixture
    await addUsers()
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      httpRequest(`${url}/events`, { headers: headers(), agent: false }, resolve).on('error', reject).end()
    })
    using _ = vi.spyOn(cluster.users, 'isLocalOnly', 'get').mockReturnValue(true)
    expect((await response.toArray()).join('')).toContain('was removed from its cluster')
  })

  it('never claims that nothing has changed when it ends with its user', async () => {
    await addUsers()
    const commit: Endpoint = {
      route: CORE_REST.pinMany,
      handle: async ({ signal }) => {
        await cluster.users.remove('pin')
        signal.throwIfAborted()
        return await new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason as Error)))
      },
    }
    const definition: ApiDefinition = {
      endpoints: [commit],
      setting: '',
      failure: ({ status }) => ({ status, json: {} }),
    }
    const init = { port: 0, requireLogin: true, heartbeatMs: 5 }
    const api = createServer(definition, { cluster, logger: silentLogger }, init)
    const { url } = await api.start()
    expect((await send(`${url}/pins`, { method: 'POST', headers: bearer(tokenOf('pin')) })).status).toBe(504)
    await api.stop()
  })

  it('does not end because its user sends too many other requests', async () => {
    await using fixture = await startApi({ requireLogin: true, heartbeatMs: 5, maxRequestsPerSecond: 1 })
    const { url } = fixture
    await addUsers()
    const headers = bearer(tokenOf('read'))
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      httpRequest(`${url}/events`, { headers, agent: false }, resolve).on('error', reject).end()
    })
    while ((await send(`${url}/version`, { headers })).status !== 429);
    let text = ''
    for await (const part of response.setEncoding('utf8')) {
      text += String(part)
      if (text.split('\n:\n').length > 10 || text.includes('stream_error')) break
    }
    expect(text).not.toContain('stream_error')
  })
})

const WRITES = [
  'pin',
  'unpin',
  'pinMany',
  'addVersion',
  'rollback',
  'prune',
  'rename',
  'undelete',
  'changeRequest',
  'rmRequest',
] as const

/** Who has made each change of the pinset after this revision. */
async function listActors(after: number): Promise<(string | undefined)[]> {
  await shared.pinAll(['the end'], () => ({ name: 'the end' }))

  const actors: (string | undefined)[] = []
  for await (const event of cluster.watch({ after })) {
    if (event.kind === 'pin' && event.pin.name === 'the end') break
    if (event.kind === 'pin' || event.kind === 'unpin') actors.push(event.actor)
  }
  return actors
}

describe('each change of the pinset', () => {
  const { url } = shared
  const endpoints = Object.values<RouteDefinition>(CORE_REST).filter(
    ({ scope, method }) => (scope === 'pin' || scope === 'add') && method !== 'GET',
  )

  it.each(endpoints.map((endpoint) => [endpoint.method, endpoint.path, endpoint] as const))(
    'by %s %s names the user',
    async (_method, _path, endpoint) => {
      const target = await prepareForSamples(shared.peers[0])
      await shared.addUser('bob', 'pin', { owner: 'local' })
      const before = shared.revision()
      const calls = WRITES.map((method) => recordCalls(cluster, method))
      const { path, headers = {}, ...request } = await sampleRequest(target, endpoint)
      await send(`${url}${path}`, { ...request, headers: { ...headers, ...bearer(tokenOf('bob')) } })
      const changes = calls.flat()
      for (const change of changes) expect(change.at(-1)).toMatchObject({ actor: 'bob' })
      expect((await listActors(before)).filter((actor) => actor !== 'bob')).toEqual([])
      expect(changes.length > 0).toBe(!/\/(?:recover|retry|has)$/u.test(endpoint.path))
    },
  )
})

describe('the log', () => {
  it('names the user, the request and the result of each change, and never a token', async () => {
    await addUsers()
    const changes: LogFields[] = []
    const logger = { ...silentLogger, info: (_: string, fields: LogFields = {}) => void changes.push(fields) }
    const api = createApi({ cluster, logger }, { port: 0 })
    const { url } = await api.start()
    const cid = await cidText('x')
    const headers = bearer(tokenOf('admin'))
    const pinned = await send(`${url}/pins/${cid}?name=x`, { method: 'POST', headers })
    await send(`${url}/allocations`, { headers })
    await send(`${url}/ipfs/has`, {
      method: 'POST',
      headers: { ...headers, 'content-type': 'application/json' },
      body: JSON.stringify({ cids: [cid] }),
    })
    const added = await send(`${url}/users`, {
      method: 'POST',
      headers: { ...headers, 'content-type': 'application/json' },
      body: JSON.stringify({ name: 'new', scope: 'read' }),
    })
    await send(`${url}/users/nobody`, { method: 'DELETE', headers })
    await send(`${url}/pins/${cid}`, { method: 'DELETE', headers: bearer(tokenOf('read')) })
    await api.stop()

    expect(changes).toEqual([
      {
        user: 'admin',
        method: 'POST',
        path: `/pins/${cid}`,
        result: 200,
        revision: String(pinned.headers['x-pinset-revision']),
      },
      {
        user: 'admin',
        method: 'POST',
        path: '/users',
        result: 200,
        revision: String(added.headers['x-pinset-revision']),
      },
      { user: 'admin', method: 'DELETE', path: '/users/nobody', result: 404, revision: undefined },
    ])
    expect(JSON.stringify(changes)).not.toContain('pinset_')
  })
})

describe('GET /users/me', () => {
  it('tells a page what its user may do', async () => {
    await using fixture = await startApi()
    await addUsers()
    const local = await send(`${fixture.url}/users/me`, { headers: AS_ADMIN })
    expect(json(local)).toMatchObject({ name: 'local', scope: 'admin', owner: '' })
    const response = await send(`${fixture.url}/users/me`, { headers: bearer(tokenOf('read')) })
    expect(json(response)).toMatchObject({ name: 'read', scope: 'read', owner: 'read' })
  })
})

describe('web pages of other origins', () => {
  const app = 'https://app.example.org'
  const site = 'http://bafyx.ipfs.localhost:9094'

  it('may use the API with a token if their origin is allowed, but never if they are pinned', async () => {
    await using fixture = await startApi({ corsOrigins: [app, site, 'null'] })
    await addUsers()
    const path = `${fixture.url}/pins/${await cidText('x')}`
    const from = (origin: string): Record<string, string> => ({ origin, 'sec-fetch-site': 'cross-site' })
    const asked = { 'access-control-request-method': 'POST', 'access-control-request-headers': 'authorization' }
    expect(await send(path, { method: 'OPTIONS', headers: { ...from(app), ...asked } })).toMatchObject({
      status: 204,
      headers: { 'access-control-allow-origin': app, 'access-control-allow-headers': 'authorization' },
    })
    for (const method of ['POST', 'GET']) {
      expect((await send(path, { method, headers: from(app) })).status, `${method} without a token`).toBe(401)
    }
    const response = await send(path, { method: 'POST', headers: { ...from(app), ...bearer(tokenOf('pin')) } })
    expect(response).toMatchObject({ status: 200, headers: { 'access-control-allow-origin': app, vary: 'Origin' } })
    expect(response.headers['access-control-allow-credentials']).toBeUndefined()
    for (const origin of ['https://other.example.org', site, 'null']) {
      for (const method of ['OPTIONS', 'POST', 'GET']) {
        const refused = await send(path, { method, headers: { ...from(origin), ...asked } })
        expect(refused.status, `${method} from ${origin}`).toBe(403)
        expect(refused.headers['access-control-allow-origin']).toBeUndefined()
      }
    }
  })
})
