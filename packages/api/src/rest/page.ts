/**
 * The web page of the peer. Everybody may load its files. What it shows then needs credentials, like any other request.
 *
 * The page may run only its own scripts. So text from other people, such as the name of a pin, never becomes a script.
 */
import { type PAGE, REST } from '@pinset/endpoints'
import { NotFoundError } from '@pinset/interface'
import type { IncomingHttpHeaders } from 'node:http'

import type { ApiResponse, ResponseHeaders, Handlers } from '../endpoint.ts'
import { isKnown } from '../gateway/handlers.ts'
import type { PageFiles } from '../page-files.ts'

const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join('; ')

export const PAGE_HANDLERS: Handlers<typeof PAGE> = {
  async page({ headers }, { page }) {
    const vary = { vary: 'accept' }
    if (headers.accept?.includes('text/html') !== true)
      return { kind: 'text', headers: { ...vary, 'content-type': 'text/plain; charset=utf-8' }, text: OVERVIEW }
    return fileResponse(await page(), 'index.html', headers, {
      ...vary,
      'cache-control': 'no-cache',
      'content-security-policy': POLICY,
      'cross-origin-opener-policy': 'same-origin',
      'referrer-policy': 'no-referrer',
    })
  },

  async pageFile({ params, headers }, { page }) {
    // The name of such a file changes with its content.
    const forever = { 'cache-control': 'public, max-age=31536000, immutable' }
    return fileResponse(await page(), `assets/${params.name}`, headers, forever)
  },
}

function fileResponse(
  files: PageFiles,
  path: string,
  asked: IncomingHttpHeaders,
  headers: ResponseHeaders,
): ApiResponse<never> {
  const file = files.get(path)
  if (file === undefined) throw new NotFoundError(`the web page has no file ${path.slice(0, 80)}; load the page again`)
  const { bytes, etag, type } = file
  if (isKnown(asked, etag)) return { kind: 'empty', status: 304, headers: { ...headers, etag } }
  return {
    kind: 'bytes',
    headers: { ...headers, etag, 'content-type': type, 'content-length': String(bytes.length) },
    chunks: once(bytes),
  }
}

async function* once(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes
}

/** For people who ask with a program such as curl. */
const OVERVIEW = [
  'This is the HTTP API of a Pinset peer. Open this address in a browser to see the cluster.',
  '',
  ...Object.values(REST).map(({ method, path, summary }) => `${method.padEnd(6)} ${path.padEnd(22)} ${summary}`),
  '',
].join('\n')
