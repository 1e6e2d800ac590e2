/** The largest time limit that a request can carry. It means that there is no limit. */
export const NO_LIMIT_MS = 2 ** 32 - 1
const MAX_TIMER_MS = 2 ** 31 - 1

/** Starts the time limit of a call. Undefined: the call has none, and ends with its connection. */
export function startTimeLimit(timeoutMs: number, onTimeout: () => void): NodeJS.Timeout | undefined {
  return timeoutMs > MAX_TIMER_MS ? undefined : setTimeout(onTimeout, timeoutMs)
}
