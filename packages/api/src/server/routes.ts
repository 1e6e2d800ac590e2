/** Registers the endpoints of an API as Fastify routes. Their declarations in `@pinset/endpoints` validate requests and serialize responses. */
import { PATH_PARAMETERS, type RouteDefinition } from '@pinset/endpoints'
import { type Cluster, InvalidRequestError, LOCAL_USER, type Logger, messageOf } from '@pinset/interface'
import { seesAllOwners } from '@pinset/model'
import type { FastifySchema, FastifyServerOptions, RouteOptions } from 'fastify'
import { fastifyPlugin } from 'fastify-plugin'

import { createOwnerCluster } from '../access/owner-cluster.ts'
import type { ApiSettings } from '../api-init.ts'
import type { ApiDefinition, Call, Endpoint } from '../endpoint.ts'
import { parseQuery } from './query.ts'
import { sendResponse } from './send-response.ts'

type Options = ApiSettings & { readonly definition: ApiDefinition; readonly cluster: Cluster; readonly logger: Logger }
type Compilers = NonNullable<NonNullable<FastifyServerOptions['schemaController']>['compilersFactory']>
type Compiled = { readonly schema: (value: unknown) => unknown }

/** Each schema of a route is a function that converts a value or throws. With these compilers, Fastify never loads ajv, which needs 20 MB. */
export const SCHEMA_COMPILERS = {
  buildValidator:
    () =>
    ({ schema }: Compiled) =>
    (value: unknown) => ({ value: schema(value) }),
  buildSerializer:
    () =>
    ({ schema }: Compiled) =>
      schema,
} as unknown as Compilers

/** The Fastify plugin with the routes of `options.definition`. */
export const routes = fastifyPlugin<Options>(async (app, options) => {
  const { definition, cluster, logger, heartbeatMs } = options
  const sending = { logger, heartbeatMs }
  const toRoute = (endpoint: Endpoint): RouteOptions => ({
    method: methodsOf(endpoint.route),
    url: endpoint.route.path,
    config: { route: endpoint.route },
    schema: schemaOf(endpoint.route, definition),
    async handler(request, reply) {
      const { params, query, body = null, headers, raw, user, token, isAnonymous } = request
      const { signal } = request.abortController
      const actor = user === null || user.name === LOCAL_USER ? '' : user.name
      const scope = user?.scope ?? 'admin'
      const owner = user?.owner ?? ''
      const onlyOwner = seesAllOwners(scope) ? undefined : owner
      const caller = { actor, scope, owner, onlyOwner, token, isAnonymous }
      const seen = onlyOwner === undefined ? cluster : createOwnerCluster(cluster, caller)
      const call = { params, query, body, headers, raw, ...caller, signal, cluster: seen, settings: options } as Call
      return await sendResponse(reply, await endpoint.handle(call), sending)
    },
  })
  const hasJsonBody = ({ route }: Endpoint): boolean => route.body !== null && route.body !== 'upload'

  // Only uploads need their type. `curl -d` names a wrong type for JSON, and clients in Go send an empty header, which Fastify would refuse.
  app.addHook('onRequest', ({ route, headers }, _reply, done) => {
    if (route?.body !== 'upload' || headers['content-type'] === '') delete headers['content-type']
    done()
  })

  // Handlers read uploads as streams.
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', (_request, _payload, done) => done(null))
  for (const endpoint of definition.endpoints) if (!hasJsonBody(endpoint)) app.route(toRoute(endpoint))

  app.register(async (json) => {
    json.removeAllContentTypeParsers()
    json.addContentTypeParser('*', { parseAs: 'string' }, async (_request: unknown, text: string) => parseJson(text))
    for (const endpoint of definition.endpoints) if (hasJsonBody(endpoint)) json.route(toRoute(endpoint))
  })
})

/** The HTTP methods of a route: each GET route also serves HEAD. */
export function methodsOf({ method }: RouteDefinition): string[] {
  return method === 'GET' ? ['GET', 'HEAD'] : [method]
}

function schemaOf(route: RouteDefinition, { ignoresUnknownOptions = false }: ApiDefinition): FastifySchema {
  const { body, response } = route
  return {
    params: parseParams,
    querystring: ({ text = '' }) => parseQuery(text, route, route.forPages ?? ignoresUnknownOptions),
    ...(body === null || body === 'upload' ? {} : { body: (json: unknown) => parseBody(body, json) }),
    response: { default: (item: unknown) => JSON.stringify('format' in response ? response.format.write(item) : item) },
  }
}

function parseParams(texts: Readonly<Record<string, string>>): Call['params'] {
  const params: Record<string, unknown> = {}
  for (const [name, text] of Object.entries(texts))
    params[name] = name === '*' ? text : PATH_PARAMETERS[name as keyof typeof PATH_PARAMETERS].read(text)
  return params
}

function parseJson(text: string): unknown {
  try {
    return text === '' ? undefined : JSON.parse(text)
  } catch {
    throw new InvalidRequestError('the body is not JSON')
  }
}

/** @param json - null if the request has no body. */
function parseBody(format: { read(json: unknown): unknown }, json: unknown): unknown {
  try {
    return format.read(json ?? undefined)
  } catch (error) {
    throw new InvalidRequestError(`the body is wrong: ${messageOf(error)}`, { cause: error })
  }
}
