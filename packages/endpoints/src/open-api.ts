/** Describes the endpoints in OpenAPI 3.1, for programs that make clients and documentation from it. */
import * as z from 'zod/mini'

import { PATH_PARAMETERS, type RouteDefinition } from './declare.ts'
import { format, type Json } from './format.ts'
import type { Parameter } from './parameter.ts'

/** A schema in JSON Schema 2020-12. */
export type JsonSchema = z.core.JSONSchema.BaseSchema

/** Returns the content of a request or response, and remembers the components that its schema refers to. */
type Content = (type: string, format: Json<unknown>) => object

const SCOPES_TEXT = {
  open: 'Needs no credentials.',
  'signed-url': 'Needs no credentials. The path has a signature.',
  list: 'Every scope.',
  read: 'Scope: read.',
  add: 'Scope: add.',
  pin: 'Scope: pin.',
  admin: 'Scope: admin.',
}

const FILE = { type: 'string', format: 'binary' }
const UPLOADS = {
  'multipart/form-data': { schema: { type: 'object', properties: { file: { type: 'array', items: FILE } } } },
  'application/octet-stream': { schema: FILE },
}

/**
 * The OpenAPI document, as a value for `JSON.stringify`.
 *
 * @param endpoints - by operation id.
 */
export function openApi(
  endpoints: Readonly<Record<string, RouteDefinition>>,
  { title, version }: { readonly title: string; readonly version: string },
): Record<string, unknown> {
  const schemas = {}
  const content: Content = (type, { schema }) => {
    // Inside of a list, a schema with an id becomes a reference, too.
    const text = JSON.stringify(bodySchema(format(z.array(schema))))
    const { items, $defs } = JSON.parse(text.replaceAll('"#/$defs/', '"#/components/schemas/')) as JsonSchema
    Object.assign(schemas, $defs)
    return { [type]: { schema: items } }
  }
  const remedy = z.optional(z.object({ option: z.string(), fact: z.string() }))
  const failure = {
    description: 'An error. The header `X-Pinset-Error` has its code.',
    content: content('application/json', format(z.object({ code: z.int(), message: z.string(), remedy }), 'Error')),
  }

  const paths: Record<string, Record<string, object>> = {}
  for (const [operationId, endpoint] of Object.entries(endpoints)) {
    const path = endpoint.path.replaceAll(/:([a-z]+)/gu, '{$1}').replace('*', '{path}')
    paths[path] = { ...paths[path], [endpoint.method.toLowerCase()]: operation(operationId, endpoint, content) }
  }

  const securitySchemes = { token: { type: 'http', scheme: 'bearer' }, password: { type: 'http', scheme: 'basic' } }
  return {
    openapi: '3.1.0',
    info: { title, version },
    paths,
    components: { securitySchemes, schemas, responses: { Error: failure } },
  }
}

/**
 * The JSON Schema of the value of an option: `type`, and maybe `description`, `enum`, `examples`, `items` and limits.
 */
export function parameterSchema({ schema }: Parameter<unknown>): JsonSchema {
  const { $schema: _dialect, ...rest } = z.toJSONSchema(schema, { io: 'output' })
  return rest
}

/** The JSON Schema of a body. Its components are in `$defs`. */
export function bodySchema({ schema }: Json<unknown>): JsonSchema {
  return z.toJSONSchema(schema, { io: 'input', override: withoutNoise })
}

/** Removes the limits that all integers have, and the fallbacks of `z.catch`, which are only for reading. */
function withoutNoise({ zodSchema, jsonSchema }: { zodSchema: z.core.$ZodType; jsonSchema: JsonSchema }): void {
  if (jsonSchema.minimum === Number.MIN_SAFE_INTEGER) delete jsonSchema.minimum
  if (jsonSchema.maximum === Number.MAX_SAFE_INTEGER) delete jsonSchema.maximum
  if (zodSchema instanceof z.ZodMiniCatch) delete jsonSchema.default
}

function operation(operationId: string, endpoint: RouteDefinition, content: Content): object {
  const { summary, scope, query, body, uploadType = 'multipart/form-data' } = endpoint
  const upload = { [uploadType]: UPLOADS[uploadType] }
  return {
    operationId,
    summary,
    description: SCOPES_TEXT[scope],
    security: scope === 'open' || scope === 'signed-url' ? [] : [{ token: [] }, { password: [] }],
    parameters: [
      ...pathParameters(endpoint),
      ...Object.entries(query).map(([name, option]) => {
        const { description, ...schema } = parameterSchema(option)
        const style = schema.type === 'array' ? { style: 'form', explode: false } : {}
        return { name, in: 'query', description, schema, ...style }
      }),
    ],
    ...(body !== null && {
      requestBody: { required: true, content: body === 'upload' ? upload : content('application/json', body) },
    }),
    responses: { ...responses(endpoint, content), default: { $ref: '#/components/responses/Error' } },
  }
}

function pathParameters({ path }: RouteDefinition): object[] {
  return [...path.matchAll(/:([a-z]+)|\*/gu)].map(([part, name]) => ({
    name: part === '*' ? 'path' : name,
    in: 'path',
    required: true,
    schema: parameterSchema(PATH_PARAMETERS[(name ?? '*') as keyof typeof PATH_PARAMETERS]),
    ...(part === '*' ? { description: 'May contain slashes.' } : {}),
  }))
}

function responses({ response, query }: RouteDefinition, content: Content): object {
  switch (response.kind) {
    case 'json':
      return { 200: { description: 'Done', content: content('application/json', response.format) } }
    case 'lines': {
      const { schema } = response.format
      const line = 'stream-channels' in query ? format(z.union([schema, z.array(schema)])) : response.format
      const description = 'One JSON document in each line (NDJSON). The content type is that of IPFS Cluster'
      return {
        200: { description, content: content('application/json', line) },
        204: { description: 'Nothing to list' },
      }
    }
    case 'events': {
      const description = 'Server-sent events. The data of each event is one JSON document'
      return { 200: { description, content: content('text/event-stream', response.format) } }
    }
    case 'bytes': {
      // Generators make no return value for `*/*` alone.
      const file = response.type === '*/*' ? { 'application/octet-stream': { schema: FILE } } : {}
      return { 200: { description: 'The content', content: { ...file, [response.type]: {} } } }
    }
    case 'empty':
      return { 204: { description: 'Done' } }
  }
}
