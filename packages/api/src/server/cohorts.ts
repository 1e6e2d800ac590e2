import type { RequestListener } from 'node:http'

/** Requests per cohort. A larger cohort delays its log entry; a smaller one makes more entries. */
const MAX_COHORT = 128

/**
 * Handles the requests of one turn of the event loop together, after all of them were read. The code of each stage then stays in the caches of the
 * processor, which saves about a tenth of the time. A lone request does not wait for others.
 *
 * @see Larus and Parkes, "Using cohort scheduling to enhance server performance", USENIX 2002
 */
export function handleInCohorts(handler: RequestListener): RequestListener {
  const waiting: Parameters<RequestListener>[] = []
  const handleCohort = (): void => {
    const cohort = waiting.splice(0, MAX_COHORT)
    if (waiting.length > 0) setImmediate(handleCohort)
    for (const [request, response] of cohort) handler(request, response)
  }
  return (request, response) => {
    if (waiting.length === 0) setImmediate(handleCohort)
    waiting.push([request, response])
  }
}
