/** An API over a fake cluster on a free port, and a plain HTTP client that also shows trailers. */
import { REST } from '@pinset/endpoints'
import { silentLogger } from '@pinset/interface'
import type { IncomingHttpHeaders } from 'node:http'
import { request as httpRequest } from 'node:http'
import { afterAll, beforeEach } from 'vitest'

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

export interface RawResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly trailers: NodeJS.Dict<string>
  readonly text: string
  /** False when the connection ended before the response did. */
  readonly complete: boolean
}

export interface RawRequest {
  readonly method?: string
  readonly headers?: Record<string, string>
  readonly body?: string | Uint8Array
}

export function send(url: string, request: RawRequest = {}): Promise<RawResponse> {
  return new Promise((resolve, reject) => {
    const sent = httpRequest(
      url,
      { method: request.method ?? 'GET', headers: request.headers ?? {}, agent: false },
      (response) => {
        const chunks: Uint8Array[] = []
        response.on('data', (chunk: Uint8Array) => chunks.push(chunk))
        response.on('error', () => {})
        // A stream of events has no end.
        if (response.headers['content-type'] === 'text/event-stream') response.once('data', () => response.destroy())
        response.on('close', () => {
          resolve({
            status: response.statusCode ?? 0,
            headers: response.headers,
            trailers: response.trailers,
            text: Buffer.concat(chunks).toString('utf8'),
            complete: response.complete,
          })
        })
      },
    )
    sent.on('error', reject)
    sent.end(request.body)
  })
}

export function lines(response: RawResponse): Record<string, unknown>[] {
  return response.text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as Record<string, unknown>)
}

export function json(response: RawResponse): Record<string, unknown> {
  return JSON.parse(response.text) as Record<string, unknown>
}

export function multipart(files: readonly { path: string; content?: string; type?: string }[]): RawRequest {
  const boundary = 'a-boundary-of-the-test'
  const parts = files.map(
    ({ path, content, type }) =>
      `--${boundary}\r\nContent-Disposition: form-data; name="file"; filename="${encodeURIComponent(path)}"\r\n` +
      `Content-Type: ${type ?? (content === undefined ? 'application/x-directory' : 'application/octet-stream')}\r\n\r\n${content ?? ''}\r\n`,
  )
  return {
    method: 'POST',
    headers: { 'content-type': `multipart/form-data; boundary=${boundary}` },
    body: `${parts.join('')}--${boundary}--\r\n`,
  }
}

export async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve))
}
