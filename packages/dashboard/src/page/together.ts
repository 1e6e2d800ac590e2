/** A computer that has slept may wait for a response that never comes. */
const MAX_TASK_MS = 30_000

/**
 * @param task - gets a signal that ends it after 30 seconds. Its errors are ignored: the page shows what it knows, and
 *   `ClusterView` notices a lost connection.
 * @returns a function that runs the task after this time, once for all calls until then. The task never runs twice at a
 *   time.
 */
export function together(delayMs: number, task: (signal: AbortSignal) => Promise<void>): () => void {
  let isPlanned = false
  let last = Promise.resolve()
  const run = async (): Promise<void> => {
    isPlanned = false
    await task(AbortSignal.timeout(MAX_TASK_MS)).catch(() => {})
  }

  return () => {
    if (isPlanned) return
    isPlanned = true
    setTimeout(() => {
      last = last.then(run)
    }, delayMs)
  }
}

/** Runs the task at this interval while the person can see the page, until the signal is aborted. */
export function repeat(everyMs: number, task: () => void, signal: AbortSignal): void {
  const timer = setInterval(() => {
    if (!document.hidden) task()
  }, everyMs)
  signal.addEventListener('abort', () => clearInterval(timer))
}
