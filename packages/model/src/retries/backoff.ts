export interface BackoffPolicy {
  /** The pause before the first retry. */
  readonly firstMs: number
  /** The longest pause. */
  readonly maxMs: number
  /**
   * Each pause is this many times as long as the previous pause.
   *
   * @default 2
   */
  readonly factor?: number
}

/** Keeps the power finite, because 0 times Infinity is not a number. */
const MAX_EXPONENT = 64

/**
 * Exponential backoff. With `{ firstMs: 100, maxMs: 500 }`, the pauses are 100, 200, 400, 500, 500 and so on.
 *
 * The caller waits, and adds jitter if it needs any. So this function also works with a simulated clock.
 *
 * @param retries - the number of earlier pauses. 0 gives the first pause.
 */
export function backoffMs(retries: number, { firstMs, maxMs, factor = 2 }: BackoffPolicy): number {
  return Math.min(firstMs * factor ** Math.min(retries, MAX_EXPONENT), maxMs)
}
