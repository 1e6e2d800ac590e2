import { CORE_REST, type RouteDefinition } from '@pinset/endpoints'
import { NoLeaderError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { send } from '../../../test/peers/index.ts'
import { startSharedApi } from './api-fixture.ts'
import { responseValidator, type SeenResponse } from './open-api-validator.ts'
import { prepareForSamples, sampleRequest } from './sample-request.ts'

describe('GET /openapi.json', async () => {
  const { cluster, url, get } = await startSharedApi()
  const { text: document } = await get('/openapi.json')
  const problemsOf = responseValidator(document)
  const ask = async (endpoint: RouteDefinition): Promise<SeenResponse> => {
    const { path, ...request } = await sampleRequest(endpoint)
    const { status, headers, text } = await send(`${url}${path}`, request)
    return { status, type: headers['content-type'], text }
  }

  it.each(Object.entries<RouteDefinition>(CORE_REST))(
    'describes the response and the errors of %s',
    async (name, endpoint) => {
      await prepareForSamples(cluster)
      expect(problemsOf(name, await ask(endpoint))).toEqual([])
      cluster.failures.set('*', new NoLeaderError('no leader'))
      expect(problemsOf(name, await ask(endpoint))).toEqual([])
    },
  )

  it('does not fit a pin with another field, without a field, or with a field of another type', async () => {
    await prepareForSamples(cluster)
    const response = await ask(CORE_REST.getPin)
    const pin = JSON.parse(response.text) as object

    for (const change of [{ colour: 'red' }, { name: undefined }, { max_depth: '0' }]) {
      expect(problemsOf('getPin', { ...response, text: JSON.stringify({ ...pin, ...change }) })).toHaveLength(1)
    }
  })

  it('has the fields of a pin, a request and an exported request only once each', () => {
    expect(document.match(/"replication_factor_min":/gu)).toHaveLength(3)
  })
})
