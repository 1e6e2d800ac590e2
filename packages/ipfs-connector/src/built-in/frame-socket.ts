/**
 * One connection between a peer and its built-in node. It needs only what a Windows named pipe has: no half-close, and
 * no passing of descriptors.
 *
 * A **frame** is a header of four bytes (big-endian) and a payload. The highest bit of the header is set for data, and
 * the others are the length. All other frames are messages. Data is never parsed here, so the bytes of an upload cannot
 * become a call.
 */
import { IpfsError, messageOf } from '@pinset/interface'
import { release } from '@pinset/resources'
import type { OnReadOpts, Socket } from 'node:net'

import type { CallMessage } from './calls.ts'
import { jsonToMessage, messageToJson } from './message-codec.ts'

const HEADER_BYTES = 4
const DATA_FLAG = 2 ** 31
/** The largest message has the 100 000 roots of an upload. */
const MAX_MESSAGE_BYTES = 32 << 20
/** A Unix socket gives about this much in one read. */
const READ_BYTES = 256 << 10
/** Up to this limit, data waits for the end of the turn. */
const MAX_QUEUED_BYTES = 16 << 10
const NO_BYTES = Buffer.alloc(0)

export class FrameSocket {
  /** Aborted when the connection has ended. */
  readonly closed: AbortSignal
  readonly #closing = new AbortController()
  readonly #socket: Socket
  /**
   * Received bytes that nobody has taken yet. The socket is paused until they are used up, so it does not overwrite
   * them.
   */
  #chunk: Buffer = NO_BYTES
  #wake: (() => void) | undefined
  /** The rest of the data frame that is being read. */
  #dataBytes = 0

  /** @param open - returns a socket that reads with these options. */
  constructor(open: (onread: OnReadOpts) => Socket) {
    this.closed = this.#closing.signal
    const buffer = Buffer.allocUnsafeSlow(READ_BYTES)
    const callback = (bytes: number): boolean => {
      this.#chunk = buffer.subarray(0, bytes)
      this.#wake?.()
      return false
    }
    this.#socket = open({ buffer, callback })
    this.#socket.on('error', (err) => this.close(err))
    this.#socket.on('close', () => this.close(Object.assign(new Error('the socket is closed'), { code: 'ECONNRESET' })))
  }

  /** Running and later calls of `next` and `write` reject with the first reason. */
  close(reason: unknown): void {
    this.#closing.abort(reason)
    this.#socket.destroy()
    this.#wake?.()
  }

  /** Call this when nobody reads the socket until its next use. Its end is still noticed. */
  rest(): void {
    if (this.#chunk.length === 0) this.#socket.resume()
  }

  /**
   * The next message, or the next piece of data. A piece is valid only until the next call. Make one call at a time.
   *
   * @throws {IpfsError} for a malformed frame. Then the rest of the connection cannot be read.
   */
  async next(): Promise<CallMessage | Buffer> {
    while (this.#dataBytes === 0) {
      const header = (await this.#exactly(HEADER_BYTES)).readUint32BE()
      if (header < DATA_FLAG) return await this.#message(header)
      this.#dataBytes = header - DATA_FLAG
    }

    if (this.#chunk.length === 0) await this.#fill()
    const piece = this.#take(this.#dataBytes)
    this.#dataBytes -= piece.length
    return piece
  }

  /**
   * Reads until the other side closes the connection. Closing it here could destroy an error that the other side has
   * not read yet.
   */
  async discard(): Promise<never> {
    for (;;) {
      this.#chunk = NO_BYTES
      await this.#fill()
    }
  }

  /** The messages of one turn of the event loop share a write. */
  send(message: CallMessage): void {
    const json = messageToJson(message)
    const frame = Buffer.allocUnsafe(HEADER_BYTES + Buffer.byteLength(json))
    frame.writeUint32BE(frame.write(json, HEADER_BYTES))
    this.#queue(frame)
  }

  /**
   * Sends data. Resolves when the caller may change the bytes, and then gives pooled memory back.
   *
   * A little data shares the write of the messages, because each write wakes the other process. More data is not
   * copied, so the call waits until the system has taken it.
   */
  async write(bytes: Uint8Array): Promise<void> {
    const header = Buffer.allocUnsafe(HEADER_BYTES)
    header.writeUint32BE(DATA_FLAG + bytes.byteLength)

    if (this.#socket.writableLength + bytes.byteLength < MAX_QUEUED_BYTES) this.#queue(Buffer.concat([header, bytes]))
    else await this.#writeNow(header, bytes)

    this.closed.throwIfAborted()
    release(bytes)
  }

  #queue(frame: Buffer): void {
    if (this.#socket.writableCorked === 0) {
      this.#socket.cork()
      setImmediate(() => this.#socket.uncork())
    }
    this.#socket.write(frame)
  }

  async #writeNow(header: Buffer, bytes: Uint8Array): Promise<void> {
    const socket = this.#socket
    const failure = await new Promise((resolve) => {
      if (socket.writableCorked === 0) socket.cork()
      socket.write(header)
      socket.write(bytes, resolve)
      socket.uncork()
    })
    if (failure) this.close(failure)
  }

  async #message(length: number): Promise<CallMessage> {
    if (length > MAX_MESSAGE_BYTES) throw malformedFrame(`it has ${length} bytes`)
    const text = (await this.#exactly(length)).toString()

    let message: Partial<CallMessage> | undefined
    try {
      message = jsonToMessage(text) as typeof message
    } catch (err) {
      throw malformedFrame(messageOf(err))
    }

    if (typeof message?.id !== 'number') throw malformedFrame('it has no id')
    return message as CallMessage
  }

  async #exactly(length: number): Promise<Buffer> {
    if (this.#chunk.length === 0 && length > 0) await this.#fill()
    if (this.#chunk.length >= length) return this.#take(length)

    const bytes = Buffer.allocUnsafe(length)
    for (let at = 0; at < length;) {
      if (this.#chunk.length === 0) await this.#fill()
      at += this.#take(length - at).copy(bytes, at)
    }
    return bytes
  }

  #take(maxBytes: number): Buffer {
    const piece = this.#chunk.subarray(0, maxBytes)
    this.#chunk = this.#chunk.subarray(piece.length)
    return piece
  }

  async #fill(): Promise<void> {
    while (this.#chunk.length === 0) {
      this.closed.throwIfAborted()
      await new Promise<void>((resolve) => {
        this.#wake = resolve
        this.#socket.resume()
      })
    }
  }
}

/** The error for a frame that breaks the protocol. */
export function malformedFrame(problem: string): IpfsError {
  return new IpfsError(
    `A message between this peer and its IPFS node is malformed: ${problem}. Try again, and restart the peer if this is repeated.`,
  )
}
