/** The body of a long response of an HTTP server. */
import { PassThrough } from 'node:stream'

const JOINED_CHARACTERS = 16_384
/** Limit of the text that is held back. Enough for the results of 400,000 files. */
const MAX_CORKED_CHARACTERS = 64 * 1024 * 1024

/**
 * A stream for `reply.send()`. It joins the texts of one turn of the event loop, because a write to a socket takes
 * longer than most lines.
 */
export class ResponseStream extends PassThrough {
  /** While this function returns true, texts are held back, up to 64 Mi characters. */
  isCorked = (): boolean => false
  #text = ''
  #isScheduled = false
  #wake = (): void => {}

  constructor() {
    super()
    for (const event of ['drain', 'close']) this.on(event, () => this.#wake())
  }

  /** Adds text (as UTF-8) or bytes. Call `drained()` while `writableNeedDrain` is true. */
  append(item: string | Uint8Array): void {
    if (typeof item !== 'string') {
      this.#flush()
      this.write(item)
      return
    }

    this.#text += item
    if (this.#text.length >= JOINED_CHARACTERS) this.#flushUnlessCorked()
    if (this.#isScheduled) return

    this.#isScheduled = true
    setImmediate(() => {
      this.#isScheduled = false
      this.#flushUnlessCorked()
    })
  }

  /**
   * Resolves when the client has read the buffered data, the stream is destroyed, or the signal is aborted. Never
   * rejects.
   */
  async drained(signal: AbortSignal): Promise<void> {
    if (!this.writableNeedDrain || signal.aborted) return

    const { promise, resolve } = Promise.withResolvers<void>()
    const wake = (): void => resolve()
    this.#wake = wake
    signal.addEventListener('abort', wake)
    await promise
    signal.removeEventListener('abort', wake)
  }

  /** Sends the remaining text, also if it is held back, and ends the stream. */
  finish(): void {
    this.#flush()
    this.end()
  }

  #flushUnlessCorked(): void {
    if (this.#text.length > MAX_CORKED_CHARACTERS || !this.isCorked()) this.#flush()
  }

  #flush(): void {
    if (this.#text !== '' && this.writable) this.write(this.#text)
    this.#text = ''
  }
}
