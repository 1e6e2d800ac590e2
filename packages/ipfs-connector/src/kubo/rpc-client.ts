/**
 * Calls Kubo's RPC API: `POST /api/v0/<command>`, over HTTP or a Unix socket.
 *
 * This uses `node:http` and not `fetch`, because Kubo reports an error after the first line of a response in an HTTP trailer. A proxy such as
 * nginx drops trailers. So callers also check that a streamed response is complete, and throw `incomplete` if it is not. `repo/gc` and
 * the list of all pins have no end marker and are not checked.
 */
import { release } from '@pinset/dag'
import { type IpfsResponse, type IpfsCall, InvalidRequestError, IpfsError, NotFoundError } from '@pinset/interface'
import { attempt, hidePassword, readLines } from '@pinset/model'
import { addAbortListener, once } from 'node:events'
import { Agent, type ClientRequest, type IncomingMessage, request as httpRequest, type RequestOptions } from 'node:http'
import { Agent as HttpsAgent } from 'node:https'
import { urlToHttpOptions } from 'node:url'

import { diskFull, isConnectionError, silence, stopped, unreachable } from '../errors.ts'
import { IdleTimeout } from '../idle-timeout.ts'

/** The idle timeout while Kubo reads whole DAGs, because it sends nothing meanwhile. */
export const READ_DAG_MS = 24 * 3_600_000
const MAX_LINE_CHARACTERS = 1 << 20
const MAX_ERROR_BYTES = 64 << 10

type QueryValue = string | number | boolean | readonly string[]

export interface RpcCall {
  /** `arg` may be a list. */
  readonly query?: Readonly<Record<string, QueryValue>>
  readonly body?: { readonly contentType: string; readonly bytes: AsyncIterable<Uint8Array> }
  /** The call fails after this time if the node neither sends nor receives anything. @default that of the client */
  readonly idleTimeoutMs?: number
  /** The idle timeout after the whole body is sent. @default idleTimeoutMs */
  readonly idleAfterBodyMs?: number
  /** A possible reason for an idle timeout, added to the error message. */
  readonly idleHint?: string
  readonly signal?: AbortSignal | undefined
}

/** Kubo has responded with an error. The message has Kubo's own words, which only this adapter may look at. */
export class KuboError extends IpfsError {}

/** Kubo needs a secret, or refuses the one that this peer has. */
export class KuboDeniedError extends IpfsError {}

export class RpcClient {
  /** The address, for messages. */
  readonly api: string
  readonly #target: RequestOptions
  readonly #agent: Agent
  readonly #idleTimeoutMs: number
  readonly #authorization: { readonly authorization?: string }
  readonly #running = new Set<(reason: unknown) => void>()
  #isClosed = false

  /** @throws {InvalidRequestError} when `api` is neither an `http:` or `https:` URL nor the path of a Unix socket. */
  constructor(api: string, authSecret: string | undefined, idleTimeoutMs: number) {
    this.#idleTimeoutMs = idleTimeoutMs
    const url = parseApi(api)
    this.api = url?.origin ?? api
    this.#agent = url?.protocol === 'https:' ? new HttpsAgent({ keepAlive: true }) : new Agent({ keepAlive: true })
    this.#target = url === undefined ? { socketPath: api, path: '/' } : urlToHttpOptions(url)
    this.#authorization = authSecret === undefined ? {} : { authorization: authorizationOf(authSecret) }
  }

  /** Aborts all calls. */
  close(): void {
    this.#isClosed = true
    for (const end of this.#running) end(stopped())
    this.#agent.destroy()
  }

  /** Sends the request of another client, and returns the answer as it is. */
  async forward({ command, headers, body, signal }: IpfsCall): Promise<IpfsResponse> {
    signal?.throwIfAborted()
    if (this.#isClosed) throw stopped()
    const closing = new AbortController()
    const end = (reason: unknown): void => closing.abort(reason)
    this.#running.add(end)
    const request = this.#request(command, headers, AbortSignal.any([closing.signal, ...(signal ? [signal] : [])]))
    request.once('close', () => this.#running.delete(end))
    void upload(body, request, end)
    try {
      const [response] = (await once(request, 'response')) as [IncomingMessage]
      const trailers = (): Record<string, string> => singleValues(response.trailers)
      return { status: response.statusCode ?? 500, headers: singleValues(response.headers), bytes: response, trailers }
    } catch (err) {
      signal?.throwIfAborted()
      closing.signal.throwIfAborted()
      throw isConnectionError(err) ? unreachable(this.api, err) : err
    }
  }

  #request(command: string, headers: Readonly<Record<string, string>>, signal?: AbortSignal): ClientRequest {
    const path = `${(this.#target.path ?? '/').replace(/\/$/, '')}/api/v0/${command}`
    const options = { path, method: 'POST', headers: { ...headers, ...this.#authorization }, ...(signal && { signal }) }
    // The agent decides between HTTP and HTTPS.
    const request = httpRequest({ ...this.#target, ...options, agent: this.#agent })
    request.on('error', () => {}) // the response or `once` reports the same error
    return request
  }

  /** For responses with one value. */
  async value<Value>(command: string, call: RpcCall): Promise<Value> {
    let value: Value | undefined
    for await (const line of this.values<Value>(command, call)) value ??= line
    if (value === undefined) throw new IpfsError(`${this.#name(command)} gave an empty answer.`)
    return value
  }

  /** For responses with one value per line. */
  async *values<Value>(command: string, call: RpcCall): AsyncGenerator<Value> {
    const lines = readLines(this.bytes(command, call), {
      maxCharacters: MAX_LINE_CHARACTERS,
      toError: (problem) => new IpfsError(`${this.#name(command)} gave an invalid response: ${problem}.`),
    })
    for await (const { text } of lines) yield this.#parse(command, text) as Value
  }

  /** For responses with bytes. The node sends them only as fast as the caller reads. */
  async *bytes(command: string, call: RpcCall): AsyncGenerator<Buffer> {
    const { query = {}, body, idleTimeoutMs = this.#idleTimeoutMs, idleAfterBodyMs, idleHint, signal } = call
    signal?.throwIfAborted()
    if (this.#isClosed) throw stopped()
    const headers = body === undefined ? {} : { 'content-type': body.contentType }
    const request = this.#request(`${command}?${toSearch(query)}`, headers)
    let response: IncomingMessage | undefined
    let ending: { readonly reason: unknown } | undefined
    const end = (reason: unknown): void => {
      ending ??= { reason }
      ;(response ?? request).destroy()
    }
    using _ = signal && addAbortListener(signal, () => end(signal.reason))
    this.#running.add(end)
    const idleTimeout: IdleTimeout = new IdleTimeout(idleTimeoutMs, () =>
      end(silence(this.#name(command), idleTimeout.limitMs, idleHint)),
    )
    try {
      const responded = once(request, 'response') as Promise<[IncomingMessage]>
      if (body === undefined) request.end()
      else void upload(idleTimeout.sent(body.bytes, idleAfterBodyMs), request, end)
      ;[response] = await responded
      if (response.statusCode !== 200) throw await this.#refusal(command, response)
      yield* idleTimeout.received(response as AsyncIterable<Buffer>)
      const error = response.trailers['x-stream-error']
      if (error !== undefined) throw toError(Buffer.from(error, 'latin1').toString())
    } catch (err) {
      if (ending !== undefined) throw ending.reason
      throw isConnectionError(err) ? unreachable(this.api, err) : err
    } finally {
      idleTimeout.end()
      this.#running.delete(end)
      if (response?.complete !== true || !request.writableFinished) request.destroy()
    }
  }

  /** The error for a response that ended too early, without a reason. */
  incomplete(command: string, cause?: unknown): IpfsError {
    return new IpfsError(`${this.#name(command)} broke off. The log of the IPFS node may say why.`, { cause })
  }

  async #refusal(command: string, response: IncomingMessage): Promise<Error> {
    let text = ''
    for await (const chunk of response.setEncoding('utf8')) {
      text += chunk as string
      if (text.length > MAX_ERROR_BYTES) break
    }
    if (response.statusCode === 401 || response.statusCode === 403) return this.#denied(command)
    if (response.headers['content-type'] === 'application/json') {
      const { Message } = this.#parse(command, text) as { readonly Message?: unknown }
      if (typeof Message === 'string') return toError(Message)
    }
    return new IpfsError(
      `${this.#name(command)} was answered with ${response.statusCode} ${text.trim().slice(0, 200)}. Is this the address of an IPFS node's RPC API?`,
    )
  }

  #denied(command: string): IpfsError {
    return new KuboDeniedError(
      this.#authorization.authorization === undefined && typeof this.#target.auth !== 'string'
        ? `The IPFS node at ${this.api} needs a secret. Write an AuthSecret of its API.Authorizations to a file, run \`pinset config ipfs.authFile FILE\`, and restart this peer.`
        : `The IPFS node at ${this.api} refuses the secret of this peer for the call ${command}. Compare the settings ipfs.authFile and ipfs.api with API.Authorizations of the node. Its AllowedPaths must contain "/api/v0".`,
    )
  }

  #parse(command: string, line: string): unknown {
    // Treat a text that is not JSON like a JSON value of a wrong type.
    const value = attempt((): unknown => JSON.parse(line))
    if (typeof value === 'object' && value !== null) return value
    throw new IpfsError(`${this.#name(command)} gave an answer that is not JSON. Is this an IPFS node's RPC API?`)
  }

  #name(command: string): string {
    return `The call ${command} to the IPFS node at ${this.api}`
  }
}

/** @returns undefined for the path of a Unix socket. @throws {InvalidRequestError} */
function parseApi(api: string): URL | undefined {
  const [, host, port] = /^\/(?:ip4|ip6|dns[46]?)\/([^/]+)\/tcp\/(\d+)/.exec(api) ?? []
  if (host !== undefined) {
    const name = host.includes(':') ? `[${host}]` : host
    throw new InvalidRequestError(`write the address of the IPFS node as http://${name}:${port}, not as ${api}`)
  }
  if (api.startsWith('/')) return undefined
  const url = URL.parse(api)
  if (url !== null && /^https?:$/.test(url.protocol)) return url
  throw new InvalidRequestError(
    `${JSON.stringify(hidePassword(api))} is not the address of an IPFS node: give a URL such as http://127.0.0.1:5001, or the path of a Unix socket`,
  )
}

/** The header for an `AuthSecret` of Kubo. @see https://github.com/ipfs/kubo/blob/master/docs/config.md#apiauthorizations-authsecret */
function authorizationOf(secret: string): string {
  const [, scheme = 'bearer', value = secret] = /^(bearer|basic):(.*)$/su.exec(secret) ?? []
  if (scheme === 'bearer') return `Bearer ${value}`
  return `Basic ${value.includes(':') ? Buffer.from(value).toString('base64') : value}`
}

function singleValues(headers: NodeJS.Dict<string | string[]>): Record<string, string> {
  return Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, String(value)]))
}

function toSearch(query: Readonly<Record<string, QueryValue>>): string {
  const search = new URLSearchParams()
  for (const [name, value] of Object.entries(query))
    for (const each of Array.isArray(value) ? (value as readonly string[]) : [value]) search.append(name, String(each))
  return search.toString()
}

/** The node sends only a message, no error code. */
function toError(message: string): Error {
  const [, missing] = /no link named (".*") under /.exec(message) ?? []
  if (missing !== undefined)
    return new NotFoundError(`there is nothing at this path: no file or folder is named ${missing}`)
  if (/LookupBySegment/.test(message)) return new NotFoundError(`there is nothing at this path: ${message}`)
  if (/is a directory/.test(message))
    return new InvalidRequestError('this is a directory; give the path of a file in it')
  if (/no space left/.test(message)) return diskFull()
  return new KuboError(`The IPFS node says: ${message}`)
}

/** Sends the bytes, and asks for a chunk only when the last one is sent. If `bytes` throws, the call ends with the same error. */
async function upload(
  bytes: AsyncIterable<Uint8Array>,
  request: ClientRequest,
  end: (reason: unknown) => void,
): Promise<void> {
  let wake = (_isSent: boolean): void => {}
  request.once('close', () => wake(false))
  try {
    for await (const chunk of bytes) {
      const isSent = await new Promise<boolean>((resolve) => {
        wake = resolve
        request.write(chunk, (err) => resolve(!err))
      })
      // The response explains the error better.
      if (!isSent) return
      release(chunk)
    }
    request.end()
  } catch (err) {
    end(err)
  }
}
