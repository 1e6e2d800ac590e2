/** Sends the requests of all pins to one member, on one stream of one connection. After a failure it stays closed. */
import type { Connection, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import * as lengthPrefixed from 'it-length-prefixed'

import { toError } from '../errors.ts'
import { MAX_RESPONSE_BYTES, PROTOCOL, REQUEST, type Request } from './messages.ts'
import { RequestWindow } from './request-window.ts'

/** The stream fails if no byte comes from the member for this time while a response is due. */
const IDLE_MS = 12_000
/** It also fails if only other streams get bytes for this time. */
const STARVED_MS = 120_000
const MAX_BUFFER_BYTES = 16 << 20

/** The other node has failed. Errors of this node's disk end the pin instead. */
export class StreamError extends Error {}

export class DagClient {
  readonly window = new RequestWindow()
  readonly connection: Connection
  /** As in `performance.now()`. */
  closedAtMs: number | undefined
  readonly #closed = new AbortController()
  readonly #stream: Promise<Stream>
  /** Responses come in the order of the requests. */
  readonly #due: PromiseWithResolvers<Uint8Array>[] = []
  #timers: readonly [idle: NodeJS.Timeout, starved: NodeJS.Timeout] | undefined

  constructor(connection: Connection) {
    this.connection = connection
    this.#stream = connection.newStream(PROTOCOL, { signal: this.#closed.signal })
    this.#stream.then((stream) => this.#read(stream)).catch((err: unknown) => this.close(err))
  }

  /** @throws {StreamError} */
  async request<Response>(request: Request, decode: (bytes: Uint8Array) => Response): Promise<Response> {
    try {
      this.#closed.signal.throwIfAborted()
      const frame = lengthPrefixed.encode.single(REQUEST.encode(request))
      const response = Promise.withResolvers<Uint8Array>()
      const fail = (): void => this.close(new Error('the other node sends nothing'))
      this.#due.push(response)
      this.#timers ??= [setTimeout(fail, IDLE_MS), setTimeout(fail, STARVED_MS)]
      this.#stream.then((stream) => stream.send(frame)).catch((err: unknown) => this.close(err))
      return decode(await response.promise)
    } catch (cause) {
      this.close(cause)
      throw new StreamError(toError(cause).message, { cause })
    }
  }

  /** Call this when any bytes from the member arrive. On a slow line, a response may wait behind other streams. */
  heard(): void {
    this.#timers?.[0].refresh()
  }

  close(reason: unknown): void {
    if (this.closedAtMs !== undefined) return
    this.closedAtMs = performance.now()
    this.#closed.abort(reason)
    this.#stopTimers()
    for (const { reject } of this.#due.splice(0)) reject(reason)
    this.#stream.then((stream) => stream.abort(toError(reason))).catch(() => {})
  }

  async #read(stream: Stream): Promise<never> {
    const messages = lpStream(stream, { maxDataLength: MAX_RESPONSE_BYTES, maxBufferSize: MAX_BUFFER_BYTES })
    stream.addEventListener('message', () => this.#timers?.[1].refresh())
    for (;;) {
      const bytes = (await messages.read()).subarray()
      const response = this.#due.shift()
      if (response === undefined) throw new Error('the other node sends a response without a request')
      if (this.#due.length === 0) this.#stopTimers()
      response.resolve(bytes)
    }
  }

  #stopTimers(): void {
    for (const timer of this.#timers ?? []) clearTimeout(timer)
    this.#timers = undefined
  }
}
