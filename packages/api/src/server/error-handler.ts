/** Sends each error in the format of its API, or as a page to a person with a browser. */
import { InvalidRequestError, type Logger, messageOf, NotFoundError } from '@pinset/interface'
import type { FastifyReply, FastifyRequest } from 'fastify'

import type { ApiSettings } from '../api-init.ts'
import { type ApiDefinition, PROBE_PATHS } from '../endpoint.ts'
import { effectOf, hideDetails, MethodNotAllowedError, toFailure, TooLargeError } from '../failure.ts'
import { errorPage } from '../gateway/pages.ts'
import { discardRest } from '../plugins/connections.ts'
import { DEFAULT_HEADERS } from '../plugins/request-context.ts'
import { methodsOf } from './routes.ts'

/**
 * Creates the error handler. Fastify also calls it for a malformed URL, without any hook or decorator of the plugins.
 */
export function errorHandler(
  definition: ApiDefinition,
  logger: Logger,
  { lingerMs, maxBodyBytes }: ApiSettings,
): (error: unknown, request: FastifyRequest, reply: FastifyReply) => void {
  return (error, request, reply) => {
    const { method, url, headers } = request
    const failure = toFailure(fromFastify(error, url, maxBodyBytes), effectOf(request.route))
    const { code, message, modifiedIndex, retryAfterSeconds } = failure

    // Probes ask every few seconds, and would fill the log.
    const isProbe = PROBE_PATHS.has(request.route?.path)
    if (failure.status === 500) {
      logger.error('A request failed', { method, url, err: error })
    } else if (failure.status > 500 && !reply.raw.destroyed && !isProbe) {
      logger.warn('A request could not be served', { method, url, status: failure.status, reason: message })
    }
    if (!request.raw.complete) discardRest(reply, lingerMs)

    const shown = request.route?.scope === 'signed-url' ? hideDetails(failure) : failure
    const { status, json } = definition.failure(shown)
    reply.code(status).headers(DEFAULT_HEADERS).header('x-pinset-error', code)
    if (status === 401) reply.header('www-authenticate', challengesFor(request))
    if (status === 503 || retryAfterSeconds !== undefined) reply.header('retry-after', retryAfterSeconds ?? 1)
    if (modifiedIndex !== undefined) reply.header('x-pinset-modified-index', modifiedIndex)

    if (headers.accept?.includes('text/html') === true) {
      const page = errorPage(status, shown.message, headers.accept)
      reply.headers(page.headers).send(page.text)
    } else {
      reply.type('application/json; charset=utf-8').send(JSON.stringify(json))
    }
  }
}

/**
 * Creates the handler for requests without a route. The status is 405 if the path has a route for another method,
 * otherwise 404.
 */
export function notFoundHandler({ endpoints }: ApiDefinition): (request: FastifyRequest, reply: FastifyReply) => never {
  const methods = [...new Set(endpoints.flatMap(({ route }) => methodsOf(route)))]
  return ({ method, url, server }, reply) => {
    const asked = `${method} ${url.slice(0, 200)}`
    const allowed = methods.filter((each) => server.findRoute({ method: each, url }) !== null).join(', ')
    if (allowed === '') throw new NotFoundError(`no such endpoint: ${asked}`)

    reply.header('allow', allowed)
    throw new MethodNotAllowedError(`no such method: ${asked}; the endpoint takes ${allowed}`)
  }
}

/** Replaces Fastify's errors for bad requests by errors with our codes. Returns all other errors unchanged. */
function fromFastify(error: unknown, url: string, maxBodyBytes: number): unknown {
  const { code, statusCode = 500 } = (error ?? {}) as { readonly code?: string; readonly statusCode?: number }
  if (code === 'FST_ERR_CTP_BODY_TOO_LARGE') return new TooLargeError(`the body is larger than ${maxBodyBytes} bytes`)
  if (code === 'FST_ERR_BAD_URL') {
    return new InvalidRequestError(`${JSON.stringify(url.slice(0, 80))} is not part of a URL; write % as %25`)
  }
  if (code === 'FST_ERR_CTP_INVALID_MEDIA_TYPE') {
    return new InvalidRequestError('the header Content-Type is malformed; write a type such as multipart/form-data')
  }
  return statusCode < 500 ? new InvalidRequestError(messageOf(error), { cause: error }) : error
}

/** Offers no basic authentication to a page, because the browser's login window would hide the page's own form. */
function challengesFor({ headers }: FastifyRequest): string[] {
  const isFromPage = (headers['sec-fetch-mode'] ?? 'navigate') !== 'navigate'
  return ['Bearer realm="pinset"', ...(isFromPage ? [] : ['Basic realm="pinset", charset="UTF-8"'])]
}
