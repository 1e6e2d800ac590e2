const MAX_PAUSE_MS = 300_000
/** An older failure says nothing about the present. */
const REMEMBER_MS = 3_600_000

/** Failed requests without a success between them. The times are as in `performance.now()`. */
interface Failure {
  readonly problem: string
  readonly firstMs: number
  readonly lastMs: number
}

/**
 * Leaves a failing server alone for as long as it has been failing, up to five minutes. So a single failure causes no
 * pause.
 */
export class Backoff {
  #failure: Failure | undefined

  /** Why the last request has failed. Undefined after a success, and after an hour without requests. */
  get problem(): string | undefined {
    return this.#recentFailure?.problem
  }

  /** Whether the server must get no request now. */
  get isPaused(): boolean {
    if (this.#failure === undefined) return false

    const { firstMs, lastMs } = this.#failure
    return performance.now() - lastMs < Math.min(lastMs - firstMs, MAX_PAUSE_MS)
  }

  noteSuccess(): void {
    this.#failure = undefined
  }

  noteFailure(problem: string): void {
    const lastMs = performance.now()
    this.#failure = { problem, firstMs: this.#recentFailure?.firstMs ?? lastMs, lastMs }
  }

  get #recentFailure(): Failure | undefined {
    const failure = this.#failure
    return failure !== undefined && performance.now() - failure.lastMs < REMEMBER_MS ? failure : undefined
  }
}
