/** Takes the place of the REST API while a peer runs, but has no state. */
import { fastify } from 'fastify'

import { API_DEFAULTS, type ApiInit } from './api-init.ts'
import { connections } from './plugins/connections.ts'
import type { Api } from './server/api.ts'
import { appToApi, createNodeServer, FASTIFY_OPTIONS } from './server/create-server.ts'

const MESSAGES = {
  database:
    'this peer still opens its database, or builds its indexes. With millions of pins this takes a while; keep the peer running',
  snapshot:
    'this peer has lost its state, and waits for a snapshot from the leader. Start the other peers, and keep this one running, because it still votes. Its log says more',
}

/** What a starting peer waits for. */
export type StartWait = keyof typeof MESSAGES

/**
 * Creates a server that responds with 503 and the reason. Only `/health` succeeds, so that no service manager ends the
 * peer. The server has no data, so it needs no authentication.
 */
export function createWaitingApi(wait: StartWait, init: ApiInit): Api {
  const settings = { ...API_DEFAULTS, ...init }
  const app = fastify({
    ...FASTIFY_OPTIONS,
    serverFactory: (handler) => createNodeServer(handler, settings),
  })

  app.register(connections, settings)
  app.addHook('onRequest', async ({ url }, reply) => {
    if (url === '/health') return await reply.code(204).send()
    return await reply.code(503).send({ code: 503, message: MESSAGES[wait] })
  })
  // No client may delay the start of the real API.
  app.addHook('preClose', async () => app.server.closeAllConnections())
  return appToApi(app, settings, 'api.listen')
}
