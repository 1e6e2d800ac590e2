/** What the other plugins need to know about a request. Register this plugin first. */
import type { RouteDefinition } from '@pinset/endpoints'
import { fastifyPlugin } from 'fastify-plugin'

import type { Caller } from '../limits/shares.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    route?: RouteDefinition
  }
  interface FastifyRequest {
    /** The declaration of the endpoint. Undefined: there is no such endpoint. */
    route: RouteDefinition | undefined
    /** Aborted when the client disconnects, the deadline passes, the user is removed or the API stops. */
    abortController: AbortController
    /** The caller that this request counts against in the limits. Each server sets it in a hook `onRequest`. */
    caller: Caller
  }
  interface FastifyReply {
    /** Calls `listener` once, when the response has ended. Unlike the hook `onResponse`, this includes a client that disconnects. */
    onClose: (listener: () => void) => void
    closeListeners: (() => void)[]
  }
}

/** Adds `request.route`, `request.abortController` and `reply.onClose()`. */
export const requestContext = fastifyPlugin(async (app) => {
  app.decorateRequest('route')
  app.decorateRequest('abortController')
  app.decorateRequest('caller')
  app.decorateReply('closeListeners')
  // One method for all replies. V8 puts a function that is assigned to a property into the old generation, and the whole request would follow it.
  app.decorateReply('onClose', function (listener) {
    if (this.raw.closed) listener()
    else this.closeListeners.push(listener)
  })
  app.addHook('onRequest', (request, reply, done) => {
    request.route = request.routeOptions.config.route
    request.abortController = new AbortController()
    reply.closeListeners = []
    reply.raw.once('close', () => {
      for (const listener of reply.closeListeners) listener()
      if (!reply.raw.writableFinished)
        request.abortController.abort(new DOMException('the client disconnected', 'AbortError'))
    })
    done()
  })
})
