/** Lets the web pages of some origins use the API. They need a token like all others, because browsers send no stored password with these requests. */
import type { IncomingMessage, ServerResponse } from 'node:http'

import { isSite } from '../gateway/site-address.ts'

const METHODS = 'GET, HEAD, POST, DELETE'
const PREFLIGHT_SECONDS = '600'

/** Whether a page of one of these origins has sent the request. Pinned web pages never count. */
export function isFromAllowedPage({ headers: { origin = '' } }: IncomingMessage, origins: readonly string[]): boolean {
  const [, host] = /^https?:\/\/(.+)$/u.exec(origin) ?? []
  return host !== undefined && origins.includes(origin) && !isSite(host)
}

/** Allows the page to read the response. @returns true if the browser only asks whether it may send a request. Then the response is complete. */
export function handleCors({ headers, method }: IncomingMessage, response: ServerResponse): boolean {
  response.setHeader('access-control-allow-origin', headers.origin ?? '')
  response.setHeader('access-control-expose-headers', '*')
  response.setHeader('vary', 'Origin')
  if (method !== 'OPTIONS' || headers['access-control-request-method'] === undefined) return false
  response.writeHead(204, {
    'access-control-allow-methods': METHODS,
    'access-control-allow-headers': headers['access-control-request-headers'] ?? '',
    'access-control-max-age': PREFLIGHT_SECONDS,
  })
  response.end()
  return true
}
