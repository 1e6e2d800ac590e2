/**
 * Answers the calls of Kubo's RPC API over HTTP: `POST /api/v0/<command>?arg=…&option=…`.
 *
 * An error before the first output has status 500 and a JSON body. A later error is in the trailer `X-Stream-Error`.
 */
import { createServer } from 'node:http'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { raceSignal } from 'race-signal'

import { BadCallError, toError } from '../errors.ts'
import { parseQuery } from './command.ts'
import type { RpcResponse, Command } from './command.ts'

const PREFIX = '/api/v0/'
const SERVER_NAME = 'pinset-ipfs-node'
const MAX_TIMER_MS = 2 ** 31 - 1

export function createRpcServer(commands: ReadonlyMap<string, Command>, stopping: AbortSignal): Server {
  // Uploads and pins may take hours. Idle connections stay open: a request that meets a closing connection fails.
  return createServer(
    { requestTimeout: 0, keepAliveTimeout: 0 },
    (request, res) => void respond(commands, request, res, stopping),
  )
}

async function respond(
  commands: ReadonlyMap<string, Command>,
  request: IncomingMessage,
  res: ServerResponse,
  stopping: AbortSignal,
): Promise<void> {
  res.on('error', () => {}) // the client has disconnected, see below
  const url = URL.parse(request.url ?? '', 'http://node')
  const command =
    url?.pathname.startsWith(PREFIX) === true ? commands.get(url.pathname.slice(PREFIX.length)) : undefined
  if (isFromBrowser(request)) return refuse(res, 403, '403 - Forbidden')
  if (url === null || command === undefined) return refuse(res, 404, '404 page not found')
  if (request.method !== 'POST') return refuse(res, 405, '405 - Method Not Allowed', { allow: 'POST' })
  const left = new AbortController()
  res.on('close', () => left.abort(new Error('the client has left')))
  request.on('error', () => {}) // the reader of the body gets the error, and `close` follows
  try {
    const { args, options } = parseQuery(command, url.searchParams)
    const timeoutMs = options.duration('timeout')
    const signals = [left.signal, stopping]
    if (timeoutMs !== undefined) signals.push(deadline(timeoutMs))
    const signal = AbortSignal.any(signals)
    const contentType = request.headers['content-type'] ?? ''
    const result = await raceSignal(
      Promise.resolve(command.run({ args, options, body: request, contentType, signal })),
      signal,
    )
    await send(res, result, signal)
  } catch (err) {
    fail(res, toError(err))
  }
}

/** Web pages must not control the node. Browsers send one of these headers with each request of a page. */
function isFromBrowser({ headers }: IncomingMessage): boolean {
  return (
    headers.origin !== undefined || headers.referer !== undefined || (headers['user-agent'] ?? '').startsWith('Mozilla')
  )
}

function refuse(res: ServerResponse, status: number, text: string, headers: Record<string, string> = {}): void {
  res.writeHead(status, { 'content-type': 'text/plain; charset=utf-8', ...headers })
  res.end(`${text}\n`)
}

function fail(res: ServerResponse, err: Error): void {
  if (res.headersSent) {
    // In a header, each byte of UTF-8 is one character.
    const message = Buffer.from(err.message.replaceAll(/\p{Cc}/gu, ' ')).toString('latin1')
    res.addTrailers({ 'X-Stream-Error': message })
    res.end()
  } else if (err instanceof BadCallError) refuse(res, 400, err.message)
  else {
    res.writeHead(500, { 'content-type': 'application/json', server: SERVER_NAME })
    res.end(`${JSON.stringify({ Message: err.message, Code: 0, Type: 'error' })}\n`)
  }
}

async function send(res: ServerResponse, result: RpcResponse, signal: AbortSignal): Promise<void> {
  const head = { server: SERVER_NAME, trailer: 'X-Stream-Error' }
  if (result.kind === 'value') {
    res.writeHead(200, { ...head, 'content-type': 'application/json' })
    res.end(`${JSON.stringify(result.value)}\n`)
    return
  }
  const iterator = itemsOf(result)[Symbol.asyncIterator]()
  const lines = new Lines(res)
  try {
    // Wait for the first item before sending the headers, so that an early error can have its own status.
    let item = await raceSignal(iterator.next(), signal)
    res.writeHead(200, { ...head, ...headersOf(result) })
    while (item.done !== true) {
      const hasCapacity = typeof item.value === 'string' ? lines.write(item.value) : res.write(item.value)
      if (!hasCapacity) await drained(res, signal)
      item = await raceSignal(iterator.next(), signal)
    }
    lines.flush()
    res.end()
  } finally {
    lines.flush() // also send the lines before an error
    iterator.return?.().catch(() => {})
  }
}

type Stream = Exclude<RpcResponse, { readonly kind: 'value' }>

function itemsOf(result: Stream): AsyncIterable<string | Uint8Array> {
  if (result.kind === 'bytes') return result.bytes
  return result.kind === 'json' ? result.pieces : toLines(result.values)
}

async function* toLines(values: AsyncIterable<unknown>): AsyncGenerator<string> {
  for await (const value of values) yield `${JSON.stringify(value)}\n`
}

function headersOf(result: Stream): Record<string, string> {
  if (result.kind === 'json') return { 'content-type': 'application/json' }
  if (result.kind === 'values') return { 'content-type': 'application/json', 'x-chunked-output': '1' }
  const length = result.length === undefined ? {} : { 'x-content-length': String(result.length) }
  return { 'content-type': result.type, 'x-stream-output': '1', ...length }
}

/** Joins the lines of one turn of the event loop into one write. */
class Lines {
  readonly #response: ServerResponse
  #text = ''

  constructor(res: ServerResponse) {
    this.#response = res
  }

  /** Returns false if the caller has to wait for `drain`. */
  write(line: string): boolean {
    if (this.#text === '') setImmediate(() => this.flush())
    this.#text += line
    return !this.#response.writableNeedDrain
  }

  flush(): void {
    if (this.#text !== '' && !this.#response.writableEnded) this.#response.write(this.#text)
    this.#text = ''
  }
}

async function drained(res: ServerResponse, signal: AbortSignal): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  res.once('drain', resolve)
  try {
    await raceSignal(promise, signal)
  } finally {
    res.off('drain', resolve)
  }
}

function deadline(timeoutMs: number): AbortSignal {
  const controller = new AbortController()
  const error = new Error('context deadline exceeded')
  setTimeout(() => controller.abort(error), Math.min(timeoutMs, MAX_TIMER_MS)).unref()
  return controller.signal
}
