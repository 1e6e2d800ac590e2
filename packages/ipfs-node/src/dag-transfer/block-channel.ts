/**
 * An encrypted connection between the IPFS nodes of two members, beside their libp2p connection. It needs a fraction of
 * the CPU time of noise and yamux, and reads each block straight into the buffer from which the store writes it.
 *
 * 1. The client opens a libp2p stream. So both nodes know each other's id.
 * 2. The server sends a key of `HandshakeKeys` on this stream.
 * 3. The client connects to the server's port with this key.
 *
 * The channel lives as long as the stream. dag_transfer.proto describes its frames.
 */
import type { Stream } from '@libp2p/interface'
import { byteStream } from '@libp2p/utils'
import { MAX_BLOCK_BYTES } from '@pinset/dag'
import { CorruptError, toError } from '@pinset/interface'
import {
  connectWithKey,
  type Endpoint,
  type Handshake,
  HANDSHAKE_KEY_BYTES,
  HandshakeKeys,
  type SharedProtocol,
} from '@pinset/libp2p'
import { allocate, release } from '@pinset/resources'
import type { Socket } from 'node:net'

import { MAX_LIST_BYTES } from './messages.ts'

/** The first byte of a TLS handshake. */
export const CHANNEL_PREFIX = Uint8Array.of(0x16)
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

/** Gives each TLS connection to the channel whose key it names. */
export class ChannelListener implements SharedProtocol {
  readonly prefix = CHANNEL_PREFIX
  readonly headerBytes = 0
  readonly timeoutMs = HANDSHAKE_MS
  readonly keys = new HandshakeKeys<(handshake: Handshake<unknown>) => void>(HANDSHAKE_MS)

  async onConnection(socket: Socket): Promise<void> {
    socket.setNoDelay().unshift(CHANNEL_PREFIX)
    const handshake = await this.keys.accept(socket)
    handshake?.holder(handshake)
  }
}

/** Call `dial` or `accept` once. After a failure, every call throws the same error. */
export class BlockChannel {
  /** Also counts the bytes of an incomplete frame. */
  receivedBytes = 0
  readonly #stream: Stream
  readonly #closed = new AbortController()
  readonly #handshakeTimer = setTimeout(() => this.close(new Error('the handshake takes too long')), HANDSHAKE_MS)
  #socket: Socket | undefined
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
    const key = await byteStream(this.#stream).read({ bytes: HANDSHAKE_KEY_BYTES, signal })
    signal.throwIfAborted()

    const onread = { buffer: () => this.#target, callback: (bytes: number) => this.#filled(bytes) }
    try {
      this.#own(await connectWithKey({ host, port, onread }, key.subarray(), signal))
    } catch (err) {
      this.close(err)
    }
    signal.throwIfAborted()
  }

  /**
   * Opens the channel as the server, and resolves after the handshake.
   *
   * @throws {NotAdmittedError} when a connection names the key, but does not know it.
   */
  async accept(listener: ChannelListener): Promise<void> {
    const onHandshake = (handshake: Handshake<unknown>): void => {
      if (handshake.kind === 'failed') this.close(handshake.error)
      // An accepted socket has no `onread`, but it gets only small requests.
      else this.#own(handshake.socket.on('data', (chunk: Buffer) => this.#copy(chunk)))
    }

    this.#stream.send(listener.keys.issue(onHandshake, this.#closed.signal))
    await this.#until(() => this.#socket)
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
    await new Promise((resolve) => (this.#socket as Socket).write(frame, resolve))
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

  #own(socket: Socket): void {
    const onEnd = (): void => this.close(new Error('the other node has closed the channel'))
    this.#socket = socket.on('end', onEnd).on('close', onEnd)
    socket.on('error', (err) => this.close(err))

    // The member may have been removed during the handshake.
    if (this.#closed.signal.aborted) socket.destroy()
    clearTimeout(this.#handshakeTimer)
    this.#wake()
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
