/**
 * URLs of pinned content. A new tab, a picture or a download cannot send the token, so the URL has a signature instead.
 */
import { signedPath } from '@pinset/endpoints'
import type { ListedRequest } from '@pinset/interface'
import { computed } from '@preact/signals'

import { client, cluster, session } from '../app.ts'
import { DAY_MS } from '../text.ts'

/** With the epoch, a URL works also while a restored cluster is on hold. */
const epoch = computed(() => cluster.status.value?.epoch ?? 1)

/** A file or a folder in a pin. */
export interface Content {
  readonly pin: ListedRequest
  /** Below the CID. Empty: the root. */
  readonly path: string
  /** The browser saves the content with this name. */
  readonly name: string
}

export function inFolder({ pin, path }: Content, { name }: { readonly name: string }): Content {
  return { pin, name, path: path === '' ? name : `${path}/${name}` }
}

/** A URL that opens only this file or folder. */
export function urlOf(content: Content): string {
  const url = signed(content)
  return content.path === '' ? `${url}?filename=${encodeURIComponent(content.name)}` : url
}

/** A URL for a web page. Its relative links may lead anywhere in the pin, so the signature is for the whole pin. */
export function pageUrlOf(content: Content): string {
  const { pin, path } = content
  if (path === '') return urlOf(content)
  return `${signed({ pin, path: '', name: pin.name })}${encodePath(path)}`
}

/**
 * A URL at which a folder is the root of its own origin, so that absolute paths such as `/assets/app.js` work. Only
 * `localhost` has such origins. Undefined: the page has another address, or needs a token.
 */
export function siteUrlOf(content: Content): string | undefined {
  if (session.token.value !== undefined && !session.isTokenOptional.value) return undefined

  const url = new URL(`${client.url}/ipfs/${content.pin.cid.toString()}`)
  if (content.path !== '' || !url.pathname.startsWith('/ipfs/') || url.protocol !== 'http:') return undefined
  if (url.hostname !== 'localhost' && url.hostname !== '127.0.0.1') return undefined
  return `http://localhost:${url.port || 80}${url.pathname}`
}

export type Archive = 'tar' | 'car'

/** A URL that the browser saves. */
export function downloadUrlOf({ pin, path, name }: Content, format?: Archive): string {
  const query = format === undefined ? 'download=true' : `format=${format}`
  const filename = encodeURIComponent(format === undefined ? name : `${name}.${format}`)
  return `${signed({ pin, path, name })}?${query}&filename=${filename}`
}

/** A person without credentials is on the machine of the peer, and needs no signature. */
function signed({ pin, path, name }: Content): string {
  const token = session.token.value
  if (token === undefined) return `${client.url}/ipfs/${pin.cid.toString()}${encodePath(path)}`

  const signedUrl = { requestId: pin.id, path, expireAtMs: endOfTomorrow(), epoch: epoch.value }
  return `${client.url}${signedPath(token, signedUrl, name)}`
}

function encodePath(path: string): string {
  return path && `/${path.split('/').map(encodeURIComponent).join('/')}`
}

/** The same for a whole day, so that the browser can keep what it has loaded. */
function endOfTomorrow(): number {
  return (Math.floor(Date.now() / DAY_MS) + 2) * DAY_MS
}
