/** The checks that the tests of `api` make for the core, for the routes of the features. */
import { createApi, createRoutes } from '@pinset/api'
import { CORE_REST, parameterSchema, REST, type RouteDefinition } from '@pinset/endpoints'
import { NoLeaderError, silentLogger } from '@pinset/interface'
import { Features } from '@pinset/sharing'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeEach, describe, expect, it } from 'vitest'

import { cidOf, json, lines, send, startPeer } from '../../../test/support/peers/index.ts'
import { bytesOf, exchange, mutate, randomFrom } from '../../api/test/mutated-requests.ts'
import { responseValidator } from '../../api/test/open-api-validator.ts'
import { sampleRequest, type SampleRequest } from '../../api/test/sample-request.ts'

type RouteName = Exclude<keyof typeof REST, keyof typeof CORE_REST>
const NAMES = Object.keys(REST).filter((name) => !(name in CORE_REST)) as RouteName[]

const list = createServer((_request, response) => response.end('bafkqaaly\n')).listen(0, '127.0.0.1')
await once(list, 'listening')
const listUrl = `http://127.0.0.1:${(list.address() as AddressInfo).port}/pins.txt`

const peer = await startPeer()
afterAll(async () => {
  await peer.stop()
  list.close()
})
await peer.add('root', 'name=site', { 'index.html': 'hello' })
const problemsOf = responseValidator((await peer.ask('root', 'GET /openapi.json')).text)
let ipnsName = ''

function createSample(name: RouteName, source = `${listUrl}?key=hush`): SampleRequest {
  const samples: Record<RouteName, SampleRequest> = {
    domains: { path: '/domains' },
    publish: { path: '/domains/www.example.org?name=site' },
    unpublish: { path: '/domains/www.example.org' },
    publications: { path: '/publications' },
    addPublication: { path: '/publications', body: JSON.stringify({ name: 'site' }) },
    exportKey: { path: `/publications/${ipnsName}/key` },
    rmPublication: { path: `/publications/${ipnsName}?delete-key=true` },
    resume: { path: '/cluster/resume' },
    follows: { path: '/follows' },
    addFollow: { path: '/follows', body: JSON.stringify({ name: 'list', source, token: 'hush' }) },
    rmFollow: { path: '/follows/list' },
  }
  const headers = {
    authorization: `Bearer ${peer.tokens.root}`,
    ...(samples[name].body !== undefined && { 'content-type': 'application/json' }),
  }
  return { ...samples[name], method: REST[name].method, headers }
}

/** @param query - replaces the query of the sample. */
function ask(name: RouteName, query?: string) {
  const { path, ...request } = createSample(name)
  const url = new URL(path, peer.urls.api)
  url.search = query ?? url.search
  return send(url.href, request)
}

/** The keys and names of all rows. Workers change the other fields at any time. */
async function readRows(): Promise<string> {
  const responses = await Promise.all([ask('domains'), ask('publications'), ask('follows')])
  return JSON.stringify(responses.map(lines), ['domain', 'ipns_name', 'name'])
}

beforeEach(async () => {
  await ask('publish')
  await ask('addFollow')
  ipnsName = String(json(await ask('addPublication'))['ipns_name'])
})

describe.each(NAMES)('the route %s', (name) => {
  const route: RouteDefinition = REST[name]

  it('responds as declared, and forbids shared caches to keep its response', async () => {
    const { status, headers, text, complete } = await ask(name)

    expect([200, 204], text).toContain(status)
    expect(complete).toBe(true)
    expect(problemsOf(name, { status, type: headers['content-type'], text })).toEqual([])
    expect(headers['cache-control']).toMatch(/^(?:private|no-store)\b/u)
  })

  it('takes every declared option', async () => {
    const [, query] = (await sampleRequest({ peerId: peer.peerId, token: peer.tokens.root }, route, true)).path.split(
      '?',
    )
    const response = await ask(name, query)

    expect(response.text).not.toMatch(/there is no option|is invalid/u)
    expect(response.status).not.toBe(500)
  })

  it('refuses wrong and unknown options, and changes nothing', async () => {
    const before = await readRows()
    const typed = Object.entries(route.query).filter(([, option]) => parameterSchema(option).type !== 'string')
    for (const option of [...typed.map(([key]) => key), 'unknown']) {
      expect(json(await ask(name, `${option}=%00`))).toEqual({ code: 400, message: expect.stringContaining(option) })
    }
    expect(await readRows()).toBe(before)
  })

  it('changes nothing for a damaged request that it refuses', async () => {
    const random = randomFrom(NAMES.indexOf(name))
    for (let count = 0; count < 20; count++) {
      // A damaged URL could name another machine.
      const bytes = mutate(bytesOf(createSample(name, 'nowhere')), random)
      const before = await readRows()
      const response = await exchange(Number(new URL(peer.urls.api).port), bytes)

      expect(response).not.toMatch(/^HTTP\/1\.1 500/u)
      const mayHaveChanged = response === '' || /HTTP\/1\.1 (?:2\d\d|504)/u.test(response)
      // A write may outlast its connection. The log applies it before this one, and so before the next request.
      if (mayHaveChanged) await peer.cluster.unpin(await cidOf('not pinned'))
      expect(
        mayHaveChanged || (await readRows()) === before,
        JSON.stringify([bytes.toString('latin1'), response]),
      ).toBe(true)
    }
  })
})

describe('the routes of the features', () => {
  it('show a reader no token, no query of a source, and no key', async () => {
    const key = String(json(await ask('exportKey'))['private_key'])
    for (const path of ['/follows', '/publications', '/cluster', '/metrics']) {
      const { status, text } = await peer.ask('reader', `GET ${path}`)

      expect(status).toBe(200)
      expect(text).not.toContain('hush')
      expect(text).not.toContain(key)
    }
  })

  it('add their gauges to the metrics', async () => {
    expect((await peer.ask('reader', 'GET /metrics')).text).toContain(
      'pinset_follow_success_time_seconds{follow="list"}',
    )
  })

  it('say that there is no leader', async ({ onTestFinished }) => {
    const fail = (): Promise<never> => Promise.reject(new NoLeaderError('no leader'))
    const consensus = {
      all: () => new Map(),
      isOnHold: () => false,
      status: () => ({}),
      find: fail,
      waitForSync: fail,
      state: fail,
      logChange: fail,
    }
    const { routes } = new Features({ consensus, cluster: {}, tracker: {}, logger: silentLogger } as never)
    const api = createApi({ cluster: peer.cluster, featureRoutes: routes, logger: silentLogger }, { port: 0 })
    onTestFinished(() => api.stop())
    const { url } = await api.start()

    for (const name of NAMES.filter((each) => REST[each].method !== 'GET')) {
      const { path, ...request } = createSample(name)
      const response = await send(`${url}${path}`, request)
      expect([response.status, response.headers['x-pinset-error']], name).toEqual([503, 'ERR_NO_LEADER'])
    }
  })

  it('cannot take the name of another route', () => {
    const featureRoutes = [createRoutes({ id: REST.follows }, { id: () => ({ kind: 'empty' }) })]
    expect(() => createApi({ cluster: peer.cluster, featureRoutes, logger: silentLogger })).toThrow('the name id')
  })
})
