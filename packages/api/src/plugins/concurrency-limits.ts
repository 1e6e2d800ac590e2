import { OverloadedError } from '@pinset/interface'
import type { FastifyReply } from 'fastify'
import { fastifyPlugin } from 'fastify-plugin'

import type { ApiSettings } from '../api-init.ts'
import { Shares } from '../limits/shares.ts'

/**
 * These paths have no limit, because a load balancer must get their responses even while the peer is busy. `/may-go`
 * has one, because it may wait for seconds, and its refusal is safe.
 */
const PROBES = new Set(['/health', '/ready', '/serving'])

/**
 * Limits the requests that run at the same time, and each kind of stream. A request above the share of `request.caller`
 * gets the status 503.
 */
export const concurrencyLimits = fastifyPlugin<ApiSettings>(async (app, settings) => {
  const takeRequest = createLimit(settings.maxConcurrentRequests, 'busy with', 'requests')
  const takeStream = {
    list: createLimit(settings.maxConcurrentLists, 'already sending', 'lists'),
    file: createLimit(settings.maxConcurrentFiles, 'already sending', 'files'),
    upload: createLimit(settings.maxConcurrentUploads, 'already receiving', 'uploads'),
    'event-stream': createLimit(settings.maxConcurrentEventStreams, 'already sending', 'event-streams'),
  }

  app.addHook('preHandler', ({ route }, reply, done) => {
    const isProbe = route?.scope === 'open' && PROBES.has(route.path)
    if (!isProbe && route?.stream !== 'event-stream') takeRequest(reply)
    if (route?.stream !== undefined) takeStream[route.stream](reply)
    done()
  })
})

/** Returns a function that takes a slot until the response has ended. Without a slot, it throws `OverloadedError`. */
function createLimit(max: number, state: string, things: string): (reply: FastifyReply) => void {
  const shares = new Shares(max)
  return (reply) => {
    const { caller } = reply.request
    if (!shares.allows(caller)) {
      throw new OverloadedError(`this peer is ${state} ${shares.describe(caller, things)}; repeat the request later`)
    }

    shares.take(caller)
    reply.limits.push(shares)
    reply.onClose(() => shares.release(caller))
  }
}
