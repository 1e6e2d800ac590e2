/** A plain HTTP client that also shows trailers. */
import { randomUUID } from 'node:crypto'
import { Agent, type IncomingHttpHeaders, request as httpRequest } from 'node:http'

export interface RawResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly trailers: NodeJS.Dict<string>
  readonly text: string
  /** False when the connection ended before the response did. */
  readonly complete: boolean
}

export interface RawRequest {
  readonly method?: string
  readonly headers?: Record<string, string>
  readonly body?: string | Uint8Array
  /** Without an agent, each request has its own connection. */
  readonly agent?: Agent
}

/** Without a timeout, an agent ignores the header `Keep-Alive`, and may use a connection that the peer is closing. */
export function createAgent(): Agent {
  return new Agent({ keepAlive: true, timeout: 10_000 })
}

export function send(url: string, request: RawRequest = {}): Promise<RawResponse> {
  return new Promise((resolve, reject) => {
    const sent = httpRequest(
      url,
      { method: request.method ?? 'GET', headers: request.headers ?? {}, agent: request.agent ?? false },
      (response) => {
        const chunks: Uint8Array[] = []
        response.on('data', (chunk: Uint8Array) => chunks.push(chunk))
        response.on('error', () => {})
        // A stream of events has no end.
        if (response.headers['content-type'] === 'text/event-stream') response.once('data', () => response.destroy())
        response.on('close', () => {
          resolve({
            status: response.statusCode ?? 0,
            headers: response.headers,
            trailers: response.trailers,
            text: Buffer.concat(chunks).toString('utf8'),
            complete: response.complete,
          })
        })
      },
    )
    sent.on('error', reject)
    sent.end(request.body)
  })
}

/** The header `Idempotency-Key`, with a new UUID of version 7. */
export function createKeyHeader(): { 'idempotency-key': string } {
  const time = Date.now().toString(16).padStart(12, '0')
  return { 'idempotency-key': `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}` }
}

export function lines(response: RawResponse): Record<string, unknown>[] {
  return response.text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as Record<string, unknown>)
}

export function json(response: RawResponse): Record<string, unknown> {
  return JSON.parse(response.text) as Record<string, unknown>
}

/** A part without content is a directory. */
export function multipart(
  files: readonly { path: string; content?: string | Uint8Array; type?: string }[],
): RawRequest {
  const boundary = 'a-boundary-of-the-test'
  const parts = files.flatMap(({ path, content, type }) => [
    `--${boundary}\r\nContent-Disposition: form-data; name="file"; filename="${encodeURIComponent(path)}"\r\n`,
    `Content-Type: ${type ?? (content === undefined ? 'application/x-directory' : 'application/octet-stream')}\r\n\r\n`,
    content ?? '',
    '\r\n',
  ])
  return {
    method: 'POST',
    headers: { 'content-type': `multipart/form-data; boundary=${boundary}` },
    body: Buffer.concat([...parts, `--${boundary}--\r\n`].map((part) => Buffer.from(part))),
  }
}
