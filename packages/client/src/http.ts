/**
 * Sends requests and reads responses, over `fetch`.
 *
 * - A stream that ends too early throws. `fetch` cannot read trailers, so the client asks the server to send errors in the last line.
 * - When the caller stops reading a stream, its connection is closed.
 */
import type { RouteDefinition, Format, Json, Options, ParametersOf, QueryOf } from '@pinset/endpoints'
import { CorruptError, InvalidRequestError, messageOf } from '@pinset/interface'
import { readLines } from '@pinset/model'

import { cutShort, errorFromResponse, unreachable } from './errors.ts'
import type { Reply, ResponseHeaders, Fetch } from './options.ts'

/** The values for one request. */
export interface Request<Path extends string, Query extends Options, Body> {
  readonly params?: ParametersOf<Path>
  readonly query?: QueryOf<Query>
  readonly headers?: Readonly<Record<string, string>>
  /** A stream or a `Blob` if the endpoint takes an upload. */
  readonly body?: Body | ReadableStream<Uint8Array> | Blob
  readonly signal?: AbortSignal | undefined
}

type AnyRequest = Request<string, Options, unknown>

export interface HttpInit {
  readonly url: string
  /** The header `Authorization`. Null: none. */
  readonly authorization: string | null
  readonly fetch: Fetch
  readonly timeoutMs: number
}

/** Limit for one item of a stream. */
const MAX_LINE_CHARACTERS = 16 * 1024 * 1024

/** A stream of events ends after this time without data. The API sends something every 10 seconds. */
const MAX_IDLE_MS = 30_000

export class Http {
  readonly #init: HttpInit

  constructor(init: HttpInit) {
    this.#init = init
  }

  get url(): string {
    return this.#init.url
  }

  /** The response as one value. */
  async call<Path extends string, Query extends Options, Body, Item>(
    endpoint: RouteDefinition<Path, Query, Body, Item>,
    request: Request<Path, Query, Body> = {},
  ): Promise<{ readonly value: Item; readonly headers: ResponseHeaders }> {
    const deadline = new AbortController()
    const timer = setTimeout(() => {
      deadline.abort(new DOMException(`no response within ${this.#init.timeoutMs} ms`, 'TimeoutError'))
    }, this.#init.timeoutMs)
    const signal = request.signal === undefined ? deadline.signal : AbortSignal.any([request.signal, deadline.signal])
    try {
      const res = await this.#send(endpoint, { ...request, signal })
      const text = await this.#text(res, endpoint)
      const { response } = endpoint
      const value = response.kind === 'json' ? valueOf(response.format, parsed(text)) : undefined
      return { value: value as Item, headers: res.headers }
    } finally {
      clearTimeout(timer)
    }
  }

  /** The response as a stream of values. */
  async *lines<Path extends string, Query extends Options, Body, Item>(
    endpoint: RouteDefinition<Path, Query, Body, Item>,
    request: Request<Path, Query, Body> = {},
    onHeaders: (headers: ResponseHeaders) => void = () => {},
  ): AsyncGenerator<Item> {
    const { response } = endpoint
    if (response.kind !== 'lines' && response.kind !== 'events')
      throw new TypeError(`${endpoint.path} does not answer with lines`)
    const prefix = response.kind === 'events' ? 'data: ' : ''
    const headers = { ...request.headers, 'x-pinset-stream-errors': 'inline' }
    const res = await this.#send(endpoint, { ...request, headers })
    onHeaders(res.headers)
    const lines = readLines(this.#chunks(res, endpoint), {
      maxCharacters: MAX_LINE_CHARACTERS,
      toError: (problem) => new CorruptError(`the response of ${endpoint.path} is invalid: ${problem}`),
    })
    for await (const { text, isComplete } of lines)
      if (text.startsWith(prefix) && (isComplete || prefix === ''))
        yield itemOf(response.format, text.slice(prefix.length))
  }

  async *bytes<Path extends string, Query extends Options>(
    endpoint: RouteDefinition<Path, Query, null, never>,
    request: Request<Path, Query, null> = {},
    onHeaders: (headers: ResponseHeaders) => void = () => {},
  ): AsyncGenerator<Uint8Array> {
    const res = await this.#send(endpoint, request)
    onHeaders(res.headers)
    yield* this.#chunks(res, endpoint)
  }

  async #send(endpoint: RouteDefinition, request: AnyRequest): Promise<Reply> {
    const { url, authorization } = this.#init
    const { body, signal, headers = {} } = request
    const isUpload = body instanceof ReadableStream || body instanceof Blob
    const isJson = !isUpload && body !== undefined && endpoint.body !== null && endpoint.body !== 'upload'
    const address = `${url}${pathOf(endpoint, request)}${queryText(endpoint, request)}`
    const json = isJson ? JSON.stringify(written('the body is wrong', endpoint.body, body)) : undefined
    let res: Reply
    try {
      res = await this.#init.fetch(address, {
        method: endpoint.method,
        headers: {
          ...(isJson ? { 'content-type': 'application/json' } : {}),
          ...(authorization === null ? {} : { authorization }),
          ...headers,
        },
        // The API redirects when a directory is read as a file. The client treats this as an error.
        redirect: 'manual',
        ...(isUpload ? { body } : {}),
        ...(body instanceof ReadableStream ? { duplex: 'half' as const } : {}),
        ...(json === undefined ? {} : { body: json }),
        ...(signal === undefined ? {} : { signal }),
      })
    } catch (error) {
      throw unreachable(url, error, isWrite(endpoint))
    }
    if (res.ok) return res
    throw await this.#failure(res, endpoint)
  }

  async #failure(res: Reply, endpoint: RouteDefinition): Promise<Error> {
    const text = await this.#text(res, endpoint)
    const { status, statusText, headers } = res
    const message =
      messageIn(text) ??
      `${this.#init.url} does not answer like the API of a peer, which usually has port 9094: ${text.slice(0, 1000) || `${status} ${statusText}`}`
    const index = headers.get('x-pinset-modified-index')
    return errorFromResponse(status, headers.get('x-pinset-error'), message, index === null ? null : Number(index))
  }

  async #text(res: Reply, endpoint: RouteDefinition): Promise<string> {
    try {
      return await res.text()
    } catch (error) {
      throw cutShort(this.#init.url, error, isWrite(endpoint))
    }
  }

  async *#chunks(res: Reply, endpoint: RouteDefinition): AsyncGenerator<Uint8Array> {
    if (res.body === null) return
    const reader = res.body.getReader()
    try {
      for (;;) {
        const idleTimer =
          endpoint.response.kind === 'events' ? setTimeout(() => void reader.cancel(), MAX_IDLE_MS) : undefined
        const { done, value } = await reader.read().finally(() => clearTimeout(idleTimer))
        if (done) return
        yield value
      }
    } catch (error) {
      throw cutShort(this.#init.url, error, isWrite(endpoint))
    } finally {
      await reader.cancel().catch(() => {})
    }
  }
}

function isWrite({ method }: RouteDefinition): boolean {
  return method !== 'GET'
}

function pathOf({ path }: RouteDefinition, { params = {} }: AnyRequest): string {
  const values: Readonly<Record<string, unknown>> = params
  return path.replaceAll(/:([a-z]+)|\*/gu, (part, name: string) =>
    part === '*' ? encodedPath(String(values['*'])) : encodeURIComponent(String(values[name])),
  )
}

/** Encodes each name of a path. */
function encodedPath(path: string): string {
  const names = path.split('/').filter((name) => name !== '')
  // In a URL, "." and ".." would lead to another endpoint.
  if (names.some((name) => name === '.' || name === '..'))
    throw new InvalidRequestError(`write the path ${JSON.stringify(path)} without "." and ".."`)
  return names.map(encodeURIComponent).join('/')
}

function queryText(endpoint: RouteDefinition, { query = {} }: AnyRequest): string {
  const text = new URLSearchParams()
  for (const [name, value] of Object.entries<unknown>(query)) {
    if (name === 'meta-*') {
      for (const [key, item] of Object.entries(value ?? {})) text.set(`meta-${key}`, String(item))
    } else if (value !== undefined) {
      const option = endpoint.query[name]
      const given = option === undefined ? '' : written(`option ${name} is invalid`, option, value)
      if (given !== '') text.set(name, given)
    }
  }
  return text.size === 0 ? '' : `?${text.toString()}`
}

/** @throws {InvalidRequestError} with the message that the API has for such a value. */
function written<Written>(problem: string, format: Format<unknown, Written>, value: unknown): Written {
  try {
    return format.write(value)
  } catch (error) {
    throw new InvalidRequestError(`${problem}: ${messageOf(error)}`, { cause: error })
  }
}

/** Undefined if the text is not an error of a peer. */
function messageIn(text: string): string | undefined {
  try {
    const { message } = JSON.parse(text) as { readonly message?: unknown }
    return typeof message === 'string' ? message : undefined
  } catch {
    return undefined
  }
}

interface StreamError {
  readonly stream_error?: { readonly code: number; readonly message: string; readonly error?: string }
}

function itemOf<Item>(format: Json<Item>, line: string): Item {
  const json = parsed(line)
  const failure = (json as StreamError | null)?.stream_error
  if (failure === undefined) return valueOf(format, json)
  throw errorFromResponse(failure.code, failure.error ?? null, failure.message)
}

function valueOf<Item>(format: Json<Item>, json: unknown): Item {
  try {
    return format.read(json)
  } catch (error) {
    throw new CorruptError(`the response of the API is not as expected: ${messageOf(error)}`, { cause: error })
  }
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw new CorruptError(`the response of the API is not JSON: ${JSON.stringify(text.slice(0, 80))}`, {
      cause: error,
    })
  }
}
