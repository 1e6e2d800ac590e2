/** The IPFS Pinning Service API, for `ipfs pin remote`. Its endpoints are declared in `@pinset/endpoints`. */
import { PINNING_SERVICE, USERS } from '@pinset/endpoints'

import type { ApiInit } from '../api-init.ts'
import { endpointsOf, type ApiDefinition } from '../endpoint.ts'
import { USER_HANDLERS } from '../rest/users.ts'
import type { Api, ApiComponents } from '../server/api.ts'
import { createServer } from '../server/create-server.ts'
import { pinningServiceHandlers } from './handlers.ts'
import { RequestLister } from './list-requests.ts'

/** The specification has its own names for these errors. */
const REASONS: Readonly<Record<string, string>> = { ERR_QUOTA_EXCEEDED: 'INSUFFICIENT_FUNDS' }

/**
 * Creates the server of the setting `api.pinningService`. It listens after `start()`.
 *
 * @throws {InvalidRequestError} when the TLS certificate cannot be used.
 */
export function createPinningService(components: ApiComponents, init?: ApiInit): Api {
  const definition: ApiDefinition = {
    endpoints: [
      ...endpointsOf(PINNING_SERVICE, pinningServiceHandlers(new RequestLister(components.cluster))),
      // IPFS Cluster has this endpoint on both ports.
      ...endpointsOf({ token: USERS.token }, { token: USER_HANDLERS.token }),
    ],
    setting: 'api.pinningService',
    omitsVisibility: true,
    failure: ({ status, code, message }) => ({
      status,
      json: { error: { reason: REASONS[code] ?? code.replace('ERR_', ''), details: message } },
    }),
  }
  return createServer(definition, components, init)
}
