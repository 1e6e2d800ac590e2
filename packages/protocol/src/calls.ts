/**
 * Declares the calls between members. Each message is the JSON of its schema, which also gives its type.
 *
 * A request with an unknown field is refused, because the handler would do something else than the caller wants. A
 * response may have further fields, which an older caller has not asked for.
 */
import type { Codec, RpcMethod } from '@pinset/interface'
import * as z from 'zod'

import { createSchemaCodec, declaredSchemas } from './codec.ts'
import { definitionOf } from './describe-schema.ts'

/** JSON has no bytes. So they are an object with this one name, and base64 as its value. */
const BYTES = '$bytes'
const UTF8 = new TextDecoder('utf-8', { fatal: true })

/** Replaces a class of `pb`. Each message is an object, so that a newer version can add fields beside a list. */
const JSON_MESSAGE = {
  prototype: undefined,
  // A replacer and a reviver double the time, and long lists have no bytes.
  encode: (body: unknown) => ({
    finish: () => Buffer.from(JSON.stringify({ body }, hasBytes(body) ? writeBytes : undefined)),
  }),
  decode(bytes: Uint8Array): unknown {
    const text = UTF8.decode(bytes)
    return (JSON.parse(text, text.includes(BYTES) ? readBytes : undefined) as { readonly body?: unknown }).body
  },
}

/**
 * Returns a method for `Rpc.call` and `Rpc.handle`. Call this at the top level of a module, where `npm run formats`
 * finds its schemas.
 *
 * @param limits - by default, only members may call, and the handler responds at once.
 */
export function declareCall<Request, Response>(
  name: string,
  request: z.ZodType<Request>,
  response: z.ZodType<Response>,
  { policy = 'member', timeoutMs }: Partial<Pick<RpcMethod<Request, Response>, 'policy' | 'timeoutMs'>> = {},
): RpcMethod<Request, Response> {
  declaredSchemas.push({ [`json ${name} request`]: request, [`json ${name} response`]: response })

  const toCodec = <Value>(schema: z.ZodType<Value>): Codec<Value> => createSchemaCodec(name, JSON_MESSAGE, schema)
  const codecs = { request: toCodec(toStrict(request)), response: toCodec(response) }
  return { name, policy, ...codecs, timeoutMs: timeoutMs ?? 5_000, isQuick: timeoutMs === undefined }
}

/** The same schema, but each of its objects refuses unknown fields. */
function toStrict<Schema extends z.core.$ZodType>(schema: Schema): Schema {
  const def = definitionOf(schema)
  const copyWith = (changes: object): Schema => z.clone(schema, { ...def, ...changes })

  if (def.type === 'array') return copyWith({ element: toStrict(def.element) })
  if (def.type === 'optional' || def.type === 'nullable') return copyWith({ innerType: toStrict(def.innerType) })
  if (def.type === 'pipe') return copyWith({ in: toStrict(def.in), out: toStrict(def.out) })
  if (def.type !== 'object') return schema

  const shape = Object.fromEntries(Object.entries(def.shape).map(([name, field]) => [name, toStrict(field)]))
  return copyWith({ shape, catchall: z.never(), error: explainUnknownField })
}

function explainUnknownField(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.code !== 'unrecognized_keys') return undefined
  return `the field ${JSON.stringify(issue.keys[0]?.slice(0, 64))} is unknown; upgrade the peer that was called`
}

function hasBytes(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false
  return value instanceof Uint8Array || Object.values(value).some(hasBytes)
}

function writeBytes(this: Record<string, unknown>, name: string, value: unknown): unknown {
  // For a `Buffer`, `value` is the result of its `toJSON`.
  const given = this[name]
  return given instanceof Uint8Array ? { [BYTES]: Buffer.from(given).toString('base64') } : value
}

function readBytes(_name: string, value: unknown): unknown {
  const text = (value as Record<string, unknown> | null)?.[BYTES]
  return typeof text === 'string' ? new Uint8Array(Buffer.from(text, 'base64')) : value
}
