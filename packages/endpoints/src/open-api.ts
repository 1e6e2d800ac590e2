/** Describes the endpoints in OpenAPI 3.1, for programs that make clients and documentation from it. */
import type { RouteDefinition } from './declare.ts'
import { PATH_PARAMETERS } from './declare.ts'
import { integer, object, text } from './json.ts'

const ERROR = object<{ readonly code: number; readonly message: string }>({ code: integer, message: text }).schema
const SCOPES_TEXT = {
  open: 'Needs no credentials.',
  link: 'Needs no credentials. The path has a signature.',
  read: 'Scope: read.',
  pin: 'Scope: pin.',
  admin: 'Scope: admin.',
}

/** @param endpoints - by operation id. */
export function openApi(
  endpoints: Readonly<Record<string, RouteDefinition>>,
  { title, version }: { readonly title: string; readonly version: string },
): Record<string, unknown> {
  const paths: Record<string, Record<string, object>> = {}
  for (const [operationId, endpoint] of Object.entries(endpoints)) {
    const path = endpoint.path.replaceAll(/:([a-z]+)/gu, '{$1}').replace('*', '{path}')
    paths[path] = { ...paths[path], [endpoint.method.toLowerCase()]: operation(operationId, endpoint) }
  }
  const securitySchemes = { token: { type: 'http', scheme: 'bearer' }, password: { type: 'http', scheme: 'basic' } }
  return {
    openapi: '3.1.0',
    info: { title, version },
    paths,
    components: { securitySchemes, schemas: { Error: ERROR } },
  }
}

function operation(operationId: string, endpoint: RouteDefinition): object {
  const { summary, scope, query, body } = endpoint
  return {
    operationId,
    summary,
    description: SCOPES_TEXT[scope],
    security: scope === 'open' || scope === 'link' ? [] : [{ token: [] }, { password: [] }],
    parameters: [
      ...pathParameters(endpoint),
      ...Object.entries(query).map(([name, { schema }]) => ({
        name,
        in: 'query',
        schema,
        ...(schema['type'] === 'array' ? { style: 'form', explode: false } : {}),
      })),
    ],
    ...(body === null ? {} : { requestBody: { content: requestContent(body) } }),
    responses: {
      ...responses(endpoint),
      default: {
        description: 'An error. The header `X-Pinset-Error` has its code.',
        content: { 'application/json': { schema: { $ref: '#/components/schemas/Error' } } },
      },
    },
  }
}

function pathParameters({ path }: RouteDefinition): object[] {
  return [...path.matchAll(/:([a-z]+)|\*/gu)].map(([part, name]) => ({
    name: part === '*' ? 'path' : name,
    in: 'path',
    required: true,
    schema: PATH_PARAMETERS[(name ?? '*') as keyof typeof PATH_PARAMETERS].schema,
    ...(part === '*' ? { description: 'May contain slashes.' } : {}),
  }))
}

function requestContent(body: NonNullable<RouteDefinition['body']>): object {
  return body === 'upload' ? { '*/*': {} } : { 'application/json': { schema: body.schema } }
}

function responses({ response }: RouteDefinition): object {
  switch (response.kind) {
    case 'json':
      return { 200: { description: 'Done', content: { 'application/json': { schema: response.format.schema } } } }
    case 'lines':
      return {
        200: {
          description: 'One JSON document in each line',
          content: { 'application/x-ndjson': { schema: response.format.schema } },
        },
        204: { description: 'Nothing to list' },
      }
    case 'events':
      return {
        200: {
          description: 'Server-sent events. The data of each event is one JSON document',
          content: { 'text/event-stream': { schema: response.format.schema } },
        },
      }
    case 'bytes':
      return { 200: { description: 'The content', content: { [response.type]: {} } } }
    case 'empty':
      return { 204: { description: 'Done' } }
  }
}
