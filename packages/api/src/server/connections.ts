/**
 * Closes connections that keep the server waiting, so that silent clients cannot block the API.
 *
 * - A client has limited time to send headers (`headersTimeout` of Node) and the body, and to read the response.
 * - The number of connections is limited. At the limit, the server closes the connection that has been silent longest, and accepts the new one.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'

export class Connections {
  readonly #max: number
  #count = 0
  /** Connections that wait for their client, the longest wait first. */
  readonly #waiting = new Set<Socket>()
  readonly #responses = new WeakMap<Duplex, ServerResponse>()

  constructor(max: number) {
    this.#max = max
  }

  add(socket: Socket): void {
    this.#count += 1
    this.#waiting.add(socket)
    socket.once('close', () => {
      this.#count -= 1
      this.#waiting.delete(socket)
    })
    if (this.#count <= this.#max) return
    const [longest = socket] = this.#waiting
    this.#waiting.delete(longest)
    longest.destroy()
  }

  /** Remembers the newest request of each connection. */
  begin(res: ServerResponse): void {
    if (res.socket !== null) this.#responses.set(res.socket, res)
  }

  /** From now until the end of the response, the client waits for the server, not the server for the client. */
  serve(res: ServerResponse): void {
    const { socket } = res
    if (socket === null) return
    this.#waiting.delete(socket)
    res.once('prefinish', () => {
      if (!socket.destroyed) this.#waiting.add(socket)
    })
  }

  /** Ends a connection on which something else than a request has arrived. If a request before it was complete, the client gets its response first. */
  refuse(error: Error, socket: Duplex, limits: RefusalLimits): void {
    const response = this.#responses.get(socket)
    if (response === undefined || response.closed) refuseConnection(error, socket, limits)
    else if (response.req.complete) response.once('close', () => closeSoon(socket, limits.lingerMs))
    else socket.destroy()
  }
}

/** Closes the connection if the body does not arrive in time. */
export function limitBody(request: IncomingMessage, deadlineMs: number): void {
  const { headers } = request
  if (headers['transfer-encoding'] === undefined && Number(headers['content-length'] ?? 0) === 0) return
  const timer = setTimeout(() => {
    if (!request.complete) request.destroy()
  }, deadlineMs)
  request.once('close', () => clearTimeout(timer))
}

/** Closes the connection if the client stops reading the end of the response. The handler has ended by then, so it cannot do this. */
export function limitReading(res: ServerResponse, idleMs: number): void {
  res.once('prefinish', () => {
    const { socket } = res
    socket?.setTimeout(idleMs)
    // Run before the listener of Node, which sets the time-out for the next request.
    res.prependOnceListener('finish', () => socket?.setTimeout(0))
  })
}

/** Reads and drops the rest of a refused request for a while. If the connection closed at once, the client would not get the response. */
export function discardRest(request: IncomingMessage, res: ServerResponse, lingerMs: number): void {
  res.once('finish', () => {
    if (request.closed) return
    request.on('error', () => {})
    request.resume()
    const linger = setTimeout(() => {
      if (!request.complete) request.socket.destroy()
    }, lingerMs)
    request.once('close', () => clearTimeout(linger))
  })
}

interface RefusalLimits {
  readonly maxHeaderBytes: number
  readonly lingerMs: number
}

/** Answers a request that is not HTTP, came too late, or has too many headers. */
function refuseConnection(error: Error & { readonly code?: string }, socket: Duplex, limits: RefusalLimits): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy()
    return
  }
  const [status, reason, message] =
    error.code === 'HPE_HEADER_OVERFLOW'
      ? [431, 'Request Header Fields Too Large', `the headers are larger than ${limits.maxHeaderBytes} bytes`]
      : error.code === 'ERR_HTTP_REQUEST_TIMEOUT'
        ? [408, 'Request Timeout', 'the request did not arrive in time']
        : [400, 'Bad Request', 'this is not an HTTP request']
  const body = JSON.stringify({ code: status, message })
  socket.write(
    `HTTP/1.1 ${status} ${reason}\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\nConnection: close\r\n\r\n${body}`,
  )
  closeSoon(socket, limits.lingerMs)
}

function closeSoon(socket: Duplex, lingerMs: number): void {
  // `end` closes only this side. The client may never close its side.
  socket.end()
  const linger = setTimeout(() => socket.destroy(), lingerMs)
  socket.once('close', () => clearTimeout(linger))
}
