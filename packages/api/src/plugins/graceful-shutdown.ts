import { StoppedError } from '@pinset/interface'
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
  const running = new Set<AbortController>()
  const eventStreams = new Set<AbortController>()
  const timers: NodeJS.Timeout[] = []
  let isStopping = false
  const abort = (controllers: ReadonlySet<AbortController>): void => {
    for (const controller of controllers) controller.abort(new StoppedError(STOPPING))
  }

  app.addHook('preHandler', ({ route, abortController }, reply, done) => {
    if (isStopping && (route?.scope !== 'open' || route.path === '/ready')) throw new StoppedError(STOPPING)
    const controllers = route?.stream === 'event-stream' ? eventStreams : running
    controllers.add(abortController)
    reply.onClose(() => controllers.delete(abortController))
    done()
  })
  app.addHook('preClose', async () => {
    isStopping = true
    abort(eventStreams)
    timers.push(
      setTimeout(() => abort(running), stopGraceMs),
      setTimeout(() => app.server.closeAllConnections(), stopGraceMs + LAST_RESPONSE_MS),
    )
  })
  app.addHook('onClose', async () => {
    for (const timer of timers) clearTimeout(timer)
  })
})
