import { parameterSchema, type RouteDefinition, CORE_REST } from '@pinset/endpoints'
import { NoLeaderError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { json, type RawResponse, send } from '../../../test/support/peers/index.ts'
import { failAllCalls, recordAllCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { responseValidator } from './open-api-validator.ts'
import { isolate, prepareForSamples, type SampleRequest, sampleRequest } from './sample-request.ts'

const shared = await shareCluster()
const { cluster, url } = shared

// The files of the web page have other names after each build.
const ENDPOINTS = Object.entries<RouteDefinition>(CORE_REST).filter(([name]) => name !== 'pageFile')
/** Endpoints that answer without asking the cluster. */
const ALWAYS = new Set([
  '/',
  '/health/alerts',
  '/health/bandwidth',
  '/monitor/metrics',
  '/version',
  '/cluster',
  '/health',
  '/serving',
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

const problemsOf = responseValidator((await shared.get('/openapi.json')).text)

function compareWithOpenApi(route: string, { status, headers, text }: RawResponse): readonly unknown[] {
  return problemsOf(route, { status, type: headers['content-type'], text })
}

isolate(shared.peers[0])

describe('every endpoint', () => {
  const ask = ({ path, ...request }: SampleRequest): Promise<RawResponse> => send(`${url}${path}`, request)

  it.each(ENDPOINTS)('%s answers as declared, and not for shared caches', async (name, endpoint) => {
    const sample = await sampleRequest(await prepareForSamples(shared.peers[0]), endpoint)
    const response = await ask(sample)

    // The only peer of a cluster may never go.
    expect(name === 'mayGo' ? [503] : [200, 204], response.text).toContain(response.status)
    expect(response.complete).toBe(endpoint.response.kind !== 'events')
    expect(() => name === 'mayGo' || readAll(endpoint, response.text)).not.toThrow()
    expect(compareWithOpenApi(name, response)).toEqual([])

    const asCar = await ask({ ...sample, path: `${sample.path.replace(/\?.*/u, '')}?format=car` })
    for (const { headers } of [response, asCar]) expect(headers['cache-control']).toMatch(/^(?:private|no-store)\b/u)
  })

  it.each(ENDPOINTS)('%s takes every declared option', async (_name, endpoint) => {
    const target = await prepareForSamples(shared.peers[0])
    const response = await ask(await sampleRequest(target, endpoint, true))

    expect(response.text).not.toMatch(/there is no option|is invalid/u)
    expect(response.status).not.toBe(500)
  })

  it.each(ENDPOINTS)(
    '%s refuses wrong and unknown options, and says when there is no leader',
    async (route, endpoint) => {
      const target = await prepareForSamples(shared.peers[0])
      const sample = await sampleRequest(target, endpoint)
      const calls = recordAllCalls(cluster)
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
      expect(calls).toEqual([])

      failAllCalls(cluster, new NoLeaderError('no leader'))
      const response = await ask(sample)
      expect(compareWithOpenApi(route, response)).toEqual([])
      if (ALWAYS.has(endpoint.path)) return

      expect(response.status).toBe(503)
      expect(response.headers['x-pinset-error']).toMatch(/ERR_NO_LEADER|ERR_NOT_READY/u)
    },
  )
})
