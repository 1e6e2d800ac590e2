/** Work that goes on beside everything else, until the peer stops. */
export interface Background {
  /** Resolves when the work has ended. */
  readonly stop: () => Promise<void>
}

/**
 * Starts `work` now. `stop()` aborts its signal and waits for its end.
 *
 * @param work - must handle its own errors, because a rejection is ignored.
 */
export function inBackground(work: (signal: AbortSignal) => Promise<void>): Background {
  const stopping = new AbortController()
  const running = work(stopping.signal).catch(() => {})
  return {
    stop: async () => {
      stopping.abort(new Error('the peer is stopping'))
      await running
    },
  }
}
