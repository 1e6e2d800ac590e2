/** Requests to servers that are not trusted. `fetch` cannot check the address that it dials, and hides the trailers in which Kubo reports errors. */
import { messageOf, SourceError } from '@pinset/interface'
import { lookup } from 'node:dns'
import { addAbortListener } from 'node:events'
import { type IncomingHttpHeaders, type IncomingMessage, request as httpRequest } from 'node:http'
import { Agent, request as httpsRequest } from 'node:https'
import { setTimeout as delay } from 'node:timers/promises'

import { isPrivateHost, isPublicIp } from './private-hosts.ts'

const IDLE_MS = 60_000
const MAX_PAUSE_MS = 300_000
/** A short rest of a response is read, so that its connection can be used again. */
const DRAIN_MS = 100
const ONLY_ADMINISTRATORS = 'only an administrator may name plain HTTP or a private address'

/** Dials only addresses that it has checked, and shares no connection with other requests. */
const publicAgent = new Agent({
  keepAlive: true,
  timeout: 5_000,
  autoSelectFamily: true,
  lookup: (host, options, done) =>
    lookup(host, { ...options, all: true }, (error, found) => {
      const allowed = error === null ? found.filter(({ address }) => isPublicIp(address)) : []
      done(error ?? (allowed.length === 0 ? new Error(ONLY_ADMINISTRATORS) : null), allowed)
    }),
})

export interface RequestOptions {
  /** @default 'GET' */
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: Uint8Array
  /** The name or IP address to dial. @default the host of the URL */
  readonly host?: string
  /** False: only HTTPS to a public address. */
  readonly allowsPrivate: boolean
  /** The limit for the body of the response. */
  readonly maxBytes: number
  /** The longest wait for the next bytes. @default 60000 */
  readonly idleMs?: number | undefined
  /** How often the request is repeated after the status 429 or 503, with the pause of `Retry-After`. @default 0 */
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

/** Sends a request. Follows no redirect. @throws {SourceError} when there is no response. */
export async function request(url: URL, options: RequestOptions): Promise<SourceResponse> {
  const { allowsPrivate, retries = 0, signal } = options
  if (!allowsPrivate && (url.protocol !== 'https:' || isPrivateHost(options.host ?? url.hostname)))
    throw new SourceError(`${url.origin}: ${ONLY_ADMINISTRATORS}`)
  for (let attempt = 0; ; attempt += 1) {
    const response = await requestOnce(url, options)
    if (attempt === retries || (response.status !== 429 && response.status !== 503)) return response
    response[Symbol.dispose]()
    const pauseMs = Math.min(retryAfterMs(response, 1000 * 2 ** attempt), MAX_PAUSE_MS)
    options.onPause?.(pauseMs)
    await delay(pauseMs, undefined, { signal })
  }
}

/** The pause that a response asks for, up to a day. */
export function retryAfterMs({ headers }: SourceResponse, defaultMs: number): number {
  const after = headers['retry-after'] ?? ''
  const askedMs = /^\d+$/u.test(after) ? Number(after) * 1000 : Date.parse(after) - Date.now()
  return askedMs >= 0 ? Math.min(askedMs, 86_400_000) : defaultMs
}

async function requestOnce(url: URL, options: RequestOptions): Promise<SourceResponse> {
  const { method = 'GET', headers, allowsPrivate, maxBytes, idleMs = IDLE_MS, signal } = options
  signal.throwIfAborted()
  const init = {
    method,
    ...(options.host !== undefined && { hostname: options.host }),
    headers: { host: url.host, 'user-agent': 'pinset', ...headers },
    agent: allowsPrivate ? undefined : publicAgent,
  }
  const sent = (url.protocol === 'https:' ? httpsRequest : httpRequest)(url, init)
  const listener = addAbortListener(signal, () => sent.destroy())
  sent.on('close', () => listener[Symbol.dispose]())
  /** Only the waits for the server count as idle, and not those for a slow caller. */
  const waitFor = async <Value>(next: Promise<Value>, failure: string): Promise<Value> => {
    let isSilent = false
    const timer = setTimeout(() => {
      isSilent = true
      sent.destroy()
    }, idleMs)
    try {
      const value = await next
      // If only the end of the connection ends a body, then a destroyed request looks complete.
      if (isSilent || signal.aborted) throw new Error('aborted')
      return value
    } catch (cause) {
      signal.throwIfAborted()
      const isTlsError = (cause as NodeJS.ErrnoException).code === 'EPROTO'
      const reason = isTlsError
        ? 'the TLS handshake has failed; if this port has no TLS, write http://'
        : messageOf(cause instanceof AggregateError ? cause.errors[0] : cause)
      throw new SourceError(
        `${url.origin} ${isSilent ? `has sent nothing for ${idleMs / 1000} s` : `${failure}: ${reason}`}`,
      )
    } finally {
      clearTimeout(timer)
    }
  }
  const head = Promise.withResolvers<IncomingMessage>()
  sent.on('response', head.resolve).on('error', head.reject)
  sent.on('close', () => head.reject(new Error('the connection has closed'))).end(options.body)
  const response = await waitFor(head.promise, 'cannot be reached')
  const chunks: AsyncIterator<Uint8Array, void> = response[Symbol.asyncIterator]()
  async function* body(): AsyncGenerator<Uint8Array> {
    for (let bytes = 0; ;) {
      const { done, value } = await waitFor(chunks.next(), 'has broken off its response')
      if (done === true) break
      if ((bytes += value.length) > maxBytes)
        throw new SourceError(`${url.origin} has sent more than ${maxBytes} bytes`)
      yield value
    }
    const failure = response.trailers['x-stream-error']
    if (failure) throw new SourceError(`${url.origin} has broken off its response: ${failure}`)
  }
  const close = async (): Promise<void> => {
    const timer = setTimeout(() => sent.destroy(), DRAIN_MS).unref()
    while ((await chunks.next()).done !== true);
    clearTimeout(timer)
  }
  const dispose = (): void => void close().catch(() => {})
  return { status: response.statusCode ?? 0, headers: response.headers, body: body(), [Symbol.dispose]: dispose }
}
