import { allocate, isOwned, LARGE_BYTES } from './buffers.ts'

/**
 * Reads given numbers of bytes from a stream. Each byte is copied at most once.
 *
 * It is done with a chunk when it requests the next one, so the source may reuse its buffer. But a chunk from
 * `allocate` belongs to the reader. Disposing of the reader closes the source.
 */
export class FrameReader implements AsyncDisposable {
  /** The number of bytes that were read or skipped. */
  position = 0
  /** Makes the error for a malformed stream. Errors of the source pass unchanged. */
  readonly toError: (problem: string) => Error
  readonly #chunks: AsyncIterator<Uint8Array>
  #chunk: Uint8Array = new Uint8Array()
  #at = 0

  constructor(chunks: AsyncIterable<Uint8Array>, toError: (problem: string) => Error) {
    this.#chunks = chunks[Symbol.asyncIterator]()
    this.toError = toError
  }

  /** The bytes that can be read without waiting. */
  get readyBytes(): number {
    return this.#chunk.length - this.#at
  }

  /** Waits for the next byte. Returns false at the end of the stream. */
  async hasMore(): Promise<boolean> {
    while (this.#at >= this.#chunk.length) {
      const next = await this.#chunks.next()
      if (next.done === true) return false
      this.#chunk = next.value
      this.#at = 0
    }
    return true
  }

  /**
   * The next bytes, in a buffer that the caller owns.
   *
   * @param start - leave this many bytes in front of them for the caller to fill.
   * @throws the result of `toError` when the stream ends too early.
   */
  async bytes(count: number, start = 0): Promise<Buffer> {
    if (start === 0 && count >= LARGE_BYTES) {
      await this.#waitForBytes()
      const chunk = this.#chunk
      const isWholeChunk = this.#at === 0 && chunk.length === count
      if (isWholeChunk && isOwned(chunk)) {
        this.#advance(count)
        return Buffer.from(chunk.buffer, chunk.byteOffset, count)
      }
    }

    const bytes = allocate(start + count)
    for (let filled = start; filled < bytes.length;) {
      if (this.readyBytes <= 0) await this.#waitForBytes()
      const taken = Math.min(this.readyBytes, bytes.length - filled)
      bytes.set(this.#chunk.subarray(this.#at, this.#at + taken), filled)
      this.#advance(taken)
      filled += taken
    }
    return bytes
  }

  /**
   * Drops the bytes before this position, or all bytes if the stream ends earlier.
   *
   * @param position - Infinity: read the source to its end.
   */
  async skipTo(position: number): Promise<void> {
    while (this.position < position && (await this.hasMore())) {
      this.#advance(Math.min(this.readyBytes, position - this.position))
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#chunks.return?.()
  }

  async #waitForBytes(): Promise<void> {
    if (!(await this.hasMore())) throw this.toError('it ends too early')
  }

  #advance(count: number): void {
    this.#at += count
    this.position += count
  }
}
