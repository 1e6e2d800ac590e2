/**
 * Gives each request its abort signal, and aborts it when the client disconnects, the deadline passes or the API stops.
 *
 * Fastify's `handlerTimeout` would respond at once. Here the handler responds, because only it knows whether a write
 * has taken effect.
 */
import { StoppedError } from '@pinset/interface'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { fastifyPlugin } from 'fastify-plugin'

import type { ApiSettings } from '../api-init.ts'
import { PROBE_PATHS } from '../endpoint.ts'
import { ContentTimeoutError } from '../failure.ts'

declare module 'fastify' {
  interface FastifyRequest {
    /** Also aborted when the user is removed. */
    abortController: AbortController
  }
}

const STOPPING = 'this peer is stopping; repeat the request when it runs again'
/** Time for an aborted request to send its error. */
const LAST_RESPONSE_MS = 500

/**
 * Also makes `app.close()` always end. It aborts event streams at once and other requests after `stopGraceMs`, then it
 * closes all connections. Meanwhile, new requests get the status 503. Endpoints that need no login, such as `/health`,
 * still respond.
 */
export const lifetime = fastifyPlugin<ApiSettings>(async (app, settings) => {
  const { deadlineMs, stopGraceMs } = settings
  const running = new Set<FastifyRequest>()
  const timers: NodeJS.Timeout[] = []
  let isStopping = false
  const stop = (requests: Iterable<FastifyRequest>): void => {
    for (const { abortController } of requests) abortController.abort(new StoppedError(STOPPING))
  }

  app.decorateRequest('abortController')
  app.addHook('onRequest', (request, reply, done) => {
    const controller = new AbortController()
    request.abortController = controller
    running.add(request)
    reply.onClose(() => {
      running.delete(request)
      if (!reply.raw.writableFinished) controller.abort(new DOMException('the client disconnected', 'AbortError'))
    })

    limitBodyTime(request, deadlineMs)
    done()
  })

  app.addHook('preHandler', (request, reply, done) => {
    const { route } = request
    if (isStopping && (route?.scope !== 'open' || PROBE_PATHS.has(route.path))) throw new StoppedError(STOPPING)
    startDeadline(reply, settings)
    done()
  })

  app.addHook('preClose', async () => {
    isStopping = true
    stop([...running].filter(({ route }) => route?.stream === 'event-stream'))
    timers.push(
      setTimeout(() => stop(running), stopGraceMs),
      setTimeout(() => app.server.closeAllConnections(), stopGraceMs + LAST_RESPONSE_MS),
    )
  })

  app.addHook('onClose', async () => {
    for (const timer of timers) clearTimeout(timer)
  })
})

/** Aborts the request at the deadline of its route. For content, only the beginning of the response has a deadline. */
function startDeadline(reply: FastifyReply, { deadlineMs, findContentMs }: ApiSettings): void {
  const { abortController, route } = reply.request
  const deadline = route?.deadline ?? 'default'
  if (deadline === 'none' || abortController.signal.aborted) return

  const abort = (): void => {
    if (deadline === 'default') abortController.abort(new DOMException('no response in time', 'TimeoutError'))
    else if (!reply.raw.headersSent) abortController.abort(new ContentTimeoutError(findContentMs))
  }
  const timer = setTimeout(abort, deadline === 'default' ? deadlineMs : findContentMs).unref()
  reply.onClose(() => clearTimeout(timer))
}

/**
 * Closes the connection if a body that is not an upload does not arrive in time. The response may have ended by then.
 */
function limitBodyTime({ route, headers, raw }: FastifyRequest, limitMs: number): void {
  const hasBody = headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0
  if (!hasBody || route?.body === 'upload') return

  const timer = setTimeout(() => {
    if (!raw.complete) raw.destroy()
  }, limitMs)
  raw.once('close', () => clearTimeout(timer))
}
