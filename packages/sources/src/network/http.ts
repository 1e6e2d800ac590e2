/**
 * Requests to servers that are not trusted. `fetch` cannot check the address that it dials, and hides the trailers in
 * which Kubo reports errors.
 */
import { messageOf, SourceError } from '@pinset/interface'
import { backoffMs } from '@pinset/model'
import { lookup } from 'node:dns'
import { addAbortListener } from 'node:events'
import type { IncomingHttpHeaders } from 'node:http'
import { isIPv6, type LookupFunction } from 'node:net'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { urlToHttpOptions } from 'node:url'
import type { Dispatcher } from 'undici'

import { keepCompleteBodies } from './complete-bodies.ts'
import { isPrivateHost, isPublicIp } from './private-hosts.ts'

/** The header `User-Agent` of these requests. A cluster that is on hold refuses them. */
export const SOURCE_READER = 'pinset'

const IDLE_MS = 60_000
const BACKOFF = { firstMs: 1000, maxMs: 300_000 }
const KEEP_ALIVE_MS = 5_000
/** A short rest of a response is read, so that its connection can be used again. */
const DRAIN_MS = 100
const MAX_DRAIN_BYTES = 128 << 10
const ONLY_ADMINISTRATORS = 'only an administrator may name plain HTTP or a private address'

/** The two agents share no connection. */
interface Agents {
  readonly anyAddress: Dispatcher
  readonly publicOnly: Dispatcher
}

let agents: Promise<Agents> | undefined

export interface RequestOptions {
  /** @default 'GET' */
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: Uint8Array
  /**
   * The name or IP address to dial.
   *
   * @default the host of the URL
   */
  readonly host?: string
  /** False: only HTTPS to a public address. */
  readonly allowsPrivate: boolean
  /** The limit for the body of the response. */
  readonly maxBytes: number
  /**
   * The longest wait for the next bytes.
   *
   * @default 60000
   */
  readonly idleMs?: number | undefined
  /**
   * How often the request is repeated after the status 429 or 503, with the pause of `Retry-After`.
   *
   * @default 0
   */
  readonly retries?: number
  /** Called before such a pause. */
  readonly onPause?: ((pauseMs: number) => void) | undefined
  readonly signal: AbortSignal
}

/** Dispose of a response, whatever its status. */
export interface SourceResponse extends Disposable {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  /** @throws {SourceError} when the body is too long, stalls or breaks off. */
  readonly body: AsyncIterable<Uint8Array>
}

/**
 * Sends a request, and returns the response with any status as soon as its headers have come. Follows no redirect.
 *
 * @throws {SourceError} when the address is not allowed, or the server cannot be reached or stays silent.
 */
export async function request(url: URL, options: RequestOptions): Promise<SourceResponse> {
  const { allowsPrivate, retries = 0, signal } = options
  const target = toDialTarget(url, options.host)
  if (!allowsPrivate && (target.protocol !== 'https:' || isPrivateHost(target.hostname))) {
    throw new SourceError(`${url.origin}: ${ONLY_ADMINISTRATORS}`)
  }

  for (let attempt = 0; ; attempt += 1) {
    const response = await requestOnce(url, target, options)
    const isBusy = response.status === 429 || response.status === 503
    if (!isBusy || attempt === retries) return response

    response[Symbol.dispose]()
    const pauseMs = Math.min(retryAfterMs(response, backoffMs(attempt, BACKOFF)), BACKOFF.maxMs)
    options.onPause?.(pauseMs)
    await sleep(pauseMs, undefined, { signal })
  }
}

/** The pause that a response asks for, up to a day. */
export function retryAfterMs({ headers }: SourceResponse, defaultMs: number): number {
  const after = headers['retry-after'] ?? ''
  const askedMs = /^\d+$/u.test(after) ? Number(after) * 1000 : Date.parse(after) - Date.now()
  return askedMs >= 0 ? Math.min(askedMs, 86_400_000) : defaultMs
}

/** @throws {SourceError} when `host` is neither a name nor an IP address. */
function toDialTarget(url: URL, host: string | undefined): URL {
  if (host === undefined) return url

  const target = URL.parse(`${url.protocol}//${isIPv6(host) ? `[${host}]` : host}:${url.port}`)
  if (target === null || target.href !== `${target.origin}/`) {
    throw new SourceError(`${url.origin} cannot be reached: its address is not valid`)
  }

  return target
}

async function requestOnce(url: URL, target: URL, options: RequestOptions): Promise<SourceResponse> {
  const { method = 'GET', body = null, allowsPrivate, idleMs = IDLE_MS, signal } = options
  agents ??= createAgents()
  const { anyAddress, publicOnly } = await agents

  // undici frees a connection one turn after its response. An earlier request would open a second connection.
  await nextTurn()
  signal.throwIfAborted()

  // One time limit covers the lookup, the connection and the headers.
  const stop = new AbortController()
  const timer = setTimeout(() => stop.abort(createSilenceError(url, idleMs)), idleMs)
  const listener = addAbortListener(signal, () => stop.abort())

  try {
    const response = await (allowsPrivate ? anyAddress : publicOnly).request({
      origin: target.origin,
      path: url.pathname + url.search,
      method,
      headers: { ...urlToHeaders(url), ...options.headers },
      body,
      bodyTimeout: idleMs,
      // By default, undici closes the connection after HEAD.
      reset: false,
      signal: stop.signal,
    })
    response.body.once('close', () => listener[Symbol.dispose]())

    return {
      status: response.statusCode,
      headers: keepFirstValues(response.headers),
      body: readBody(url, response, options),
      [Symbol.dispose]: () => drain(response),
    }
  } catch (cause) {
    listener[Symbol.dispose]()
    signal.throwIfAborted()
    stop.signal.throwIfAborted()
    throw new SourceError(`${url.origin} cannot be reached: ${explain(cause)}`)
  } finally {
    clearTimeout(timer)
  }
}

async function* readBody(
  url: URL,
  response: Dispatcher.ResponseData,
  options: RequestOptions,
): AsyncGenerator<Uint8Array> {
  const { maxBytes, idleMs = IDLE_MS, signal } = options
  let bytes = 0

  try {
    for await (const chunk of response.body.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>) {
      bytes += chunk.length
      if (bytes > maxBytes) break
      yield chunk
    }
  } catch (cause) {
    signal.throwIfAborted()
    if ((cause as NodeJS.ErrnoException).code === 'UND_ERR_BODY_TIMEOUT') throw createSilenceError(url, idleMs)
    throw new SourceError(`${url.origin} has broken off its response: ${explain(cause)}`)
  }

  if (bytes > maxBytes) throw new SourceError(`${url.origin} has sent more than ${maxBytes} bytes`)

  const failure = response.trailers['x-stream-error']
  if (failure) throw new SourceError(`${url.origin} has broken off its response: ${failure}`)
}

function drain({ body }: Dispatcher.ResponseData): void {
  if (body.destroyed) return

  body.dump({ limit: MAX_DRAIN_BYTES, signal: AbortSignal.timeout(DRAIN_MS) }).catch(() => {})
}

/** Loads undici, which many processes never need. */
async function createAgents(): Promise<Agents> {
  const { Agent } = await import('undici')
  const options = {
    allowH2: false,
    autoSelectFamily: true,
    connectTimeout: IDLE_MS,
    headersTimeout: 0,
    keepAliveMaxTimeout: KEEP_ALIVE_MS,
  }

  return {
    anyAddress: new Agent(options).compose(keepCompleteBodies),
    publicOnly: new Agent({ ...options, connect: { lookup: lookUpPublic } }).compose(keepCompleteBodies),
  }
}

/** The socket dials exactly the addresses that were checked here. */
const lookUpPublic: LookupFunction = (host, options, done) => {
  lookup(host, { ...options, all: true }, (error, found) => {
    const allowed = error === null ? found.filter(({ address }) => isPublicIp(address)) : []
    done(error ?? (allowed.length === 0 ? new Error(ONLY_ADMINISTRATORS) : null), allowed)
  })
}

/** The header `Host` also gives the name that the certificate must have. */
function urlToHeaders(url: URL): Record<string, string> {
  const headers = { host: url.host, 'user-agent': SOURCE_READER }
  const { auth } = urlToHttpOptions(url)
  return auth ? { ...headers, authorization: `Basic ${Buffer.from(auth).toString('base64')}` } : headers
}

function keepFirstValues(headers: Dispatcher.ResponseData['headers']): IncomingHttpHeaders {
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [name, Array.isArray(value) ? value[0] : value]),
  )
}

function createSilenceError(url: URL, idleMs: number): SourceError {
  return new SourceError(`${url.origin} has sent nothing for ${idleMs / 1000} s`)
}

function explain(cause: unknown): string {
  const isTlsError = /^(?:EPROTO$|ERR_SSL_)/u.test((cause as NodeJS.ErrnoException).code ?? '')
  if (isTlsError) return 'the TLS handshake has failed; if this port has no TLS, write http://'

  return messageOf(cause instanceof AggregateError ? cause.errors[0] : cause)
}
