/**
 * The web page of the peer. Everybody may load its files. What it shows then needs credentials, like any other request.
 *
 * The page may run only its own scripts. So text from other people, such as the name of a pin, never becomes a script.
 */
import { type PAGE, REST } from '@pinset/endpoints'
import { NotFoundError } from '@pinset/interface'
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

import type { ApiResponse, ResponseHeaders, Handlers } from '../endpoint.ts'
import { typeOfName } from '../gateway/content-type.ts'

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
  async page({ headers, settings: { page } }) {
    const vary = { vary: 'accept' }
    if (headers.accept?.includes('text/html') !== true)
      return { kind: 'text', headers: { ...vary, 'content-type': 'text/plain; charset=utf-8' }, text: OVERVIEW }
    return await fileResponse(page, 'index.html', {
      ...vary,
      'cache-control': 'no-cache',
      'content-security-policy': POLICY,
      'cross-origin-opener-policy': 'same-origin',
      'referrer-policy': 'no-referrer',
    })
  },

  async pageFile({ params, settings: { page } }) {
    // The name of such a file changes with its content.
    const forever = { 'cache-control': 'public, max-age=31536000, immutable' }
    return await fileResponse(page, `assets/${params.name}`, forever)
  },
}

/** @throws {NotFoundError} when the file or the whole page is missing. */
async function fileResponse(page: URL | null, path: string, headers: ResponseHeaders): Promise<ApiResponse<never>> {
  if (page === null) throw new NotFoundError('this peer has no web page')
  const root = fileURLToPath(page)
  const isFile = async (name: string): Promise<boolean> =>
    (await stat(join(root, name)).catch(() => null))?.isFile() === true
  if (/^(?:assets\/)?[\w-][\w.-]*$/u.test(path) && (await isFile(path)))
    return {
      kind: 'file',
      root,
      path,
      headers: { ...headers, 'content-type': typeOfName(path) ?? 'application/octet-stream' },
    }
  if (await isFile('index.html'))
    throw new NotFoundError(`the web page has no file ${path.slice(0, 80)}; load the page again`)
  throw new NotFoundError('the web page is missing; run `npm run build` in the clone of Pinset')
}

/** For people who ask with a program such as curl. */
const OVERVIEW = [
  'This is the HTTP API of a Pinset peer. Open this address in a browser to see the cluster.',
  '',
  ...Object.values(REST).map(({ method, path, summary }) => `${method.padEnd(6)} ${path.padEnd(22)} ${summary}`),
  '',
].join('\n')
