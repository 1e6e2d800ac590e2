import { fastifyPlugin } from 'fastify-plugin'

import type { ApiSettings } from '../api-init.ts'
import { ResponseStream } from './response-stream.ts'

declare module 'fastify' {
  interface FastifyReply {
    /** A text that the client ignores, such as an empty line. Null: the response has no heartbeat. */
    heartbeat: string | null
  }
}

/** Sends `reply.heartbeat` whenever a stream was idle for `heartbeatMs`, because clients and proxies close idle connections. */
export const heartbeats = fastifyPlugin<ApiSettings>(async (app, { heartbeatMs }) => {
  app.decorateReply('heartbeat', null)
  app.addHook('onSend', (_request, reply, payload, done) => {
    const { heartbeat } = reply
    if (heartbeat !== null && payload instanceof ResponseStream) {
      const timer = setInterval(() => payload.append(heartbeat), heartbeatMs)
      // Before the pipe, a listener for `data` would start the stream.
      reply.raw.once('pipe', () => payload.on('data', () => timer.refresh()))
      reply.onClose(() => clearInterval(timer))
    }
    done()
  })
})
