import type { Logger } from '@pinset/interface'
import { fastifyPlugin } from 'fastify-plugin'

import { effectOf } from '../failure.ts'

/** Logs each change that a user asks for, with its result. The query is left out. */
export const auditLog = fastifyPlugin<{ readonly logger: Logger }>(async (app, { logger }) => {
  app.addHook('onRequest', ({ user, route, method, url }, reply, done) => {
    if (user !== null && effectOf(route) === 'write') {
      reply.onClose(() => {
        const [path] = url.split('?', 1)
        const result = reply.raw.writableFinished ? reply.statusCode : 'the client disconnected'
        const revision = reply.getHeader('x-pinset-revision')
        logger.info('A user asked for a change', { user: user.name, method, path, result, revision })
      })
    }
    done()
  })
})
