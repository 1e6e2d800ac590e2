/** The REST API. Its endpoints are declared in `@pinset/endpoints`. */
import { REST } from '@pinset/endpoints'

import type { ApiInit } from './api-init.ts'
import { endpointsOf, type ApiDefinition } from './endpoint.ts'
import { rewriteSiteUrl } from './gateway/addresses.ts'
import { CLUSTER_HANDLERS } from './rest/cluster.ts'
import { CONTENT_HANDLERS } from './rest/content.ts'
import { DOMAIN_HANDLERS } from './rest/domains.ts'
import { HEALTH_HANDLERS } from './rest/health.ts'
import { PAGE_HANDLERS } from './rest/page.ts'
import { PEER_HANDLERS } from './rest/peers.ts'
import { PIN_HANDLERS } from './rest/pins.ts'
import { REQUEST_HANDLERS } from './rest/requests.ts'
import { SHARING_HANDLERS } from './rest/sharing.ts'
import { STATUS_HANDLERS } from './rest/status.ts'
import { USAGE_HANDLERS } from './rest/usage.ts'
import { USER_HANDLERS } from './rest/users.ts'
import type { Api, ApiComponents } from './server/api.ts'
import { createServer } from './server/create-server.ts'

const REST_API: ApiDefinition = {
  endpoints: endpointsOf(REST, {
    ...PIN_HANDLERS,
    ...REQUEST_HANDLERS,
    ...DOMAIN_HANDLERS,
    ...SHARING_HANDLERS,
    ...STATUS_HANDLERS,
    ...USAGE_HANDLERS,
    ...CONTENT_HANDLERS,
    ...PEER_HANDLERS,
    ...CLUSTER_HANDLERS,
    ...HEALTH_HANDLERS,
    ...USER_HANDLERS,
    ...PAGE_HANDLERS,
  }),
  setting: 'api.listen',
  rewriteUrl: rewriteSiteUrl,
  failure: ({ status, message }) => ({ status, json: { code: status, message } }),
}

export function createApi(components: ApiComponents, init?: ApiInit): Api {
  return createServer(REST_API, components, init)
}
