/**
 * The flow control of one leg. It keeps the queue of a slow line short, so that Raft's messages are not late.
 *
 * TCP alone fills the queue of a router. So a leg has a delay-based window, as LEDBAT has (RFC 6817): it keeps only as
 * many bytes in flight as were acknowledged in the shortest round trip plus `TARGET_DELAY_MS`. If the queue is shorter
 * than that, the window grows; if it is longer, the window shrinks.
 *
 * Each frame begins with a signed 32-bit number, big-endian. N > 0: N bytes of data follow. N < 0: the other side has
 * passed on −N more bytes. A leg never stops reading, because acknowledgements must arrive; the window limits its
 * memory.
 */
import type { Writable } from 'node:stream'

import type { UploadLimit } from '../upload-limit.ts'
import type { Uplink } from './uplink.ts'

const HEADER_BYTES = 4
const TARGET_DELAY_MS = 200
/** A longer round trip comes from a queue, not from the distance. */
const MAX_BASE_DELAY_MS = 600
/** Allows 80 MB/s at a round trip of 100 ms. */
const MAX_WINDOW_BYTES = 8 << 20
/** A frame may exceed the window to reach this size. Smaller frames would waste packets. */
const MIN_FRAME_BYTES = 4 << 10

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
  #bytesInFlight = 0
  /** The acknowledged bytes, with exponential decay. */
  #recent = { bytes: 0, atMs: 0 }
  #baseDelayMs = MAX_BASE_DELAY_MS
  /** When a frame was sent while no other frame was in flight. */
  #probeAtMs: number | undefined
  #isWaitingForTokens = false
  #isClosing = false

  // receiving
  readonly #header = Buffer.alloc(HEADER_BYTES)
  #headerBytes = 0
  /** What is missing of the current frame. */
  #dataBytes = 0
  #heldBytes = 0

  constructor(socket: Writable, uplink: Uplink) {
    this.#socket = socket
    this.#uplink = uplink
    socket.once('close', () => {
      uplink.sending.delete(this)
      for (const { onSent } of this.#queue.splice(0)) onSent()
    })
  }

  /** Whether the target of `receive` still uses the memory of received bytes. */
  get holdsBytes(): boolean {
    return this.#heldBytes > 0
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
        this.#heldBytes -= data.length
        this.#acknowledge(data.length)
      }
      if (forward(data, onSent)) passedBytes += data.length
      else this.#heldBytes += data.length
    }

    if (this.#heldBytes > MAX_WINDOW_BYTES + MIN_FRAME_BYTES) this.#socket.destroy()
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
    else if (-number > this.#bytesInFlight) this.#socket.destroy()
    else this.#acknowledged(-number)
  }

  #acknowledge(bytes: number): void {
    if (bytes > 0 && this.#socket.writable) this.#socket.write(header(-bytes))
  }

  #acknowledged(bytes: number): void {
    const nowMs = performance.now()
    this.#baseDelayMs = Math.min(this.#baseDelayMs, nowMs - (this.#probeAtMs ?? -Infinity))
    this.#probeAtMs = undefined

    this.#recent = { bytes: this.#recentBytes() + bytes, atMs: nowMs }
    this.#bytesInFlight -= bytes
    if (this.#bytesInFlight === 0) this.#uplink.sending.delete(this)
  }

  #recentBytes(): number {
    const { bytes, atMs } = this.#recent
    return bytes * Math.exp((atMs - performance.now()) / (this.#baseDelayMs + TARGET_DELAY_MS))
  }

  #pump(): void {
    const { limit, minWindowBytes } = this.#uplink
    const maxFrameBytes = limit?.turnBytes ?? Infinity
    while (this.#socket.writable && !this.#isWaitingForTokens) {
      const [chunk] = this.#queue
      if (chunk === undefined) {
        if (this.#isClosing && this.#bytesInFlight === 0) this.#socket.end(() => this.#socket.destroy())
        return
      }

      const freeBytes = Math.min(MAX_WINDOW_BYTES, minWindowBytes + this.#recentBytes()) - this.#bytesInFlight
      if (freeBytes <= 0) return

      const length = Math.min(chunk.bytes.length, maxFrameBytes, Math.max(MIN_FRAME_BYTES, Math.floor(freeBytes)))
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
    if (this.#bytesInFlight === 0) this.#probeAtMs = performance.now()
    this.#bytesInFlight += length
    this.#uplink.sending.add(this)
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
