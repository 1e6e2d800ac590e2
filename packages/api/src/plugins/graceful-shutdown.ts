import { StoppedError } from '@pinset/interface'
import type { FastifyRequest } from 'fastify'
import { fastifyPlugin } from 'fastify-plugin'

import type { ApiSettings } from '../api-init.ts'

const STOPPING = 'this peer is stopping; repeat the request when it runs again'
/** Time for an aborted request to send its error. */
const LAST_RESPONSE_MS = 500

/**
 * Makes `app.close()` always end. It aborts event streams at once and other requests after `stopGraceMs`, then it closes all connections.
 *
 * Meanwhile, new requests get the status 503. Endpoints that need no login, such as `/health`, still respond.
 */
export const gracefulShutdown = fastifyPlugin<ApiSettings>(async (app, { stopGraceMs }) => {
  const running = new Set<FastifyRequest>()
  const timers: NodeJS.Timeout[] = []
  let isStopping = false
  const abort = (requests: Iterable<FastifyRequest>): void => {
    for (const { abortController } of requests) abortController.abort(new StoppedError(STOPPING))
  }

  app.addHook('preHandler', (request, reply, done) => {
    if (isStopping && request.route?.scope !== 'open') throw new StoppedError(STOPPING)
    running.add(request)
    reply.onClose(() => running.delete(request))
    done()
  })
  app.addHook('preClose', async () => {
    isStopping = true
    abort([...running].filter(({ route }) => route?.stream === 'event-stream'))
    timers.push(
      setTimeout(() => abort(running), stopGraceMs),
      setTimeout(() => app.server.closeAllConnections(), stopGraceMs + LAST_RESPONSE_MS),
    )
  })
  app.addHook('onClose', async () => {
    for (const timer of timers) clearTimeout(timer)
  })
})
