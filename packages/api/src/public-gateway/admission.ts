/**
 * Shares the event loop between visitors and the rest of the peer. Without it, a burst of requests delays the heartbeats of Raft.
 *
 * Only a few requests begin in each turn of the event loop. The others wait in a queue. The limits for connections and pipelining also limit this queue.
 */
import type { RequestListener } from 'node:http'

/** So many requests take a few milliseconds. */
const MAX_REQUESTS_PER_TURN = 32

export function withAdmission(handler: RequestListener): RequestListener {
  const queue: Parameters<RequestListener>[] = []
  let begun = 0
  const begin: RequestListener = (request, response) => {
    if (request.socket.destroyed) return
    begun += 1
    if (begun === 1) setImmediate(nextTurn)
    handler(request, response)
  }
  const nextTurn = (): void => {
    begun = 0
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
      begin(...next)
      if (begun === MAX_REQUESTS_PER_TURN) return
    }
  }
  return (request, response) => {
    if (begun < MAX_REQUESTS_PER_TURN) begin(request, response)
    else queue.push([request, response])
  }
}
