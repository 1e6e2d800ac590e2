/**
 * The flow control of one leg. Its `SendWindow` keeps the queue of a slow line short.
 *
 * Each frame begins with a signed 32-bit number, big-endian. N > 0: N bytes of data follow. N < 0: the other side has
 * passed on −N more bytes. A leg never stops reading, because acknowledgements must arrive; the window limits its
 * memory.
 */
import { MAX_WINDOW_BYTES, MIN_WRITE_BYTES, SendWindow } from '@pinset/transport/internal'
import type { Writable } from 'node:stream'

import type { Uplink } from './uplink.ts'
import type { UploadLimit } from './upload-limit.ts'

const HEADER_BYTES = 4
const WINDOW = { targetDelayMs: 200, growthBytes: 32 << 10 }

/**
 * Takes bytes, and uses their memory until they are sent or dropped.
 *
 * @returns true if that has happened at once. Otherwise `onSent` is called later.
 */
export type Send = (bytes: Uint8Array, onSent: () => void) => boolean

interface Chunk {
  bytes: Uint8Array
  readonly onSent: () => void
}

export class Leg {
  readonly #socket: Writable
  readonly #uplink: Uplink

  // sending
  readonly #queue: Chunk[] = []
  readonly #window: SendWindow
  #isWaitingForTokens = false
  #isClosing = false

  // receiving
  readonly #header = Buffer.alloc(HEADER_BYTES)
  #headerBytes = 0
  /** What is missing of the current frame. */
  #dataBytes = 0
  #bufferedBytes = 0

  constructor(socket: Writable, uplink: Uplink) {
    this.#socket = socket
    this.#uplink = uplink
    this.#window = new SendWindow(uplink.windowGroup, WINDOW)
    socket.once('close', () => {
      this.#window.close()
      for (const { onSent } of this.#queue.splice(0)) onSent()
    })
  }

  /** Whether the target of `receive` still uses the memory of received bytes. */
  get hasQueuedBytes(): boolean {
    return this.#bufferedBytes > 0
  }

  /** See `Send`. */
  send(bytes: Uint8Array, onSent: () => void): boolean {
    if (!this.#socket.writable) return true

    let isSent = false
    let hasReturned = false
    const reportSent = (): void => {
      if (hasReturned) onSent()
      else isSent = true
    }

    this.#queue.push({ bytes, onSent: reportSent })
    this.#pump()
    hasReturned = true
    return isSent
  }

  /**
   * Takes bytes from the socket, and passes their data on. Destroys the socket if the other side ignores the window.
   */
  receive(bytes: Uint8Array, forward: Send): void {
    let passedBytes = 0
    for (let at = 0; at < bytes.length;) {
      if (this.#dataBytes === 0) {
        this.#header[this.#headerBytes++] = bytes[at++] as number
        if (this.#headerBytes === HEADER_BYTES) this.#readHeader()
        continue
      }

      const data = bytes.subarray(at, at + this.#dataBytes)
      at += data.length
      this.#dataBytes -= data.length
      this.#uplink.traffic.received.add(data.length)

      const onSent = (): void => {
        this.#bufferedBytes -= data.length
        this.#acknowledge(data.length)
      }
      if (forward(data, onSent)) passedBytes += data.length
      else this.#bufferedBytes += data.length
    }

    if (this.#bufferedBytes > MAX_WINDOW_BYTES + MIN_WRITE_BYTES) this.#socket.destroy()
    this.#acknowledge(passedBytes)
    this.#pump()
  }

  /** Closes the socket when the other side has acknowledged everything. An earlier close could lose bytes. */
  close(): void {
    this.#isClosing = true
    this.#pump()
  }

  #readHeader(): void {
    const number = this.#header.readInt32BE()
    this.#headerBytes = 0
    if (number >= 0) this.#dataBytes = number
    else if (-number > this.#window.bytesInFlight) this.#socket.destroy()
    else this.#window.acknowledged(-number)
  }

  #acknowledge(bytes: number): void {
    if (bytes > 0 && this.#socket.writable) this.#socket.write(header(-bytes))
  }

  #pump(): void {
    const { limit } = this.#uplink
    const maxFrameBytes = limit?.turnBytes ?? Infinity
    while (this.#socket.writable && !this.#isWaitingForTokens) {
      const [chunk] = this.#queue
      if (chunk === undefined) {
        if (this.#isClosing && this.#window.bytesInFlight === 0) this.#socket.end(() => this.#socket.destroy())
        return
      }

      const freeBytes = this.#window.sizeBytes - this.#window.bytesInFlight
      if (freeBytes <= 0) return

      const length = Math.min(chunk.bytes.length, maxFrameBytes, Math.max(MIN_WRITE_BYTES, freeBytes))
      if (limit === undefined) this.#write(chunk, length)
      else void this.#writeWithTokens(chunk, length, limit)
    }
  }

  async #writeWithTokens(chunk: Chunk, length: number, limit: UploadLimit): Promise<void> {
    this.#isWaitingForTokens = true
    await limit.acquire(length)
    this.#isWaitingForTokens = false
    if (this.#socket.writable) this.#write(chunk, length)
    this.#pump()
  }

  #write(chunk: Chunk, length: number): void {
    this.#window.sent(length)
    this.#uplink.traffic.sent.add(length)

    const data = chunk.bytes.subarray(0, length)
    chunk.bytes = chunk.bytes.subarray(length)
    const isLast = chunk.bytes.length === 0
    if (isLast) this.#queue.shift()

    let isBuffered = false
    this.#socket.cork()
    this.#socket.write(header(length))
    this.#socket.write(data, () => isBuffered && chunk.onSent())
    this.#socket.uncork()

    // The memory of the chunk is free once the kernel has its last byte. Usually that is now.
    isBuffered = isLast && this.#socket.writableLength > 0
    if (isLast && !isBuffered) chunk.onSent()
  }
}

function header(number: number): Buffer {
  const bytes = Buffer.allocUnsafe(HEADER_BYTES)
  bytes.writeInt32BE(number)
  return bytes
}
