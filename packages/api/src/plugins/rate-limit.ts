/**
 * Limits the requests of each caller and the wrong tokens of each address, in windows of ten seconds. `authentication`
 * decides what counts.
 */
import fastifyRateLimit from '@fastify/rate-limit'
import type { FastifyRequest } from 'fastify'
import { fastifyPlugin } from 'fastify-plugin'

import type { ApiSettings } from '../api-init.ts'
import { TooManyRequestsError } from '../failure.ts'
import { clientAddress } from '../limits/callers.ts'

/**
 * Counts a request, or takes it back with `refund`. With `increment: false`, only checks the limit.
 *
 * @throws {TooManyRequestsError} when the limit is exceeded.
 */
type Limit = (
  request: FastifyRequest,
  options?: { readonly refund?: true; readonly increment?: false },
) => Promise<void>

declare module 'fastify' {
  interface FastifyInstance {
    /** Counts for `request.caller`. */
    limitCaller: Limit
    /** Counts for the address of the client. */
    limitWrongTokens: Limit
  }
}

const WINDOW_SECONDS = 10
const MAX_WRONG_TOKENS = 10
/** With more clients, the least recently seen client is forgotten. */
const MAX_CLIENTS = 10_000

/** Adds `app.limitCaller()` and `app.limitWrongTokens()`. */
export const rateLimit = fastifyPlugin<ApiSettings>(async (app, { maxRequestsPerSecond }) => {
  await app.register(fastifyRateLimit, { global: false, timeWindow: WINDOW_SECONDS * 1000, cache: MAX_CLIENTS })
  const createLimit = (options: Parameters<typeof app.createRateLimit>[0]): Limit => {
    const count = app.createRateLimit(options)
    return async (request, callOptions) => {
      const result = await count(request, callOptions)
      if (!result.isAllowed && result.isExceeded) throw new TooManyRequestsError(result.ttlInSeconds)
    }
  }

  const max = maxRequestsPerSecond * WINDOW_SECONDS
  app.decorate('limitCaller', createLimit({ max, keyGenerator: ({ caller }) => caller.at(-1) ?? '' }))
  app.decorate(
    'limitWrongTokens',
    createLimit({ max: MAX_WRONG_TOKENS, keyGenerator: ({ raw }) => clientAddress(raw) }),
  )
})
