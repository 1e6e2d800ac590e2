/** Sends the requests of all pins to one member, on one channel. Once closed, it stays closed. */
import type { Connection } from '@libp2p/interface'
import { CorruptError, toError } from '@pinset/interface'
import type { Endpoint } from '@pinset/libp2p'

import { BlockChannel, type Frame } from './block-channel.ts'
import { PROTOCOL, REQUEST, type Request } from './messages.ts'
import { RequestWindow } from './request-window.ts'

const CHECK_MS = 3_000
/** The channel fails if no byte comes for this time while a response is due. */
const SILENT_MS = 12_000
/** An unused channel is closed before its tunnel does that. */
const UNUSED_MS = 60_000

/** The other node has failed. Errors of this node's disk end the pin instead. */
export class ChannelError extends Error {
  override readonly name = 'ChannelError'
}

export class DagClient {
  readonly window = new RequestWindow()
  readonly connection: Connection
  /** When a request has failed, as in `performance.now()`. */
  failedAtMs: number | undefined
  /** The member has neither responded nor refused. Maybe a firewall drops new connections. */
  isUnreachable = false
  readonly #closed = new AbortController()
  readonly #opened: Promise<BlockChannel>
  #channel: BlockChannel | undefined
  /** Responses come in the order of the requests. */
  readonly #due: PromiseWithResolvers<Frame>[] = []
  readonly #timer = setInterval(() => this.#checkSilence(), CHECK_MS).unref()
  #receivedBytes = 0
  #silentMs = 0

  /** @param endpoint - where the port of the member's node is. */
  constructor(connection: Connection, endpoint: Endpoint) {
    this.connection = connection
    this.#opened = this.#open(endpoint)
    this.#opened.then((channel) => this.#read(channel)).catch((err: unknown) => this.close(err))
  }

  get isClosed(): boolean {
    return this.#closed.signal.aborted
  }

  /**
   * Sends a request, and returns its decoded response.
   *
   * @throws {ChannelError} when the channel ends or is silent, or `decode` fails. The client is then closed.
   */
  async request<Response>(request: Request, decode: (frame: Frame) => Response): Promise<Response> {
    try {
      this.#closed.signal.throwIfAborted()
      const message = REQUEST.encode(request)
      const response = Promise.withResolvers<Frame>()
      if (this.#due.length === 0) this.#silentMs = 0
      this.#due.push(response)
      this.#opened.then((channel) => channel.write(message)).catch((err: unknown) => this.close(err))
      return decode(await response.promise)
    } catch (cause) {
      this.failedAtMs ??= performance.now()
      this.close(cause)
      throw new ChannelError(toError(cause).message, { cause })
    }
  }

  close(reason: unknown): void {
    if (this.isClosed) return
    this.#closed.abort(reason)
    clearInterval(this.#timer)
    for (const { reject } of this.#due.splice(0)) reject(reason)
    this.#channel?.close(reason)
  }

  async #open(endpoint: Endpoint): Promise<BlockChannel> {
    const { signal } = this.#closed
    const channel = new BlockChannel(await this.connection.newStream(PROTOCOL, { signal }))
    this.#channel = channel
    if (signal.aborted) channel.close(signal.reason)
    await channel.dial(endpoint)
    return channel
  }

  async #read(channel: BlockChannel): Promise<never> {
    for (;;) {
      const frame = await channel.read()
      const response = this.#due.shift()
      if (response === undefined) throw new CorruptError('the other node sends a response without a request')
      response.resolve(frame)
    }
  }

  #checkSilence(): void {
    const before = this.#receivedBytes
    this.#receivedBytes = this.#channel?.receivedBytes ?? 0
    this.#silentMs = this.#receivedBytes === before ? this.#silentMs + CHECK_MS : 0
    if (this.#silentMs <= (this.#due.length > 0 ? SILENT_MS : UNUSED_MS)) return

    this.isUnreachable = this.#receivedBytes === 0
    this.close(new Error('the other node sends nothing'))
  }
}
