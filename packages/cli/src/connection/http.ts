/** Sends the requests of a command. `docs/decisions/libraries.md` says why the commands do not use `fetch`. */
import type { Fetch } from '@pinset/client'
import { release } from '@pinset/resources'
import { on, once } from 'node:events'
import { type ClientRequest, type IncomingMessage, request as httpRequest } from 'node:http'
import type { Socket } from 'node:net'

const CONNECT_TIMEOUT_MS = 10_000
/**
 * The HTTP parser copies what it needs at once, so all sockets can read into one buffer. New buffers would double the
 * CPU time of a download.
 */
const onread = {
  buffer: Buffer.allocUnsafeSlow(256 << 10),
  callback(this: Socket, bytes: number, received: Uint8Array): boolean {
    this.emit('data', received.subarray(0, bytes))
    return true
  },
}

/**
 * Resolves when the headers of the response have arrived, with any status. It follows no redirect.
 *
 * @throws {Error} with the code `ERR_CONNECT_TIMEOUT` when there is no connection after 10 seconds.
 */
export const fetchOverHttp: Fetch = async (url, { method, headers, body, signal }) => {
  const start = url.startsWith('https:') ? (await import('node:https')).request : httpRequest
  signal?.throwIfAborted()
  const options = { method, headers, timeout: CONNECT_TIMEOUT_MS, onread }
  const request = start(url, options)

  // With the option `signal`, an abort at the very end of a response is an uncaught error of the socket.
  const abort = (): void => void request.destroy()
  signal?.addEventListener('abort', abort)
  request.once('close', () => signal?.removeEventListener('abort', abort))
  request.on('timeout', () => {
    if (request.socket?.connecting === true) {
      request.destroy(Object.assign(new Error('no connection'), { code: 'ERR_CONNECT_TIMEOUT' }))
    }
  })

  const responded = once(request, 'response') as Promise<[IncomingMessage]>
  // The server may respond and close the connection before it has read the whole body.
  request.on('error', () => {})
  if (body === undefined || typeof body === 'string') {
    request.end(body)
  } else {
    send(body instanceof Blob ? body.stream() : body, request).catch((error: unknown) =>
      request.destroy(error as Error),
    )
  }

  const [response] = await withAbortReason(responded, signal)
  return toFetchResponse(response, signal)
}

/** Throws the reason of the signal, such as a time limit, and not only an `AbortError`. */
async function withAbortReason<Value>(result: Promise<Value>, signal?: AbortSignal | null): Promise<Value> {
  return await result.catch((error: unknown) => {
    throw signal?.aborted === true ? signal.reason : error
  })
}

function toFetchResponse(response: IncomingMessage, signal?: AbortSignal | null): Awaited<ReturnType<Fetch>> {
  const { statusCode: status = 0, statusMessage: statusText = '' } = response
  return {
    ok: status >= 200 && status < 300,
    status,
    statusText,
    headers: { get: (name) => response.headers[name]?.toString() ?? null },
    text: async () => Buffer.concat(await withAbortReason(Array.fromAsync<Buffer>(response), signal)).toString(),
    body: {
      getReader() {
        // The iterator of a stream would join the chunks in new buffers.
        const chunks = on(response, 'data', { close: ['end', 'close'], highWaterMark: 4, lowWaterMark: 2 })
        return {
          async read() {
            const next = await withAbortReason(chunks.next(), signal)
            return next.done === true
              ? { done: true, value: undefined }
              : { done: false, value: next.value[0] as Uint8Array }
          },
          cancel: async () => void response.destroy(),
        }
      },
    },
  }
}

async function send(body: AsyncIterable<Uint8Array>, request: ClientRequest): Promise<void> {
  const closed = new AbortController()
  request.once('close', () => closed.abort())

  for await (const chunk of body) {
    if (!request.write(chunk, () => release(chunk))) await once(request, 'drain', { signal: closed.signal })
  }
  request.end()
}
