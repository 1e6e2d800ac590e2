/**
 * Makes and serves calls that carry content. docs/decisions/tunnels.md explains the design.
 *
 * A call is `POST /DIRECTION/METHOD`. Its body is the encoded request, whose length is in a header, and then the
 * upload. The body of the response is the download, or the encoded response to an upload.
 */
import {
  type AbortOptions,
  InvalidRequestError,
  NotAdmittedError,
  type PeerId,
  PeerUnreachableError,
  type RpcMethod,
} from '@pinset/interface'
import { invariant } from '@pinset/raft'
import { decodeBody, decodeResponse, encodeRequest, startTimeLimit, unknownMethod } from '@pinset/transport/internal'
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import { buffer } from 'node:stream/consumers'

import type { TunnelContext } from '../context.ts'
import type { BulkRpc } from './bulk-rpc.ts'
import { BulkStream, type Chunks } from './bulk-stream.ts'
import type { BulkTransport } from './secure-tunnels.ts'
import { type Direction, Sessions } from './sessions.ts'

const REQUEST_BYTES = 'request-bytes'

/** Decodes the request, calls the handler, and writes its result. */
type Served = (body: Uint8Array, stream: BulkStream, from: PeerId) => Promise<void>

export class BulkCalls implements BulkRpc {
  readonly #context: TunnelContext
  readonly #sessions: Sessions
  readonly #servedByPath = new Map<string, Served>()

  constructor(context: TunnelContext, transport: BulkTransport) {
    this.#context = context
    this.#sessions = new Sessions(
      context,
      transport,
      (stream, headers, from) => void this.#serve(stream, headers, from),
    )
  }

  readonly upload: BulkRpc['upload'] = async (to, method, request, chunks, options) => {
    const stream = await this.#open('upload', to, method, request, options?.signal)
    let timer: NodeJS.Timeout | undefined
    const send = async (): Promise<void> => {
      for await (const chunk of chunks) await stream.write(chunk)
      stream.end()
      if (!stream.signal.aborted) timer = abortAfter(stream, to, method.timeoutMs)
    }

    try {
      // Wait only for the response, so that an error arrives even while `chunks` pauses.
      send().catch((err: unknown) => stream.abort(err))
      return decodeResponse(to, method, await buffer(stream.chunks()))
    } finally {
      clearTimeout(timer)
      stream.abort(undefined)
    }
  }

  async *download<Req>(to: PeerId, method: RpcMethod<Req, null>, request: Req, options?: AbortOptions): Chunks {
    const stream = await this.#open('download', to, method, request, options?.signal)
    try {
      stream.end()
      for (;;) {
        const timer = abortAfter(stream, to, method.timeoutMs)
        const chunk = await stream.read().finally(() => clearTimeout(timer))
        if (chunk === undefined) return
        yield chunk
      }
    } finally {
      stream.abort(undefined)
    }
  }

  readonly handleUpload: BulkRpc['handleUpload'] = (method, handler) =>
    this.#handle(`/upload/${method.name}`, async (body, stream, from) => {
      const response = await handler(decodeBody(method, body), stream.chunks(), { from, signal: stream.signal })
      await stream.write(method.response.encode(response))
    })

  readonly handleDownload: BulkRpc['handleDownload'] = (method, handler) =>
    this.#handle(`/download/${method.name}`, async (body, stream, from) => {
      const chunks = handler(decodeBody(method, body), { from, signal: stream.signal })
      for await (const chunk of chunks) await stream.write(chunk)
    })

  /** Opens a stream, and sends the request. */
  async #open<Req, Res>(
    direction: Direction,
    to: PeerId,
    method: RpcMethod<Req, Res>,
    request: Req,
    signal?: AbortSignal,
  ): Promise<BulkStream> {
    const { limits, localPeer, stopping } = this.#context
    stopping.throwIfAborted()
    if (to === localPeer) throw new InvalidRequestError(`a peer cannot call ${method.name} of itself`)
    const body = encodeRequest(method, request, limits.maxBodyBytes)

    const session = await this.#sessions.get(to, direction, signal)
    signal?.throwIfAborted()
    const opened = session.request({ ':path': `/${direction}/${method.name}`, [REQUEST_BYTES]: body.length })
    if (opened === undefined) throw this.#createBrokenError(to)

    const stream = new BulkStream(opened, () => this.#createBrokenError(to))
    const onAbort = (): void => stream.abort(signal?.reason)
    signal?.addEventListener('abort', onAbort)
    opened.once('close', () => signal?.removeEventListener('abort', onAbort))

    await stream.write(body)
    return stream
  }

  #handle(path: string, served: Served): () => void {
    invariant(!this.#servedByPath.has(path), `${path} has only one handler`)
    this.#servedByPath.set(path, served)
    return () => {
      if (this.#servedByPath.get(path) === served) this.#servedByPath.delete(path)
    }
  }

  async #serve(opened: ServerHttp2Stream, headers: IncomingHttpHeaders, from: PeerId): Promise<void> {
    const { isMember, limits, localPeer } = this.#context
    const stream = new BulkStream(opened, () => this.#createBrokenError(from))

    try {
      opened.respond({}, { waitForTrailers: true })
      const body = await readRequest(stream, Number(headers[REQUEST_BYTES]), limits.maxBodyBytes)
      if (!isMember(from)) throw new NotAdmittedError(`${from} is not a member, as far as ${localPeer} knows`)

      const path = String(headers[':path'])
      const served = this.#servedByPath.get(path)
      if (served === undefined) throw unknownMethod(path)

      await served(body, stream, from)
      stream.end()
    } catch (err) {
      stream.fail(err)
    } finally {
      stream.discard()
    }
  }

  #createBrokenError(peer: PeerId): Error {
    const { stopping } = this.#context
    if (stopping.aborted) return stopping.reason as Error
    return new PeerUnreachableError(`the connection to ${peer} broke before the end of the transfer`)
  }
}

async function readRequest(stream: BulkStream, bytes: number, maxBytes: number): Promise<Uint8Array> {
  if (bytes === 0) return new Uint8Array()

  const body = bytes > 0 && bytes <= maxBytes ? await stream.read(bytes) : undefined
  if (body?.length !== bytes) throw new InvalidRequestError(`a request of ${bytes} bytes is incomplete or too large`)
  return body
}

function abortAfter(stream: BulkStream, peer: PeerId, timeoutMs: number): NodeJS.Timeout | undefined {
  return startTimeLimit(timeoutMs, () => {
    stream.abort(new DOMException(`${peer} did not answer within ${timeoutMs / 1000} s`, 'TimeoutError'))
  })
}
