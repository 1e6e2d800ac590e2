/**
 * The Fastify server for Kubo's RPC API: `POST /api/v0/<command>?arg=…&option=…`.
 *
 * An error before the first output has status 500 and a JSON body. A later error is in the trailer `X-Stream-Error`.
 */
import { ResponseStream } from '@pinset/ipfs-connector'
import { fastify, type FastifyReply, type FastifyRequest } from 'fastify'
import { setMaxListeners } from 'node:events'
import { createServer, type Server } from 'node:http'
import { raceSignal } from 'race-signal'

import { BadCallError, toError } from '../errors.ts'
import { parseQuery } from './command.ts'
import type { RpcResponse, Command } from './command.ts'

const PREFIX = '/api/v0/'
const SERVER_NAME = 'pinset-ipfs-node'
const MAX_TIMER_MS = 2 ** 31 - 1

/** The commands parse their own options. With these compilers, Fastify never loads ajv, which needs 20 MB. */
const NO_COMPILERS = { buildValidator: () => () => () => true, buildSerializer: () => () => JSON.stringify } as never

/**
 * Creates a server that does not listen yet.
 *
 * @param commands - by their name, such as `pin/add`.
 * @param stopping - aborts all running commands.
 */
export async function createRpcServer(commands: ReadonlyMap<string, Command>, stopping: AbortSignal): Promise<Server> {
  setMaxListeners(0, stopping)
  const app = fastify({
    // Uploads and pins may take hours. Idle connections stay open: a request that meets a closing connection fails.
    serverFactory: (handler) => createServer({ requestTimeout: 0, keepAliveTimeout: 0 }, handler),
    routerOptions: { querystringParser: (text) => ({ text }) },
    schemaController: { compilersFactory: NO_COMPILERS },
    frameworkErrors: (_error, _request, reply) => refuse(reply, 404, '404 page not found'),
  })
  // Commands read their body as a stream.
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', (_request, _payload, done) => done(null))
  app.addHook('onRequest', (request, reply, done) => {
    // Clients in Go send an empty header, which Fastify would refuse.
    if (request.headers['content-type'] === '') delete request.headers['content-type']
    if (isFromBrowser(request)) refuse(reply, 403, '403 - Forbidden')
    else if (request.raw.httpVersion !== '1.1') refuse(reply, 505, 'use HTTP/1.1: late errors need its trailers')
    else done()
  })
  app.setNotFoundHandler(({ url }, reply) => {
    if (app.findRoute({ method: 'POST', url }) === null) refuse(reply, 404, '404 page not found')
    else refuse(reply.header('allow', 'POST'), 405, '405 - Method Not Allowed')
  })
  app.setErrorHandler((error, _request, reply) => {
    if (error instanceof BadCallError) refuse(reply, 400, error.message)
    else reply.send(jsonLine(reply.code(500), { Message: toError(error).message, Code: 0, Type: 'error' }))
  })
  for (const [name, command] of commands)
    app.post(`${PREFIX}${name}`, (request, reply) => run(command, request, reply, stopping))
  await app.ready()
  return app.server
}

/** Resolves with the body of the response. */
async function run(
  command: Command,
  request: FastifyRequest,
  reply: FastifyReply,
  stopping: AbortSignal,
): Promise<Buffer | ResponseStream> {
  request.raw.on('error', () => {}) // the reader of the body gets the error, and `close` follows
  // After an error, the client can use this connection again only if the rest of its body is read.
  reply.raw.once('finish', () => request.raw.resume())
  const { raw: body } = request
  const query = new URLSearchParams((request.query as { text?: string }).text)
  const parsed = parseQuery(command, query)
  const signal = signalOf(reply, stopping, parsed.options.duration('timeout'))
  const call = { ...parsed, body, signal }
  const result = await raceSignal(Promise.resolve(command.run(call)), signal)
  return result.kind === 'value' ? jsonLine(reply, result.value) : await stream(reply, result, signal)
}

/** Web pages must not control the node. Browsers send one of these headers with each request of a page. */
function isFromBrowser({ headers }: FastifyRequest): boolean {
  return (
    headers.origin !== undefined || headers.referer !== undefined || (headers['user-agent'] ?? '').startsWith('Mozilla')
  )
}

function refuse(reply: FastifyReply, status: number, text: string): void {
  reply.code(status).header('server', SERVER_NAME).send(`${text}\n`)
}

/** Returns bytes, because Fastify would add a charset to the type of a string, unlike Kubo. */
function jsonLine(reply: FastifyReply, value: unknown): Buffer {
  reply.header('server', SERVER_NAME).type('application/json')
  return Buffer.from(`${JSON.stringify(value)}\n`)
}

/** Resolves when the first item is ready, so that an early error has its own status. */
async function stream(reply: FastifyReply, result: Stream, signal: AbortSignal): Promise<ResponseStream> {
  const iterator = itemsOf(result)[Symbol.asyncIterator]()
  const close = (): void => void iterator.return?.().catch(() => {})
  const next = (): Promise<IteratorResult<string | Uint8Array>> => raceSignal(iterator.next(), signal)
  const first = await next().catch((err: unknown) => {
    close()
    throw err
  })
  const body = new ResponseStream()
  const pump = async (): Promise<void> => {
    try {
      for (let item = first; item.done !== true; item = await next()) {
        body.append(item.value)
        if (body.writableNeedDrain) await body.drained(signal)
        signal.throwIfAborted()
      }
    } catch (err) {
      // In a header, each byte of UTF-8 is one character.
      const message = Buffer.from(toError(err).message.replaceAll(/\p{Cc}/gu, ' ')).toString('latin1')
      reply.raw.addTrailers({ 'X-Stream-Error': message })
    }
    body.finish()
    close()
  }
  reply.headers({ server: SERVER_NAME, trailer: 'X-Stream-Error', ...headersOf(result) })
  void pump()
  return body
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

/** The signal of one call. `AbortSignal.any` would keep each call in memory until a full garbage collection. */
function signalOf(reply: FastifyReply, stopping: AbortSignal, timeoutMs: number | undefined): AbortSignal {
  stopping.throwIfAborted()
  if (reply.raw.closed) throw new Error('the client has left')
  const controller = new AbortController()
  const stop = (): void => controller.abort(stopping.reason)
  const expire = (): void => controller.abort(new Error('context deadline exceeded'))
  const timer = timeoutMs === undefined ? undefined : setTimeout(expire, Math.min(timeoutMs, MAX_TIMER_MS))
  stopping.addEventListener('abort', stop)
  reply.raw.once('close', () => {
    clearTimeout(timer)
    stopping.removeEventListener('abort', stop)
    controller.abort(new Error('the client has left'))
  })
  return controller.signal
}
