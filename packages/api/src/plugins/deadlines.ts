import { fastifyPlugin } from 'fastify-plugin'

import type { ApiSettings } from '../api-init.ts'
import { ContentTimeoutError } from '../failure.ts'

/**
 * Aborts a request after the deadline of its route, and closes the connection if a body that is not an upload does not arrive in `deadlineMs`.
 *
 * Fastify's `handlerTimeout` would respond at once. Here the handler responds, because only it knows whether a write has taken effect.
 */
export const deadlines = fastifyPlugin<ApiSettings>(async (app, { deadlineMs, findContentMs }) => {
  app.addHook('onRequest', ({ route, headers, raw }, _reply, done) => {
    const hasBody = headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0
    if (hasBody && route?.body !== 'upload') {
      const timer = setTimeout(() => raw.complete || raw.destroy(), deadlineMs)
      raw.once('close', () => clearTimeout(timer))
    }
    done()
  })

  app.addHook('preHandler', ({ route, abortController }, reply, done) => {
    if (route?.deadline === 'none') return done()
    const timer =
      route?.deadline === 'content'
        ? setTimeout(
            () => reply.raw.headersSent || abortController.abort(new ContentTimeoutError(findContentMs)),
            findContentMs,
          )
        : setTimeout(() => abortController.abort(new DOMException('no response in time', 'TimeoutError')), deadlineMs)
    reply.onClose(() => clearTimeout(timer))
    done()
  })
})
