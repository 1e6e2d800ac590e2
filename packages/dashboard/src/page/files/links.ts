/** URLs of pinned content. A new tab, a picture or a download cannot send the token, so the URL has a signature instead. */
import { createClient } from '@pinset/client'
import type { Pin } from '@pinset/interface'

import { client, session } from '../app.ts'
import { DAY_MS } from '../text.ts'

/** A file or a folder in a pin. */
export interface Content {
  /** The CID of the pin. */
  readonly cid: Pin['cid']
  /** Below the CID. Empty: the root. */
  readonly path: string
  /** The browser saves the content with this name. */
  readonly name: string
}

export function inFolder({ cid, path }: Content, { name }: { readonly name: string }): Content {
  return { cid, name, path: path === '' ? name : `${path}/${name}` }
}

/** A URL that opens only this file or folder. */
export function linkTo({ cid, path, name }: Content, expireAtMs = endOfTomorrow()): string {
  const url = signed(cid, path, expireAtMs)
  return path === '' ? `${url}?filename=${encodeURIComponent(name)}` : url
}

/** A URL for a web page. Its relative links may lead anywhere in the pin, so the signature is for the whole pin. */
export function pageLinkTo(content: Content): string {
  const { cid, path } = content
  if (path === '') return linkTo(content)
  return `${signed(cid, '', endOfTomorrow())}/${path.split('/').map(encodeURIComponent).join('/')}`
}

/**
 * A URL at which a folder is the root of its own origin, so that absolute paths such as `/assets/app.js` work. Only `localhost` has such origins.
 * Undefined: the page has another address, or needs a token.
 */
export function siteLinkTo(content: Content): string | undefined {
  const url = new URL(pageLinkTo(content))
  if (content.path !== '' || !url.pathname.startsWith('/ipfs/') || url.protocol !== 'http:') return undefined
  if (url.hostname !== 'localhost' && url.hostname !== '127.0.0.1') return undefined
  return `http://localhost:${url.port || 80}${url.pathname}`
}

export type Archive = 'tar' | 'car'

/** A URL that the browser saves. */
export function downloadLinkTo({ cid, path, name }: Content, format?: Archive): string {
  const query = format === undefined ? 'download=true' : `format=${format}`
  const filename = encodeURIComponent(format === undefined ? name : `${name}.${format}`)
  return `${signed(cid, path, endOfTomorrow())}?${query}&filename=${filename}`
}

function signed(cid: Pin['cid'], path: string, expireAtMs: number): string {
  const signer = createClient({ url: client.url, token: session.credentials.value?.token ?? '' })
  return signer.link(cid, { expireAtMs, path })
}

/** The same for a whole day, so that the browser can keep what it has loaded. */
function endOfTomorrow(): number {
  return (Math.floor(Date.now() / DAY_MS) + 2) * DAY_MS
}
