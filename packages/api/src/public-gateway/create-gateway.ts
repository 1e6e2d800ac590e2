/**
 * The public gateway: a port for strangers. It has no API, and reads no tokens. It serves public names, public content
 * and signed URLs.
 *
 * Its connections and requests have their own limits, so visitors cannot use up those of the API.
 */
import { bytes, get } from '@pinset/endpoints'
import {
  type DagReader,
  InvalidRequestError,
  type Logger,
  NoLeaderError,
  NotFoundError,
  type OpenOptions,
} from '@pinset/interface'
import { checkNotOnHold } from '@pinset/model'
import { FairQueue, type RateLimit } from '@pinset/resources'
import { fastify, type FastifyReply, type FastifyRequest } from 'fastify'
import type { CID } from 'multiformats/cid'

import { API_DEFAULTS, type ApiInit } from '../api-init.ts'
import type { ApiResponse } from '../endpoint.ts'
import { hideDetails, toFailure } from '../failure.ts'
import { locate, siteTarget } from '../gateway/addresses.ts'
import { errorPage } from '../gateway/pages.ts'
import { CORS_HEADERS, redirect } from '../gateway/responses.ts'
import { type Policy, SANDBOX, serve } from '../gateway/serve.ts'
import { type SignedUrlCluster, serveSignedUrl, takeSignature } from '../gateway/signed-urls.ts'
import { visitorCaller } from '../limits/callers.ts'
import { concurrencyLimits } from '../plugins/concurrency-limits.ts'
import { connections, discardRest, MAX_HEADER_BYTES } from '../plugins/connections.ts'
import { lifetime } from '../plugins/lifetime.ts'
import { metrics } from '../plugins/metrics.ts'
import { DEFAULT_HEADERS, requestContext } from '../plugins/request-context.ts'
import { slowReaders } from '../plugins/slow-readers.ts'
import type { Api, ApiComponents } from '../server/api.ts'
import { appToApi, createNodeServer, FASTIFY_OPTIONS } from '../server/create-server.ts'
import { sendResponse } from '../server/send-response.ts'
import { withAdmission } from './admission.ts'
import { DownloadLimit, isDownload } from './download-limit.ts'
import { locateName } from './name-addresses.ts'
import type { Content, PublicRouting, Website } from './ports.ts'
import { recordResponse, routingResponse } from './routing.ts'

export interface GatewayComponents extends Omit<ApiComponents, 'cluster'>, Pick<Policy, 'denylist'> {
  /**
   * Must refuse all content that is not public, always with the same `NotFoundError`. `isWebsite`: the root is from
   * `Website.resolve`.
   */
  readonly content: {
    open(root: CID, options?: OpenOptions & { readonly isWebsite?: boolean }): Promise<DagReader>
  }
  /** Gets the header `Host` of each request. */
  readonly findWebsite?: (host: string) => Website | undefined
  /** Without it, the gateway has neither `/ipns/` nor `/routing/v1`. */
  readonly routing?: PublicRouting
  /** Read its content only for signed URLs, because it has private content too. */
  readonly signedUrls: SignedUrlCluster
  /** For the content in all responses. */
  readonly uploadLimit?: RateLimit | undefined
}

export interface GatewayInit extends Omit<ApiInit, 'tls'>, Pick<Policy, 'maxHeapBytes'> {
  /** Host names with a subdomain for each CID, besides `localhost`. */
  readonly hosts?: readonly string[]
}

/** Here, `maxConcurrentFiles` counts only large responses. Further responses wait instead of failing. */
const DEFAULTS = { ...API_DEFAULTS, port: 9098, maxConnections: 1024, maxConcurrentFiles: 128 }
const ROUTE = get('/*', { summary: 'Public content', scope: 'read', deadline: 'content', response: bytes('*/*') })
const HEADERS = { ...DEFAULT_HEADERS, ...CORS_HEADERS }
const METHODS = ['GET', 'HEAD', 'OPTIONS']

/** Creates the server of the setting `api.gateway`. It listens after `start()`, without TLS. */
export function createGateway(components: GatewayComponents, { hosts = [], ...init }: GatewayInit = {}): Api {
  const settings = { ...DEFAULTS, ...init }
  const { logger, onResponse, uploadLimit } = components
  const subdomainHosts = ['localhost', ...hosts.map((host) => host.toLowerCase())]
  const policy = { isPublic: true, maxHeapBytes: init.maxHeapBytes, denylist: components.denylist }
  const downloads = new DownloadLimit(settings.maxConcurrentFiles)

  // Visitors must not fill the log.
  const debug: Logger['debug'] = (...line) => logger.debug(...line)
  const quiet: Logger = { debug, info: debug, warn: debug, error: debug }
  const sending = { logger: quiet, heartbeatMs: settings.heartbeatMs, queue: uploadLimit && new FairQueue(uploadLimit) }

  const handleError = (error: unknown, request: FastifyRequest, reply: FastifyReply): void => {
    const [status, message] = visitorError(error)
    const level = status === 500 ? 'error' : 'debug'
    if (status >= 500) logger[level]('The public gateway could not serve a request', { url: request.url, err: error })
    if (!request.raw.complete) discardRest(reply, settings.lingerMs)
    if (status === 503) reply.header('retry-after', 1)
    const page = errorPage(status, message, request.headers.accept)
    reply.code(status).headers(HEADERS).headers(page.headers).send(page.text)
  }

  const app = fastify({
    serverFactory: (handler) => createNodeServer(withAdmission(handler), settings),
    routerOptions: { maxParamLength: MAX_HEADER_BYTES, querystringParser: () => ({}) },
    ...FASTIFY_OPTIONS,
    frameworkErrors: handleError,
  })

  app.setErrorHandler(handleError)
  app.setNotFoundHandler((request, reply) => {
    reply.header('allow', METHODS.join(', '))
    handleError({ statusCode: METHODS.includes(request.method) ? 400 : 405 }, request, reply)
  })

  app.removeAllContentTypeParsers()
  app.register(requestContext)
  app.register(metrics, { onResponse })
  app.addHook('onRequest', (request, _reply, done) => {
    request.caller = visitorCaller(request.raw)
    done()
  })
  for (const plugin of [connections, lifetime, concurrencyLimits, slowReaders]) app.register(plugin, settings)

  app.route({
    method: METHODS,
    url: ROUTE.path,
    config: { route: ROUTE },
    async handler({ method, raw, caller, abortController: { signal } }, reply) {
      reply.headers(CORS_HEADERS)
      if (method === 'OPTIONS') return reply.code(204).send()

      const responding = respond({ raw, signal }, components, subdomainHosts, policy)
      const response = (await responding.catch((error: unknown) => refuse(error, components, signal))) as ApiResponse
      if (method === 'GET' && isDownload(response)) {
        reply.onClose(await downloads.acquire(caller, signal))
        reply.limits.push(downloads)
      }
      return await sendResponse(reply, response, sending)
    },
  })
  return appToApi(app, settings, 'api.gateway')
}

/**
 * Only the header `Host` chooses a website, because caches do not know other headers. Every path at this host belongs
 * to the website.
 */
async function respond(
  request: Parameters<typeof serve>[0],
  { content, findWebsite, routing, signedUrls }: GatewayComponents,
  subdomainHosts: readonly string[],
  policy: Policy,
): Promise<ApiResponse<never>> {
  checkNotOnHold(signedUrls)

  const { raw, signal } = request
  const { host = '' } = raw.headers
  if (raw.url?.startsWith('/') !== true) throw new InvalidRequestError('the address must begin with a slash')

  const website = findWebsite?.(host)
  if (website !== undefined) {
    const files: Content = { open: (root, options) => content.open(root, { ...options, isWebsite: true }) }
    return await serveNewest(
      () => website.resolve({ signal }),
      ({ cid }) => serve(request, { ...siteTarget(cid, raw.url), name: website.name }, files, policy),
    )
  }

  const address = locateName(raw, subdomainHosts)
  if (routing === undefined || address === undefined) {
    const target = locate(raw, subdomainHosts)
    if (target === 'signed-url') return await serveSignedUrl(request, takeSignature(raw), signedUrls, policy)
    return 'origin' in target ? await serve(request, target, content, policy) : target
  }

  if (address.kind === 'routing') return await routingResponse(request, content, routing)
  if (address.kind === 'record') return await recordResponse(raw, address.name, routing)
  if (address.kind === 'redirect') return redirect(address.status ?? 301, address.location)

  return await serveNewest(
    () => routing.resolve(address.name, { signal }),
    async ({ cid, openJoined }) => {
      const root = openJoined ? await openJoined(content, signal) : { cid, content }
      const target = { ...address.target, name: address.name, cid: root.cid }
      const response = await serve(request, target, root.content, policy)
      // In a joined folder, the pins of all users have the same origin.
      return openJoined
        ? { ...response, headers: { 'content-security-policy': SANDBOX, ...response.headers } }
        : response
    },
  )
}

/** Only a peer that is up to date knows that something does not exist. After a 503, a balancer asks the next peer. */
async function refuse(error: unknown, { signedUrls }: GatewayComponents, signal: AbortSignal): Promise<never> {
  const isUncertain = error instanceof NotFoundError && !(await signedUrls.catchUp({ signal }))
  throw isUncertain ? new NoLeaderError('this peer is not up to date; use another peer') : error
}

async function serveNewest<Version extends { readonly cid: CID }>(
  resolve: () => Promise<Version | undefined>,
  serveVersion: (version: Version) => Promise<ApiResponse<never>>,
): Promise<ApiResponse<never>> {
  for (let newest = await resolve(); newest !== undefined;) {
    const { cid } = newest
    try {
      return await serveVersion(newest)
    } catch (error) {
      if (!(error instanceof NotFoundError)) throw error
      // Retention may have removed this version during the request.
      newest = await resolve()
      if (cid.equals(newest?.cid)) throw error
    }
  }
  throw new NotFoundError('nothing is published at this address')
}

/** The status and the message for a visitor. */
function visitorError(error: unknown): readonly [status: number, message: string] {
  const { statusCode = 500 } = (error ?? {}) as { readonly statusCode?: number }
  if (statusCode === 405) return [405, 'this server only sends content; use GET or HEAD']
  if (statusCode < 500) return [400, 'the request is malformed; check its address']

  const { status, message } = hideDetails(toFailure(error, 'read'))
  return [status, message]
}
