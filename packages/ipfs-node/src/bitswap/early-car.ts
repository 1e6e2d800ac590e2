import type { Block } from '@pinset/dag'
import { addAbortListener } from 'node:events'

/**
 * A CAR response that begins as the request for its first block. The rest waits until the size of the DAG is checked.
 * So a pin costs its gateway one request.
 */
export class EarlyCar implements Disposable {
  readonly #ended = new AbortController()
  readonly #blocks: AsyncGenerator<Block>
  #state: 'unsent' | 'waiting' | 'taken' = 'unsent'

  /** @param open - must send its request only at the first read. */
  constructor(open: (signal: AbortSignal) => AsyncGenerator<Block>) {
    this.#blocks = open(this.#ended.signal)
  }

  /** Sends the request, and returns the checked first block. Undefined after a failure, and at each later call. */
  async readRoot(signal: AbortSignal): Promise<Uint8Array | undefined> {
    if (this.#state !== 'unsent') return undefined
    this.#state = 'taken'

    using _ = addAbortListener(signal, () => this.#ended.abort(signal.reason))
    const first = await this.#blocks.next().catch(() => undefined)
    if (first === undefined || first.done === true) return undefined

    this.#state = 'waiting'
    return first.value.bytes
  }

  /** The blocks after the first one. Undefined unless they wait. */
  takeRest(signal: AbortSignal): AsyncIterable<Block> | undefined {
    if (this.#state !== 'waiting') return undefined

    this.#state = 'taken'
    return this.#readRest(signal)
  }

  /** Unlike an abort, this keeps the connection of a complete response. */
  [Symbol.dispose](): void {
    this.#blocks.return(undefined).catch(() => {})
  }

  async *#readRest(signal: AbortSignal): AsyncGenerator<Block> {
    using _ = addAbortListener(signal, () => this.#ended.abort(signal.reason))
    yield* this.#blocks
  }
}
