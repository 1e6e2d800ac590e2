/**
 * Ends a call if the IPFS node does nothing for too long. Time in which the node waits for this process does not count.
 */
export class IdleTimeout {
  /** True until the node has taken the last item of `sent`. */
  isSending = false
  readonly #limitMs: number
  readonly #onIdle: () => void
  #suspensions = 0
  #timer: NodeJS.Timeout | undefined
  #hasEnded = false

  constructor(limitMs: number, onIdle: () => void) {
    this.#limitMs = limitMs
    this.#onIdle = onIdle
    this.restart()
  }

  /** Call this when the node has shown that it works. */
  restart(): void {
    clearTimeout(this.#timer)
    if (this.#suspensions === 0 && !this.#hasEnded) this.#timer = setTimeout(this.#onIdle, this.#limitMs)
  }

  end(): void {
    this.#hasEnded = true
    clearTimeout(this.#timer)
  }

  /** Wraps items from the node. While the caller uses an item, the node waits. */
  async *received<Item>(items: AsyncIterable<Item>): AsyncGenerator<Item> {
    for await (const item of items) {
      this.#suspend()
      try {
        yield item
      } finally {
        this.#release()
      }
    }
  }

  /** Wraps items for the node. Until there is an item, the node waits. */
  async *sent<Item>(items: AsyncIterable<Item>): AsyncGenerator<Item> {
    this.isSending = true
    this.#suspend()
    try {
      for await (const item of items) {
        this.#release()
        try {
          yield item
        } finally {
          this.#suspend()
        }
      }
      this.isSending = false
    } finally {
      this.#release()
    }
  }

  #suspend(): void {
    this.#suspensions += 1
    clearTimeout(this.#timer)
  }

  #release(): void {
    this.#suspensions -= 1
    this.restart()
  }
}
