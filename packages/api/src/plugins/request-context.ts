/** What the other plugins need to know about a request. Register this plugin first. */
import type { RouteDefinition } from '@pinset/endpoints'
import { fastifyPlugin } from 'fastify-plugin'

declare module 'fastify' {
  interface FastifyContextConfig {
    route?: RouteDefinition
  }
  interface FastifyRequest {
    /** The declaration of the endpoint. Undefined: there is no such endpoint. */
    route: RouteDefinition | undefined
    /** Aborted when the client disconnects, the deadline passes, the user is removed or the API stops. */
    abortController: AbortController
  }
  interface FastifyReply {
    /** Calls `listener` once, when the response has ended. Unlike the hook `onResponse`, this includes a client that disconnects. */
    onClose: (listener: () => void) => void
  }
}

/** Adds `request.route`, `request.abortController` and `reply.onClose()`. */
export const requestContext = fastifyPlugin(async (app) => {
  app.decorateRequest('route')
  app.decorateRequest('abortController')
  app.decorateReply('onClose')
  app.addHook('onRequest', (request, reply, done) => {
    const listeners: (() => void)[] = []
    request.route = request.routeOptions.config.route
    request.abortController = new AbortController()
    reply.onClose = (listener) => (reply.raw.closed ? listener() : void listeners.push(listener))
    reply.raw.once('close', () => {
      for (const listener of listeners) listener()
      if (!reply.raw.writableFinished)
        request.abortController.abort(new DOMException('the client disconnected', 'AbortError'))
    })
    done()
  })
})
