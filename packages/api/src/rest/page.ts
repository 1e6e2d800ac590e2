/**
 * The web page of the peer. Everybody may load its files. What it shows then needs credentials, like any other request.
 *
 * The page may run only its own scripts. So text from other people, such as the name of a pin, never becomes a script.
 */
import type { PAGE } from '@pinset/endpoints'
import { NotFoundError } from '@pinset/interface'
import { hash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

import type { ApiResponse, Call, ResponseHeaders, Handlers } from '../endpoint.ts'
import { typeOfName } from '../gateway/content-type.ts'
import { notModified } from '../gateway/responses.ts'

type PageCall = Pick<Call, 'headers' | 'settings'>

const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "media-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join('; ')

export const PAGE_HANDLERS: Handlers<typeof PAGE> = {
  async page(call) {
    const vary = { vary: 'accept' }
    if (call.headers.accept?.includes('text/html') !== true) {
      return {
        kind: 'text',
        headers: { ...vary, 'content-type': 'text/plain; charset=utf-8' },
        text: overviewText(call),
      }
    }

    return await fileResponse(call, 'index.html', {
      ...vary,
      'cache-control': 'no-cache',
      'content-security-policy': POLICY,
      'cross-origin-opener-policy': 'same-origin',
      'referrer-policy': 'no-referrer',
    })
  },

  async pageFile(call) {
    // The name of such a file changes with its content.
    const forever = { 'cache-control': 'public, max-age=31536000, immutable' }
    return await fileResponse(call, `assets/${call.params.name}`, forever)
  },
}

/** @throws {NotFoundError} when the file or the whole page is missing. */
async function fileResponse(call: PageCall, path: string, given: ResponseHeaders): Promise<ApiResponse<never>> {
  const { page } = call.settings
  if (page === null) throw new NotFoundError('this peer has no web page')

  const isSafe = /^(?:assets\/)?[\w-][\w.-]*$/u.test(path)
  const bytes = isSafe ? await readFile(join(fileURLToPath(page), path)).catch(() => null) : null
  const advice = path === 'index.html' ? 'run `npm run build` in the clone of Pinset' : 'load the page again'
  if (bytes === null) throw new NotFoundError(`the web page has no file ${path.slice(0, 80)}; ${advice}`)

  const headers = { ...given, 'content-type': typeOfName(path) ?? 'text/plain', etag: `"${hash('sha256', bytes)}"` }
  return notModified(call.headers, headers) ?? { kind: 'buffer', status: 200, headers, bytes }
}

/** For people who ask with a program such as curl. */
function overviewText({ routes }: Pick<Call, 'routes'>): string {
  return [
    'This is the HTTP API of a Pinset peer. Open this address in a browser to see the cluster.',
    '',
    ...Object.values(routes).map(({ method, path, summary }) => `${method.padEnd(6)} ${path.padEnd(22)} ${summary}`),
    '',
  ].join('\n')
}
