/**
 * An encrypted connection between the IPFS nodes of two members, beside their libp2p connection. It needs a fraction of
 * the CPU time of noise and yamux, and reads each block straight into the buffer from which the store writes it.
 *
 * 1. The client opens a libp2p stream. So both nodes know each other's id.
 * 2. The server sends a random ticket and a random key on this stream. Both work only once.
 * 3. The client connects to the server's port with TLS 1.3. The key is the pre-shared key, and the ticket is its identity.
 *    Neither side accepts a certificate or an older session.
 *
 * The channel lives as long as the stream. dag_transfer.proto describes its frames.
 */
import type { Stream } from '@libp2p/interface'
import { byteStream } from '@libp2p/utils'
import { MAX_BLOCK_BYTES } from '@pinset/dag'
import { CorruptError, NotAdmittedError, toError } from '@pinset/interface'
import type { Endpoint, SharedProtocol } from '@pinset/libp2p'
import { allocate, release } from '@pinset/resources'
import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import * as tls from 'node:tls'

import { MAX_LIST_BYTES } from './messages.ts'

/** The first byte of a TLS handshake. */
export const CHANNEL_PREFIX = Uint8Array.of(0x16)
export const TICKET_BYTES = 16
const KEY_BYTES = 32
const HEADER_BYTES = 8
/** Longer than a tunnel may need to open, and than `DagClient` waits. */
const HANDSHAKE_MS = 20_000
/** The channel stops reading while this many frames wait for `read`. */
const MAX_WAITING_FRAMES = 16

export interface Frame {
  readonly message: Uint8Array
  /** The reader owns this buffer, and may `release` it. */
  readonly body: Uint8Array
}

interface Expected {
  readonly key: Uint8Array
  /** Called before the other side has proven that it knows the key. */
  readonly onSocket: (socket: tls.TLSSocket) => void
}

/** Gives each TLS connection to the channel whose ticket it names. */
export class ChannelListener implements SharedProtocol {
  readonly prefix = CHANNEL_PREFIX
  readonly headerBytes = 0
  readonly timeoutMs = HANDSHAKE_MS
  readonly #expected = new Map<string, Expected>()

  /** The ticket is valid for one connection, until the signal is aborted. */
  expect(ticket: string, expected: Expected, signal: AbortSignal): void {
    signal.throwIfAborted()
    this.#expected.set(ticket, expected)
    signal.addEventListener('abort', () => this.#expected.delete(ticket))
  }

  async onConnection(socket: Socket): Promise<void> {
    if (this.#expected.size === 0) {
      socket.destroy()
      return
    }

    let expected: Expected | undefined
    const pskCallback = (secured: tls.TLSSocket, ticket: string): Uint8Array | null => {
      if (expected !== undefined) return null
      expected = this.#expected.get(ticket)
      this.#expected.delete(ticket)
      expected?.onSocket(secured)
      return expected?.key ?? null
    }

    socket.unshift(CHANNEL_PREFIX)
    const options = { isServer: true, secureContext: createContext(), pskCallback }
    const secured = new tls.TLSSocket(socket.setNoDelay(), options).on('error', () => {}) // 'close' follows
    await new Promise((resolve) => secured.once('secure', resolve).once('close', resolve))
  }
}

/** Call `dial` or `accept` once. After a failure, every call throws the same error. */
export class BlockChannel {
  /** Also counts the bytes of an incomplete frame. */
  receivedBytes = 0
  readonly #stream: Stream
  readonly #closed = new AbortController()
  readonly #handshakeTimer = setTimeout(() => this.close(new Error('the handshake takes too long')), HANDSHAKE_MS)
  #socket: tls.TLSSocket | undefined
  #isSecured = false
  readonly #frames: Frame[] = []
  /** Ends the wait for the handshake, for a frame, or for the end. */
  #wake = (): void => {}
  readonly #parser = parseFrames((frame) => {
    this.#frames.push(frame)
    this.#wake()
  })
  /** The next bytes of the socket go here. */
  #target = this.#parser.next().value

  constructor(stream: Stream) {
    this.#stream = stream
    const onClose = (): void => this.close(new Error('the other node has closed the stream'))
    if (stream.status === 'open') stream.addEventListener('close', onClose)
    else onClose()
  }

  /**
   * Opens the channel as the client, and resolves after the handshake.
   *
   * @throws {NotAdmittedError} when the node at this address does not know the key.
   */
  async dial({ host, port }: Endpoint): Promise<void> {
    const { signal } = this.#closed
    const received = await byteStream(this.#stream).read({ bytes: TICKET_BYTES + KEY_BYTES, signal })
    signal.throwIfAborted()

    const identity = Buffer.from(received.subarray(0, TICKET_BYTES)).toString('hex')
    const options = {
      secureContext: createContext(),
      pskCallback: () => ({ identity, psk: received.subarray(TICKET_BYTES) }),
      // Node.js calls this only if the server has ignored the key.
      checkServerIdentity: () => new Error('it has sent a certificate'),
      rejectUnauthorized: true,
      onread: { buffer: () => this.#target, callback: (bytes: number) => this.#filled(bytes) },
    }

    const socket = tls.connect({ host, port, ...options }).setNoDelay()
    socket.once('connect', () => this.#watchHandshake(socket, 'secureConnect'))
    this.#own(socket)
    await this.#until(() => this.#isSecured || undefined)
  }

  /**
   * Opens the channel as the server, and resolves after the handshake.
   *
   * @throws {NotAdmittedError} when the connection with the ticket does not know the key.
   */
  async accept(listener: ChannelListener): Promise<void> {
    const [ticket, key] = [randomBytes(TICKET_BYTES), randomBytes(KEY_BYTES)]
    const onSocket = (socket: tls.TLSSocket): void => {
      this.#watchHandshake(socket, 'secure')
      // An accepted socket has no `onread`, but it gets only small requests.
      this.#own(socket.on('data', (chunk: Buffer) => this.#copy(chunk)))
    }

    listener.expect(ticket.toString('hex'), { key, onSocket }, this.#closed.signal)
    this.#stream.send(Buffer.concat([ticket, key]))
    await this.#until(() => this.#isSecured || undefined)
  }

  /**
   * Returns the next frame. Make one call at a time.
   *
   * @throws {CorruptError} when a frame is malformed.
   */
  async read(): Promise<Frame> {
    if (this.#frames.length === 0) this.#socket?.resume()
    return await this.#until(() => this.#frames.shift())
  }

  /**
   * Resolves when the system has taken the frame.
   *
   * @param body.fill - writes all bytes of the body into the buffer of the frame.
   */
  async write(message: Uint8Array, body?: { bytes: number; fill(buffer: Uint8Array): Promise<void> }): Promise<void> {
    const frame = allocate(HEADER_BYTES + message.length + (body?.bytes ?? 0))
    frame.writeUInt32BE(message.length, 0)
    frame.writeUInt32BE(body?.bytes ?? 0, 4)
    frame.set(message, HEADER_BYTES)
    if (body !== undefined) await body.fill(frame.subarray(HEADER_BYTES + message.length))

    this.#closed.signal.throwIfAborted()
    await new Promise((resolve) => (this.#socket as tls.TLSSocket).write(frame, resolve))
    release(frame)
  }

  close(reason: unknown): void {
    if (this.#closed.signal.aborted) return
    this.#closed.abort(reason)
    clearTimeout(this.#handshakeTimer)
    this.#socket?.destroy()
    this.#stream.abort(toError(reason))
    this.#wake()
  }

  #own(socket: tls.TLSSocket): void {
    const onEnd = (): void => this.close(new Error('the other node has closed the channel'))
    this.#socket = socket.on('end', onEnd).on('close', onEnd)
    socket.on('error', (err) => this.close(err))
  }

  #watchHandshake(socket: tls.TLSSocket, secureEvent: string): void {
    const onError = (cause: NodeJS.ErrnoException): void => {
      if (cause.code !== 'ECONNRESET' && cause.code !== 'EPIPE') {
        this.close(new NotAdmittedError('the other side does not know the key of the channel', { cause }))
      }
    }
    socket.prependListener('error', onError).once(secureEvent, () => {
      socket.off('error', onError)
      clearTimeout(this.#handshakeTimer)
      this.#isSecured = true
      this.#wake()
    })
  }

  #copy(chunk: Buffer): void {
    for (let at = 0; at < chunk.length && !this.#closed.signal.aborted;) {
      const bytes = chunk.copy(this.#target, 0, at)
      at += bytes
      if (!this.#filled(bytes)) this.#socket?.pause()
    }
  }

  /**
   * Call this when bytes are in `#target`.
   *
   * @returns false to stop reading.
   */
  #filled(bytes: number): boolean {
    if (this.#closed.signal.aborted) return false
    this.receivedBytes += bytes
    try {
      this.#target = bytes < this.#target.length ? this.#target.subarray(bytes) : this.#parser.next().value
    } catch (err) {
      this.close(err)
    }
    return this.#frames.length < MAX_WAITING_FRAMES
  }

  async #until<Value>(take: () => Value | undefined): Promise<Value> {
    for (;;) {
      this.#closed.signal.throwIfAborted()
      const value = take()
      if (value !== undefined) return value
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
  }
}

/** Trusts no certificate. Each connection gets a new context, so it cannot resume an earlier session. */
function createContext(): tls.SecureContext {
  return tls.createSecureContext({ minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256', ca: [] })
}

/** Yields the buffers that the next bytes have to fill. */
function* parseFrames(onFrame: (frame: Frame) => void): Generator<Uint8Array, never> {
  const header = Buffer.alloc(HEADER_BYTES)
  for (;;) {
    yield header
    const [messageBytes, bodyBytes] = [header.readUInt32BE(0), header.readUInt32BE(4)]
    if (messageBytes > MAX_LIST_BYTES || bodyBytes > MAX_BLOCK_BYTES) {
      throw new CorruptError(`a frame of ${messageBytes} and ${bodyBytes} bytes is too large`)
    }

    const frame = { message: new Uint8Array(messageBytes), body: allocate(bodyBytes) }
    if (messageBytes > 0) yield frame.message
    if (bodyBytes > 0) yield frame.body
    onFrame(frame)
  }
}
