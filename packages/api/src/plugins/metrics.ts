import { fastifyPlugin } from 'fastify-plugin'

import type { FinishedRequest } from '../endpoint.ts'

interface Options {
  readonly onResponse: ((request: FinishedRequest) => void) | undefined
}

/** Reports each finished request to `onResponse`. */
export const metrics = fastifyPlugin<Options>(async (app, { onResponse }) => {
  if (onResponse === undefined) return

  app.addHook('onRequest', ({ route }, reply, done) => {
    const startMs = performance.now()
    reply.onClose(() =>
      onResponse({
        endpoint: route === undefined ? 'none' : `${route.method} ${route.path}`,
        status: reply.raw.headersSent ? reply.statusCode : 499,
        durationMs: (route?.deadline ?? 'default') === 'default' ? performance.now() - startMs : null,
      }),
    )
    done()
  })
})
