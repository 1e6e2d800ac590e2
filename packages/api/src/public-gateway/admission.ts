/**
 * Shares the event loop between visitors and the rest of the peer. Without it, a burst of requests delays the
 * heartbeats of Raft.
 *
 * Requests begin at once until the time slice of the pacer is over. The others wait in one queue for each address, and
 * the queues take turns. The limits for connections and pipelining also limit these queues.
 */
import { isSliceOver, pause } from '@pinset/resources'
import type { RequestListener } from 'node:http'

import { clientAddress } from '../limits/callers.ts'

/** This number of requests takes a few milliseconds. */
const REQUESTS_PER_STEP = 32

export function withAdmission(handler: RequestListener): RequestListener {
  const queues = new Map<string, Parameters<RequestListener>[]>()
  const drain = async (): Promise<void> => {
    let begun = 0
    // A queue that is set again moves to the end of the map, and the loop reaches it again.
    for (const [address, queue] of queues) {
      if (begun % REQUESTS_PER_STEP === 0) await pause()
      begun += 1

      const next = queue.shift()
      queues.delete(address)
      if (queue.length > 0) queues.set(address, queue)
      if (next !== undefined && !next[0].socket.destroyed) handler(...next)
    }
  }

  return (request, response) => {
    const isDraining = queues.size > 0
    if (!isDraining && !isSliceOver()) return handler(request, response)

    const address = clientAddress(request)
    const queue = queues.get(address) ?? []
    queue.push([request, response])
    queues.set(address, queue)
    if (!isDraining) void drain()
  }
}
