/**
 * Sends requests and reads responses, over `fetch`.
 *
 * - A stream that ends too early throws. `fetch` cannot read trailers, so the client asks the server to send errors in
 *   the last line.
 * - When the caller stops reading a stream, its connection is closed.
 */
import {
  type Format,
  type Json,
  type Options,
  type ParametersOf,
  PATH_PARAMETERS,
  type QueryOf,
  type RouteDefinition,
} from '@pinset/endpoints'
import {
  CorruptError,
  InvalidRequestError,
  messageOf,
  type Remedy,
  type WriteOptions,
  type Written,
} from '@pinset/interface'
import { attempt, type Line, readLineBatches } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { errorFromResponse, explainIncomplete, explainUnreachable } from './errors.ts'
import type { CidInput, Fetch, Reply, ResponseHeaders } from './options.ts'
import { prepareBody, type Upload } from './uploads.ts'

type Given<Value> = Value extends CID ? CidInput : Value extends readonly CID[] ? readonly CidInput[] : Value

/**
 * The values for the path and the options of one request, by their names in the program. Other properties are not sent.
 */
export type Input<Path extends string, Query extends Options> = Settings & {
  readonly [Name in keyof (ParametersOf<Path> & QueryOf<Query>)]?:
    | Given<(ParametersOf<Path> & QueryOf<Query>)[Name]>
    | undefined
}

interface Settings extends Pick<WriteOptions, 'idempotencyKey' | 'signal'> {
  /** Gets the headers of a successful response, before its body is read. */
  readonly onHeaders?: (headers: ResponseHeaders) => void
}

export type Result<Item> = Written & { readonly value: Item; readonly headers: ResponseHeaders }

type Values = Readonly<Record<string, unknown>>

/** The endpoint, the values for its path and its options, and its body. */
type Request<Path extends string, Query extends Options, Body, Item> = readonly [
  endpoint: RouteDefinition<Path, Query, Body, Item>,
  input?: NoInfer<Input<Path, Query>> | undefined,
  body?: NoInfer<Body>,
]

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
const EVENT_PREFIX = 'data: '

export class Http {
  readonly #init: HttpInit

  constructor(init: HttpInit) {
    this.#init = init
  }

  get url(): string {
    return this.#init.url
  }

  /** The response as one value, with its headers. */
  async call<Path extends string, Query extends Options, Body, Item>(
    ...[endpoint, input, body]: Request<Path, Query, Body, Item>
  ): Promise<Result<Item>> {
    const deadline = new AbortController()
    const { timeoutMs } = this.#init
    const abort = (): void => deadline.abort(new DOMException(`no response within ${timeoutMs} ms`, 'TimeoutError'))
    const timer = endpoint.deadline === 'none' ? undefined : setTimeout(abort, timeoutMs)
    const signal = input?.signal === undefined ? deadline.signal : AbortSignal.any([input.signal, deadline.signal])

    try {
      const reply = await this.#send(endpoint, { ...input, signal }, toUpload(endpoint, body))
      const text = await this.#text(reply, endpoint)
      const { response } = endpoint
      const value = response.kind === 'json' ? valueOf(response.format, parseJson(text)) : undefined
      return { value: value as Item, revision: readInteger(reply.headers, 'x-pinset-revision'), headers: reply.headers }
    } finally {
      clearTimeout(timer)
    }
  }

  /** Only the value of `call`. */
  async value<Path extends string, Query extends Options, Body, Item>(
    ...request: Request<Path, Query, Body, Item>
  ): Promise<Item> {
    return (await this.call(...request)).value
  }

  /** Only the revision of `call`. */
  async write<Path extends string, Query extends Options, Body, Item>(
    ...request: Request<Path, Query, Body, Item>
  ): Promise<Written> {
    return { revision: (await this.call(...request)).revision }
  }

  /**
   * The response as a stream of values.
   *
   * @param body - a function for an upload, so that its source is opened only when the caller reads the response.
   */
  async *lines<Path extends string, Query extends Options, Body, Item>(
    endpoint: RouteDefinition<Path, Query, Body, Item>,
    input?: NoInfer<Input<Path, Query>>,
    body?: NoInfer<Body> | (() => Upload),
  ): AsyncGenerator<Item> {
    const format = lineFormat(endpoint)
    const upload = toUpload(endpoint, body)
    try {
      for await (const lines of this.#lineBatches(endpoint, input ?? {}, upload)) {
        for (const { text, isComplete } of lines) {
          if (endpoint.response.kind === 'lines') yield itemOf(format, text)
          else if (isComplete && text.startsWith(EVENT_PREFIX)) yield itemOf(format, text.slice(EVENT_PREFIX.length))
        }
      }
    } catch (error) {
      throw upload?.failure ?? error
    }
  }

  /**
   * The lines of the response as they arrive. Only a line that may show a failure is parsed: the first one, an
   * incomplete one, and an error.
   */
  async *jsonLines<Path extends string, Query extends Options, Item>(
    ...[endpoint, input]: Request<Path, Query, null, Item>
  ): AsyncGenerator<readonly string[]> {
    for await (const lines of this.#lineBatches(endpoint, input ?? {})) {
      const texts: string[] = []
      try {
        for (const { text, line, isComplete } of lines) {
          if (line === 1 || !isComplete || text.startsWith('{"stream_error"')) itemOf(lineFormat(endpoint), text)
          texts.push(text)
        }
      } finally {
        // The caller also gets the lines before a failure.
        if (texts.length > 0) yield texts
      }
    }
  }

  async *#lineBatches(endpoint: RouteDefinition, input: Settings, upload?: Upload): AsyncGenerator<readonly Line[]> {
    const reply = await this.#send(endpoint, input, upload, { 'x-pinset-stream-errors': 'inline' })
    yield* readLineBatches(this.#chunks(reply, endpoint), {
      maxCharacters: MAX_LINE_CHARACTERS,
      toError: (problem) => new CorruptError(`the response of ${endpoint.path} is invalid: ${problem}`),
    })
  }

  async *bytes<Path extends string, Query extends Options>(
    ...[endpoint, input]: Request<Path, Query, null, never>
  ): AsyncGenerator<Uint8Array> {
    yield* this.#chunks(await this.#send(endpoint, input ?? {}), endpoint)
  }

  async #send(endpoint: RouteDefinition, input: Settings, upload?: Upload, headers = {}): Promise<Reply> {
    const { url, authorization } = this.#init
    const { idempotencyKey, signal } = input
    const values: Values = { ...input }
    const address = `${url}${pathOf(endpoint, values)}${queryText(endpoint, values)}`
    const body = upload && (await prepareBody(upload, signal))

    let reply: Reply
    try {
      reply = await this.#init.fetch(address, {
        method: endpoint.method,
        headers: {
          ...(upload && { 'content-type': upload.type }),
          ...(authorization !== null && { authorization }),
          ...(idempotencyKey !== undefined && { 'idempotency-key': idempotencyKey }),
          ...headers,
        },
        // The API redirects when a directory is read as a file. The client treats this as an error.
        redirect: 'manual',
        ...(body !== undefined && { body }),
        // Node.js loads its web streams at the first use of this class.
        ...(typeof body === 'object' && body instanceof ReadableStream && { duplex: 'half' as const }),
        ...(signal && { signal }),
      })
    } catch (error) {
      throw explainUnreachable(url, error, isWrite(endpoint))
    }

    if (!reply.ok) throw await this.#failure(reply, endpoint)
    input.onHeaders?.(reply.headers)
    return reply
  }

  async #failure(reply: Reply, endpoint: RouteDefinition): Promise<Error> {
    const text = await this.#text(reply, endpoint)
    const { status, statusText, headers } = reply
    const problem =
      status === 413
        ? 'refuses a request of this size (413); raise the limit of its proxy, such as client_max_body_size in nginx'
        : `does not answer like the API of a peer, which usually has port 9094: ${text.slice(0, 1000) || `${status} ${statusText}`}`
    const { message, remedy } = parseFailure(text) ?? { message: `${this.#init.url} ${problem}` }

    const index = headers.get('x-pinset-modified-index')
    const modifiedIndex = index === null ? null : Number(index)
    return errorFromResponse(status, headers.get('x-pinset-error'), message, { modifiedIndex, remedy })
  }

  async #text(reply: Reply, endpoint: RouteDefinition): Promise<string> {
    try {
      return await reply.text()
    } catch (error) {
      throw explainIncomplete(this.#init.url, error, isWrite(endpoint))
    }
  }

  async *#chunks(reply: Reply, endpoint: RouteDefinition): AsyncGenerator<Uint8Array> {
    if (reply.body === null) return

    const reader = reply.body.getReader()
    try {
      for (;;) {
        const idleTimer =
          endpoint.response.kind === 'events' ? setTimeout(() => void reader.cancel(), MAX_IDLE_MS) : undefined
        const { done, value } = await reader.read().finally(() => clearTimeout(idleTimer))
        if (done) return
        yield value
      }
    } catch (error) {
      throw explainIncomplete(this.#init.url, error, isWrite(endpoint))
    } finally {
      await reader.cancel().catch(() => {})
    }
  }
}

function lineFormat<Item>({ path, response }: RouteDefinition<string, Options, unknown, Item>): Json<Item> {
  if (response.kind === 'lines' || response.kind === 'events') return response.format
  throw new TypeError(`${path} does not answer with lines`)
}

function isWrite({ method }: RouteDefinition): boolean {
  return method !== 'GET'
}

/**
 * Returns the number in a header, or 0 if the header is missing. IPFS Cluster does not send the headers of Pinset.
 *
 * @throws {CorruptError} when the header is not an integer.
 */
export function readInteger(headers: ResponseHeaders, name: string): number {
  const value = Number(headers.get(name) ?? 0)
  if (!Number.isSafeInteger(value)) {
    throw new CorruptError(`header ${name} is not an integer: ${String(headers.get(name))}`)
  }
  return value
}

function toUpload({ body: format }: RouteDefinition, body: unknown): Upload | undefined {
  if (format === null) return undefined
  if (format === 'upload') return (body as () => Upload)()
  return { type: 'application/json', body: JSON.stringify(writeValue('the body is wrong', format, body)) }
}

function pathOf({ path }: RouteDefinition, values: Values): string {
  return path.replaceAll(/:([a-z]+)|\*/gu, (part, name: keyof typeof PATH_PARAMETERS) =>
    part === '*'
      ? encodePath(String(values['*']))
      : encodeURIComponent(PATH_PARAMETERS[name].write(values[name] as never)),
  )
}

/** Encodes each name of a path. */
function encodePath(path: string): string {
  const names = path.split('/').filter((name) => name !== '')
  // In a URL, "." and ".." would lead to another endpoint.
  if (names.some((name) => name === '.' || name === '..')) {
    throw new InvalidRequestError(`write the path ${JSON.stringify(path)} without "." and ".."`)
  }
  return names.map(encodeURIComponent).join('/')
}

function queryText(endpoint: RouteDefinition, values: Values): string {
  const text = new URLSearchParams()
  for (const [name, property] of endpoint.properties) {
    const value = values[property]
    if (name === 'meta-*') {
      for (const [key, item] of Object.entries(value ?? {})) text.set(`meta-${key}`, String(item))
    } else if (value !== undefined) {
      const option = endpoint.query[name]
      const given = option === undefined ? '' : writeValue(`option ${name} is invalid`, option, value)
      if (given !== '') text.set(name, given)
    }
  }
  return text.size === 0 ? '' : `?${text.toString()}`
}

/** @throws {InvalidRequestError} when the value does not fit the format. The API would send the same message. */
function writeValue<Text>(problem: string, format: Format<unknown, Text>, value: unknown): Text {
  try {
    return format.write(value)
  } catch (error) {
    throw new InvalidRequestError(`${problem}: ${messageOf(error)}`, { cause: error })
  }
}

interface FailureJson {
  readonly message: string
  readonly remedy?: Remedy
}

/** Undefined if the text is not an error of a peer. */
function parseFailure(text: string): FailureJson | undefined {
  const failure = attempt(() => JSON.parse(text) as FailureJson | null)
  return typeof failure?.message === 'string' ? failure : undefined
}

interface StreamError {
  readonly stream_error?: FailureJson & { readonly code: number; readonly error?: string }
}

function itemOf<Item>(format: Json<Item>, line: string): Item {
  const json = parseJson(line)
  const failure = (json as StreamError | null)?.stream_error
  if (failure === undefined) return valueOf(format, json)
  throw errorFromResponse(failure.code, failure.error ?? null, failure.message, { remedy: failure.remedy })
}

function valueOf<Item>(format: Json<Item>, json: unknown): Item {
  try {
    return format.read(json)
  } catch (error) {
    throw new CorruptError(`the response of the API is not as expected: ${messageOf(error)}`, { cause: error })
  }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw new CorruptError(`the response of the API is not JSON: ${JSON.stringify(text.slice(0, 80))}`, {
      cause: error,
    })
  }
}
