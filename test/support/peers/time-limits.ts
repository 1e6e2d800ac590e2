import { onTestFinished } from 'vitest'

/**
 * Watches the timers that begin from now until the end of the test, if they have at least this length.
 *
 * @returns a function that lets the running timers end at once, as if the work had taken longer than all of them.
 */
export function watchTimeLimits(minMs: number): () => void {
  const real = { setTimeout, clearTimeout }
  const timeout = AbortSignal.timeout.bind(AbortSignal)
  const running = new Map<NodeJS.Timeout, () => void>()

  const begin = (callback: (...values: unknown[]) => void, ms = 0, ...values: unknown[]): NodeJS.Timeout => {
    const timer = real.setTimeout(callback, ms, ...values)
    if (ms >= minMs) running.set(timer, () => callback(...values))
    return timer
  }
  const cancel = (timer: NodeJS.Timeout): void => {
    running.delete(timer)
    real.clearTimeout(timer)
  }

  Object.assign(globalThis, { setTimeout: begin, clearTimeout: cancel })
  AbortSignal.timeout = (ms) => {
    const limit = new AbortController()
    begin(() => limit.abort(new DOMException('the time is over', 'TimeoutError')), ms).unref()
    return limit.signal
  }
  onTestFinished(() => {
    Object.assign(globalThis, real)
    AbortSignal.timeout = timeout
  })

  return () => {
    for (const [timer, end] of new Map(running)) {
      cancel(timer)
      end()
    }
  }
}
