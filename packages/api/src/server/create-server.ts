/**
 * The Fastify server behind each HTTP API of a peer. The policies are the plugins in `../plugins`.
 *
 * All checks and limits run before the handler, so a refused request changes nothing.
 */
import { StoppedError } from '@pinset/interface'
import { fastify, type FastifyInstance } from 'fastify'
import { createServer as createHttpServer, type RequestListener, type Server } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import type { AddressInfo } from 'node:net'

import { API_DEFAULTS, type ApiInit, type ApiSettings } from '../api-init.ts'
import type { ApiDefinition } from '../endpoint.ts'
import { auditLog } from '../plugins/audit-log.ts'
import { authentication } from '../plugins/authentication.ts'
import { certificateReload, readCertificate } from '../plugins/certificate.ts'
import { concurrencyLimits } from '../plugins/concurrency-limits.ts'
import { connections, MAX_HEADER_BYTES } from '../plugins/connections.ts'
import { cors } from '../plugins/cors.ts'
import { fetchMetadata } from '../plugins/fetch-metadata.ts'
import { lifetime } from '../plugins/lifetime.ts'
import { metrics } from '../plugins/metrics.ts'
import { rateLimit } from '../plugins/rate-limit.ts'
import { requestContext } from '../plugins/request-context.ts'
import { slowReaders } from '../plugins/slow-readers.ts'
import type { Api, ApiComponents } from './api.ts'
import { errorHandler, notFoundHandler } from './error-handler.ts'
import { listenError } from './listen-error.ts'
import { routes } from './routes.ts'

/** The options of all servers. */
export const FASTIFY_OPTIONS = {
  // No route has a JSON schema. With these compilers, Fastify never loads ajv, which needs 20 MB.
  schemaController: { compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler } },
  // The plugins `connections` and `lifetime` do this work.
  clientErrorHandler() {},
  return503OnClosing: false,
  // Fastify's own HEAD routes would read a whole file.
  exposeHeadRoutes: false,
}

/**
 * Creates the server for the endpoints of `definition`. It listens after `start()`.
 *
 * @throws {InvalidRequestError} when the TLS certificate cannot be used.
 */
export function createServer(definition: ApiDefinition, components: ApiComponents, init: ApiInit = {}): Api {
  const settings = { ...API_DEFAULTS, ...init }
  return appToApi(createApp(definition, components, settings), settings, definition.setting)
}

/**
 * Wraps a Fastify instance in an `Api`.
 *
 * @param setting - the setting that has the address, for messages.
 */
export function appToApi(app: FastifyInstance, settings: ApiSettings, setting: string): Api {
  let stopped: Promise<void> | undefined
  return {
    async start() {
      if (stopped !== undefined) throw new StoppedError('the API was stopped; make a new one')

      const { host, port, tls } = settings
      await app.ready()
      await app.listen({ host, port }).catch((error: unknown) => {
        throw listenError(error, host, port, setting)
      })

      const address = reachableAddress(host, (app.server.address() as AddressInfo).port)
      return { url: `${tls === null ? 'http' : 'https'}://${address}` }
    },
    stop: () => {
      stopped ??= app.close()
      return stopped
    },
  }
}

function createApp(definition: ApiDefinition, components: ApiComponents, settings: ApiSettings): FastifyInstance {
  const { cluster, logger, onResponse } = components
  const handleError = errorHandler(definition, logger, settings)
  const app = fastify({
    // Without a factory, Fastify opens a second server for `localhost`, and the plugins could not limit its
    // connections.
    serverFactory: (handler) => createNodeServer(handler, settings),
    routerOptions: {
      ignoreTrailingSlash: true,
      maxParamLength: MAX_HEADER_BYTES,
      // The handler of the route parses the text.
      querystringParser: (text) => ({ text }),
    },
    rewriteUrl: (request) => definition.rewriteUrl?.(request) ?? request.url ?? '',
    ...FASTIFY_OPTIONS,
    bodyLimit: settings.maxBodyBytes,
    frameworkErrors: handleError,
  })
  app.setErrorHandler(handleError)
  app.setNotFoundHandler(notFoundHandler(definition))

  // Hooks of the same kind run in this order.
  if (definition.omitsVisibility === true) {
    app.addHook('onRequest', (_request, reply, done) => {
      reply.header('x-pinset-omits-visibility', 'true')
      done()
    })
  }
  app.register(requestContext)
  app.register(metrics, { onResponse })
  app.register(connections, settings)
  app.register(lifetime, settings)
  app.register(certificateReload, { logger, settings })
  app.register(fetchMetadata, settings)
  app.register(cors, settings)
  app.register(rateLimit, settings)
  app.register(authentication, { cluster, settings })
  app.register(auditLog, { logger })
  app.register(concurrencyLimits, settings)
  app.register(slowReaders, settings)
  app.register(routes, { cluster, definition, logger, settings })
  return app
}

/** The Node.js server below Fastify, with the limits for headers. */
export function createNodeServer(handler: RequestListener, { tls, headersMs }: ApiSettings): Server {
  const options = {
    maxHeaderSize: MAX_HEADER_BYTES,
    headersTimeout: headersMs,
    connectionsCheckingInterval: headersMs,
    // An upload may take any time. Only its idle time is limited.
    requestTimeout: 0,
    keepAliveTimeout: 30_000,
  }
  const server =
    tls === null
      ? createHttpServer(options, handler)
      : createHttpsServer({ ...options, ...readCertificate(tls) }, handler)
  // `isProxied` needs all headers. Their total size is limited.
  server.maxHeadersCount = 0
  return server
}

function noCompiler(): never {
  throw new TypeError('routes have no JSON schema; declare their formats in @pinset/endpoints')
}

/** `HOST:PORT`, as a client on this machine can use it. */
function reachableAddress(host: string, port: number): string {
  if (host === '0.0.0.0') return `127.0.0.1:${port}`
  if (host === '::') return `[::1]:${port}`
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}
