import { CORE_REST, type RouteDefinition } from '@pinset/endpoints'
import { describe, expect, it } from 'vitest'

import { send } from '../../../test/support/peers/index.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { responseValidator, type SeenResponse } from './open-api-validator.ts'
import { isolate, prepareForSamples, sampleRequest, type SampleTarget } from './sample-request.ts'

const shared = await shareCluster()
const { url, get } = shared

isolate(shared.peers[0])

describe('GET /openapi.json', async () => {
  const { text: document } = await get('/openapi.json')
  const problemsOf = responseValidator(document)
  const ask = async (target: SampleTarget, endpoint: RouteDefinition): Promise<SeenResponse> => {
    const { path, ...request } = await sampleRequest(target, endpoint)
    const { status, headers, text } = await send(`${url}${path}`, request)
    return { status, type: headers['content-type'], text }
  }

  // `contract.test.ts` has the responses and errors of all other endpoints.
  it('describes the response for a file of the web page', async () => {
    const target = await prepareForSamples(shared.peers[0])
    expect(problemsOf('pageFile', await ask(target, CORE_REST.pageFile))).toEqual([])
  })

  it('does not fit a pin with another field, without a field, or with a field of another type', async () => {
    const target = await prepareForSamples(shared.peers[0])
    const response = await ask(target, CORE_REST.getPin)
    const pin = JSON.parse(response.text) as object

    for (const change of [{ colour: 'red' }, { name: undefined }, { max_depth: '0' }]) {
      expect(problemsOf('getPin', { ...response, text: JSON.stringify({ ...pin, ...change }) })).toHaveLength(1)
    }
  })

  it('has the fields of a pin, a request, an exported request and the settings of a name only once each', () => {
    expect(document.match(/"replication_factor_min":/gu)).toHaveLength(4)
  })
})
