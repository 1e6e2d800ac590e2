/**
 * Shares the event loop between visitors and the rest of the peer. Without it, a burst of requests delays the heartbeats of Raft.
 *
 * Only a few requests begin in each turn of the event loop. The others wait in one queue for each address, and the queues take turns.
 * The limits for connections and pipelining also limit these queues.
 */
import type { RequestListener } from 'node:http'

import { clientAddress } from '../limits/callers.ts'

/** So many requests take a few milliseconds. */
const MAX_REQUESTS_PER_TURN = 32

export function withAdmission(handler: RequestListener): RequestListener {
  const queues = new Map<string, Parameters<RequestListener>[]>()
  let begun = 0
  const begin: RequestListener = (request, response) => {
    if (request.socket.destroyed) return
    begun += 1
    if (begun === 1) setImmediate(nextTurn)
    handler(request, response)
  }
  const nextTurn = (): void => {
    begun = 0
    // A queue that is set again moves to the end of the map, and the loop reaches it again.
    for (const [address, queue] of queues) {
      const next = queue.shift()
      queues.delete(address)
      if (queue.length > 0) queues.set(address, queue)
      if (next !== undefined) begin(...next)
      if (begun === MAX_REQUESTS_PER_TURN) return
    }
  }
  return (request, response) => {
    if (begun < MAX_REQUESTS_PER_TURN) return begin(request, response)
    const address = clientAddress(request)
    const queue = queues.get(address) ?? []
    queue.push([request, response])
    queues.set(address, queue)
  }
}
