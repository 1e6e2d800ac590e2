/**
 * Closes connections that keep the server waiting, so that silent clients cannot block the API.
 *
 * - A client has limited time to send headers (`headersTimeout` of Node.js). See also `deadlines.ts` and `slow-readers.ts`.
 * - The number of connections is limited. At the limit, the server accepts the new one, and closes a silent connection of the address that has the most.
 * - A connection may have only a few unfinished requests. Browsers and proxies have one.
 */
import type { FastifyReply } from 'fastify'
import { fastifyPlugin } from 'fastify-plugin'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { Server as TlsServer } from 'node:tls'

import type { ApiSettings } from '../api-init.ts'
import { networkOf } from '../limits/callers.ts'

/** Limit of the request line and all headers of a request. */
export const MAX_HEADER_BYTES = 16_384
const MAX_PIPELINED_REQUESTS = 8

/** Keeps at most `maxConnections` open, and responds to bytes that are not a request. */
export const connections = fastifyPlugin<ApiSettings>(async (app, { maxConnections, lingerMs }) => {
  const open = new Map<string, Socket>()
  const waiting = new WaitingConnections()
  app.server.on('connection', (socket: Socket) => {
    const id = connectionId(socket)
    open.set(id, socket)
    waiting.opened(socket)
    socket.once('close', () => {
      if (open.get(id) === socket) open.delete(id)
      waiting.closed(socket)
    })
    if (open.size <= maxConnections) return
    const closed = waiting.nextToClose() ?? socket
    waiting.delete(closed)
    closed.destroy()
  })
  limitPipelining(app.server)
  closeQueuedResponses(app.server)
  // From now until the end of the response, the client waits for the server.
  app.addHook('preHandler', (request, reply, done) => {
    const socket = open.get(connectionId(request.socket))
    if (socket === undefined || reply.raw.socket === null) return done()
    waiting.delete(socket)
    reply.raw.once('prefinish', () => socket.destroyed || waiting.add(socket))
    done()
  })

  const newestResponses = new WeakMap<Duplex, ServerResponse>()
  app.server.prependListener('request', (_request: IncomingMessage, response: ServerResponse) => {
    if (response.socket !== null) newestResponses.set(response.socket, response)
  })
  // A complete request may have changed something. So it gets its own response, whatever follows it.
  app.server.on('clientError', (error, socket) => {
    const response = newestResponses.get(socket)
    if (response === undefined || response.closed) refuseConnection(error, socket, lingerMs)
    else if (response.req.complete) response.once('close', () => closeSoon(socket, lingerMs))
    else socket.destroy()
  })
})

/** The connections that wait for their client. */
class WaitingConnections {
  readonly #clients = new Map<string, Client>()
  readonly #clientOf = new WeakMap<Socket, Client>()

  opened(socket: Socket): void {
    const address = networkOf(socket.remoteAddress)
    const client = this.#clients.get(address) ?? { address, open: 0, waiting: new Set() }
    client.open += 1
    this.#clients.set(address, client)
    this.#clientOf.set(socket, client)
    this.add(socket)
  }

  closed(socket: Socket): void {
    const client = this.#clientOf.get(socket)
    this.delete(socket)
    if (client !== undefined && (client.open -= 1) === 0) this.#clients.delete(client.address)
  }

  add(socket: Socket): void {
    this.#clientOf.get(socket)?.waiting.add(socket)
  }

  delete(socket: Socket): void {
    this.#clientOf.get(socket)?.waiting.delete(socket)
  }

  /** The connection to close at the limit: the longest wait of the address with the most waiting connections. */
  nextToClose(): Socket | undefined {
    let most = new Set<Socket>()
    for (const { waiting } of this.#clients.values()) if (waiting.size > most.size) most = waiting
    const [longest] = most
    return longest
  }
}

interface Client {
  readonly address: string
  open: number
  /** The longest wait first. */
  readonly waiting: Set<Socket>
}

/** Reads and drops the rest of a refused request for `lingerMs`. If the connection closed at once, the client would not get the response. */
export function discardRest(reply: FastifyReply, lingerMs: number): void {
  const request = reply.request.raw
  // Fastify closes the connection when a body is too large.
  if (reply.hasHeader('connection') && reply.raw.shouldKeepAlive) reply.header('connection', 'keep-alive')
  reply.raw.once('finish', () => {
    if (request.closed) return
    request.on('error', () => {})
    request.resume()
    const linger = setTimeout(() => request.complete || request.socket.destroy(), lingerMs)
    request.once('close', () => clearTimeout(linger))
  })
}

/**
 * Node.js has no option for this limit, and its event `request` cannot stop the parser. So this function wraps the undocumented callback
 * `parser.onIncoming`, whose result -1 does. If a release of Node.js changes the callback, `public-gateway.test.ts` fails.
 */
function limitPipelining(server: Server): void {
  type OnIncoming = (request: IncomingMessage, keepAlive: boolean) => number
  const unfinished = new WeakMap<Socket, number>()
  const count = (socket: Socket): number => unfinished.get(socket) ?? 0
  server.on(server instanceof TlsServer ? 'secureConnection' : 'connection', (socket: Socket) => {
    const { parser } = socket as Socket & { readonly parser?: { onIncoming?: OnIncoming } }
    const onIncoming = parser?.onIncoming
    if (parser === undefined || onIncoming === undefined) return
    parser.onIncoming = (request, keepAlive) => {
      unfinished.set(socket, count(socket) + 1)
      if (count(socket) <= MAX_PIPELINED_REQUESTS) return onIncoming(request, keepAlive)
      socket.destroy()
      return -1
    }
  })
  server.prependListener('request', ({ socket }, response) => {
    response.on('finish', () => unfinished.set(socket, count(socket) - 1))
  })
}

/** Node.js 22 never closes a response that waits behind another one when its connection ends. Its request would stay in all limits for ever. */
function closeQueuedResponses(server: Server): void {
  server.prependListener('request', ({ socket }, response) => {
    if (response.socket !== null) return
    const close = (): void => {
      if (!response.closed) Object.assign(response.destroy(), { _closed: true }).emit('close')
    }
    // Newer versions close the response themselves in the next tick.
    const onClose = (): void => void setImmediate(close)
    socket.once('close', onClose)
    response.once('socket', () => socket.off('close', onClose))
  })
}

/** With TLS, a request has another socket object than its TCP connection. Both have the same addresses. */
function connectionId({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`
}

/** Responds to a request that is not HTTP, came too late, or has too many headers. */
function refuseConnection(error: Error & { readonly code?: string }, socket: Duplex, lingerMs: number): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy()
    return
  }
  const [status, reason, message] =
    error.code === 'HPE_HEADER_OVERFLOW'
      ? [431, 'Request Header Fields Too Large', `the headers are larger than ${MAX_HEADER_BYTES} bytes`]
      : error.code === 'ERR_HTTP_REQUEST_TIMEOUT'
        ? [408, 'Request Timeout', 'the request did not arrive in time']
        : [400, 'Bad Request', 'this is not an HTTP request']
  const body = JSON.stringify({ code: status, message })
  socket.write(
    `HTTP/1.1 ${status} ${reason}\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\nConnection: close\r\n\r\n${body}`,
  )
  closeSoon(socket, lingerMs)
}

function closeSoon(socket: Duplex, lingerMs: number): void {
  // `end` closes only this side. The client may never close its side.
  socket.end()
  const linger = setTimeout(() => socket.destroy(), lingerMs)
  socket.once('close', () => clearTimeout(linger))
}
