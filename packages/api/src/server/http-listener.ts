/**
 * An HTTP server of a peer: it applies the limits, calls the endpoints of its surface and sends their responses.
 *
 * - The checks and limits come before the handler, so a refused request changes nothing. Endpoints that need no login, such as `/health`, also
 *   answer while the peer is busy or stops.
 * - Each change that a user makes is in the log of the peer, with its result.
 * - When a client disconnects, the signal of its request is aborted.
 * - `stop()` always ends: after `stopGraceMs` it aborts the signals of running requests, then it closes their connections.
 */
import type { RouteDefinition } from '@pinset/endpoints'
import {
  type Cluster,
  CommitOutcomeUnknownError,
  LOCAL_USER,
  type Logger,
  messageOf,
  OverloadedError,
  type Startable,
  StoppedError,
  type User,
} from '@pinset/interface'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { createServer as createSecureServer, type Server as SecureServer } from 'node:https'
import type { AddressInfo } from 'node:net'

import { API_DEFAULTS, type ApiInit } from '../api-init.ts'
import type { Call, Endpoint, EndpointContext, ApiDefinition } from '../endpoint.ts'
import type { Effect, Failure } from '../failure.ts'
import { ContentTimeoutError, toFailure } from '../failure.ts'
import { pageReader } from '../page-files.ts'
import { Access, type Admitted } from '../plugins/access.ts'
import { followCertificate, readCertificate } from '../plugins/certificate.ts'
import { handleCors, isFromAllowedPage } from '../plugins/cors.ts'
import { checkOrigin, checkFetchMetadata, isLoopback } from '../plugins/guard.ts'
import { readBody } from './body.ts'
import { Connections, discardRest, limitBody, limitReading } from './connections.ts'
import { endpointFinder } from './find-endpoint.ts'
import { listenError } from './listen-error.ts'
import { parseQuery } from './query.ts'
import { sendResponse, sendText } from './send-response.ts'
import { TimeSlices } from './time-slices.ts'

export interface ApiComponents {
  readonly cluster: Cluster
  readonly logger: Logger
  /** Called after each response. */
  readonly onResponse?: (request: FinishedRequest) => void
}

export interface FinishedRequest {
  /** Method and path as they are declared, such as `GET /pins/:cid`. `none`: there is no such endpoint. */
  readonly endpoint: string
  /** 499: the client disconnected before the response. */
  readonly status: number
  /** Null for lists, files and uploads, which may take any time. */
  readonly durationMs: number | null
}

export interface Api extends Omit<Startable, 'start'> {
  /** Resolves when the server listens. @throws {ApiListenError} */
  start(): Promise<{ readonly url: string }>
}

const MAX_HEADER_BYTES = 16_384
const STOPPING = 'this peer is stopping; repeat the request when it runs again'

export class HttpListener implements Api {
  readonly #definition: ApiDefinition
  readonly #findEndpoint: ReturnType<typeof endpointFinder>
  readonly #components: ApiComponents
  readonly #init: typeof API_DEFAULTS
  readonly #context: EndpointContext
  readonly #access: Access
  readonly #server: Server
  /** One controller for each running request. */
  readonly #requests = new Set<AbortController>()
  /** One controller for each response that has no end. */
  readonly #endless = new Set<AbortController>()
  /** The user of each running stream. Null: not known. */
  readonly #streams: Readonly<Record<NonNullable<RouteDefinition['stream']>, (User | null)[]>> = {
    list: [],
    file: [],
    upload: [],
    'event-stream': [],
  }
  readonly #slices = new TimeSlices()
  readonly #connections: Connections
  #stopped: Promise<void> | null = null

  constructor(definition: ApiDefinition, components: ApiComponents, given: ApiInit = {}) {
    const init = { ...API_DEFAULTS, ...given }
    this.#definition = definition
    this.#findEndpoint = endpointFinder(definition.endpoints)
    this.#components = components
    this.#init = init
    this.#context = { cluster: components.cluster, limits: init, page: pageReader(init.page) }
    this.#access = new Access(components.cluster, {
      requireLogin: init.requireLogin || !isLoopback(init.host),
      hostNames: init.hostNames.map((name) => name.toLowerCase()),
      maxRequestsPerSecond: init.maxRequestsPerSecond,
    })
    this.#connections = new Connections(init.maxConnections)
    const options = {
      maxHeaderSize: MAX_HEADER_BYTES,
      headersTimeout: init.headersMs,
      connectionsCheckingInterval: init.headersMs,
      // An upload may take any time. Only silence is limited.
      requestTimeout: 0,
      keepAliveTimeout: 30_000,
    }
    const response = (request: IncomingMessage, res: ServerResponse): void => void this.#respond(request, res)
    const { tls } = init
    this.#server =
      tls === null
        ? createServer(options, response)
        : createSecureServer({ ...options, ...readCertificate(tls) }, response)
    // `guard.ts` needs all headers. Their total size is limited.
    this.#server.maxHeadersCount = 0
    this.#server.on('connection', (socket) => this.#connections.add(socket))
    this.#server.on('clientError', (error, socket) =>
      this.#connections.refuse(error, socket, { maxHeaderBytes: MAX_HEADER_BYTES, lingerMs: init.lingerMs }),
    )
  }

  async start(): Promise<{ readonly url: string }> {
    if (this.#stopped !== null) throw new StoppedError('the API was stopped; make a new one')
    const { host, port, tls, certificateCheckMs: checkMs } = this.#init
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', (error) => reject(listenError(error, host, port, this.#definition.setting)))
      this.#server.listen({ host, port }, resolve)
    })
    const url = urlOf(host, (this.#server.address() as AddressInfo).port)
    if (tls === null) return { url: `http://${url}` }
    const { logger } = this.#components
    this.#server.once('close', followCertificate(this.#server as SecureServer, tls, { checkMs, logger }))
    return { url: `https://${url}` }
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#close()
    return this.#stopped
  }

  async #close(): Promise<void> {
    const abort = (requests: ReadonlySet<AbortController>): void => {
      for (const request of requests) request.abort(new StoppedError(STOPPING))
    }
    abort(this.#endless)
    const end = setTimeout(() => abort(this.#requests), this.#init.stopGraceMs)
    const close = setTimeout(() => this.#server.closeAllConnections(), this.#init.stopGraceMs + 500)
    try {
      await new Promise((resolve) => this.#server.close(resolve))
    } finally {
      clearTimeout(end)
      clearTimeout(close)
    }
  }

  async #respond(request: IncomingMessage, res: ServerResponse): Promise<void> {
    const startMs = performance.now()
    this.#connections.begin(res)
    let endpoint: Endpoint | undefined
    res.once('close', () => this.#count(endpoint?.route, res, startMs))
    try {
      request.url = this.#definition.urlOf?.(request) ?? request.url ?? ''
      const { method = '', url } = request
      const found = this.#findEndpoint(method, url)
      endpoint = found.endpoint
      if (isFromAllowedPage(request, this.#init.corsOrigins)) {
        if (handleCors(request, res)) return
      } else this.#checkFetchMetadata(request, endpoint)
      const admitted = this.#admit(request, res, endpoint)
      if (endpoint !== undefined) await this.#serve(endpoint, found.params(), admitted, request, res)
      else this.#sendFailure(request, res, noEndpoint(method, url, found.allowed))
    } catch (error) {
      this.#fail(error, endpoint, request, res)
    }
  }

  #count(route: RouteDefinition | undefined, res: ServerResponse, startMs: number): void {
    this.#components.onResponse?.({
      endpoint: route === undefined ? 'none' : `${route.method} ${route.path}`,
      status: res.headersSent ? res.statusCode : 499,
      durationMs: (route?.deadline ?? 'default') === 'default' ? performance.now() - startMs : null,
    })
  }

  #checkFetchMetadata({ headers, method = '' }: IncomingMessage, endpoint: Endpoint | undefined): void {
    checkOrigin(method, headers)
    if (endpoint?.route.forPages !== true) checkFetchMetadata(headers)
  }

  #admit(request: IncomingMessage, res: ServerResponse, endpoint: Endpoint | undefined): Admitted {
    limitReading(res, this.#init.slowReaderMs)
    if (endpoint?.route.body !== 'upload') limitBody(request, this.#init.deadlineMs)
    const admitted = this.#access.admit(request, endpoint?.route.scope ?? 'read')
    if (admitted.user !== null && isChange(endpoint)) this.#auditLog(admitted.user, request, res)
    if (endpoint?.route.scope === 'open') return admitted
    if (this.#stopped !== null) throw new StoppedError(STOPPING)
    if (this.#requests.size >= this.#init.maxConcurrentRequests) {
      throw new OverloadedError(`this peer is busy with ${this.#requests.size} requests; repeat the request later`)
    }
    return admitted
  }

  #auditLog({ name }: User, { method, url = '' }: IncomingMessage, res: ServerResponse): void {
    // Without this call, `getHeader` would not find the headers of the response.
    res.setHeader('x-content-type-options', 'nosniff')
    res.once('close', () => {
      const revision = res.getHeader('x-pinset-revision')
      const result = res.writableFinished ? res.statusCode : 'the client disconnected'
      const [path] = url.split('?', 1)
      this.#components.logger.info('A user asked for a change', { user: name, method, path, result, revision })
    })
  }

  async #serve(
    endpoint: Endpoint,
    params: Call['params'],
    { user, check }: Admitted,
    request: IncomingMessage,
    res: ServerResponse,
  ): Promise<void> {
    const { route } = endpoint
    const { response: format, stream } = route
    const ignoresUnknown = route.forPages ?? this.#definition.ignoresUnknownOptions ?? false
    const query = parseQuery(request.url ?? '', route, ignoresUnknown)
    if (stream !== undefined) this.#acquireSlot(stream, user, res)
    const controller = new AbortController()
    const { signal } = controller
    const deadline = this.#deadline(route.deadline, controller)
    const takesLong = (route.deadline ?? 'default') !== 'default'
    const checks = takesLong ? this.#keepChecking(check, endpoint, controller) : undefined
    const running = stream === 'event-stream' ? this.#endless : this.#requests
    running.add(controller)
    res.once('close', () => {
      clearTimeout(deadline)
      clearInterval(checks)
      running.delete(controller)
      if (!res.writableFinished) controller.abort(new DOMException('the client disconnected', 'AbortError'))
    })
    const { deadlineMs: idleMs, maxBodyBytes: maxBytes } = this.#init
    const isRead = route.body === null || route.body === 'upload'
    const body = isRead ? null : await readBody(request, route.body, { signal, idleMs, maxBytes })
    this.#connections.serve(res)
    const actor = user === null || user.name === LOCAL_USER ? '' : user.name
    const scope = user?.scope ?? 'admin'
    const call = { query, body, params, headers: request.headers, raw: request, actor, scope, signal }
    const response = await endpoint.handle(call, this.#context)
    await sendResponse(request, res, response, {
      logger: this.#components.logger,
      effect: effectOf(endpoint),
      toJson: 'format' in format ? (item) => format.format.write(item) : (item) => item,
      signal,
      isUpload: stream === 'upload',
      onBegin: () => {
        if (route.deadline === 'content') clearTimeout(deadline)
      },
      slices: this.#slices,
      slowReaderMs: this.#init.slowReaderMs,
      heartbeatMs: this.#init.heartbeatMs,
    })
  }

  /** Ends a request that may take any time when its user is removed. By then, a write may have changed something. */
  #keepChecking(check: Admitted['check'], endpoint: Endpoint, controller: AbortController): NodeJS.Timeout {
    return setInterval(() => {
      try {
        check()
      } catch (cause) {
        const isWrite = effectOf(endpoint) === 'write'
        const message = `the request has ended, and a part of it may have taken effect: ${messageOf(cause)}`
        controller.abort(isWrite ? new CommitOutcomeUnknownError(message, { cause }) : cause)
      }
    }, this.#init.heartbeatMs)
  }

  #deadline(deadline: RouteDefinition['deadline'], controller: AbortController): NodeJS.Timeout | undefined {
    const { deadlineMs, findContentMs } = this.#init
    if (deadline === 'none') return undefined
    if (deadline === 'content')
      return setTimeout(() => controller.abort(new ContentTimeoutError(findContentMs)), findContentMs)
    return setTimeout(() => controller.abort(new DOMException('no answer in time', 'TimeoutError')), deadlineMs)
  }

  /** Takes one of the places for this kind of stream, until the response has ended. */
  #acquireSlot(kind: NonNullable<RouteDefinition['stream']>, user: User | null, res: ServerResponse): void {
    const running = this.#streams[kind]
    const { maxConcurrentLists, maxConcurrentFiles, maxConcurrentUploads, maxConcurrentFollowers } = this.#init
    const limits = {
      list: maxConcurrentLists,
      file: maxConcurrentFiles,
      upload: maxConcurrentUploads,
      'event-stream': maxConcurrentFollowers,
    }
    const own = user === null ? 0 : running.filter((each) => each?.name === user.name).length
    // One user must not keep all others out.
    if (running.length >= limits[kind] || own >= limits[kind] / 2) {
      const serves = kind === 'upload' ? 'receiving' : 'sending'
      const whose = running.length >= limits[kind] ? `${running.length} ${kind}s` : `${own} ${kind}s of ${user?.name}`
      throw new OverloadedError(`this peer is already ${serves} ${whose}; repeat the request later`)
    }
    running.push(user)
    res.once('close', () => running.splice(running.indexOf(user), 1))
  }

  #fail(error: unknown, endpoint: Endpoint | undefined, request: IncomingMessage, res: ServerResponse): void {
    const failure = toFailure(error, effectOf(endpoint))
    const { method, url } = request
    const { logger } = this.#components
    if (failure.status === 500) logger.error('A request failed', { method, url, err: error })
    else if (failure.status > 500 && !res.destroyed) {
      logger.warn('A request could not be answered', { method, url, status: failure.status, reason: failure.message })
    }
    if (!request.complete) discardRest(request, res, this.#init.lingerMs)
    this.#sendFailure(request, res, failure)
  }

  #sendFailure(request: IncomingMessage, res: ServerResponse, failure: Failure): void {
    const { code, message, modifiedIndex, retryAfterSeconds, allowed } = failure
    const { status, json } = this.#definition.failure(failure)
    if (status === 401) res.setHeader('www-authenticate', challengesFor(request))
    const headers = {
      'x-pinset-error': code,
      ...(status === 503 ? { 'retry-after': '1' } : {}),
      ...(retryAfterSeconds === undefined ? {} : { 'retry-after': String(retryAfterSeconds) }),
      ...(allowed === undefined ? {} : { allow: allowed.join(', ') }),
      ...(modifiedIndex === undefined ? {} : { 'x-pinset-modified-index': String(modifiedIndex) }),
    }
    const isForPerson = request.headers.accept?.includes('text/html') === true
    if (isForPerson)
      sendText(res, status, { 'content-type': 'text/plain; charset=utf-8', ...headers }, `${status}: ${message}\n`)
    else sendText(res, status, headers, JSON.stringify(json))
  }
}

/** For basic authentication, a browser opens its own login window. A page that sends requests shows a better one. */
function challengesFor({ headers }: IncomingMessage): readonly string[] {
  const isFromPage = (headers['sec-fetch-mode'] ?? 'navigate') !== 'navigate'
  return ['Bearer realm="pinset"', ...(isFromPage ? [] : ['Basic realm="pinset", charset="UTF-8"'])]
}

/** Some APIs use POST also to read. */
function isChange(endpoint: Endpoint | undefined): boolean {
  return effectOf(endpoint) === 'write' && endpoint?.route.scope !== 'read'
}

function effectOf(endpoint: Endpoint | undefined): Effect {
  // The clients of Kubo use POST for everything.
  const isRead = endpoint === undefined || endpoint.route.method === 'GET' || endpoint.route.scope === 'read'
  return isRead ? 'read' : 'write'
}

function noEndpoint(method: string, url: string, allowed: readonly string[]): Failure {
  const asked = `${method} ${url.slice(0, 200)}`
  if (allowed.length === 0) {
    return { status: 404, code: 'ERR_NOT_FOUND', message: `no such endpoint: ${asked}` }
  }
  const message = `no such method: ${asked}; the endpoint takes ${allowed.join(', ')}`
  return { status: 405, code: 'ERR_METHOD_NOT_ALLOWED', message, allowed }
}

/** `HOST:PORT`, as a client on this machine can use it. */
function urlOf(host: string, port: number): string {
  const reachable = host === '0.0.0.0' ? '127.0.0.1' : host === '::' ? '::1' : host
  return `${reachable.includes(':') ? `[${reachable}]` : reachable}:${port}`
}
