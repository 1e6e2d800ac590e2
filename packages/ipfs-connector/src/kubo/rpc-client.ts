/**
 * Calls Kubo's RPC API: `POST /api/v0/<command>`, over HTTP or a Unix socket.
 *
 * This uses undici and not `fetch`, because Kubo reports an error after the first line of a response in an HTTP
 * trailer. A proxy such as nginx drops trailers. So callers also check that a streamed response is complete, and throw
 * `incomplete` if it is not. `repo/gc` and the list of all pins have no end marker and are not checked.
 */
import { type IpfsResponse, type IpfsCall, InvalidRequestError, IpfsError, NotFoundError } from '@pinset/interface'
import { attempt, createNoSpaceError, hidePassword, readLines } from '@pinset/model'
import { keepCompleteBodies } from '@pinset/sources'
import { addAbortListener } from 'node:events'
import type { Readable } from 'node:stream'
import { urlToHttpOptions } from 'node:url'
import type { Dispatcher } from 'undici'

import { isConnectionError, silence, stopped, unreachable } from '../errors.ts'
import { IdleTimeout } from '../idle-timeout.ts'
import { IS_DIRECTORY, IS_DISK_FULL, IS_WRONG_PATH, MISSING_LINK } from './kubo-error-texts.ts'

const MAX_LINE_CHARACTERS = 1 << 20
const MAX_ERROR_BYTES = 64 << 10

type QueryValue = string | number | boolean | readonly string[]

export interface RpcCall {
  /** `arg` may be a list. */
  readonly query?: Readonly<Record<string, QueryValue>>
  readonly body?: { readonly contentType: string; readonly bytes: AsyncIterable<Uint8Array> }
  /**
   * The call fails after this time if the node neither sends nor receives anything.
   *
   * @default that of the client
   */
  readonly idleTimeoutMs?: number
  /**
   * Kubo reads whole DAGs or searches, and sends nothing meanwhile. So after the body, the call may take any time, as
   * long as Kubo responds to other calls.
   */
  readonly worksSilently?: boolean
  /** A possible reason for an idle timeout, added to the error message. */
  readonly idleHint?: string
  readonly signal?: AbortSignal | undefined
}

export interface FailedCall extends Required<Pick<RpcCall, 'query'>> {
  readonly command: string
  /** Undefined if this peer has ended the call. */
  readonly error: unknown
  readonly elapsedMs: number
}

/** Kubo has responded with an error. The message has Kubo's own words, which only this adapter may look at. */
export class KuboError extends IpfsError {}

/** Kubo needs a secret, or refuses the one that this peer has. */
export class KuboDeniedError extends IpfsError {}

interface RpcRequest {
  /** With its query. */
  readonly command: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: AsyncIterable<Uint8Array> | undefined
}

/** Until it is disposed of, the signal of the caller and `close` abort this call. */
type RunningCall = AbortController & Disposable

export class RpcClient {
  /** The address, for messages. */
  readonly api: string
  /** Not called for forwarded requests. */
  onFailure: ((call: FailedCall) => void) | undefined
  /** Undefined for a Unix socket. */
  readonly #url: URL | undefined
  readonly #idleTimeoutMs: number
  readonly #authorization: { readonly authorization?: string }
  readonly #running = new Set<AbortController>()
  #pool: Promise<Dispatcher> | undefined
  #isClosed = false

  /** @throws {InvalidRequestError} when `api` is neither an `http:` or `https:` URL nor the path of a Unix socket. */
  constructor(api: string, authSecret: string | undefined, idleTimeoutMs: number) {
    this.#idleTimeoutMs = idleTimeoutMs
    const url = parseApi(api)
    this.api = url?.origin ?? api
    this.#url = url

    const password = url && urlToHttpOptions(url).auth
    const secret = authSecret ?? (password ? `basic:${password}` : undefined)
    this.#authorization = secret === undefined ? {} : { authorization: authorizationOf(secret) }
  }

  /** Aborts all calls. */
  close(): void {
    this.#isClosed = true
    for (const running of this.#running) running.abort(stopped())
    this.#pool?.then((pool) => pool.destroy()).catch(() => {})
  }

  /** Sends the request of another client, and returns the response as it is. */
  async forward(call: IpfsCall): Promise<IpfsResponse> {
    const running = this.#begin(call.signal)

    try {
      const { statusCode, headers, body, trailers } = await this.#request(call, running)
      body.once('close', () => running[Symbol.dispose]())
      return { status: statusCode, headers: singleValues(headers), bytes: body, trailers: () => singleValues(trailers) }
    } catch (err) {
      running[Symbol.dispose]()
      throw this.#explain(err, running)
    }
  }

  /** Returns the first JSON value of the response. Fails like `values`, and when the response is empty. */
  async value<Value>(command: string, call: RpcCall): Promise<Value> {
    let value: Value | undefined
    for await (const line of this.values<Value>(command, call)) value ??= line
    if (value === undefined) throw new IpfsError(`${this.#name(command)} gave an empty answer.`)
    return value
  }

  /** Yields one JSON value for each line of the response. Fails like `bytes`, and when a line is not valid. */
  async *values<Value>(command: string, call: RpcCall): AsyncGenerator<Value> {
    const lines = readLines(this.bytes(command, call), {
      maxCharacters: MAX_LINE_CHARACTERS,
      toError: (problem) => new IpfsError(`${this.#name(command)} gave an invalid response: ${problem}.`),
    })
    for await (const { text } of lines) yield this.#parse(command, text) as Value
  }

  /**
   * Yields the bytes of the response. The node sends them only as fast as the caller reads.
   *
   * @throws {NoResponseError} when the connection fails, or is idle for too long.
   * @throws {KuboDeniedError} when the secret is missing or wrong.
   * @throws {KuboError} when Kubo reports an error. A wrong path and a full disk have their usual classes instead.
   */
  async *bytes(command: string, call: RpcCall): AsyncGenerator<Buffer> {
    const { query = {}, body, idleTimeoutMs = this.#idleTimeoutMs, worksSilently = false, idleHint, signal } = call
    using running = this.#begin(signal)
    const startMs = performance.now()
    const giveUp = (): void => running.abort(silence(this.#name(command), idleTimeoutMs, idleHint))
    const idleTimeout: IdleTimeout = new IdleTimeout(idleTimeoutMs, () => {
      if (!worksSilently || idleTimeout.isSending) giveUp()
      else this.value('version', { signal: running.signal }).then(() => idleTimeout.restart(), giveUp)
    })

    try {
      const request = {
        command: `${command}?${toSearch(query)}`,
        headers: body === undefined ? {} : { 'content-type': body.contentType },
        body: body && idleTimeout.sent(body.bytes),
      }
      const response = await this.#request(request, running)
      if (response.statusCode !== 200) throw await this.#refusal(command, response)

      yield* idleTimeout.received(response.body as AsyncIterable<Buffer>)

      const error = singleValues(response.trailers)['x-stream-error']
      if (error !== undefined) throw toError(Buffer.from(error, 'latin1').toString())
    } catch (err) {
      const error = running.signal.aborted ? undefined : err
      this.onFailure?.({ command, query, error, elapsedMs: performance.now() - startMs })
      throw this.#explain(err, running)
    } finally {
      idleTimeout.end()
    }
  }

  /** The error for a response that ended too early, without a reason. */
  incomplete(command: string, cause?: unknown): IpfsError {
    return new IpfsError(`${this.#name(command)} broke off. The log of the IPFS node may say why.`, { cause })
  }

  #begin(signal: AbortSignal | undefined): RunningCall {
    signal?.throwIfAborted()
    if (this.#isClosed) throw stopped()

    const running = new AbortController()
    const listener = signal && addAbortListener(signal, () => running.abort(signal.reason))
    this.#running.add(running)

    const dispose = (): void => {
      listener?.[Symbol.dispose]()
      this.#running.delete(running)
    }
    return Object.assign(running, { [Symbol.dispose]: dispose })
  }

  async #request({ command, headers, body }: RpcRequest, running: RunningCall): Promise<Dispatcher.ResponseData> {
    this.#pool ??= this.#createPool()
    const pool = await this.#pool

    return await pool.request({
      method: 'POST',
      path: `${this.#url?.pathname.replace(/\/$/, '') ?? ''}/api/v0/${command}`,
      headers: { ...headers, ...this.#authorization },
      // undici takes async iterables as bodies, but its types lack them.
      body: body === undefined ? null : (abortOnError(body, running) as unknown as Readable),
      signal: running.signal,
    })
  }

  /** Loads undici, which a peer with the built-in node may never need. */
  async #createPool(): Promise<Dispatcher> {
    const { Pool } = await import('undici')
    // `IdleTimeout` limits the waits, because a silent call may go on.
    const options = { allowH2: false, headersTimeout: 0, bodyTimeout: 0 }
    const pool =
      this.#url === undefined
        ? new Pool('http://localhost', { ...options, socketPath: this.api })
        : new Pool(this.#url.origin, options)

    return pool.compose(keepCompleteBodies)
  }

  #explain(err: unknown, { signal }: RunningCall): unknown {
    if (signal.aborted) return signal.reason
    return isConnectionError(err) ? unreachable(this.api, err) : err
  }

  async #refusal(command: string, response: Dispatcher.ResponseData): Promise<Error> {
    const decoder = new TextDecoder()
    let text = ''
    for await (const chunk of response.body) {
      text += decoder.decode(chunk as Buffer, { stream: true })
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
      this.#authorization.authorization === undefined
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

/**
 * @returns undefined for the path of a Unix socket.
 * @throws {InvalidRequestError} when `api` is neither such a path nor an HTTP URL.
 */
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

/**
 * The header for an `AuthSecret` of Kubo.
 *
 * @see https://github.com/ipfs/kubo/blob/master/docs/config.md#apiauthorizations-authsecret
 */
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
  for (const [name, value] of Object.entries(query)) {
    for (const each of Array.isArray(value) ? (value as readonly string[]) : [value]) search.append(name, String(each))
  }
  return search.toString()
}

/** The node sends only a message, no error code. */
function toError(message: string): Error {
  const [, missing] = MISSING_LINK.exec(message) ?? []
  if (missing !== undefined) {
    return new NotFoundError(`there is nothing at this path: no file or folder is named ${missing}`)
  }
  if (IS_WRONG_PATH.test(message)) return new NotFoundError(`there is nothing at this path: ${message}`)
  if (IS_DIRECTORY.test(message)) {
    return new InvalidRequestError('this is a directory; give the path of a file in it')
  }
  if (IS_DISK_FULL.test(message)) return createNoSpaceError()
  return new KuboError(`The IPFS node says: ${message}`)
}

/** If `bytes` throws, the call ends with the same error. Otherwise it could look like an error of the connection. */
async function* abortOnError(bytes: AsyncIterable<Uint8Array>, running: RunningCall): AsyncGenerator<Uint8Array> {
  try {
    yield* bytes
  } catch (err) {
    running.abort(err)
    throw err
  }
}
