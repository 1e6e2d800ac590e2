/** The requests to one source, with its token. No message contains the token, or the query of the URL. */
import { InvalidRequestError, SourceError } from '@pinset/interface'
import { attempt } from '@pinset/model'

import { request, type SourceResponse } from '../network/http.ts'

const MIB = 1 << 20
/** The leader parses JSON on the thread of Raft, so a response must be small. */
const SHORT = { maxBytes: MIB, maxMsPerMiB: 10 * 60_000 }
/** Enough for ten million pins. */
const LIST = { maxBytes: 8 * 2 ** 30, maxMsPerMiB: 3_600_000 }
const RETRIES = 8

export interface SourceOptions {
  /** A bearer token, or `NAME:PASSWORD`. Kubo's prefixes `bearer:` and `basic:` are allowed. */
  readonly token?: string | undefined
  /** Called when the source has asked for a pause, with the status 429 or 503. */
  readonly onPause?: (pauseMs: number) => void
  /** Ends all requests to this source. */
  readonly signal: AbortSignal
}

/** The server has responded, but not with success. */
export class StatusError extends SourceError {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }

  get isDenied(): boolean {
    return this.status === 401 || this.status === 403
  }

  get isTemporary(): boolean {
    return [423, 429, 503].includes(this.status)
  }
}

export class Server {
  readonly url: URL
  /** For messages. */
  readonly name: string
  readonly #options: SourceOptions
  readonly #headers: Readonly<Record<string, string>>

  /** @throws {InvalidRequestError} when the URL or the token is malformed. */
  constructor(address: string, options: SourceOptions) {
    const url = URL.parse(address)
    if (url?.username || url?.password) {
      throw new InvalidRequestError(
        'the URL must not contain a password; write NAME:PASSWORD into a file, and use --token-file',
      )
    }
    if (url?.protocol !== 'http:' && url?.protocol !== 'https:') {
      throw new InvalidRequestError(
        `${JSON.stringify(address.slice(0, 200))} is not a URL such as http://127.0.0.1:5001`,
      )
    }

    this.url = url
    this.name = `${url.origin}${url.pathname.replace(/\/+$/u, '')}`
    this.#options = options
    this.#headers = options.token ? { authorization: toAuthorization(options.token) } : {}
  }

  /**
   * Returns a short body as a whole.
   *
   * @param call - a method and a path below the API, such as `GET /id`.
   * @throws {SourceError} as `stream` does.
   */
  async bytes(call: string, maxBytes = SHORT.maxBytes): Promise<Buffer> {
    const read = async (): Promise<Buffer> =>
      Buffer.concat(await Array.fromAsync(this.stream(call, { ...SHORT, maxBytes })))

    // A server may close a kept connection at any moment, and one request must not end a long copy.
    return await read().catch((error: Error) => (error instanceof StatusError ? Promise.reject(error) : read()))
  }

  /** Like `bytes`, but returns the fields of the JSON. A body that is not JSON has no fields. */
  async json(call: string, maxBytes?: number): Promise<Readonly<Record<string, unknown>>> {
    const text = (await this.bytes(call, maxBytes)).toString()
    return Object(attempt<unknown>(() => JSON.parse(text))) as Record<string, unknown>
  }

  /**
   * Yields a long body. A call without a path reads the URL itself.
   *
   * @throws {StatusError} when the status is 300 or higher.
   * @throws {SourceError} when the server cannot be reached, or the body is too long, too slow or cut off. Also
   *   for the IPFS proxy and the Pinning Service API of a Pinset, whose private pins would become public here.
   */
  async *stream(call: string, limits = LIST): AsyncGenerator<Uint8Array> {
    const { maxBytes, maxMsPerMiB } = limits
    const [method = '', path] = call.split(' ')
    const url = path === undefined ? this.url : new URL(this.name.replace(/\/(?:api\/v0|pins)$/u, '') + path)
    const { signal, onPause } = this.#options
    const init = { method, headers: this.#headers, allowsPrivate: true, maxBytes, retries: RETRIES, onPause, signal }

    using response = await request(url, init)
    if ('x-pinset-omits-visibility' in response.headers) {
      throw new SourceError(
        `${this.name} is a Pinset, but this port does not say which pins are private; give the URL of its REST API (port 9094)`,
      )
    }
    if (response.status >= 300) throw new StatusError(response.status, `${this.name} ${this.#explain(response)}`)

    yield* this.#requireProgress(response.body, maxMsPerMiB)

    const hasEnd =
      response.status === 204 || 'content-length' in response.headers || 'transfer-encoding' in response.headers
    if (limits === LIST && !hasEnd) {
      throw new SourceError(
        `${this.name} sends no length, so the list may be cut off; download it, check it, and import the file`,
      )
    }
  }

  /** Fails if the source sends almost nothing. The time that the reader needs does not count. */
  async *#requireProgress(body: AsyncIterable<Uint8Array>, maxMsPerMiB: number): AsyncGenerator<Uint8Array> {
    let part = { bytes: 0, waitedMs: 0 }
    let askedMs = performance.now()

    for await (const chunk of body) {
      part.bytes += chunk.length
      part.waitedMs += performance.now() - askedMs
      if (part.waitedMs > maxMsPerMiB) {
        throw new SourceError(`${this.name} needs more than ${maxMsPerMiB / 60_000} minutes for 1 MiB; try again later`)
      }
      if (part.bytes >= MIB) part = { bytes: 0, waitedMs: 0 }

      yield chunk
      askedMs = performance.now()
    }
  }

  #explain({ status, headers }: SourceResponse): string {
    if (headers['x-pinset-error'] === 'ERR_ON_HOLD') {
      return 'is on hold after a restore or a recovery, until its administrator runs `pinset cluster resume`'
    }
    if (status === 401 || status === 403) {
      return this.#options.token
        ? `refuses the token (status ${status}); check that it is valid there, and may read pins. For a password, write NAME:PASSWORD`
        : `needs a token (status ${status}); write it into a file, and use --token-file`
    }

    const target = URL.parse(headers.location ?? '', this.name)?.href.split('?')[0] ?? ''
    if (status < 400) {
      return `redirects to ${hideSecrets(target, this.url.href, this.#options.token)}; give the exact URL of the API or the list`
    }
    return `responds with the status ${status}`
  }
}

/**
 * Returns a message without the token, the query of the URL, and control characters. A source may repeat them, and a
 * message may quote a part of that.
 */
export function hideSecrets(message: string, url: string, token = ''): string {
  const secrets = [token, Buffer.from(token.replace(/^basic:/u, '')).toString('base64'), URL.parse(url)?.search].join()
  const password = token.split(':').at(-1)

  const text = (password ? message.replaceAll(password, '…') : message).replaceAll(/\p{Cc}/gu, ' ')
  return text.replaceAll(/[\w+-]{8,}/gu, (word) => (secrets.includes(word) ? '…' : word))
}

function toAuthorization(token: string): string {
  const secret = token.replace(/^(?:basic:|bearer[: ])/iu, '')
  if (secret.includes(':') && !/^bearer[: ]/iu.test(token)) return `Basic ${Buffer.from(secret).toString('base64')}`
  if (/^[!-~]+$/u.test(secret)) return `Bearer ${secret}`
  throw new InvalidRequestError('the token has spaces, several lines or special characters; give only the token itself')
}
