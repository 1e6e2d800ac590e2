/**
 * Sends responses.
 *
 * - An error before the first item of a stream has its own HTTP status.
 * - A later error must not look like the end of the stream. The error is in the trailer X-Stream-Error and, for clients that ask for it, in the
 *   last line.
 * - A response without a known length needs HTTP/1.1. In HTTP/1.0, a broken connection looks like the end of the response.
 * - If a file is shorter or longer than its announced size, the connection is closed. Otherwise the browser would read the extra bytes as its next
 *   answer.
 * - If a client does not read, the source waits. After `slowReaderMs` the connection is closed. The source is always closed.
 * - During a long upload, the peer sends empty lines, because clients give up after some minutes of silence. Behind a proxy, the response begins after
 *   the upload, because nginx stops sending an upload when its response begins.
 * - No cache may keep a response, unless its endpoint allows it. A caching proxy does not check tokens.
 * - Long responses take turns, in short time slices.
 */
import { CommitOutcomeUnknownError, InvalidRequestError, type Logger, messageOf, StoppedError } from '@pinset/interface'
import type { IncomingMessage, ServerResponse } from 'node:http'

import type { ApiResponse, ResponseHeaders } from '../endpoint.ts'
import { type Effect, toFailure } from '../failure.ts'
import { isProxied } from '../plugins/guard.ts'
import type { TimeSlices } from './time-slices.ts'

export interface SendInit {
  readonly logger: Logger
  readonly effect: Effect
  /** Writes an item in the format of the endpoint. */
  readonly toJson: (item: unknown) => unknown
  readonly signal: AbortSignal
  readonly isUpload: boolean
  /** Called when the first item of a stream is ready. */
  readonly onBegin: () => void
  readonly slices: TimeSlices
  readonly slowReaderMs: number
  /** Idle timeout for answers with a heartbeat. */
  readonly heartbeatMs: number
}

/** Limits of bytes that the client has not read yet. Some clients read nothing before they have sent their whole upload. */
const UNREAD_BYTES = { usual: 65_536, upload: 8 * 1024 * 1024 }
const JOINED_CHARACTERS = 16_384
/** Limit of a response that waits for the end of its upload. Enough for 400,000 files. */
const HELD_CHARACTERS = 64 * 1024 * 1024
/** Limit of items in one JSON array. Larger results must be streamed. */
const MAX_ARRAY_ITEMS = 100_000

export async function sendResponse(
  request: IncomingMessage,
  res: ServerResponse,
  response: ApiResponse,
  init: SendInit,
): Promise<void> {
  if (response.kind === 'lines') await sendLines(request, res, response, linesFraming(request, init), init)
  else if (response.kind === 'events')
    await sendLines(request, res, { heartbeat: true, ...response }, eventsFraming(response, init), init)
  else if (response.kind === 'bytes') await sendBytes(request, res, response, init)
  else if (response.kind === 'array') sendText(res, 200, response.headers, await collected(response.items, init))
  else if (response.kind === 'empty') sendEmpty(res, response.status ?? 204, response.headers)
  else if (response.kind === 'text') sendText(res, response.status ?? 200, response.headers, response.text)
  else sendText(res, response.status ?? 200, response.headers, JSON.stringify(init.toJson(response.value)))
}

/** Sends JSON, unless the headers name another type. */
export function sendText(res: ServerResponse, status: number, headers: ResponseHeaders = {}, text: string): void {
  begin(res, status, {
    'content-type': 'application/json; charset=utf-8',
    ...headers,
    'content-length': String(Buffer.byteLength(text)),
  })
  res.end(text)
}

function sendEmpty(res: ServerResponse, status: number, headers: ResponseHeaders = {}): void {
  begin(res, status, headers)
  res.end()
}

function begin(res: ServerResponse, status: number, headers: ResponseHeaders): void {
  res.writeHead(status, { 'x-content-type-options': 'nosniff', 'cache-control': 'no-store', ...headers })
}

/**
 * Collects the items in a JSON array.
 *
 * @throws {CommitOutcomeUnknownError} when a write fails after some items. These items have taken effect.
 */
async function collected(items: AsyncIterable<unknown>, init: SendInit): Promise<string> {
  const texts: string[] = []
  let isOver = await init.slices.begin()
  try {
    for await (const item of items) {
      if (texts.length >= MAX_ARRAY_ITEMS)
        throw new RangeError(`more than ${MAX_ARRAY_ITEMS} items; repeat the request without stream-channels=false`)
      texts.push(JSON.stringify(init.toJson(item)))
      if (isOver()) isOver = await init.slices.begin()
    }
  } catch (error) {
    if (texts.length === 0 || init.effect === 'read') throw error
    const message = `only a part was done (${texts.length} items); repeat the whole request. The reason: ${messageOf(error)}`
    throw new CommitOutcomeUnknownError(message, { cause: error })
  }
  return `[${texts.join(',')}]`
}

/** How a stream writes its items. */
interface Framing {
  readonly headers: ResponseHeaders
  /** With a heartbeat, do not wait for the first item. An error before it then has the status 200. */
  readonly isEager: boolean
  /** Clients ignore this text. It shows them that the peer is alive. */
  readonly silence: string
  readonly item: (item: unknown) => string | Uint8Array
  readonly failure: (json: string) => string
}

function linesFraming({ headers }: IncomingMessage, { toJson }: SendInit): Framing {
  return {
    headers: { 'content-type': 'application/json' },
    isEager: true,
    silence: '\n',
    item: (item) => `${JSON.stringify(toJson(item))}\n`,
    failure: (json) => (headers['x-pinset-stream-errors'] === 'inline' ? `${json}\n` : ''),
  }
}

/** Events that are already written, for the next clients. */
const written = new WeakMap<object, Uint8Array>()

function eventsFraming({ idOf }: ApiResponse & { readonly kind: 'events' }, { toJson }: SendInit): Framing {
  return {
    headers: {
      'content-type': 'text/event-stream',
      // A proxy such as nginx must not hold events back.
      'x-accel-buffering': 'no',
      // Otherwise the stop of the peer waits for this connection.
      connection: 'close',
    },
    isEager: false,
    silence: ':\n\n',
    item(event) {
      const known = written.get(event as object)
      if (known !== undefined) return known
      const id = idOf(event)
      const text = Buffer.from(`${id === null ? '' : `id: ${id}\n`}data: ${JSON.stringify(toJson(event))}\n\n`)
      written.set(event as object, text)
      return text
    },
    failure: (json) => `event: stream_error\ndata: ${json}\n\n`,
  }
}

async function sendLines(
  request: IncomingMessage,
  raw: ServerResponse,
  response: Omit<ApiResponse & { readonly kind: 'lines' }, 'kind'>,
  framing: Framing,
  init: SendInit,
): Promise<void> {
  const { headers = {} } = response
  if (request.httpVersion === '1.0') throw tooOld()
  const soon = <Value>(promise: Promise<Value>): Promise<Value | null> =>
    response.heartbeat === true ? withinOrNull(promise, init.heartbeatMs) : promise
  const iterator = response.items[Symbol.asyncIterator]()
  let pending = iterator.next()
  let next = framing.isEager ? await soon(pending) : await pending
  init.onBegin()
  if (next?.done === true) {
    const { emptyStatus = 204 } = response
    return sendEmpty(
      raw,
      emptyStatus,
      emptyStatus === 204 ? headers : { ...headers, 'content-type': 'application/json' },
    )
  }
  if (request.method === 'HEAD') {
    await iterator.return?.()
    return sendEmpty(raw, 200, { ...headers, ...framing.headers })
  }
  const isHeld = (): boolean => init.isUpload && !request.complete && isProxied(request)
  const joined = joining(raw, isHeld)
  let streamError = ''
  try {
    begin(raw, 200, { ...headers, ...framing.headers, trailer: 'X-Stream-Error' })
    let isOver = await init.slices.begin()
    while (next?.done !== true) {
      joined.write(next === null ? framing.silence : framing.item(next.value))
      const unreadBytes = init.isUpload && !request.complete ? UNREAD_BYTES.upload : UNREAD_BYTES.usual
      if (raw.writableLength > unreadBytes) await drained(raw, unreadBytes, init)
      if (isOver()) isOver = await init.slices.begin()
      init.signal.throwIfAborted()
      if (next !== null) pending = iterator.next()
      next = await soon(pending)
    }
  } catch (error) {
    const failure = toFailure(error, init.effect)
    streamError = singleLine(failure.message)
    if (!raw.destroyed && !(error instanceof StoppedError))
      init.logger.warn('An answer could not be completed', { url: request.url, reason: failure.message })
    const { status, message, code } = failure
    joined.write(framing.failure(JSON.stringify({ stream_error: { code: status, message, error: code } })))
    await iterator.return?.()
  }
  joined.flush()
  raw.addTrailers({ 'X-Stream-Error': streamError })
  raw.end()
}

async function sendBytes(
  request: IncomingMessage,
  raw: ServerResponse,
  { chunks, headers = {}, status = 200, trailers }: ApiResponse & { readonly kind: 'bytes' },
  init: SendInit,
): Promise<void> {
  const iterator = chunks[Symbol.asyncIterator]()
  let next = await iterator.next()
  init.onBegin()
  if (request.method === 'HEAD') {
    await iterator.return?.()
    return sendEmpty(raw, status, headers)
  }
  if (!('content-length' in headers) && request.httpVersion === '1.0') {
    await iterator.return?.()
    throw tooOld()
  }
  raw.strictContentLength = true
  try {
    begin(raw, status, headers)
    let isOver = await init.slices.begin()
    while (next.done !== true) {
      raw.write(next.value)
      if (raw.writableNeedDrain) await drained(raw, UNREAD_BYTES.usual, init)
      if (isOver()) isOver = await init.slices.begin()
      init.signal.throwIfAborted()
      next = await iterator.next()
    }
    if (trailers !== undefined) raw.addTrailers(trailers())
    raw.end()
  } catch (error) {
    if (!raw.destroyed) {
      const reason = toFailure(error, init.effect).message
      init.logger.warn('An answer could not be completed', { url: request.url, reason })
    }
    raw.destroy()
    await iterator.return?.()
  }
}

function tooOld(): InvalidRequestError {
  return new InvalidRequestError(
    'this answer needs HTTP/1.1, because in HTTP/1.0 an incomplete answer looks complete; in nginx, set `proxy_http_version 1.1`',
  )
}

/** @returns null if the promise takes longer. */
async function withinOrNull<Value>(promise: Promise<Value>, milliseconds: number): Promise<Value | null> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<null>((resolve) => {
    timer = setTimeout(() => resolve(null), milliseconds)
  })
  try {
    return await Promise.race([promise, late])
  } finally {
    clearTimeout(timer)
  }
}

/**
 * Joins the texts of one turn of the event loop, because a write takes longer than most items. Do not use `raw.cork()` for this: responses
 * have stalled with it.
 */
function joining(
  raw: ServerResponse,
  isHeld: () => boolean,
): { write(item: string | Uint8Array): void; flush(): void } {
  let held = ''
  let isScheduled = false
  const flush = (): void => {
    if (held !== '') raw.write(held)
    held = ''
  }
  const flushUnlessHeld = (): void => {
    if (held.length > HELD_CHARACTERS || !isHeld()) flush()
  }
  return {
    write(item) {
      if (typeof item !== 'string') {
        flush()
        raw.write(item)
        return
      }
      if (!isScheduled) {
        isScheduled = true
        setImmediate(() => {
          isScheduled = false
          flushUnlessHeld()
        })
      }
      held += item
      if (held.length >= JOINED_CHARACTERS) flushUnlessHeld()
    },
    flush,
  }
}

/** Resolves when at most `unreadBytes` wait to be sent. */
function drained(raw: ServerResponse, unreadBytes: number, init: SendInit): Promise<void> {
  return new Promise((resolve, reject) => {
    const settle = (act: () => void): void => {
      clearTimeout(timer)
      raw.off('drain', check)
      raw.off('close', closed)
      init.signal.removeEventListener('abort', closed)
      act()
    }
    const check = (): void => {
      if (raw.writableLength <= unreadBytes) settle(resolve)
    }
    const closed = (): void =>
      settle(() => reject((init.signal.reason as Error | undefined) ?? new Error('the client disconnected')))
    const timer = setTimeout(() => {
      settle(() => {
        raw.destroy()
        reject(new Error(`the client has read nothing for ${init.slowReaderMs} ms`))
      })
    }, init.slowReaderMs)
    raw.on('drain', check)
    raw.on('close', closed)
    init.signal.addEventListener('abort', closed)
    setImmediate(check)
  })
}

/** Replaces characters that a header value must not contain. */
function singleLine(text: string): string {
  return text
    .replaceAll(/[^\x20-\x7e\xa0-\xff]+/gu, ' ')
    .replaceAll(/ +/gu, ' ')
    .trim()
    .slice(0, 2048)
}
