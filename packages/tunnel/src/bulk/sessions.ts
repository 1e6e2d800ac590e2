/** The HTTP/2 connections of bulk calls. */
import { messageOf, type PeerId, PeerUnreachableError, PinsetError } from '@pinset/interface'
import type * as http2 from 'node:http2'
import type { Socket } from 'node:net'

import type { TunnelContext } from '../context.ts'
import { acceptSecureTunnels, type BulkTransport, openSecureTunnel } from './secure-tunnels.ts'

/** What a stalled reader keeps in memory. Allows up to 40 MB/s for one call at a round trip of 100 ms. */
const STREAM_WINDOW_BYTES = 4 << 20
const UNLIMITED = 2 ** 31 - 1
/** Members are trusted. The limits of Node.js against attacks would end healthy calls. */
const SESSION_OPTIONS = {
  settings: { initialWindowSize: STREAM_WINDOW_BYTES, enablePush: false },
  maxSessionMemory: UNLIMITED,
  streamResetBurst: UNLIMITED,
  streamResetRate: UNLIMITED,
}
const PINGS_PER_IDLE_TIME = 4

/** Each direction has its own connection, so that the request for a download never waits behind an upload. */
export type Direction = 'upload' | 'download'

type OnStream = (stream: http2.ServerHttp2Stream, headers: http2.IncomingHttpHeaders, from: PeerId) => void

/** Loads the module at the first call, because many peers never need it. */
const loadHttp2 = (): typeof http2 => process.getBuiltinModule('node:http2')

/** A connection ends with its tunnel: when the member is dead or removed, and when the transport stops. */
export class Sessions {
  readonly #context: TunnelContext
  readonly #transport: BulkTransport
  readonly #sessions = new Map<string, Promise<Session>>()

  constructor(context: TunnelContext, transport: BulkTransport, onStream: OnStream) {
    this.#context = context
    this.#transport = transport

    acceptSecureTunnels(context, transport, (socket, from) => {
      const session = loadHttp2().performServerHandshake(socket, SESSION_OPTIONS)
      setUp(session, socket)
      session.on('stream', (stream, headers) => onStream(stream, headers, from))
    })
  }

  /** Several callers may wait for one connection, so the signal ends only the wait. */
  async get(to: PeerId, direction: Direction, signal?: AbortSignal): Promise<Session> {
    signal?.throwIfAborted()
    const key = `${direction} ${to}`
    const opening = this.#sessions.get(key) ?? this.#open(to, key)
    this.#sessions.set(key, opening)

    const { promise, resolve, reject } = Promise.withResolvers<Session>()
    const onAbort = (): void => reject(signal?.reason)
    signal?.addEventListener('abort', onAbort)
    opening.then(resolve, reject)
    return await promise.finally(() => signal?.removeEventListener('abort', onAbort))
  }

  async #open(to: PeerId, key: string): Promise<Session> {
    try {
      const socket = await openSecureTunnel(this.#context, this.#transport, to)
      const pauseMs = this.#context.limits.tunnelIdleMs / PINGS_PER_IDLE_TIME
      return new Session(socket, pauseMs, () => this.#sessions.delete(key))
    } catch (err) {
      this.#sessions.delete(key)
      this.#context.stopping.throwIfAborted()
      if (err instanceof PinsetError) throw err
      throw new PeerUnreachableError(`${to} could not be called: ${messageOf(err)}`, { cause: err })
    }
  }
}

/** The caller's side of a connection. It keeps the tunnel open during calls, and closes after `pauseMs` without one. */
class Session {
  readonly #session: http2.ClientHttp2Session
  readonly #timer: NodeJS.Timeout
  readonly #onClose: () => void
  #calls = 0
  #awaitsPong = false
  #isClosed = false

  constructor(socket: Socket, pauseMs: number, onClose: () => void) {
    this.#session = loadHttp2().connect('https://member', { ...SESSION_OPTIONS, createConnection: () => socket })
    setUp(this.#session, socket)
    this.#onClose = onClose
    this.#timer = setInterval(() => this.#check(), pauseMs).unref()

    for (const event of ['error', 'end', 'close']) socket.once(event, () => this.#close())
  }

  /** @returns undefined if the connection has ended. */
  request(headers: http2.OutgoingHttpHeaders): http2.ClientHttp2Stream | undefined {
    if (this.#session.destroyed || this.#session.closed) return undefined

    const stream = this.#session.request({ ':method': 'POST', ...headers }, { waitForTrailers: true })
    this.#calls += 1
    return stream.once('close', () => {
      this.#calls -= 1
      if (this.#calls === 0) this.#timer.refresh()
    })
  }

  #check(): void {
    if (this.#calls === 0 || this.#session.destroyed) return this.#close()
    // More pings would keep a dead tunnel from reaching its idle time.
    if (this.#awaitsPong) return

    this.#awaitsPong = true
    this.#session.ping(() => {
      this.#awaitsPong = false
    })
  }

  #close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    clearInterval(this.#timer)
    this.#session.destroy()
    this.#onClose()
  }
}

function setUp(session: http2.Http2Session, socket: Socket): void {
  session.on('error', () => {}) // Its streams report it.
  session.setLocalWindowSize(UNLIMITED)
  socket.once('end', () => socket.destroy())
}
