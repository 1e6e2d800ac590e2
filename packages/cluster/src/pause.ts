/** The pause between two rounds of background work. At most one caller waits at a time. The timer does not keep the process alive. */
export class Pause {
  #isOver = false
  #wake: () => void = () => {}

  /** `end()` was called since `reset()`, so the next round is due. */
  get isOver(): boolean {
    return this.#isOver
  }

  /** Call this at the beginning of a round. */
  reset(): void {
    this.#isOver = false
  }

  /** Resolves after `delayMs`, or when the pause is over. */
  async wait(delayMs: number): Promise<void> {
    if (this.#isOver) return
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, Math.max(0, delayMs))
      timer.unref()
      this.#wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }

  /** Lets the next round begin at once. */
  end(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#wake()
  }
}
