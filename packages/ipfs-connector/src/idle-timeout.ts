/**
 * Ends a call if the IPFS node does nothing for too long. Time in which the node waits for this process does not count.
 */
export class IdleTimeout {
  limitMs: number
  readonly #onIdle: () => void
  #holds = 0
  #timer: NodeJS.Timeout | undefined
  #hasEnded = false

  constructor(limitMs: number, onIdle: () => void) {
    this.limitMs = limitMs
    this.#onIdle = onIdle
    this.#listen()
  }

  end(): void {
    this.#hasEnded = true
    clearTimeout(this.#timer)
  }

  /** Wraps items from the node. While the caller uses an item, the node waits. */
  async *received<Item>(items: AsyncIterable<Item>): AsyncGenerator<Item> {
    for await (const item of items) {
      this.#hold()
      try {
        yield item
      } finally {
        this.#release()
      }
    }
  }

  /** Wraps items for the node. Until there is an item, the node waits. */
  async *sent<Item>(items: AsyncIterable<Item>, limitAfterMs = this.limitMs): AsyncGenerator<Item> {
    this.#hold()
    try {
      for await (const item of items) {
        this.#release()
        try {
          yield item
        } finally {
          this.#hold()
        }
      }
      this.limitMs = limitAfterMs
    } finally {
      this.#release()
    }
  }

  #hold(): void {
    this.#holds += 1
    clearTimeout(this.#timer)
  }

  #release(): void {
    this.#holds -= 1
    this.#listen()
  }

  #listen(): void {
    clearTimeout(this.#timer)
    if (this.#holds === 0 && !this.#hasEnded) this.#timer = setTimeout(this.#onIdle, this.limitMs)
  }
}
