/**
 * Turns the result of a handler into a Fastify reply.
 *
 * - An error before the first item of a stream has its own HTTP status.
 * - A later error must not look like the end of the stream. The error is in the trailer X-Stream-Error and, for clients
 *   that ask for it, in the last line.
 * - A response without a known length needs HTTP/1.1. In HTTP/1.0, a broken connection looks like the end of the
 *   response.
 * - If a file is shorter or longer than its announced size, the connection is closed. Otherwise the browser would read
 *   the extra bytes as its next response.
 * - Streams have backpressure, and take turns in short time slices. The source is always closed.
 * - A chunk of bytes is written or copied before the next one is requested, so its source may reuse a buffer.
 * - Behind a proxy, the response to an upload begins after the upload, because nginx stops sending an upload when its
 *   response begins.
 */
import { CommitOutcomeUnknownError, InvalidRequestError, type Logger, messageOf, StoppedError } from '@pinset/interface'
import { type FairQueue, LARGE_BYTES, release, takeTurn, waitBriefly } from '@pinset/resources'
import type { FastifyReply } from 'fastify'
import { addAbortListener } from 'node:events'
import { PassThrough, Readable } from 'node:stream'

import { type ApiResponse, Page } from '../endpoint.ts'
import { effectOf, toFailure } from '../failure.ts'
import { isProxied } from '../plugins/fetch-metadata.ts'
import { ResponseStream } from './response-stream.ts'

interface SendInit {
  readonly logger: Logger
  /** A response with a heartbeat waits this long for its first item. */
  readonly heartbeatMs: number
  /** Limits the rate of the kinds `buffer` and `bytes`. */
  readonly queue?: FairQueue | undefined
}

type ResponseOf<Kind> = Extract<ApiResponse, { readonly kind: Kind }>

const JSON_TYPE = 'application/json; charset=utf-8'
/** Limit of unread bytes during an upload. Some clients read nothing before they have sent their whole upload. */
const UNREAD_UPLOAD_BYTES = 8 * 1024 * 1024
/** Limit of items in one JSON array. Larger results must be streamed. */
const MAX_ARRAY_ITEMS = 100_000

/**
 * Sets the status and the headers, and returns what the route handler must return. For a stream, this is a promise.
 *
 * @throws the error of a source that fails before its first item.
 */
export function sendResponse(reply: FastifyReply, response: ApiResponse, init: SendInit): unknown {
  switch (response.kind) {
    case 'json':
      return asJson(reply, response, serialize(reply, response.value))
    case 'text':
      return asJson(reply, response, response.text)
    case 'array':
      return collect(reply, response).then((text) => asJson(reply, response, text))
    case 'empty':
      return setHead(reply, response, 204).send()
    case 'buffer':
      if (init.queue !== undefined) return sendBytes(reply, bufferToStream(response), init)
      setHead(reply, response)
      return response.bytes
    case 'lines':
      return sendLines(reply, response, linesFraming(reply), init)
    case 'events':
      return sendLines(reply, { ...response, heartbeat: true }, eventsFraming(reply, response), init)
    case 'bytes':
      return sendBytes(reply, response, init)
  }
}

type Head = Pick<ResponseOf<'json'>, 'status' | 'headers'>

function setHead(reply: FastifyReply, { status, headers = {} }: Head, usualStatus = 200): FastifyReply {
  return reply.code(status ?? usualStatus).headers(headers)
}

function asJson(reply: FastifyReply, head: Head, text: string): string {
  setHead(reply.type(JSON_TYPE), head)
  return text
}

/** Writes the item in the format that the route declares. */
function serialize({ request: { route } }: FastifyReply, item: unknown): string {
  if (route === undefined || !('format' in route.response)) return JSON.stringify(item)

  const { stringify, write } = route.response.format
  return stringify?.(item) ?? JSON.stringify(write(item))
}

/** @throws {CommitOutcomeUnknownError} when a write fails after some items have taken effect. */
async function collect(reply: FastifyReply, { items, hasTakenEffect }: ResponseOf<'array'>): Promise<string> {
  const texts: string[] = []
  let doneItems = 0
  let isOver = await takeTurn()

  try {
    for await (const item of items) {
      if (hasTakenEffect(item)) doneItems += 1
      if (texts.length >= MAX_ARRAY_ITEMS) {
        throw new RangeError(`more than ${MAX_ARRAY_ITEMS} items; repeat the request without stream-channels=false`)
      }
      texts.push(serialize(reply, item))
      if (isOver()) isOver = await takeTurn()
    }
  } catch (error) {
    if (doneItems === 0) throw error
    const message = `only a part was done (${doneItems} items); repeat the whole request. The reason: ${messageOf(error)}`
    throw new CommitOutcomeUnknownError(message, { cause: error })
  }

  return `[${texts.join(',')}]`
}

/** How a stream writes its items. */
interface Framing {
  readonly headers: Readonly<Record<string, string>>
  /** With a heartbeat, do not wait for the first item. An error before it then has the status 200. */
  readonly isEager: boolean
  /** A text that clients ignore. */
  readonly heartbeat: string
  readonly item: (item: unknown) => string | Uint8Array
  readonly failure: (json: string) => string
}

function linesFraming(reply: FastifyReply): Framing {
  return {
    headers: { 'content-type': 'application/json' },
    isEager: true,
    heartbeat: '\n',
    item(item) {
      let text = ''
      for (const each of item instanceof Page ? item.items : [item]) text += `${serialize(reply, each)}\n`
      return text
    },
    failure: (json) => (reply.request.headers['x-pinset-stream-errors'] === 'inline' ? `${json}\n` : ''),
  }
}

/** Events that are already serialized, for the next clients. */
const serializedEvents = new WeakMap<object, Uint8Array>()

function eventsFraming(reply: FastifyReply, { idOf }: ResponseOf<'events'>): Framing {
  return {
    headers: {
      'content-type': 'text/event-stream',
      // A proxy such as nginx must not hold events back.
      'x-accel-buffering': 'no',
      // Otherwise the shutdown waits for this connection.
      connection: 'close',
    },
    isEager: false,
    heartbeat: ':\n\n',
    item(event) {
      const known = serializedEvents.get(event as object)
      if (known !== undefined) return known

      const id = idOf(event)
      const text = Buffer.from(`${id === null ? '' : `id: ${id}\n`}data: ${serialize(reply, event)}\n\n`)
      serializedEvents.set(event as object, text)
      return text
    },
    failure: (json) => `event: stream_error\ndata: ${json}\n\n`,
  }
}

async function sendLines(
  reply: FastifyReply,
  { items, headers = {}, emptyStatus, heartbeat = false }: Omit<ResponseOf<'lines'>, 'kind'>,
  framing: Framing,
  init: SendInit,
): Promise<unknown> {
  const { raw, method, url, route } = reply.request
  const isTooOld = raw.httpVersion !== '1.1'
  // A refused write must not begin. A read must begin, because only a generator that has begun can close its view.
  if (isTooOld && effectOf(route) === 'write') throw tooOld()

  const iterator = items[Symbol.asyncIterator]()
  const first = iterator.next()
  const isLate = heartbeat && framing.isEager && !(await waitBriefly(first, init.heartbeatMs))
  const isEmpty = !isLate && (await first).done === true
  if (method === 'HEAD' || isTooOld) await iterator.return?.()
  if (isTooOld) throw tooOld()

  if (isEmpty && emptyStatus === undefined) return reply.code(204).headers(headers).send()
  reply.headers(headers).headers(framing.headers)
  if (method === 'HEAD' || isEmpty) return reply.send()

  const body = new ResponseStream()
  const hasProxy = isProxied(raw)
  body.isCorked = () => hasProxy && route?.stream === 'upload' && !raw.complete
  if (heartbeat) sendHeartbeats(reply, body, framing.heartbeat, init)
  if (isLate) body.append(framing.heartbeat)

  // `reply.trailer()` would write the name in lower case, unlike IPFS Cluster.
  reply.header('trailer', 'X-Stream-Error')
  let streamError = ''
  const write = (item: unknown): Promise<void> | undefined => {
    body.append(framing.item(item))
    const mayReadLater = route?.stream === 'upload' && !raw.complete && body.writableLength <= UNREAD_UPLOAD_BYTES
    return body.writableNeedDrain && !mayReadLater ? body.drained(reply.request.abortController.signal) : undefined
  }

  void pump(reply, body, { iterator, first, write })
    .catch((error: unknown) => {
      const { status, message, code, remedy } = toFailure(error, effectOf(route))
      if (!reply.raw.destroyed && !(error instanceof StoppedError)) {
        init.logger.warn('A response could not be completed', { url, reason: message })
      }
      streamError = singleLine(message)
      body.append(framing.failure(JSON.stringify({ stream_error: { code: status, message, error: code, remedy } })))
    })
    .finally(() => {
      reply.raw.addTrailers({ 'X-Stream-Error': streamError })
      body.finish()
    })
  return body
}

/**
 * Sends this text whenever the stream was idle for `heartbeatMs`, because clients and proxies close idle connections.
 */
function sendHeartbeats(reply: FastifyReply, body: ResponseStream, text: string, { heartbeatMs }: SendInit): void {
  const timer = setInterval(() => body.append(text), heartbeatMs)
  // Before the pipe, a listener for `data` would start the stream.
  reply.raw.once('pipe', () => body.on('data', () => timer.refresh()))
  reply.onClose(() => clearInterval(timer))
}

function bufferToStream({ status, headers, bytes }: ResponseOf<'buffer'>): ResponseOf<'bytes'> {
  const chunks = Readable.from([bytes])
  return { kind: 'bytes', status, headers: { ...headers, 'content-length': `${bytes.length}` }, chunks }
}

async function sendBytes(
  reply: FastifyReply,
  { chunks, headers = {}, status = 200, trailers }: ResponseOf<'bytes'>,
  init: SendInit,
): Promise<unknown> {
  const { raw, method, url, route } = reply.request
  const iterator = chunks[Symbol.asyncIterator]()
  const first = await iterator.next()
  const size = headers['content-length']
  if (method === 'HEAD' || (size === undefined && raw.httpVersion !== '1.1')) {
    await iterator.return?.()
    if (method !== 'HEAD') throw tooOld()
    return reply.code(status).headers(headers).send()
  }

  // Fastify sets the headers when it pipes this stream. The chunks bypass it, because a pipe does not tell when a write
  // has ended.
  const body = new PassThrough()
  const piped = new Promise<void>((resolve) => {
    reply.raw.once('pipe', () => resolve())
    reply.onClose(resolve)
  })

  let bytes = 0
  const write = async (chunk: Uint8Array): Promise<void> => {
    bytes += chunk.length
    if (bytes > Number(size ?? Infinity)) throw new RangeError(`the content is longer than ${size} bytes`)

    await piped
    if (init.queue !== undefined) await writeInSlices(reply, chunk, init.queue)
    else if (chunk.length < LARGE_BYTES && !reply.raw.writableNeedDrain) reply.raw.write(Buffer.from(chunk))
    else await writeAndRelease(reply, chunk)
  }

  const send = async (): Promise<void> => {
    await pump(reply, body, { iterator, first, write })
    if (bytes < Number(size ?? 0)) throw new RangeError(`the content is shorter than ${size} bytes`)
    if (trailers !== undefined) reply.raw.addTrailers(trailers())
    body.end()
  }

  reply.code(status).headers(headers)
  // Only a response in chunks can have trailers.
  if (size !== undefined) reply.removeHeader('trailer')
  send().catch((error: unknown) => {
    const reason = toFailure(error, effectOf(route)).message
    if (!reply.raw.destroyed) init.logger.warn('A response could not be completed', { url, reason })
    reply.raw.destroy()
  })
  return body
}

/** No time limit runs while a slice waits for its turn. */
async function writeInSlices(reply: FastifyReply, chunk: Uint8Array, queue: FairQueue): Promise<void> {
  // The headers end the deadline for finding the content.
  if (!reply.raw.headersSent) reply.raw.flushHeaders()

  for await (const [start, end] of queue.slices(chunk.length, reply.request.abortController.signal)) {
    const slice = Buffer.from(chunk.subarray(start, end))
    // Only a full buffer starts the time limit of a slow reader, so do not wait before it is full.
    if (reply.raw.writableNeedDrain) await writeAndRelease(reply, slice)
    else reply.raw.write(slice)
  }
  release(chunk)
}

/** Resolves when the system has taken the chunk, or the connection is closed. */
async function writeAndRelease(reply: FastifyReply, chunk: Uint8Array): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  using _ = addAbortListener(reply.request.abortController.signal, () => {
    // The pending write must not send what the source puts into its buffer next.
    reply.raw.destroy()
    resolve()
  })

  reply.raw.write(chunk, () => {
    release(chunk)
    resolve()
  })
  reply.watchReader()
  await promise
}

interface Source<Item> {
  readonly iterator: AsyncIterator<Item>
  /** The result of the first call of `next()`. */
  readonly first: IteratorResult<Item> | Promise<IteratorResult<Item>>
  /** Returns a promise for backpressure. */
  readonly write: (item: Item) => Promise<void> | undefined
}

/** Writes all items. After an error, closes the source and throws the error. */
async function pump<Item>(
  reply: FastifyReply,
  body: PassThrough,
  { iterator, first, write }: Source<Item>,
): Promise<void> {
  const { signal } = reply.request.abortController
  reply.onClose(() => body.destroy())

  try {
    let isOver = await takeTurn()
    for (let next = await first; next.done !== true; next = await iterator.next()) {
      const writing = write(next.value)
      if (writing !== undefined) await writing
      if (isOver()) isOver = await takeTurn()
      signal.throwIfAborted()
      if (body.destroyed) throw new Error('the response has ended')
    }
  } catch (error) {
    // The first error is the reason. A second error of the source must not hide it.
    await iterator.return?.().catch(() => {})
    throw error
  }
}

function tooOld(): InvalidRequestError {
  return new InvalidRequestError(
    'this response needs HTTP/1.1, because in HTTP/1.0 an incomplete response looks complete; in nginx, set `proxy_http_version 1.1`',
  )
}

/** Replaces characters that a header value must not contain. */
export function singleLine(text: string): string {
  return text
    .replaceAll(/[^\x20-\x7e\xa0-\xff]+/gu, ' ')
    .replaceAll(/ +/gu, ' ')
    .trim()
    .slice(0, 2048)
}
