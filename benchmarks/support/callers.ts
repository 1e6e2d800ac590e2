/** Callers that send their next request as soon as they have a response. */

export interface Figures {
  readonly responded: number
  readonly perSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly errors: number
  /** The first error. Empty if there was none. */
  readonly firstError: string
}

export interface Requests<Request> {
  /** The run ends early if there are no more requests. */
  readonly prepared: readonly Request[]
  /** @param answered - call this with an error message, or with null after a success. */
  readonly send: (caller: number, request: Request, responded: (error: string | null) => void) => void
}

export function runCallers<Request>(
  callers: number,
  seconds: number,
  { prepared, send }: Requests<Request>,
): Promise<Figures> {
  const latenciesMs: number[] = []
  let errors = 0
  let firstError = ''
  let next = 0
  let running = callers
  const beginMs = performance.now()
  const endMs = beginMs + seconds * 1000
  return new Promise((resolve) => {
    const step = (caller: number): void => {
      const sentMs = performance.now()
      const request = prepared[next]
      if (sentMs < endMs && request !== undefined) {
        next += 1
        send(caller, request, (error) => {
          if (error === null) latenciesMs.push(performance.now() - sentMs)
          else if (errors++ === 0) firstError = error
          step(caller)
        })
      } else if (--running === 0) {
        const responded = latenciesMs.length
        const perSecond = (responded * 1000) / (performance.now() - beginMs)
        latenciesMs.sort((a, b) => a - b)
        resolve({ responded, perSecond, p50Ms: at(latenciesMs, 0.5), p99Ms: at(latenciesMs, 0.99), errors, firstError })
      }
    }
    for (let caller = 0; caller < callers; caller += 1) step(caller)
  })
}

/** The value at a position of a sorted list. 0.5 is the median. */
function at(sorted: readonly number[], place: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * place))] ?? Number.NaN
}
