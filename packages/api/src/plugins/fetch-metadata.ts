/**
 * Tells programs on this machine from others, and refuses requests of foreign web pages.
 *
 * - Browsers send some POST requests of other origins without asking. Such requests change nothing here.
 * - Pages of other origins cannot embed responses of the API as scripts or frames. Pinned web pages have an origin of
 *   their own, see `gateway/serve.ts`.
 */
import { isLoopback } from '@pinset/model'
import { fastifyPlugin } from 'fastify-plugin'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'

import type { ApiSettings } from '../api-init.ts'
import { ForbiddenError } from '../failure.ts'
import { isAllowedOrigin } from './cors.ts'

const PROXY_HEADER = /^(?:forwarded|via|x-forwarded-.+|x-real-ip)$/u

/**
 * Protects against cross-site request forgery (CSRF) with the headers `Origin` and `Sec-Fetch-*`. Refused requests get
 * the status 403.
 */
export const fetchMetadata = fastifyPlugin<ApiSettings>(async (app, { corsOrigins }) => {
  app.addHook('onRequest', ({ method, headers, route }, _reply, done) => {
    if (isAllowedOrigin(headers.origin, corsOrigins)) return done()

    checkOrigin(method, headers)
    if (route?.forPages !== true) checkFetchMetadata(headers)
    done()
  })
})

type RequestHead = Pick<IncomingMessage, 'headers' | 'httpVersion'>

/**
 * Whether the request shows that a reverse proxy has sent it. The signs are a header that only proxies add, or another
 * version than HTTP/1.1 (nginx uses HTTP/1.0 before version 1.29.7).
 *
 * Some proxies change nothing. Their requests look like those of any program, so they need the setting
 * `api.requireLogin`.
 */
export function isProxied({ headers, httpVersion }: RequestHead): boolean {
  return httpVersion !== '1.1' || Object.keys(headers).some((name) => PROXY_HEADER.test(name))
}

/**
 * Whether a program on this machine has sent a request to a loopback address. If the request has a foreign name, a
 * proxy may have passed it on, or a web page on the Internet has made its name point to this machine (DNS rebinding).
 *
 * @param hostNames - names of this machine in lower case, besides `localhost`.
 */
export function isFromThisMachine(request: RequestHead, hostNames: readonly string[]): boolean {
  const name = hostnameOf(request.headers.host ?? '')
  return !isProxied(request) && !isFromForeignPage(request.headers) && (isLoopback(name) || hostNames.includes(name))
}

/** @throws {ForbiddenError} when a page of another origin wants to change something. */
function checkOrigin(method: string, headers: IncomingHttpHeaders): void {
  if (method === 'GET' || method === 'HEAD' || !isFromForeignPage(headers)) return
  throw new ForbiddenError(`web pages of ${JSON.stringify(headers.origin?.slice(0, 80))} may not change this cluster`)
}

function isFromForeignPage({ host = '', origin }: IncomingHttpHeaders): boolean {
  return origin !== undefined && origin !== `http://${host}` && origin !== `https://${host}`
}

/**
 * @throws {ForbiddenError} when a page of another origin wants to embed the response. Browsers tell this in
 *   `Sec-Fetch-*` headers.
 */
function checkFetchMetadata(headers: IncomingHttpHeaders): void {
  const { 'sec-fetch-site': site = 'none', 'sec-fetch-dest': destination } = headers
  if (site === 'none' || site === 'same-origin' || destination === 'document') return
  throw new ForbiddenError('web pages of another origin may not use this API')
}

/** The name in a Host header, without its port and brackets, in lower case. */
function hostnameOf(host: string): string {
  const bracketed = /^\[([^\]]*)\](?::\d*)?$/u.exec(host)
  return (bracketed?.[1] ?? host.replace(/:\d*$/u, '')).toLowerCase()
}
