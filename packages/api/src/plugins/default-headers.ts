import { fastifyPlugin } from 'fastify-plugin'

/** No cache may keep a response, because a caching proxy does not check tokens. Browsers must not guess types. */
export const DEFAULT_HEADERS = { 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' }

/** Sets `DEFAULT_HEADERS` on each response. An endpoint may replace them. */
export const defaultHeaders = fastifyPlugin(async (app) => {
  app.addHook('onRequest', (_request, reply, done) => {
    reply.headers(DEFAULT_HEADERS)
    done()
  })
})
