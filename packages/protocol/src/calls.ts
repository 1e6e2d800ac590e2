/**
 * Declares the calls between members. Each message is the JSON of its schema, which also gives its type.
 *
 * The decoder ignores unknown fields. So a newer version may send further fields, but must also do without them.
 */
import type { Codec, RpcMethod } from '@pinset/interface'
import type * as z from 'zod'

import { createCodec } from './codec.ts'

/** JSON has no bytes. So they are an object with this one name, and base64 as its value. */
const BYTES = '$bytes'
const UTF8 = new TextDecoder('utf-8', { fatal: true })

/** Stands in for a class of `pb`. Each message is an object, so that a newer version can add fields beside a list. */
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

/** @param limits - by default, only members may call, and the handler responds at once. */
export function declareCall<Request, Response>(
  name: string,
  request: z.ZodType<Request>,
  response: z.ZodType<Response>,
  { policy = 'member', timeoutMs }: Partial<Pick<RpcMethod<Request, Response>, 'policy' | 'timeoutMs'>> = {},
): RpcMethod<Request, Response> {
  const toCodec = <Value>(schema: z.ZodType<Value>): Codec<Value> => createCodec(name, JSON_MESSAGE, schema as never)
  const codecs = { request: toCodec(request), response: toCodec(response) }
  return { name, policy, ...codecs, timeoutMs: timeoutMs ?? 5_000, isQuick: timeoutMs === undefined }
}

function hasBytes(value: unknown): boolean {
  return (
    typeof value === 'object' && value !== null && (value instanceof Uint8Array || Object.values(value).some(hasBytes))
  )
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
