/** Work that goes on beside everything else, until the peer stops. */
export interface Background {
  /** Resolves when the work has ended. */
  readonly stop: () => Promise<void>
}

/** @param work - may end with an error when its signal is aborted. */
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
