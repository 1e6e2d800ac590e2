/** What the other plugins need to know about a request. Register this plugin first. */
import type { RouteDefinition } from '@pinset/endpoints'
import { fastifyPlugin } from 'fastify-plugin'

import type { Caller, Shares } from '../limits/shares.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    route?: RouteDefinition
  }
  interface FastifyRequest {
    /** The declaration of the endpoint. Undefined: there is no such endpoint. */
    route: RouteDefinition | undefined
    /** The caller that this request counts against in the limits. Each server sets it in a hook `onRequest`. */
    caller: Caller
  }
  interface FastifyReply {
    /**
     * Calls `listener` once, when the response has ended, the newest listener first. Unlike the hook `onResponse`, this
     * includes a client that disconnects.
     */
    onClose: (listener: () => void) => void
    closeListeners: (() => void)[]
    /** The limits in which this response has a slot. */
    limits: Pick<Shares, 'allows'>[]
  }
}

/** No cache may keep a response, because a caching proxy does not check tokens. Browsers must not guess types. */
export const DEFAULT_HEADERS = { 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' }

/** Adds `request.route` and `reply.onClose()`. Sets `DEFAULT_HEADERS`, which an endpoint may replace. */
export const requestContext = fastifyPlugin(async (app) => {
  app.decorateRequest('route')
  app.decorateRequest('caller')
  app.decorateReply('closeListeners')
  app.decorateReply('limits')

  // One method for all replies. V8 puts a function that is assigned to a property into the old generation, and the
  // whole request would follow it.
  app.decorateReply('onClose', function (listener) {
    if (this.raw.closed) listener()
    else this.closeListeners.push(listener)
  })

  app.addHook('onRequest', (request, reply, done) => {
    request.route = request.routeOptions.config.route
    reply.headers(DEFAULT_HEADERS)
    reply.closeListeners = []
    reply.limits = []
    reply.raw.on('close', () => {
      while (reply.closeListeners.length > 0) reply.closeListeners.pop()?.()
    })
    done()
  })
})
