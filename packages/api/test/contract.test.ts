import { parameterSchema, type RouteDefinition, CORE_REST } from '@pinset/endpoints'
import { NoLeaderError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { json, type RawResponse, send } from '../../../test/peers/index.ts'
import { startSharedApi } from './api-fixture.ts'
import { prepareForSamples, sampleRequest, type SampleRequest } from './sample-request.ts'

// The files of the web page have other names after each build.
const ENDPOINTS = Object.entries<RouteDefinition>(CORE_REST)
  .filter(([name]) => name !== 'pageFile')
  .map(([name, endpoint]) => [`${endpoint.method} ${endpoint.path} (${name})`, endpoint] as const)
/** Endpoints that answer without asking the cluster. */
const ALWAYS = new Set([
  '/',
  '/health/alerts',
  '/health/bandwidth',
  '/monitor/metrics',
  '/version',
  '/cluster',
  '/health',
  '/openapi.json',
  '/metrics',
  '/users',
  '/denylist',
  '/invitations',
  '/users/me',
  '/token',
])

/** Reads a response in the format that the endpoint declares. */
function readAll({ response }: RouteDefinition, text: string): void {
  if (!('format' in response)) return
  const documents = response.kind === 'events' ? text.matchAll(/^data: (.+)$/gmu) : text.matchAll(/^(.+)$/gmu)
  for (const [, document = ''] of documents) response.format.read(JSON.parse(document))
}

describe('every endpoint', async () => {
  const { cluster, url } = await startSharedApi()
  const ask = ({ path, ...request }: SampleRequest): Promise<RawResponse> => send(`${url}${path}`, request)

  it.each(ENDPOINTS)('%s answers as declared', async (_name, endpoint) => {
    await prepareForSamples(cluster)
    const response = await ask(await sampleRequest(endpoint))

    expect([200, 204]).toContain(response.status)
    expect(response.complete).toBe(endpoint.response.kind !== 'events')
    expect(() => readAll(endpoint, response.text)).not.toThrow()
  })

  it.each(ENDPOINTS)('%s forbids shared caches to keep its response', async (_name, endpoint) => {
    await prepareForSamples(cluster)
    const sample = await sampleRequest(endpoint)
    for (const path of [sample.path, `${sample.path.replace(/\?.*/u, '')}?format=car`]) {
      const { headers } = await ask({ ...sample, path })
      expect(headers['cache-control'], path).toMatch(/^(?:private|no-store)\b/u)
    }
  })

  it.each(ENDPOINTS)('%s takes every declared option', async (_name, endpoint) => {
    await prepareForSamples(cluster)
    const response = await ask(await sampleRequest(endpoint, true))

    expect(response.text).not.toMatch(/there is no option|is invalid/u)
    expect(response.status).not.toBe(500)
  })

  it.each(ENDPOINTS)('%s refuses wrong and unknown options, and changes nothing', async (_name, endpoint) => {
    await prepareForSamples(cluster)
    const sample = await sampleRequest(endpoint)
    const typed = Object.entries(endpoint.query).filter(([, option]) => {
      const schema = parameterSchema(option)
      return schema.type !== 'string' || schema.enum !== undefined || schema.examples !== undefined
    })
    const names = [...typed.map(([name]) => name), ...(endpoint.forPages === true ? [] : ['unknown'])]
    for (const name of names) {
      const response = await ask({ ...sample, path: `${sample.path.replace(/\?.*/u, '')}?${name}=%00` })

      expect([name, response.status, response.headers['x-pinset-error']]).toEqual([name, 400, 'ERR_INVALID_REQUEST'])
      expect(json(response)['message']).toContain(name)
    }
    expect(cluster.calls).toEqual([])
  })

  it.each(ENDPOINTS.filter(([, { path }]) => !ALWAYS.has(path)))(
    '%s says that there is no leader',
    async (_name, endpoint) => {
      await prepareForSamples(cluster)
      cluster.failures.set('*', new NoLeaderError('no leader'))
      const response = await ask(await sampleRequest(endpoint))

      expect(response.status).toBe(503)
      expect(response.headers['x-pinset-error']).toMatch(/ERR_NO_LEADER|ERR_NOT_READY/u)
      expect(cluster.openViews).toBe(0)
    },
  )
})
