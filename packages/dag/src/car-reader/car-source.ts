import type { BytesReader } from '@ipld/car/decoder'
import { FrameReader } from '@pinset/resources'

import { MAX_BLOCK_BYTES } from '../car.ts'

/** The decoder makes about ten reads for each block. Most of them find their bytes in this many. */
const READ_AHEAD_BYTES = 4000
const NO_BYTES = new Uint8Array()

/**
 * Gives the bytes of a stream to the decoder of `@ipld/car`, with limited memory.
 *
 * It is done with a chunk when it requests the next one, so the stream may reuse its buffer. The result of a large read
 * has a buffer of its own, which the caller may release.
 */
export class CarSource implements BytesReader {
  pos = 0
  readonly #frames: FrameReader
  /** The bytes from `pos` on that were already taken from the stream. */
  #ahead: Uint8Array = NO_BYTES
  #hasEnded = false
  #hasFailed = false

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#frames = new FrameReader(this.#watch(chunks), (problem) => new Error(problem))
  }

  /** True if a read has wanted more bytes than the stream has. */
  get hasEnded(): boolean {
    return this.#hasEnded
  }

  /** True if the stream itself has thrown an error. */
  get hasFailed(): boolean {
    return this.#hasFailed
  }

  /** True if a byte can be read without waiting. */
  get isReady(): boolean {
    return this.#ahead.length + this.#frames.readyBytes > 0
  }

  async upTo(length: number): Promise<Uint8Array> {
    while (this.#ahead.length < length) {
      await this.#frames.skipTo(this.pos)
      if (!(await this.#frames.hasMore())) break

      await this.#take(Math.min(this.#frames.readyBytes, READ_AHEAD_BYTES))
    }

    return this.#ahead.subarray(0, length)
  }

  async exactly(length: number, seek = false): Promise<Uint8Array> {
    checkCount(length, MAX_BLOCK_BYTES)
    if (this.#ahead.length < length) {
      await this.#frames.skipTo(this.pos)
      await this.#take(length - this.#ahead.length)
    }

    const bytes = this.#ahead.subarray(0, length)
    if (seek) this.seek(length)
    return bytes
  }

  seek(length: number): void {
    checkCount(length, Number.MAX_SAFE_INTEGER)
    this.pos += length
    this.#ahead = length < this.#ahead.length ? this.#ahead.subarray(length) : NO_BYTES
  }

  /** Reads the stream to its end, and keeps nothing. */
  async skipRest(): Promise<void> {
    await this.#frames.skipTo(Infinity)
  }

  async #take(count: number): Promise<void> {
    const bytes = await this.#frames.bytes(count, this.#ahead.length)
    bytes.set(this.#ahead)
    this.#ahead = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
  }

  async *#watch(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    try {
      yield* chunks
      this.#hasEnded = true
    } catch (error) {
      this.#hasFailed = true
      throw error
    }
  }
}

function checkCount(bytes: number, maxBytes: number): void {
  const isValid = bytes >= 0 && bytes <= maxBytes
  if (!isValid) throw new RangeError(`${bytes} is not a valid number of bytes`)
}
