/**
 * Registers the endpoints of an API as Fastify routes. Their declarations in `@pinset/endpoints` validate the requests.
 */
import { PATH_PARAMETERS, type RouteDefinition } from '@pinset/endpoints'
import { ADMIN_OWNER, type Cluster, LOCAL_USER, type Logger, NotFoundError, type ReadOptions } from '@pinset/interface'
import { checkNotOnHold, seesAllOwners } from '@pinset/model'
import { SOURCE_READER } from '@pinset/sources'
import type { FastifyRequest, RouteOptions } from 'fastify'
import { fastifyPlugin } from 'fastify-plugin'

import { createOwnerCluster } from '../access/owner-cluster.ts'
import type { ApiSettings } from '../api-init.ts'
import type { ApiDefinition, Call, Endpoint } from '../endpoint.ts'
import { mayBeBehind } from '../failure.ts'
import { SCOPE_WITHOUT_TOKEN } from '../plugins/authentication.ts'
import { readIdempotencyKey } from './idempotency-key.ts'
import { parseJson, readBody } from './json-body.ts'
import { parseQuery } from './query.ts'
import { sendResponse } from './send-response.ts'

interface Options {
  readonly cluster: Cluster
  readonly definition: ApiDefinition
  readonly logger: Logger
  readonly settings: ApiSettings
}

/** The Fastify plugin with the routes of `options.definition`. */
export const routes = fastifyPlugin<Options>(async (app, options) => {
  const { definition, logger, settings } = options
  const sending = { logger, heartbeatMs: settings.heartbeatMs }
  const toRoute = ({ route, handle }: Endpoint): RouteOptions => ({
    method: methodsOf(route),
    url: route.path,
    config: { route },
    async handler(request, reply) {
      // Another cluster would take the old pins for the present ones. It may have any token, and use any list.
      if (request.headers['user-agent'] === SOURCE_READER) checkNotOnHold(options.cluster)

      const call = readCall(request, route, options)
      const isStale = needsCatchUp(route, call.query) && !(await call.cluster.catchUp(call))
      if (isStale) reply.header('x-pinset-stale', 'true')

      try {
        return await sendResponse(reply, await handle(call), sending)
      } catch (error) {
        throw isStale && error instanceof NotFoundError ? mayBeBehind() : error
      }
    },
  })

  // A route without a body parses it too, so that options in the body are refused.
  const hasJsonBody = ({ route }: Endpoint): boolean =>
    route.body === null ? definition.ignoresUnknownOptions !== true : route.body !== 'upload'

  // Only uploads need their type. `curl -d` names a wrong type for JSON, and clients in Go send an empty header, which
  // Fastify would refuse.
  app.addHook('onRequest', ({ route, headers }, _reply, done) => {
    const type = headers['content-type']
    if (type === '' || (type !== undefined && route?.body !== 'upload')) delete headers['content-type']
    done()
  })

  // Handlers read uploads as streams.
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', (_request, _payload, done) => done(null))
  for (const endpoint of definition.endpoints) {
    if (!hasJsonBody(endpoint)) app.route(toRoute(endpoint))
  }

  app.register(async (json) => {
    json.removeAllContentTypeParsers()
    json.addContentTypeParser('*', { parseAs: 'string' }, async ({ route }: FastifyRequest, text: string) =>
      parseJson(text, route),
    )
    for (const endpoint of definition.endpoints) {
      if (hasJsonBody(endpoint)) json.route(toRoute(endpoint))
    }
  })
})

/** The HTTP methods of a route: each GET route also serves HEAD. */
export function methodsOf({ method }: RouteDefinition): string[] {
  return method === 'GET' ? ['GET', 'HEAD'] : [method]
}

/** True for a read of the agreed state whose client has not said how new the result must be. */
function needsCatchUp(route: RouteDefinition, { consistency, minRevision }: ReadOptions): boolean {
  const readsState = route.catchesUp ?? 'consistency' in route.query
  return readsState && consistency === undefined && minRevision === undefined
}

/** @throws {InvalidRequestError} when the path, the body, the query or the key does not fit the declaration. */
function readCall(request: FastifyRequest, route: RouteDefinition, options: Options): Call {
  const { cluster, definition, settings } = options
  const { user } = request
  const scope = user?.scope ?? SCOPE_WITHOUT_TOKEN
  const owner = user?.owner ?? ADMIN_OWNER
  const onlyOwner = user === null || seesAllOwners(scope) ? undefined : owner
  const { text = '' } = request.query as { readonly text?: string }
  const query = parseQuery(text, route, route.forPages ?? definition.ignoresUnknownOptions ?? false)

  return {
    params: parseParams(request.params as Readonly<Record<string, string>>),
    body: readBody(route, request.body),
    query,
    headers: request.headers,
    idempotencyKey: readIdempotencyKey(route, request.headers, query),
    raw: request.raw,
    actor: user?.name === LOCAL_USER ? undefined : user?.name,
    scope,
    owner,
    onlyOwner,
    defaultVisibility: user?.visibility,
    token: request.token,
    isAnonymous: request.isAnonymous,
    signal: request.abortController.signal,
    cluster:
      onlyOwner === undefined ? cluster : createOwnerCluster(cluster, { owner, scope, visibility: user?.visibility }),
    settings,
    routes: definition.routes ?? {},
  }
}

function parseParams(texts: Readonly<Record<string, string>>): Call['params'] {
  const params: Record<string, unknown> = {}
  for (const name of Object.keys(texts)) {
    params[name] = PATH_PARAMETERS[name as keyof typeof PATH_PARAMETERS].read(texts[name] ?? '')
  }
  return params
}
