import { varint } from 'multiformats'

/** Reads a stream of CAR sections in several runs, each of which ends after a whole section. */
export class SectionReader implements Disposable {
  /** The bytes that all runs have taken. */
  bytes = 0
  hasEnded = false
  readonly #chunks: AsyncIterator<Uint8Array>
  /** The chunk that the last run has refused. */
  #next: Uint8Array | undefined
  /** How much of the last section is in later chunks. */
  #restBytes = 0

  /** @param sections - the length at the beginning of a section is in one chunk. */
  constructor(sections: AsyncIterable<Uint8Array>) {
    this.#chunks = sections[Symbol.asyncIterator]()
  }

  /** @param mayReach - whether the run may go on until `bytes` has this value. */
  async *run(mayReach: (bytes: number) => boolean | Promise<boolean>): AsyncGenerator<Uint8Array> {
    for (let chunk = await this.#peek(); chunk !== undefined; chunk = await this.#peek()) {
      let end = this.#restBytes
      while (end < chunk.length) {
        const [length, lengthBytes] = varint.decode(chunk, end)
        end += lengthBytes + length
      }
      if (this.#restBytes === 0 && !(await mayReach(this.bytes + end))) return

      this.#next = undefined
      this.#restBytes = end - chunk.length
      this.bytes += chunk.length
      yield chunk
    }
  }

  /** Does not wait for the source, which may wait for its client. */
  [Symbol.dispose](): void {
    this.#chunks.return?.().catch(() => {}) // the upload has failed already
  }

  async #peek(): Promise<Uint8Array | undefined> {
    if (this.#next === undefined) {
      const result = await this.#chunks.next()
      if (result.done === true) this.hasEnded = true
      else this.#next = result.value
    }
    return this.#next
  }
}
