const MAX_PAUSE_MS = 300_000
/** An older failure says nothing about the present. */
const REMEMBER_MS = 3_600_000

/**
 * Leaves a failing server alone for as long as it has been failing, up to five minutes. So a single failure causes no
 * pause.
 */
export class Backoff {
  #failure: { readonly problem: string; readonly firstMs: number; readonly lastMs: number } | undefined

  /** Why the last request has failed. Empty after a success, and after an hour without requests. */
  get problem(): string {
    const failure = this.#failure
    return failure !== undefined && performance.now() - failure.lastMs < REMEMBER_MS ? failure.problem : ''
  }

  get isPaused(): boolean {
    if (this.#failure === undefined) return false
    const { firstMs, lastMs } = this.#failure
    return performance.now() - lastMs < Math.min(lastMs - firstMs, MAX_PAUSE_MS)
  }

  /** @param problem - empty for a success. */
  note(problem: string): void {
    const lastMs = performance.now()
    const earlier = this.problem === '' ? undefined : this.#failure
    this.#failure = problem === '' ? undefined : { problem, firstMs: earlier?.firstMs ?? lastMs, lastMs }
  }
}
