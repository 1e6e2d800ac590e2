import { raceSignal } from 'race-signal'

/** The content of a backup file: all bytes, or a stream such as `createReadStream(path)` or `node.backup()`. */
export type BackupBytes = Uint8Array | AsyncIterable<Uint8Array>

/** A piece fits into a log entry and into a row. */
const PIECE_BYTES = 64 * 1024

/** Reads a given number of bytes at a time. Disposing of the reader closes its source. */
export class ByteReader implements Disposable {
  readonly #chunks: AsyncIterator<Uint8Array> | Iterator<Uint8Array>
  readonly #signal: AbortSignal | undefined
  #unread: Uint8Array = new Uint8Array()

  /** @param signal - ends a read, also if the source hangs. */
  constructor(source: BackupBytes, signal?: AbortSignal) {
    this.#chunks = source instanceof Uint8Array ? [source].values() : source[Symbol.asyncIterator]()
    this.#signal = signal
  }

  async hasMore(): Promise<boolean> {
    this.#signal?.throwIfAborted()

    while (this.#unread.length === 0) {
      const next = await this.#nextChunk()
      if (next.done === true) return false
      this.#unread = next.value
    }
    return true
  }

  /** A copy of the next bytes. There are fewer than `count` only at the end of the source. */
  async read(count: number): Promise<Buffer> {
    const bytes = Buffer.alloc(count)
    let filled = 0

    while (filled < count && (await this.hasMore())) {
      const taken = this.#unread.subarray(0, count - filled)
      bytes.set(taken, filled)
      filled += taken.length
      this.#unread = this.#unread.subarray(taken.length)
    }
    return bytes.subarray(0, filled)
  }

  /** The remaining bytes, in pieces of 64 KiB. */
  async *pieces(): AsyncGenerator<Uint8Array> {
    while (await this.hasMore()) yield await this.read(PIECE_BYTES)
  }

  [Symbol.dispose](): void {
    // Do not wait: a source that hangs in a read cannot close either.
    Promise.resolve(this.#chunks.return?.()).catch(() => {})
  }

  async #nextChunk(): Promise<IteratorResult<Uint8Array>> {
    return await raceSignal(Promise.resolve(this.#chunks.next()), this.#signal)
  }
}
