/** The REST API. Its endpoints are declared in `@pinset/endpoints`. */
import { checkRouteNames, CORE_REST } from '@pinset/endpoints'

import type { ApiInit } from './api-init.ts'
import { endpointsOf, type ApiDefinition } from './endpoint.ts'
import type { FeatureRoutes } from './feature-routes.ts'
import { rewriteWebsiteUrl } from './gateway/addresses.ts'
import { CLUSTER_HANDLERS } from './rest/cluster.ts'
import { CONTENT_HANDLERS } from './rest/content.ts'
import { DENYLIST_HANDLERS } from './rest/denylist.ts'
import { HEALTH_HANDLERS } from './rest/health.ts'
import { PAGE_HANDLERS } from './rest/page.ts'
import { PEER_HANDLERS } from './rest/peers.ts'
import { PIN_HANDLERS } from './rest/pins.ts'
import { REQUEST_HANDLERS } from './rest/requests.ts'
import { STATUS_HANDLERS } from './rest/status.ts'
import { USAGE_HANDLERS } from './rest/usage.ts'
import { USER_HANDLERS } from './rest/users.ts'
import type { Api, ApiComponents } from './server/api.ts'
import { createServer } from './server/create-server.ts'

const CORE_ENDPOINTS = endpointsOf(CORE_REST, {
  ...PIN_HANDLERS,
  ...REQUEST_HANDLERS,
  ...DENYLIST_HANDLERS,
  ...STATUS_HANDLERS,
  ...USAGE_HANDLERS,
  ...CONTENT_HANDLERS,
  ...PEER_HANDLERS,
  ...CLUSTER_HANDLERS,
  ...HEALTH_HANDLERS,
  ...USER_HANDLERS,
  ...PAGE_HANDLERS,
})

interface RestComponents extends ApiComponents {
  readonly featureRoutes?: readonly FeatureRoutes[]
}

/**
 * Creates the server of the REST API, with the routes of the core and of the features. It listens after `start()`.
 *
 * @throws {InvalidRequestError} when the TLS certificate cannot be used.
 */
export function createApi(components: RestComponents, init?: ApiInit): Api {
  const { cluster, featureRoutes = [], logger, onResponse } = components
  const tables = [CORE_REST, ...featureRoutes.map(({ table }) => table)]
  checkRouteNames(tables)

  const definition: ApiDefinition = {
    endpoints: [...CORE_ENDPOINTS, ...featureRoutes.flatMap(({ endpoints }) => endpoints)],
    routes: Object.fromEntries(tables.flatMap(Object.entries)),
    setting: 'api.listen',
    rewriteUrl: rewriteWebsiteUrl,
    failure({ status, message, remedy }) {
      // IPFS Cluster begins these messages with this word, and scripts look for it.
      const prefix = status === 401 ? 'unauthorized: ' : ''
      return { status, json: { code: status, message: prefix + message, remedy } }
    },
  }
  return createServer(definition, { cluster, logger, onResponse }, init)
}
