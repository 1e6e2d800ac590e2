import { allocate, free } from '@pinset/resources'
import { varint } from 'multiformats'

/** More than the connection to a member and its node hold unwritten. */
const MAX_KEPT_BYTES = 16 << 20

/** Reads a stream of CAR sections in several runs, each of which ends after a whole section. */
export class SectionReader implements Disposable {
  /** The bytes that all runs have taken. */
  bytes = 0
  /** The source or `mayReach` has thrown, so the receiver of the run is not to blame. */
  hasFailed = false
  /** Whether the runs keep a copy of their last sections, for `rewind`. */
  keepsCopies = false
  readonly #chunks: AsyncIterator<Uint8Array>
  /** Chunks that are read from the source, and that no run has taken. */
  #queue: Uint8Array[] = []
  #reading: Promise<void> | undefined
  #isDrained = false
  /** How much of the last section is in later chunks. */
  #restBytes = 0
  /** Each list begins with a section. */
  readonly #kept: Uint8Array[][] = []
  #keptBytes = 0
  #runId = 0

  /** @param sections - the length at the beginning of a section is in one chunk. */
  constructor(sections: AsyncIterable<Uint8Array>) {
    this.#chunks = sections[Symbol.asyncIterator]()
  }

  get hasEnded(): boolean {
    return this.#isDrained && this.#queue.length === 0
  }

  /** @param mayReach - whether the run may go on until `bytes` has this value. */
  run(mayReach: (bytes: number) => boolean | Promise<boolean>): AsyncGenerator<Uint8Array> {
    this.#forget(0)
    return this.#run(this.#runId, mayReach)
  }

  /** Ends a run whose receiver has failed. The next run begins with the last sections of this one. */
  rewind(): void {
    this.#runId += 1
    this.#queue = [...this.#kept.splice(0).flat(), ...this.#queue]
    this.bytes -= this.#keptBytes
    this.#keptBytes = 0
    this.#restBytes = 0
  }

  /** Reads ahead. Returns the size of the whole stream, or undefined if more than `maxBytes` are left. */
  async measure(maxBytes: number): Promise<number | undefined> {
    let bytes = 0
    for (let at = 0; bytes <= maxBytes; at += 1) {
      if (at === this.#queue.length) await this.#read()
      const chunk = this.#queue[at]
      if (chunk === undefined) return this.bytes + bytes

      this.#queue[at] = copy(chunk)
      bytes += chunk.length
    }
    return undefined
  }

  /** Does not wait for the source, which may wait for its client. */
  [Symbol.dispose](): void {
    this.#forget(0)
    this.#chunks.return?.().catch(() => {}) // the upload has failed already
  }

  async *#run(id: number, mayReach: (bytes: number) => boolean | Promise<boolean>): AsyncGenerator<Uint8Array> {
    while (id === this.#runId) {
      if (this.#queue.length === 0) await this.#read()
      const [chunk] = this.#queue
      if (chunk === undefined || id !== this.#runId) return

      let end = this.#restBytes
      while (end < chunk.length) {
        const [length, lengthBytes] = varint.decode(chunk, end)
        end += lengthBytes + length
      }
      const mayGoOn = this.#restBytes > 0 || (await this.#noteFailure(async () => await mayReach(this.bytes + end)))
      if (!mayGoOn || id !== this.#runId) return

      // `measure` may have replaced the chunk with a copy.
      const taken = this.#queue.shift() ?? chunk
      if (this.keepsCopies) this.#keep(taken)
      this.#restBytes = end - taken.length
      this.bytes += taken.length
      yield taken
    }
  }

  /** A run that has failed may still wait for the source, so all callers share one read. */
  async #read(): Promise<void> {
    if (this.#isDrained) return

    this.#reading ??= this.#noteFailure(async () => {
      const result = await this.#chunks.next()
      if (result.done === true) this.#isDrained = true
      else this.#queue.push(result.value)
      this.#reading = undefined
    })
    await this.#reading
  }

  async #noteFailure<Result>(step: () => Promise<Result>): Promise<Result> {
    try {
      return await step()
    } catch (err) {
      this.hasFailed = true
      throw err
    }
  }

  #keep(chunk: Uint8Array): void {
    const start = Math.min(this.#restBytes, chunk.length)
    if (start > 0) this.#kept.at(-1)?.push(copy(chunk.subarray(0, start)))
    this.#keptBytes += start
    if (start === chunk.length) return

    this.#forget(MAX_KEPT_BYTES)
    this.#kept.push([copy(chunk.subarray(start))])
    this.#keptBytes += chunk.length - start
  }

  #forget(maxBytes: number): void {
    while (this.#kept.length > 0 && this.#keptBytes > maxBytes) {
      for (const chunk of this.#kept.shift() ?? []) {
        this.#keptBytes -= chunk.length
        free(chunk)
      }
    }
  }
}

/** The source and the receiver may reuse the memory of a chunk. */
function copy(chunk: Uint8Array): Uint8Array {
  const bytes = allocate(chunk.length)
  bytes.set(chunk)
  return bytes
}
