/** The connections and streams of the network in memory. Streams have a window, like those of yamux. */
import type { MultiaddrText, PeerId } from '@pinset/interface'

import type { ByteStream, ByteStreamHandler, Connection, NetworkHandler, Protocol } from '../network/network.ts'

const WINDOW_BYTES = 256 * 1024

/** One end of a connection. What it transmits arrives in order, in a later turn of the event loop. */
export class MemoryConnection implements Connection {
  readonly remotePeer: PeerId
  readonly remoteAddress: MultiaddrText
  readonly openedBySelf: boolean
  readonly relay = null
  readonly streams = new Set<MemoryStream>()
  /** While this is true, nothing arrives, and neither side notices it. */
  isStalled = false
  isClosed = false
  other: MemoryConnection = this
  readonly #handler: NetworkHandler
  readonly #arriving: (() => void)[] = []

  constructor(handler: NetworkHandler, remotePeer: PeerId, openedBySelf: boolean) {
    this.#handler = handler
    this.remotePeer = remotePeer
    this.openedBySelf = openedBySelf
    this.remoteAddress = memoryAddress(remotePeer)
  }

  async openStream(protocol: Protocol, signal: AbortSignal): Promise<ByteStream> {
    signal.throwIfAborted()
    if (this.isClosed) throw new Error('the connection is closed')
    const { other } = this
    const [here, there] = [new MemoryStream(this), new MemoryStream(other)]
    here.other = there
    there.other = here
    this.transmit(() => other.#handler.onStream(protocol, there, other))
    return here
  }

  endCircuits(): void {}

  close(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.transmit(() => this.other.close())
    for (const stream of this.streams) stream.abort(new Error('the connection was closed'))
    setImmediate(() => this.#handler.onConnectionClosed(this))
  }

  /** @param arrive - runs on the other end. */
  transmit(arrive: () => void): void {
    if (this.other.#arriving.push(arrive) === 1) setImmediate(() => this.other.deliver())
  }

  deliver(): void {
    while (!this.isClosed && !this.isStalled && this.#arriving.length > 0) this.#arriving.shift()?.()
  }
}

class MemoryStream implements ByteStream {
  other: MemoryStream = this
  readonly #connection: MemoryConnection
  #handler: ByteStreamHandler | null = null
  /** Null is the end of the stream. */
  readonly #incoming: (Uint8Array | null)[] = []
  /** Sent, but not read by the other side. */
  #unreadBytes = 0
  #isPaused = false
  #isFinished = false
  #hasReadAll = false
  #closed: { readonly reason: Error | null } | null = null

  constructor(connection: MemoryConnection) {
    this.#connection = connection
    connection.streams.add(this)
  }

  attach(handler: ByteStreamHandler): void {
    this.#handler = handler
    if (this.#closed === null) setImmediate(() => this.#deliver())
    else handler.onClose(this.#closed.reason)
  }

  send(bytes: Uint8Array): boolean {
    if (this.#closed !== null || this.#isFinished) throw new Error('the stream is closed')
    this.#transmit(bytes)
    this.#unreadBytes += bytes.byteLength
    return this.#unreadBytes < WINDOW_BYTES
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    setImmediate(() => this.#deliver())
  }

  finish(): void {
    if (!this.#isFinished && this.#closed === null) this.#transmit(null)
    this.#isFinished = true
  }

  abort(reason: Error): void {
    this.#close(reason)
    this.#connection.transmit(() => this.other.#close(new Error('the other side broke off the stream')))
  }

  #transmit(bytes: Uint8Array | null): void {
    this.#connection.transmit(() => {
      this.other.#incoming.push(bytes)
      this.other.#deliver()
    })
  }

  #deliver(): void {
    const [handler, other] = [this.#handler, this.other]
    if (handler === null) return
    while (this.#closed === null) {
      const [bytes] = this.#incoming
      if (bytes === undefined || (bytes !== null && this.#isPaused)) return
      this.#incoming.shift()
      if (bytes === null) return this.#end(handler)
      handler.onData(bytes)
      const wasFull = other.#unreadBytes >= WINDOW_BYTES
      other.#unreadBytes -= bytes.byteLength
      if (wasFull && other.#unreadBytes < WINDOW_BYTES) other.#handler?.onDrain()
    }
  }

  #end(handler: ByteStreamHandler): void {
    this.#hasReadAll = true
    handler.onEnd()
    if (this.other.#hasReadAll) {
      for (const end of [this, this.other]) end.#close(null)
    }
  }

  #close(reason: Error | null): void {
    if (this.#closed !== null) return
    this.#closed = { reason }
    this.#connection.streams.delete(this)
    this.#handler?.onClose(reason)
  }
}

export function memoryAddress(peer: PeerId): MultiaddrText {
  return `/memory/${peer}/p2p/${peer}`
}
