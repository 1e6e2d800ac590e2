/** Limits the requests of each client. A client that was silent may send the requests of ten seconds at once. */
import { TooManyRequestsError } from '../failure.ts'

const BURST_MS = 10_000
/** The client that began first is forgotten when there are more. */
const MAX_CLIENTS = 10_000

export class RateLimit {
  readonly #requestMs: number
  /** For each client: when the time is over that its requests have used up. */
  readonly #usedUntilMs = new Map<string, number>()

  constructor(maxRequestsPerSecond: number) {
    this.#requestMs = 1000 / maxRequestsPerSecond
  }

  /** @param costMs - the time that the request uses up. @default that of one request @throws {TooManyRequestsError} */
  count(client: string, costMs = this.#requestMs): void {
    const nowMs = performance.now()
    const used = this.#usedUntilMs
    const usedUntilMs = Math.max(used.get(client) ?? 0, nowMs) + costMs
    const tooMuchMs = usedUntilMs - nowMs - BURST_MS
    if (tooMuchMs > 0) throw new TooManyRequestsError(Math.ceil(tooMuchMs / 1000))
    used.set(client, usedUntilMs)
    const [oldest] = used.size > MAX_CLIENTS ? used.keys() : []
    if (oldest !== undefined) used.delete(oldest)
  }
}
