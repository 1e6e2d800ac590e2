/** An API over a fake cluster on a free port. */
import { REST } from '@pinset/endpoints'
import { silentLogger } from '@pinset/interface'
import { afterAll, beforeEach } from 'vitest'

import { send } from '../../../test/peers/index.ts'
import { type Api, type ApiInit, createRoutes } from '../src/index.ts'
import { createApi } from '../src/index.ts'
import { FakeCluster } from './fake-cluster.ts'
import { LOCAL_TOKEN } from './fake-users.ts'

/** The headers of an administrator. */
export const AS_ADMIN = { authorization: `Bearer ${LOCAL_TOKEN}` }

export interface ApiFixture extends AsyncDisposable {
  readonly cluster: FakeCluster
  readonly api: Api
  readonly url: string
}

/** Several commands ask for the domains of a name. */
const NO_DOMAINS = createRoutes(
  { domains: REST.domains },
  { domains: () => ({ kind: 'empty' }) },
  { openToOwners: ['domains'] },
)

export async function startApi(init: ApiInit = {}): Promise<ApiFixture> {
  const cluster = new FakeCluster()
  const api = createApi(
    { cluster, featureRoutes: [NO_DOMAINS], logger: silentLogger },
    { port: 0, stopGraceMs: 50, ...init },
  )
  const { url } = await api.start()
  return { cluster, api, url, [Symbol.asyncDispose]: () => api.stop() }
}

/** One API for all tests of a file. Each test begins with a new cluster. The requests are an administrator's. */
export async function startSharedApi() {
  const fixture = await startApi()
  const { api, cluster, url } = fixture
  beforeEach(() => void Object.assign(cluster, new FakeCluster()))
  afterAll(() => api.stop())
  return {
    ...fixture,
    get: (path: string) => send(`${url}${path}`, { headers: AS_ADMIN }),
    post: (path: string, headers: Record<string, string> = {}) =>
      send(`${url}${path}`, { method: 'POST', headers: { ...AS_ADMIN, ...headers } }),
    remove: (path: string) => send(`${url}${path}`, { method: 'DELETE', headers: AS_ADMIN }),
  }
}
