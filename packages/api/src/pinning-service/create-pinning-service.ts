/** The IPFS Pinning Service API, for `ipfs pin remote`. Its endpoints are declared in `@pinset/endpoints`. */
import { PINNING_SERVICE } from '@pinset/endpoints'

import type { ApiInit } from '../api-init.ts'
import { endpointsOf, type ApiDefinition } from '../endpoint.ts'
import { type Api, type ApiComponents, createServer } from '../server/create-server.ts'
import { pinningServiceHandlers } from './handlers.ts'
import { RequestLister } from './list-requests.ts'

export function createPinningService(components: ApiComponents, init?: ApiInit): Api {
  const definition: ApiDefinition = {
    endpoints: endpointsOf(PINNING_SERVICE, pinningServiceHandlers(new RequestLister(components.cluster))),
    setting: 'api.pinningService',
    failure: ({ status, code, message }) => ({
      status,
      json: { error: { reason: code.replace('ERR_', ''), details: message } },
    }),
  }
  return createServer(definition, components, init)
}
