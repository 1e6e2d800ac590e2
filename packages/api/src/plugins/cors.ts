/**
 * Lets the web pages of some origins use the API. They need a token like all others, because browsers send no stored
 * password with these requests.
 */
import fastifyCors from '@fastify/cors'
import { fastifyPlugin } from 'fastify-plugin'

import type { ApiSettings } from '../api-init.ts'
import { isWebsite } from '../gateway/addresses.ts'

/** Responds to preflight requests of `corsOrigins`, and allows their pages to read responses. */
export const cors = fastifyPlugin<ApiSettings>(async (app, { corsOrigins }) => {
  if (corsOrigins.length === 0) return

  await app.register(fastifyCors, {
    origin: (origin, done) => done(null, isAllowedOrigin(origin, corsOrigins)),
    methods: ['GET', 'HEAD', 'POST', 'DELETE'],
    exposedHeaders: '*',
    maxAge: 600,
  })
})

/** Whether the header `Origin` names one of `origins`. Pinned web pages never count. */
export function isAllowedOrigin(origin: string | undefined, origins: readonly string[]): boolean {
  if (origin === undefined || !origins.includes(origin)) return false
  const [, host] = /^https?:\/\/(.+)$/u.exec(origin) ?? []
  return host !== undefined && !isWebsite(host)
}
